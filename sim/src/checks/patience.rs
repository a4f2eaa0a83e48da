//! A7: what is asked for once happens once. Clients of v3.5.3 repeat a change at the next master after
//! 30 s, so masters without a fault answer before that, however slow storage nodes are.

use super::Violation;
use cfs_master::api::route::Effect;
use cfs_master::api::table::find;

/// Clients wait for these without end.
const AWAITED: [&str; 6] = [
    "/dataNode/decommission",
    "/dataNode/migrate",
    "/flashNode/remove",
    "/metaNode/decommission",
    "/metaNode/migrate",
    "/metaNode/offline",
];

/// Judges a request that got no answer in time from masters without a fault.
pub fn unanswered(target: &str) -> Result<(), Violation> {
    let path = target.split('?').next().unwrap_or_default();
    if AWAITED.contains(&path) || find(path).is_none_or(|route| route.effect != Effect::Change) {
        return Ok(());
    }
    Err(Violation::new("A7", format!("{target} is not answered before its client repeats it")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_that_a_client_repeats_is_seen() {
        assert!(unanswered("/metaPartition/create?name=a&count=3").is_err());
        assert!(unanswered("/admin/getVol?name=a").is_ok());
        assert!(AWAITED.iter().all(|path| find(path).is_some() && unanswered(path).is_ok()));
    }
}

//! A7: what is asked for once happens once. Clients of v3.5.3 repeat a change at the next master after
//! 30 s, so masters without a fault answer before that, however slow storage nodes are. Where they
//! answer that the work goes on, the same request begins none.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::api::routing::route::Effect;
use cfs_master::api::routing::table::find;

/// Judges a request that got no answer in time from masters without a fault.
pub fn unanswered(target: &str) -> Result<(), Violation> {
    super::ran("patience");
    let path = target.split('?').next().unwrap_or_default();
    if find(path).is_none_or(|route| route.is_awaited || route.effect != Effect::Change) {
        return Ok(());
    }
    Err(Violation::late(
        Invariant::A7,
        format!("{target} is not answered before its client repeats it"),
    ))
}

/// Judges a request that was repeated at one leader as it was told, and carried out so many times.
pub fn repeated(target: &str, carried_out: usize) -> Result<(), Violation> {
    super::ran("patience");
    if carried_out <= 1 {
        return Ok(());
    }
    let text = format!("{target} was repeated to learn its outcome, and done {carried_out} times");
    Err(Violation::new(Invariant::A7, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_that_a_client_repeats_is_seen() {
        assert!(unanswered("/metaPartition/create?name=a&count=3").is_err());
        assert!(unanswered("/admin/getVol?name=a").is_ok());
        assert!(unanswered("/metaNode/decommission?addr=a").is_ok());
        assert!(repeated("/dataPartition/create", 1).is_ok());
        assert!(repeated("/dataPartition/create", 2).is_err());
    }
}

//! L1: the deadlines after healing. They are promises to clients; all else is left to `convergence.rs`.

use super::Violation;
use crate::checks::Invariant;
use std::time::Duration;

/// Healing to a leader that is ready.
pub const LEADER_WITHIN: Duration = Duration::from_secs(10);
/// Healing to the first acknowledged write.
pub const WRITE_WITHIN: Duration = Duration::from_secs(15);
/// Healing to a new volume, which needs the nodes too.
pub const VOLUME_WITHIN: Duration = Duration::from_secs(60);
/// Healing to every storage node active.
pub const NODES_WITHIN: Duration = Duration::from_secs(30);
/// At most so much more for a node that is still starting: it waits 33 s for a master that has lost power.
pub const NODE_STARTS_LATER: Duration = Duration::from_secs(35);
/// Judges how long after healing something happened; `None`: it did not.
pub fn check(
    what: &str,
    within: Duration,
    took: Option<Duration>,
    pending: impl FnOnce() -> String,
) -> Result<(), Violation> {
    super::ran("progress");
    match took {
        Some(took) if took <= within => Ok(()),
        Some(took) => Err(Violation::late(
            Invariant::L1,
            format!("{what} took {:.1} s, at most {} s", took.as_secs_f64(), within.as_secs()),
        )),
        None => Err(Violation::late(
            Invariant::L1,
            format!("no {what} within {} s: {}", within.as_secs(), pending()),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_late_or_never_comes_is_seen() {
        let took = |secs: Option<u64>| {
            check("leader", LEADER_WITHIN, secs.map(Duration::from_secs), String::new).is_ok()
        };
        assert!(took(Some(10)));
        assert!(!took(Some(11)));
        assert!(!took(None));
    }
}

//! T9: a leftover is not cleared while a request about its replica is in flight: that would hit the node's
//! next replica. A failed request of a move is not retried at once.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::PartitionKey;
use std::collections::BTreeMap;
use std::time::Duration;

const RETRY_AFTER: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct InFlight {
    /// When the last request about each replica is executed.
    until: BTreeMap<(PartitionKey, String), Duration>,
    /// The request of each move that has just failed, and when.
    failed: BTreeMap<u64, (String, Duration)>,
}

impl InFlight {
    /// A request that adds, creates, removes or deletes the replica on `addr` will be executed `at` this time.
    pub fn sent(&mut self, key: PartitionKey, addr: &str, at: Duration) {
        let until = self.until.entry((key, addr.to_owned())).or_default();
        *until = at.max(*until);
    }

    pub fn cleared(
        &self,
        key @ (kind, id): PartitionKey,
        addr: &str,
        now: Duration,
    ) -> Result<(), Violation> {
        super::ran("in_flight");
        match self.until.get(&(key, addr.to_owned())).filter(|until| **until > now) {
            Some(until) => Err(Violation::new(
                Invariant::T9,
                format!(
                    "the leftover of {kind:?} partition {id} on {addr} is cleared, with a request in flight until {until:?}"
                ),
            )),
            None => Ok(()),
        }
    }

    /// A request of the move with this number has failed.
    pub fn failed(&mut self, number: u64, request: String, now: Duration) {
        self.failed.insert(number, (request, now));
    }

    pub fn asks(&mut self, number: u64, request: &str, now: Duration) -> Result<(), Violation> {
        match self.failed.remove(&number) {
            Some((last, at)) if last == request && now < at + RETRY_AFTER => Err(Violation::new(
                Invariant::T9,
                format!("move {number} retries {request} after {:?}", now - at),
            )),
            _ => Ok(()),
        }
    }

    /// A new leader knows nothing of earlier failures.
    pub fn begin_term(&mut self) {
        self.failed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::PartitionId;
    use cfs_master::model::PartitionKind;

    #[test]
    fn an_early_clearing_and_an_early_retry_are_seen() {
        let (key, secs) = ((PartitionKind::Data, PartitionId(1)), Duration::from_secs);
        for (now, is_ok) in [(2, false), (3, true)] {
            let mut it = InFlight::default();
            it.sent(key, "a:1", secs(3));
            it.failed(7, "add".into(), secs(0));
            assert_eq!(it.cleared(key, "a:1", secs(now)).is_ok(), is_ok);
            assert_eq!(it.asks(7, "add", secs(now)).is_ok(), is_ok);
        }
    }
}

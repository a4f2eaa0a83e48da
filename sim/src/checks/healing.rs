//! P10: a partition that can be healed is healed in time, whatever else is queued.

use super::Violation;
use cfs_master::model::PartitionKey;
use std::collections::BTreeMap;

/// Seconds that leaders have counted. The longest pause of `heal`, after a cancelled move, is 300 s.
const STARTS_WITHIN: u64 = 480;

/// Since when each partition could have been healed without a break.
#[derive(Default)]
pub struct Healing(BTreeMap<PartitionKey, u64>);

impl Healing {
    /// `clock` is the autopilot's, which stops while there is no leader.
    pub fn observe(&mut self, clock: u64, healable: Vec<PartitionKey>) -> Result<(), Violation> {
        super::ran("healing");
        self.0 = healable.iter().map(|key| (*key, *self.0.get(key).unwrap_or(&clock))).collect();
        let late = self.0.iter().find(|(_, since)| clock > **since + STARTS_WITHIN);
        late.map_or(Ok(()), |((kind, id), since)| {
            let text =
                format!("{kind:?} partition {id} could have been healed for {} s", clock - since);
            Err(Violation::late("P10", text))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unbroken_wait_is_too_long() {
        let (mut healing, one) = (Healing::default(), || vec![PartitionKey::default()]);
        for (clock, healable) in [(0, one()), (400, Vec::new()), (500, one()), (900, one())] {
            assert!(healing.observe(clock, healable).is_ok());
        }
        assert!(healing.observe(1_000, one()).is_err());
    }
}

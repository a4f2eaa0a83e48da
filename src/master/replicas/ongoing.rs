//! What this master is doing right now. An intent whose creation is not among it is given up.

use crate::ids::{PartitionId, VolumeId};
use crate::model::PartitionKey;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The operations that this leader has in flight.
#[derive(Default)]
pub(crate) struct InFlight {
    pub(crate) new_partitions: Ongoing<PartitionKey>,
    pub(crate) new_volumes: Ongoing<VolumeId>,
    /// Data partitions whose discard is being undone.
    pub(crate) undiscards: Ongoing<PartitionId>,
}

/// Work of one kind in one term as leader, by the key of what is worked on.
#[derive(Clone)]
pub struct Ongoing<K: Ord + Copy>(Arc<Mutex<BTreeMap<K, usize>>>);

impl<K: Ord + Copy> Default for Ongoing<K> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

/// One piece of work. It ends when this value is dropped, even if its commit failed.
pub struct Doing<K: Ord + Copy> {
    all: Ongoing<K>,
    key: K,
}

impl<K: Ord + Copy> Ongoing<K> {
    /// Two may have the same key for a while, until the transaction of one conflicts.
    pub fn begin(&self, key: K) -> Doing<K> {
        *self.0.lock().entry(key).or_default() += 1;
        Doing { all: self.clone(), key }
    }

    pub fn contains(&self, key: K) -> bool {
        self.0.lock().contains_key(&key)
    }

    pub fn keys(&self) -> BTreeSet<K> {
        self.0.lock().keys().copied().collect()
    }
}

impl<K: Ord + Copy> Drop for Doing<K> {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        if let Some(count) = all.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                all.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_lasts_until_the_last_one_with_its_key_is_dropped() {
        let all = Ongoing::default();
        let (refused, goes_on) = (all.begin(84), all.begin(84));
        assert!(all.contains(84) && !all.contains(85));
        drop(refused);
        assert!(all.contains(84));
        drop(goes_on);
        assert!(!all.contains(84));
    }
}

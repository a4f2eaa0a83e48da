//! What a power loss undoes. A data node syncs its applied index, but neither overwrites nor copies, so it
//! never replays what the kernel had not written.

use super::fleet::Fleet;
use super::replica::{Replica, SECOND};
use std::collections::VecDeque;

/// The kernel has written a dirty page by then.
const WRITTEN_BACK_AFTER: i64 = 35 * SECOND;

/// The writes of a replica that may not be on disk, oldest first.
pub type Unsynced = VecDeque<Undo>;

/// What the disk still has in a place that was written.
pub struct Undo {
    at: i64,
    extent: u64,
    offset: u64,
    before: Vec<u8>,
}

impl Replica {
    /// Precedes a write that is not synced.
    pub(super) fn will_write(&mut self, extent: u64, offset: u64, len: usize, now: i64) {
        self.write_back(now);
        let old = self.extents.get(&extent).and_then(|it| it.read(offset..offset + len as u64));
        let before = old.map_or_else(|| vec![0; len], <[u8]>::to_vec);
        self.unsynced.push_back(Undo { at: now, extent, offset, before });
    }

    fn write_back(&mut self, now: i64) {
        self.unsynced.retain(|it| now < it.at + WRITTEN_BACK_AFTER);
    }
}

impl Fleet {
    /// The machine of a data node loses its page cache at `now`, unix nanoseconds. Files keep their lengths.
    #[doc(hidden)]
    pub fn lose_power(&self, addr: &str, now: i64) {
        let mut state = self.lock();
        for replica in state.node(addr).into_iter().flat_map(|node| node.replicas.values_mut()) {
            replica.write_back(now);
            while let Some(Undo { extent, offset, before, .. }) = replica.unsynced.pop_back() {
                if let Some(file) = replica.extents.get_mut(&extent) {
                    file.overwrite(offset, &before);
                    replica.was_damaged = true;
                }
            }
        }
    }
}

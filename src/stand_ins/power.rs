//! What a power loss undoes. A data node syncs its applied index, but neither overwrites nor copies, so it
//! never replays what the kernel had not written.

use super::extent::PAGE;
use super::fleet::Fleet;
use super::harm::Cause;
use super::replica::{Replica, SECOND};
use serde::{Deserialize, Serialize};

/// The kernel has written a dirty page by then.
const WRITTEN_BACK_AFTER: i64 = 35 * SECOND;
/// A busy disk needs this long for a copy.
const SLOWLY_AFTER: i64 = 240 * SECOND;

/// Blocks and their CRCs are in different files, which reach the disk in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lost {
    Both,
    Block,
    Crc,
}

impl Lost {
    pub const ALL: [Self; 3] = [Self::Both, Self::Block, Self::Crc];
}

/// What the disk still has of a page that was written.
pub struct Undo {
    pub on_disk_at: i64,
    pub is_copy: bool,
    pub extent: u64,
    pub page: u64,
    before: Vec<u8>,
}

impl Replica {
    /// Precedes a write that is not synced.
    pub(super) fn will_write(&mut self, extent: u64, offset: u64, len: usize, now: i64) {
        self.unsynced.retain(|it| now < it.on_disk_at);
        let is_copy = self.is_new;
        let takes = if is_copy && self.has_slow_disk { SLOWLY_AFTER } else { WRITTEN_BACK_AFTER };
        let Some(file) = self.extents.get_mut(&extent) else { return };
        file.modified = now;
        for page in offset / PAGE..(offset + len as u64).div_ceil(PAGE) {
            let before = file.page(page).to_vec();
            self.unsynced.push(Undo { on_disk_at: now + takes, is_copy, extent, page, before });
        }
    }

    fn lose_power(&mut self, lost: Lost, now: i64) {
        self.unsynced.retain(|it| now < it.on_disk_at);
        while let Some(Undo { extent, page, mut before, .. }) = self.unsynced.pop() {
            let Some(file) = self.extents.get_mut(&extent) else { continue };
            let summed = file.summed.remove(&page).unwrap_or_else(|| file.page(page).to_vec());
            before.resize(summed.len(), 0);
            if lost != Lost::Crc {
                file.overwrite(page * PAGE, &before);
                file.harmed.insert(page, Cause::Power(now));
                self.was_damaged = true;
            }
            file.summed.extend(match lost {
                Lost::Both => None,
                Lost::Block => Some((page, summed)),
                Lost::Crc => Some((page, before)),
            });
        }
        for file in self.extents.values_mut() {
            file.appended = file.appended.max(file.modified);
            file.modified_at_start = file.modified;
        }
    }
}

impl Fleet {
    /// All hosts of a data partition lose so many entries at the end of its raft log.
    pub fn shorten_log(&self, pid: u64, entries: usize) {
        self.lock().shorten_log(pid, entries);
    }

    /// The raft log of a replica ends before the index at which it was truncated, or an operator has repaired that.
    pub fn set_hole(&self, addr: &str, pid: u64, has_hole: bool) {
        self.lock().replica(addr, pid).into_iter().for_each(|(_, part)| part.has_hole = has_hole);
    }

    /// The replica returns with a longer log, after the others have elected a leader.
    pub fn leave_ahead(&self, addr: &str, pid: u64) {
        self.lock().replica(addr, pid).into_iter().for_each(|(_, part)| part.is_ahead = true);
    }

    /// The last healthy replica of the partition wins the election, and stays in office.
    pub fn keep_leader(&self, pid: u64) {
        self.lock().group(pid).keeps_leader = true;
    }

    /// The machine of a data node loses its page cache. Files keep their lengths.
    pub fn lose_power(&self, addr: &str, lost: Lost) {
        let mut state = self.lock();
        let now = state.now;
        for replica in state.node(addr).into_iter().flat_map(|node| node.replicas.values_mut()) {
            replica.lose_power(lost, now);
        }
    }
}

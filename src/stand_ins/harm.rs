//! Faults that damage one data replica, or the next copy of a partition.

use super::extent::{PAGE, is_tiny};
use super::fleet::Fleet;
use super::writes::Damage;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    /// A byte of a normal extent changes, and its CRC does not.
    Rot,
    /// The same in a tiny extent, which has no CRC.
    TinyRot,
    /// A page has other bytes, and the CRC matches them.
    Stale,
    /// The next copy gets a wrong page.
    WrongCopy,
    /// It skips the overwrites that it should replay.
    LostReplay,
    /// It takes minutes to reach the disk.
    SlowDisk,
}

impl Harm {
    pub const OF_REPLICAS: [Self; 3] = [Self::Rot, Self::TinyRot, Self::Stale];
    pub const OF_COPIES: [Self; 3] = [Self::WrongCopy, Self::LostReplay, Self::SlowDisk];
}

/// The fault by which a replica lacks a page, and its time in unix nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Silent(i64),
    Power(i64),
    /// A client has appended it to the hosts that it knew when it opened the file.
    Bypassed(i64),
    /// Its copy went wrong, or the source had such a fault.
    Inherited,
    /// It is a copy, and has skipped an overwrite in the raft log.
    LostReplay,
}

impl Fleet {
    /// `draw` chooses the place. Nothing happens if the node has no such page.
    pub fn harm(&self, addr: &str, pid: u64, harm: Harm, draw: u64) {
        let mut state = self.lock();
        let Some((replica, _)) = state.replica(addr, pid) else { return };
        if Harm::OF_COPIES.contains(&harm) {
            return state.group(pid).next_copy = Some(harm);
        }
        let extents = replica.extents.iter().filter(|it| is_tiny(*it.0) == (harm == Harm::TinyRot));
        let pages = extents.flat_map(|(id, it)| it.pages().map(|page| (*id, page)));
        let pages = Vec::from_iter(pages);
        let Some(&(extent, page)) = pages.get(draw as usize % pages.len().max(1)) else { return };
        let file = replica.extents.get_mut(&extent).expect("just listed");
        let offset = page * PAGE + (draw >> 32) % file.page(page).len() as u64;
        drop(state);
        self.damage(addr, pid, extent, Damage::Rot(offset));
        if let (Harm::Stale, Some((replica, _))) = (harm, self.lock().replica(addr, pid)) {
            replica.extents.entry(extent).or_default().summed.remove(&page);
        }
    }

    /// From now on every third copy goes wrong, so that verification has something to find.
    pub fn spoil_copies(&self, spoils: bool) {
        self.lock().spoils_copies = spoils;
    }
}

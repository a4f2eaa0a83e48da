//! Disks of data nodes that break, vanish and return.

use super::fleet::{Breach, Fleet, Node, State};
use serde_json::{Map, json};
use std::collections::BTreeSet;

/// What a node does not know of its lost disk.
#[derive(Default)]
pub(super) struct Absent {
    /// It takes the empty mount point for the disk.
    is_unnoticed: bool,
    /// Replicas that are still on that disk, although the node has confirmed their deletion.
    undeleted: BTreeSet<u64>,
}

impl State {
    /// The disk on which the node knows that it can create nothing.
    pub(super) fn known_lost_disk(&mut self, addr: &str) -> Option<String> {
        self.node(addr).filter(|it| !it.absent.is_unnoticed)?.lost_disk.clone()
    }

    /// The node has created a replica.
    pub(super) fn judge_disk(&mut self, addr: &str, pid: u64) {
        if self.node(addr).is_some_and(|it| it.absent.is_unnoticed && it.has_lost(pid)) {
            let what = format!("puts partition {pid} below an empty mount point");
            self.breaches.push(Breach { node: addr.to_owned(), what });
        }
    }

    /// The node is told to delete a replica, and cannot if that is on its lost disk.
    pub(super) fn note_undeleted(&mut self, addr: &str, pid: u64) {
        if let Some(node) = self.node(addr).filter(|it| it.has_lost(pid)) {
            node.absent.undeleted.insert(pid);
        }
    }

    /// The node clears the mark of a broken disk, unless replicas on it still fail.
    pub(super) fn recover_disk(&mut self, addr: &str, disk: &str) {
        let is_empty = |node: &&mut Node| node.view.parts.values().all(|it| it.disk != disk);
        if let Some(node) = self.node(addr).filter(is_empty) {
            node.bad_disks.retain(|it| it["DiskPath"] != disk);
        }
    }

    /// A starting node finds the replicas of a disk that is back. `has_paths`: it is told where each belongs.
    pub(super) fn find_undeleted(&mut self, addr: &str, has_paths: bool) {
        let Some(node) = self.node(addr).filter(|it| it.lost_disk.is_none()) else { return };
        let found = std::mem::take(&mut node.absent.undeleted);
        let twice = found.iter().find(|pid| node.view.parts.contains_key(pid));
        if let Some(pid) = twice.filter(|_| !has_paths) {
            let what = format!("serves neither of its two copies of partition {pid}");
            self.breaches.push(Breach { node: addr.to_owned(), what });
        }
    }
}

impl Fleet {
    /// The node reports a broken disk, with all its partitions on it.
    pub fn bad_disk(&self, addr: &str, disk: &str) {
        if let Some(node) = self.lock().node(addr) {
            let parts: Vec<u64> = node.view.parts.keys().copied().collect();
            node.bad_disks.push(json!({"DiskPath": disk, "TotalPartitionCnt": parts.len(), "DiskErrPartitionList": parts}));
        }
    }

    /// The disk is unmounted until [`Fleet::truth`]. Since v3.5.2 a node then stops its replicas there,
    /// and reports only the disk.
    pub fn lose_disk(&self, addr: &str, disk: &str) {
        self.report(addr, Map::from_iter([("LostDisks".into(), json!([disk]))]), Map::new(), 0);
        if let Some(node) = self.lock().node(addr) {
            node.lost_disk = Some(disk.to_owned());
        }
    }

    /// A node that is down will start without this disk, and see an empty directory.
    pub fn unmount(&self, addr: &str, disk: &str) {
        if let Some(node) = self.lock().node(addr) {
            (node.lost_disk, node.absent.is_unnoticed) = (Some(disk.to_owned()), true);
        }
    }

    /// A node that is down will start with its lost disk, and with all that was on it.
    pub fn mount_again(&self, addr: &str) {
        if let Some(node) = self.lock().node(addr) {
            node.over.remove("LostDisks");
            (node.lost_disk, node.absent.is_unnoticed) = (None, false);
        }
    }
}

//! The contents of meta replicas, as counts of dentries and uploads, and whether any that was acknowledged is lost.

use super::fleet::{Fleet, Kind, Part, State};

impl State {
    /// The replica that leads a meta partition.
    pub(super) fn meta_leader(&self, pid: u64) -> Option<&Part> {
        let mut nodes = self.nodes.iter().filter(|node| node.view.kind == Kind::Meta);
        nodes.find(|node| self.is_leader(node, pid)).map(|node| &node.view.parts[&pid])
    }

    /// Every entry of the log adds one dentry or upload.
    pub(super) fn meta_index(&self, pid: u64) -> u64 {
        self.files.acknowledged.get(&pid).map_or(1, |(names, uploads)| 1 + names + uploads)
    }
}

impl Fleet {
    /// Clients create files and begin uploads in a meta partition. False: it has no leader.
    pub fn add_names(&self, pid: u64, names: u64, uploads: u64) -> bool {
        let mut state = self.lock();
        let Some(group) = state.meta_leader(pid).map(|it| it.peers.clone()) else { return false };
        state.each(Kind::Meta, pid, &group, |part| {
            part.names += names;
            part.uploads += uploads;
        });
        let all = state.files.acknowledged.entry(pid).or_default();
        *all = (all.0 + names, all.1 + uploads);
        true
    }

    /// Clients remove all that a meta partition holds.
    pub fn remove_names(&self, pid: u64) {
        let mut state = self.lock();
        let nodes = state.nodes.iter_mut().filter(|it| it.view.kind == Kind::Meta);
        for part in nodes.filter_map(|it| it.view.parts.get_mut(&pid)) {
            (part.names, part.uploads) = (0, 0);
        }
        state.files.acknowledged.remove(&pid);
    }

    /// Clients take so many inode numbers, as far as the range at the leader has them.
    pub fn take_inodes(&self, pid: u64, count: u64) {
        let mut state = self.lock();
        let Some((start, end)) = state.meta_leader(pid).map(|it| (it.start, it.end)) else {
            return;
        };
        let cursor = state.files.cursors.entry(pid).or_insert(start);
        *cursor += count.min(end.saturating_sub(*cursor));
    }

    /// The last inode number that a meta partition has given out.
    pub fn last_inode(&self, pid: u64) -> Option<u64> {
        self.lock().files.cursor(pid)
    }

    /// A meta replica loses its snapshot, and follows the log from where that ended.
    pub fn wipe_names(&self, addr: &str, pid: u64) {
        let mut state = self.lock();
        if let Some(part) = state.node(addr).and_then(|it| it.view.parts.get_mut(&pid)) {
            (part.names, part.uploads) = (0, 0);
        }
    }

    /// A meta partition of which no replica has all that was acknowledged.
    pub fn lost_names(&self) -> Option<u64> {
        let state = self.lock();
        let nodes = state.nodes.iter().filter(|it| it.view.kind == Kind::Meta);
        let is_kept = |pid: &u64, all: &(u64, u64)| {
            let mut parts = nodes.clone().filter_map(|it| it.view.parts.get(pid));
            parts.any(|it| (it.names, it.uploads) == *all)
        };
        state.files.acknowledged.iter().find(|(pid, all)| !is_kept(pid, all)).map(|it| *it.0)
    }
}

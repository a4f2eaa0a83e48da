//! The contents of meta replicas, as counts of dentries and uploads, and whether any that was acknowledged is lost.

use super::fleet::{Breach, Fleet, Kind, Part, State};
use crate::wire::extent_keys::{Extents, Key};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

impl State {
    /// The replica that leads a meta partition.
    pub(super) fn meta_leader(&self, pid: u64) -> Option<&Part> {
        let mut nodes = self.nodes.iter().filter(|node| node.view.kind == Kind::Meta);
        nodes.find(|node| self.is_leader(node, pid)).map(|node| &node.view.parts[&pid])
    }

    /// A new replica gets a snapshot of the leader, whatever the others have. Without one, it waits for the next.
    pub(super) fn snapshot_source(&self, pid: u64) -> Option<&Part> {
        self.meta_leader(pid).or_else(|| self.meta_replicas(pid).max_by_key(|it| it.names))
    }

    fn meta_replicas(&self, pid: u64) -> impl Iterator<Item = &Part> {
        let nodes = self.nodes.iter().filter(|it| it.view.kind == Kind::Meta);
        nodes.filter_map(move |it| it.view.parts.get(&pid))
    }

    fn set_names(&mut self, pid: u64, all: (u64, u64)) {
        let nodes = self.nodes.iter_mut().filter(|it| it.view.kind == Kind::Meta);
        for part in nodes.filter_map(|it| it.view.parts.get_mut(&pid)) {
            (part.names, part.uploads) = all;
        }
    }

    fn is_whole(&self, pid: u64, part: &Part) -> bool {
        self.files.acknowledged.get(&pid).is_none_or(|all| (part.names, part.uploads) == *all)
    }

    /// Inode 1 stands for all files of its volume.
    pub(super) fn inodes(&self, request: &Value) -> Value {
        let is_asked = request["inos"].as_array().is_some_and(|it| it.contains(&json!(1)));
        json!({"infos": is_asked.then(|| [json!({"ino": 1, "sz": 1})])})
    }

    /// All that clients were told is written.
    pub(super) fn extent_keys(&self, volume: &str) -> Extents {
        let data_nodes = self.nodes.iter().filter(|it| it.view.kind == Kind::Data);
        let parts = data_nodes.flat_map(|it| &it.view.parts).filter(|it| it.1.vol == volume);
        let mut keys = Vec::new();
        for partition_id in BTreeSet::from_iter(parts.map(|it| *it.0)) {
            for (id, extent) in
                self.groups.get(&partition_id).iter().flat_map(|it| &it.acknowledged)
            {
                keys.push(Key {
                    partition_id,
                    extent_id: *id,
                    size: extent.size,
                    ..Key::default()
                });
            }
        }
        Extents { size: 1, eks: Some(keys) }
    }

    /// Another replica leads. It may send log entries to one that has emptied itself for a snapshot.
    pub(super) fn interrupt_snapshots(&mut self, pid: u64) {
        if let Some(node) = self.files.receivers.remove(&pid) {
            let what = format!("stays partly empty in meta partition {pid}");
            self.breaches.push(Breach { node, what });
        }
    }
}

impl Fleet {
    /// Clients create files and begin uploads in a meta partition. False: it commits nothing.
    pub fn add_names(&self, pid: u64, names: u64, uploads: u64) -> bool {
        let mut state = self.lock();
        let Some(group) = state.meta_leader(pid).map(|it| it.peers.clone()) else { return false };
        if !state.commits(Kind::Meta, pid, &group) {
            return false;
        }
        state.will_append(pid);
        state.each(Kind::Meta, pid, &group, |part| {
            if !part.is_ahead {
                (part.names, part.uploads) = (part.names + names, part.uploads + uploads);
            }
        });
        let all = state.files.acknowledged.entry(pid).or_default();
        *all = (all.0 + names, all.1 + uploads);
        true
    }

    /// Clients remove all that a meta partition holds.
    pub fn remove_names(&self, pid: u64) {
        let mut state = self.lock();
        state.set_names(pid, (0, 0));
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

    /// The last inode number that each meta partition has given out.
    pub fn last_inodes(&self) -> BTreeMap<u64, u64> {
        self.lock().files.cursors.clone()
    }

    /// A meta replica of v3.6.0 has fallen behind, and never finishes receiving a snapshot.
    pub fn receive_snapshot(&self, addr: &str, pid: u64) {
        self.fail_to_store(addr, true);
        let mut state = self.lock();
        state.files.receivers.insert(pid, addr.to_owned());
        if let Some(part) = state.node(addr).and_then(|it| it.view.parts.get_mut(&pid)) {
            part.is_recovering = true;
        }
    }

    /// A meta replica loses its snapshot, and follows the log from where that ended. Nothing happens
    /// unless two other replicas are whole.
    pub fn wipe_names(&self, addr: &str, pid: u64) {
        let mut state = self.lock();
        let whole = state.meta_replicas(pid).filter(|it| state.is_whole(pid, it)).count();
        let is_only_fault = whole > 2 && whole == state.meta_replicas(pid).count();
        let node = state.node(addr).filter(|it| it.view.kind == Kind::Meta && is_only_fault);
        if let Some(part) = node.and_then(|it| it.view.parts.get_mut(&pid)) {
            (part.names, part.uploads) = (0, 0);
        }
    }

    /// Each meta replica gets what the fullest one of its partition has.
    pub fn restore_names(&self) {
        let mut state = self.lock();
        for pid in Vec::from_iter(state.files.acknowledged.keys().copied()) {
            let most = state.meta_replicas(pid).map(|it| (it.names, it.uploads)).max();
            state.set_names(pid, most.unwrap_or_default());
        }
    }

    /// The meta partitions of which no replica has all that was acknowledged.
    pub fn lost_names(&self) -> Vec<u64> {
        let state = self.lock();
        let is_lost = |pid: &u64| !state.meta_replicas(*pid).any(|it| state.is_whole(*pid, it));
        state.files.acknowledged.keys().copied().filter(is_lost).collect()
    }
}

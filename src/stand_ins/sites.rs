//! Where nodes stand and how full they are, for the simulation's random worlds.

use super::fleet::{Fleet, Kind};
use super::report;
use crate::wire::report::DiskStat;

type Epoch = (i64, u64, Option<u64>, [u64; 2]);

/// Paths at which the two disks of a data node can be mounted.
pub const MOUNTS: [[&str; 2]; 4] =
    [["/disk1", "/disk2"], ["/disk2", "/disk1"], ["/disk1/", "/disk2/"], ["/mnt/a", "/mnt/b"]];

impl Fleet {
    /// Mounts the disks of a data node that is down at these paths.
    pub fn remount(&self, addr: &str, mounts: [&'static str; 2]) {
        let mut state = self.lock();
        let Some(node) = state.node(addr) else { return };
        let before = std::mem::replace(&mut node.mounts, mounts);
        let backups = node.former.values_mut().filter_map(|it| it.backup_on.as_mut());
        for path in node.view.parts.values_mut().map(|it| &mut it.disk).chain(backups) {
            if let Some(at) = before.iter().position(|it| it == path) {
                mounts[at].clone_into(path);
            }
        }
    }

    /// The data node refuses reads and writes of the volume.
    pub fn forbids(&self, addr: &str, volume: &str) -> bool {
        self.lock().node(addr).is_some_and(|node| node.forbidden.iter().any(|it| it == volume))
    }

    /// A firewall lets no data partition elect a leader.
    pub fn block_raft(&self, is_blocked: bool) {
        self.lock().is_raft_blocked = is_blocked;
    }

    /// A firewall closes the raft ports of a node, or opens them.
    pub fn close_raft_ports(&self, addr: &str, are_closed: bool) {
        let deaf = &mut self.lock().deaf;
        match are_closed {
            true => deaf.insert(addr.to_owned()),
            false => deaf.remove(addr),
        };
    }

    /// A firewall lets no other data node forward packets to this one, or does so again.
    pub fn block_forwarding(&self, addr: &str, is_blocked: bool) {
        let blocked = &mut self.lock().unforwarded;
        match is_blocked {
            true => blocked.insert(addr.to_owned()),
            false => blocked.remove(addr),
        };
    }

    /// Gives a node that has not started yet another address.
    pub fn relocate(&self, addr: &str, to: &str) {
        self.lock().node(addr).into_iter().for_each(|node| to.clone_into(&mut node.view.addr));
    }

    /// The data partitions up to `last` are `factor` times as large. Later ones are empty.
    pub fn weigh(&self, factor: u64, last: u64) {
        self.lock().weights = Some((factor, last));
    }

    /// Each meta replica takes this much of its node's memory.
    pub fn weigh_meta(&self, bytes: u64) {
        self.lock().nodes.iter_mut().for_each(|node| node.meta_replica_bytes = bytes);
    }

    /// Something else takes these bytes of a data node's disks, or their sum of a meta node's memory.
    pub fn occupy(&self, addr: &str, bytes: [u64; 2]) {
        self.lock().node(addr).into_iter().for_each(|node| node.occupied = bytes);
    }

    /// The true figures of a data node's disks. A meta node has one entry, for its memory.
    pub fn disks(&self, addr: &str) -> Vec<DiskStat> {
        let state = self.lock();
        let Some(node) = state.nodes.iter().find(|it| it.view.addr == addr) else {
            return Vec::new();
        };
        let (total, used) = report::memory(node);
        match node.view.kind {
            Kind::Data => state.disks(node).into(),
            Kind::Meta => {
                vec![DiskStat { total, used, available: total - used, ..DiskStat::default() }]
            }
        }
    }

    /// When the node's process last started, unix seconds.
    pub fn started(&self, addr: &str) -> Option<i64> {
        self.lock().node(addr).map(|it| it.started)
    }

    /// Changes when the node restarts or lies, or its space changes other than by replicas. `None` while it
    /// cannot report the truth.
    pub fn epoch(&self, addr: &str) -> Option<Epoch> {
        let mut state = self.lock();
        let node = state.node(addr)?;
        let is_true = node.over.is_empty() && node.over_part.values().all(|it| it.is_empty());
        (is_true && node.is_reachable() && !node.is_loading).then_some((
            node.started,
            node.lies,
            node.capacity,
            node.occupied,
        ))
    }

    /// Whether the node runs and has this replica, and no power cut has spoilt its raft log.
    pub fn serves(&self, addr: &str, pid: u64) -> bool {
        self.lock().node(addr).is_some_and(|node| {
            node.view.up
                && node.view.parts.get(&pid).is_some_and(|it| !it.has_crashed && !it.is_ahead)
                && !node.has_lost(pid)
        })
    }

    /// What the node would respond to a heartbeat, as JSON.
    pub fn report_of(&self, addr: &str) -> Option<Vec<u8>> {
        report::heartbeat(&mut self.lock(), addr)
    }
}

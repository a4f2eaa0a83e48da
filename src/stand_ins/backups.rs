//! What a data node keeps of a replica that it was told to delete by force.

use super::Fleet;
use super::fleet::{Kind, Node, Part, State};
use super::harm::Cause;
use super::replica::{Replica, SECOND};
use crate::go::duration;
use crate::ids::PartitionId;
use crate::wire::report::BackupDataPartitionInfo;

const EXPIRES_EVERY: i64 = 300 * SECOND;
/// Stands for the place of a replica that a starting node has set aside. No request deletes those.
pub(super) const SET_ASIDE: &str = "expired";

/// The last replica that a node has had of a partition. The oracle needs it even if it is deleted.
pub(super) struct Former {
    pub part: Part,
    pub replica: Replica,
    /// The disk of its backup.
    pub backup_on: Option<String>,
}

impl Node {
    /// As its heartbeat lists them.
    pub(super) fn backups(&self) -> Vec<BackupDataPartitionInfo> {
        let info = |(pid, former): (&u64, &Former)| {
            let disk = former.backup_on.clone().filter(|it| it != SET_ASIDE)?;
            let addr = self.view.addr.clone();
            Some(BackupDataPartitionInfo { addr, disk, partition_id: PartitionId(*pid) })
        };
        self.former.iter().filter_map(info).collect()
    }

    pub(super) fn delete_backups(&mut self, is_on: impl Fn(&str) -> bool) {
        for former in self.former.values_mut() {
            former.backup_on.take_if(|disk| disk != SET_ASIDE && is_on(disk));
        }
    }

    /// Nodes of v3.4.0 to v3.5.3 count the age of every backup from 1970.
    fn are_backups_expired(&self, now: i64) -> bool {
        let timeout = self.orders["DpBackupTimeout"].as_str().and_then(duration::parse);
        timeout.is_some_and(|nanos| now > nanos)
    }

    pub(super) fn expire_backups(&mut self, now: i64) {
        if now / EXPIRES_EVERY != self.heard / EXPIRES_EVERY && self.are_backups_expired(now) {
            self.delete_backups(|_| true);
        }
    }
}

impl State {
    /// `OpRecoverBackupDataReplica`: the node loads the backup as it is. It gets the overwrites that are still in
    /// the raft log, and the appends with the first host's next repair.
    pub(super) fn restore_backup(
        &mut self,
        addr: &str,
        pid: u64,
        disk: &str,
    ) -> Result<(), String> {
        let node = self.node(addr).filter(|node| {
            let backup = node.former.get(&pid).and_then(|it| it.backup_on.as_deref());
            backup == Some(disk) && !node.view.parts.contains_key(&pid)
        });
        let found = node.and_then(|node| Some((node.view.id, node.former.remove(&pid)?)));
        let Some((own_id, Former { mut part, mut replica, .. })) = found else {
            return Err(format!("dp({pid}) root not found in dir({disk})"));
        };
        // The log tells it who has joined and left since.
        let holders = self.nodes.iter().filter_map(|it| it.view.parts.get(&pid));
        let all = Vec::from_iter(holders.flat_map(|it| it.peers.clone()));
        part.peers = self.members(Kind::Data, pid, own_id, &all).unwrap_or(part.peers);
        part.hosts = part.peers.iter().map(|it| it.addr.clone()).collect();
        for (id, wanted) in &self.group(pid).acknowledged {
            let file = replica.extents.entry(*id).or_default();
            let missed = Vec::from_iter(file.wrong_pages(wanted));
            for page in missed {
                file.harmed.entry(page).or_insert(Cause::Inherited);
                replica.was_damaged = true;
            }
        }
        replica.is_restored = true;
        if let Some(node) = self.node(addr) {
            node.view.parts.insert(pid, part);
            node.replicas.insert(pid, replica);
            node.changed.notify_one();
        }
        self.reload(addr, pid);
        Ok(())
    }
}

impl Fleet {
    /// The backups that their nodes would keep without further orders: node and partition.
    pub fn held_backups(&self) -> Vec<(String, u64)> {
        let (state, mut all) = (self.lock(), Vec::new());
        for node in state.nodes.iter().filter(|it| !it.are_backups_expired(state.now)) {
            let kept = node
                .former
                .iter()
                .filter(|(pid, it)| it.backup_on.is_some() && !node.replicas.contains_key(pid));
            all.extend(kept.map(|(pid, _)| (node.view.addr.clone(), *pid)));
        }
        all
    }
}

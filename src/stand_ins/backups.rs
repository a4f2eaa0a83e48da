//! What a data node keeps of a replica that it was told to delete by force.

use super::fleet::Node;
use super::replica::{Replica, SECOND};
use super::Fleet;
use crate::go::duration;

const EXPIRES_EVERY: i64 = 300 * SECOND;
/// Stands for the place of a replica that a starting node has set aside. No request deletes those.
pub(super) const SET_ASIDE: &str = "expired";

/// The last replica that a node has had of a partition. The oracle needs it even if it is deleted.
pub(super) struct Former {
    pub replica: Replica,
    /// The disk of its backup.
    pub backup_on: Option<String>,
}

impl Node {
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

impl Fleet {
    /// The backups that their nodes would keep without further orders: node and partition.
    #[doc(hidden)]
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

//! What a data node keeps of a replica that it was told to delete by force.

use super::fleet::Node;
use super::replica::{Replica, SECOND};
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
    pub(super) fn expire_backups(&mut self, now: i64) {
        if now / EXPIRES_EVERY != self.heard / EXPIRES_EVERY {
            let timeout = self.orders["DpBackupTimeout"].as_str().and_then(duration::parse);
            self.delete_backups(|_| timeout.is_some_and(|nanos| now > nanos));
        }
    }
}

//! Removed data replicas that stay on their nodes as backups.

use crate::ids::PartitionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Retention {
    /// Until the partition is complete, scrubbed and without findings.
    #[default]
    UntilProven,
    /// No scrub can show what only this replica had: until the cluster's `dpBackupTimeout`.
    UntilTimeout,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Backup {
    pub partition: PartitionId,
    pub disk: String,
    pub bytes: u64,
    /// When the replica was removed, unix seconds.
    pub since: i64,
    pub retention: Retention,
    /// It only waits for the other backups on its disk.
    pub is_released: bool,
}

/// By node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Backups(pub BTreeMap<String, Vec<Backup>>);

impl Backups {
    /// No scrub can prove the partition any more.
    pub fn hold_until_timeout(&mut self, id: PartitionId) {
        for backup in self.0.values_mut().flatten().filter(|it| it.partition == id) {
            backup.retention = Retention::UntilTimeout;
        }
    }
}

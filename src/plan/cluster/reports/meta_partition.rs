//! What only meta partitions report.

use super::partition::{PartitionReports, Replica};
use crate::model::MetaPartition;
use crate::wire::report::{QuotaReportInfo, StatOfStorageClass, UidReportSpaceInfo};
use std::collections::BTreeMap;

pub type MetaPartitionReports = PartitionReports<MetaPartition>;
pub type MetaReplica = Replica<MetaContents>;

/// Who uses how much of a meta partition.
#[derive(Clone, Debug, Default)]
pub struct MetaUsage {
    /// All replicas have been heard once (`heartBeatDone`): the counts can be trusted to split.
    pub complete: bool,
    /// Uid usage as the leader last reported.
    pub uids: Vec<UidReportSpaceInfo>,
    /// Directory quota usage as the leader last reported.
    pub quotas: Vec<QuotaReportInfo>,
    /// That report arrived late, and may show too little.
    pub is_late: bool,
}

/// What a replica holds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetaContents {
    pub start: u64,
    pub end: u64,
    pub max_inode_id: u64,
    pub inode_count: u64,
    pub dentry_count: u64,
    pub tx_count: u64,
    pub tx_rollback_inode_count: u64,
    pub tx_rollback_dentry_count: u64,
    pub free_list_len: u64,
    /// Bytes of its files.
    pub size: u64,
    pub stats: Vec<StatOfStorageClass>,
    pub migrate_stats: Vec<StatOfStorageClass>,
    /// From v3.6.0 on.
    pub store_mode: Option<u8>,
}

impl MetaPartitionReports {
    /// Largest inode id in use: the most that a replica reports; 0 before a report.
    pub fn max_inode_id(&self) -> u64 {
        self.most(|c| c.max_inode_id)
    }

    pub fn inode_count(&self) -> u64 {
        self.most(|c| c.inode_count)
    }

    pub fn dentry_count(&self) -> u64 {
        self.most(|c| c.dentry_count)
    }

    pub fn tx_count(&self) -> u64 {
        self.most(|c| c.tx_count)
    }

    pub fn tx_rollback_inode_count(&self) -> u64 {
        self.most(|c| c.tx_rollback_inode_count)
    }

    pub fn tx_rollback_dentry_count(&self) -> u64 {
        self.most(|c| c.tx_rollback_dentry_count)
    }

    pub fn free_list_len(&self) -> u64 {
        self.most(|c| c.free_list_len)
    }

    /// Bytes of its files.
    pub fn size(&self) -> u64 {
        self.most(|c| c.size)
    }

    /// Per storage class the most that a replica reports, by class.
    pub fn stats(&self) -> Vec<StatOfStorageClass> {
        most_per_class(self.replicas.iter().flat_map(|r| &r.contents.stats))
    }

    /// The same for what is being migrated.
    pub fn migrate_stats(&self) -> Vec<StatOfStorageClass> {
        most_per_class(self.replicas.iter().flat_map(|r| &r.contents.migrate_stats))
    }

    fn most(&self, of: impl Fn(&MetaContents) -> u64) -> u64 {
        self.replicas.iter().map(|r| of(&r.contents)).max().unwrap_or(0)
    }
}

fn most_per_class<'a>(
    stats: impl Iterator<Item = &'a StatOfStorageClass>,
) -> Vec<StatOfStorageClass> {
    let mut classes: BTreeMap<u32, StatOfStorageClass> = BTreeMap::new();
    for stat in stats {
        let most = classes.entry(stat.storage_class).or_insert(*stat);
        most.inode_count = most.inode_count.max(stat.inode_count);
        most.used_size_bytes = most.used_size_bytes.max(stat.used_size_bytes);
        most.quota_gb = most.quota_gb.max(stat.quota_gb);
    }
    classes.into_values().collect()
}

//! What only data partitions report.

use super::partition::{PartitionReports, Replica};
use crate::limits::{DATA_PARTITION_SIZE_DEFAULT, NODE_TIMEOUT};
use crate::model::{DataPartition, PartitionStatus};
use std::sync::Arc;
use std::time::Duration;

pub type DataPartitionReports = PartitionReports<DataPartition>;
pub type DataReplica = Replica<DataContents>;

/// When something was done with a data partition, and what it adds to its volume.
#[derive(Clone, Debug, Default)]
pub struct DataTimes {
    /// When the repair progress of a replica last grew, unix seconds.
    pub recover_updated_wall_secs: Option<i64>,
    /// When its replicas were last asked to load, unix seconds; 0 for never.
    pub last_loaded_wall_secs: i64,
    /// Its bytes in the sum of its volume.
    pub(super) counted: u64,
    /// The last size that both replicas of a pair reported at the same time, bytes.
    pub(super) agreed: u64,
}

/// What a replica holds, and the state of its files.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DataContents {
    pub needs_compare: bool,
    pub trigger_disk_error: bool,
    pub is_missing_tiny_extent: bool,
    pub is_repairing: bool,
    /// It answered the last load task.
    pub has_load_response: bool,
    /// Files that it had then.
    pub files_loaded: u32,
    pub file_count: u32,
    /// Extents as last reported, whatever was loaded since.
    pub extent_count: u32,
    /// Bytes.
    pub total: u64,
    pub used: u64,
    pub disk: Arc<str>,
    /// 0 to 1.
    pub repair_progress: f64,
}

impl DataContents {
    /// Those of a replica that was just made on a disk.
    pub(super) fn created(disk: Arc<str>) -> Self {
        Self { disk, total: DATA_PARTITION_SIZE_DEFAULT, ..Self::default() }
    }
}

impl DataReplica {
    /// It has reported that its repair is over, which it learns from the raft group.
    pub fn has_heard_of_its_repair(&self) -> bool {
        !self.assumed && !self.contents.is_repairing
    }

    /// It is complete. A data node updates a replica's status only once a minute; until then the
    /// end of its repair counts, which only a complete replica reads from the raft log.
    pub fn is_repaired(&self) -> bool {
        self.status != PartitionStatus::RECOVERING || self.has_heard_of_its_repair()
    }
}

impl DataPartitionReports {
    /// A replica refuses appends and deletions.
    pub fn is_repairing(&self) -> bool {
        self.replicas.iter().any(|replica| replica.contents.is_repairing)
    }

    /// The replica on `addr` was loaded. The numbers of files change when all replicas have
    /// answered: before, they would seem to differ.
    pub fn loaded(&mut self, addr: &str, used: u64, files: u32) {
        let Some(replica) = self.replica_mut(addr) else { return };
        (
            replica.contents.has_load_response,
            replica.contents.used,
            replica.contents.files_loaded,
        ) = (true, used, files);
        if self.replicas.iter().all(|replica| replica.contents.has_load_response) {
            self.replicas
                .iter_mut()
                .for_each(|replica| replica.contents.file_count = replica.contents.files_loaded);
        }
    }

    /// Bytes used: the most that a replica reports.
    pub fn used(&self) -> u64 {
        self.replicas.iter().map(|r| r.contents.used).max().unwrap_or(0)
    }

    /// The size that one of a pair has reported, or 0 if the other has reported that very size too:
    /// then only deletions can have made it smaller. `None`: it has not reported.
    pub(crate) fn unmatched_size(&self, addr: &str) -> Option<u64> {
        let used = self.replica(addr).filter(|it| !it.assumed)?.contents.used;
        Some(if used == self.more.agreed { 0 } else { used })
    }

    /// The size of the smallest replica; `None` before a report.
    pub fn total(&self) -> Option<u64> {
        self.replicas.iter().filter(|r| !r.assumed).map(|r| r.contents.total).min()
    }

    /// It was created a moment ago and its replicas had no time to report a leader.
    pub fn just_created(&self, now: Duration) -> bool {
        self.created_at.is_some_and(|at| now.saturating_sub(at) < NODE_TIMEOUT)
    }
}

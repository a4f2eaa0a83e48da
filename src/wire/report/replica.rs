//! What the reports of replicas of both kinds have in common.

use super::{DataPartitionReport, MetaPartitionReport};
use crate::ids::PartitionId;
use crate::peer::Peer;

/// What a node says of one replica.
pub trait ReplicaReport {
    fn id(&self) -> PartitionId;
    fn volume(&self) -> &str;
    fn leads(&self) -> bool;
    /// Its raft group.
    fn members(&self) -> &[Peer];
    /// First and last inode of a meta partition.
    fn range(&self) -> (u64, u64);
    /// What it holds and may hold: bytes of a data partition, the highest inode of a meta partition.
    fn fill(&self) -> (u64, u64) {
        (0, 0)
    }
    /// A data replica says that it is being repaired.
    fn is_filling(&self) -> bool {
        false
    }
}

macro_rules! replica_report {
    ($report:ident { $($own:tt)* }) => {
        impl ReplicaReport for $report {
            fn id(&self) -> PartitionId {
                self.partition_id
            }

            fn volume(&self) -> &str {
                &self.vol_name
            }

            fn leads(&self) -> bool {
                self.is_leader
            }

            fn members(&self) -> &[Peer] {
                &self.local_peers
            }

            $($own)*
        }
    };
}

replica_report!(DataPartitionReport {
    fn range(&self) -> (u64, u64) {
        (0, 0)
    }

    fn fill(&self) -> (u64, u64) {
        (self.used, self.total)
    }

    fn is_filling(&self) -> bool {
        self.partition_status == 0 && self.is_repairing
    }
});

replica_report!(MetaPartitionReport {
    fn range(&self) -> (u64, u64) {
        (self.start, self.end)
    }

    fn fill(&self) -> (u64, u64) {
        (self.max_inode_id, self.end)
    }
});

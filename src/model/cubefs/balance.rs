//! The plan for balancing meta partitions, `#balanceTask`. v3.5.3 deletes it on the leader alone,
//! so the imported stores of one cluster may differ in it.

use crate::go::{List, Time};
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::record::record;

/// Status of a plan or of one of its moves, as stored.
pub mod status {
    pub const INIT: &str = "init";
    pub const RUNNING: &str = "running";
    pub const ERROR: &str = "error";
    pub const STOP: &str = "stop";
    pub const DONE: &str = "done";
}

/// Type of a plan, as stored.
pub mod kind {
    pub const MANUAL: &str = "manual";
    pub const AUTO: &str = "auto";
    pub const OFFLINE: &str = "offline";
}

/// How long the record of a finished plan is kept.
pub const DONE_KEPT_SECS: i64 = 72 * 3600;

record! {
    /// The moves of a whole cluster. At most one at a time.
    pub struct BalancePlan at Key::BalancePlan {
        plan: List<PartitionBalance> = "plan";
        done_count: i64 = "doneCount";
        total: i64 = "total";
        /// `init`, `running`, `error`, `stop` or `done`.
        status: String = "status";
        /// Set when done.
        expire: Time = "expire";
        /// `manual`, `auto` or `offline`.
        kind: String = "type";
        msg: String = "msg";
    }
}

impl BalancePlan {
    pub fn is_running(&self) -> bool {
        self.status == status::RUNNING
    }

    /// The partitions whose moves are all done.
    pub fn count_done(&self) -> i64 {
        let is_done = |it: &&PartitionBalance| it.moves.iter().all(|mv| mv.status == status::DONE);
        self.plan.iter().filter(is_done).count() as i64
    }

    /// The plan, ended at this unix time.
    pub fn finished(&self, wall_secs: i64) -> Self {
        let expires = wall_secs.saturating_add(DONE_KEPT_SECS);
        Self {
            done_count: self.count_done(),
            status: status::DONE.into(),
            expire: Time::from_unix_nanos(expires.saturating_mul(1_000_000_000)),
            ..self.clone()
        }
    }
}

record! {
    /// The moves of one meta partition.
    pub struct PartitionBalance {
        id: PartitionId = "id";
        cross_zone: bool = "crossZone";
        original: List<ReplicaBalance> = "original";
        /// Replicas on nodes with too little memory.
        over_load: List<ReplicaBalance> = "overLoad";
        moves: List<ReplicaBalance> = "plan";
        plan_num: i64 = "planNum";
        inode_count: u64 = "inodeCount";
        msg: String = "msg";
    }
}

record! {
    /// A replica, and where it moves.
    pub struct ReplicaBalance {
        source: String = "source";
        /// Estimated bytes.
        src_mem_size: u64 = "srcMemSize";
        src_node_set_id: NodeSetId = "srcNodeSetId";
        src_zone_name: String = "srcZoneName";
        destination: String = "destination";
        dst_id: NodeId = "dstID";
        dst_node_set_id: NodeSetId = "dstNodeSetId";
        dst_zone_name: String = "dstZoneName";
        /// As that of the plan.
        status: String = "status";
        msg: String = "msg";
    }
}

impl BalancePlan {
    /// The meta node that an `offline` plan drains.
    pub fn drained_node(&self) -> Option<&str> {
        let first = self.plan.first()?.over_load.first()?;
        (self.kind == kind::OFFLINE).then_some(&first.source)
    }
}

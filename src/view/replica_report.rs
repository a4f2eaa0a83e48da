//! What a data node last reported of its replicas, rebuilt from what is kept. A node has thousands,
//! so nothing is copied.

use crate::go::List;
use crate::ids::PartitionId;
use crate::model::{DataPartition, InternedList};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::{DataReplica, LocalPeers};
use crate::wire::peer::Peer;
use crate::wire::report::DataPartitionReport;
use serde::Serialize;

/// One report. Both kinds look the same.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum ReplicaReport<'a> {
    Known(Known<'a>),
    /// No record names this replica.
    Stray(&'a DataPartitionReport),
}

/// The fields of [`DataPartitionReport`].
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Known<'a> {
    vol_name: &'a str,
    #[serde(rename = "PartitionID")]
    partition_id: PartitionId,
    partition_status: i8,
    total: u64,
    used: u64,
    disk_path: &'a str,
    is_leader: bool,
    extent_count: u32,
    need_compare: bool,
    decommission_repair_progress: f64,
    local_peers: Option<&'a InternedList<Peer>>,
    trigger_disk_error: bool,
    forbid_write_op_of_proto_ver0: bool,
    read_only_reasons: u32,
    is_missing_tiny_extent: bool,
    is_repairing: bool,
}

impl<'a> ReplicaReport<'a> {
    /// Those of the node's last heartbeat; nil if it had none.
    pub fn by(
        cluster: &Cluster<'a>,
        addr: &str,
        record_of: impl Fn(PartitionId) -> Option<&'a DataPartition>,
    ) -> List<Self> {
        let (node, reports) = (cluster.data_node(addr), cluster.reports);
        if node.strays.is_nil() {
            return List::NIL;
        }
        let found =
            node.partitions.iter().filter_map(|id| Some((*id, reports.data_partition(*id)?)));
        let found: Vec<_> = found.collect();
        let found: Vec<_> =
            found.iter().filter_map(|(id, it)| Some((record_of(*id)?, *it))).collect();
        prefetch(&found, |(record, it)| {
            record.peers.len() + record.replicas.len() + it.replicas.len()
        });
        prefetch(&found, |(record, _)| record.vol_name.len());
        prefetch(&found, |(record, _)| record.vol_name.bytes().next().map_or(0, usize::from));
        prefetch(&found, |(_, it)| {
            it.replicas.iter().map(|it| it.addr.len() + it.contents.disk.len()).sum()
        });
        let known = found
            .into_iter()
            .filter_map(|(record, it)| Some(Self::known(record, it.replica(addr)?)));
        known.chain(node.strays.iter().map(Self::Stray)).collect::<Vec<_>>().into()
    }

    fn known(record: &'a DataPartition, replica: &'a DataReplica) -> Self {
        let contents = &replica.contents;
        Self::Known(Known {
            vol_name: &record.vol_name,
            partition_id: record.partition_id,
            partition_status: replica.status.0,
            total: contents.total,
            used: contents.used,
            disk_path: &contents.disk,
            is_leader: replica.is_leader,
            extent_count: contents.extent_count,
            need_compare: contents.needs_compare,
            decommission_repair_progress: contents.repair_progress,
            local_peers: replica.local_peers.list(&record.peers),
            trigger_disk_error: contents.trigger_disk_error,
            forbid_write_op_of_proto_ver0: replica.forbids_proto_0,
            read_only_reasons: replica.read_only_reasons,
            is_missing_tiny_extent: contents.is_missing_tiny_extent,
            is_repairing: contents.is_repairing,
        })
    }

    pub fn disk(&self) -> &str {
        match self {
            Self::Known(known) => known.disk_path,
            Self::Stray(stray) => &stray.disk_path,
        }
    }
}

/// A copy of the members that a replica reported; nil if they are not known.
pub(super) fn local_peers(reported: &LocalPeers, recorded: &InternedList<Peer>) -> List<Peer> {
    reported.list(recorded).map_or(List::NIL, |peers| peers.to_vec().into())
}

/// Loads what `read` touches into the cache. A node's replicas lie scattered over a gigabyte, and only
/// in so short a loop does the processor wait for many of them at once.
fn prefetch<T>(items: &[T], read: impl Fn(&T) -> usize) {
    std::hint::black_box(items.iter().map(read).sum::<usize>());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::json;
    use crate::plan::cluster::reports::Reports;
    use std::time::Duration;

    #[test]
    fn a_known_replica_is_written_as_a_node_writes_it() {
        let (record, mut reports) = (DataPartition::default(), Reports::default());
        reports.assume_data_replica_created(record.partition_id, "node", "/disk", Duration::ZERO);
        let replica = &reports.data_partition(record.partition_id).unwrap().replicas[0];
        let known = json::to_vec(&ReplicaReport::known(&record, replica)).unwrap();
        let report: DataPartitionReport = serde_json::from_slice(&known).unwrap();
        assert_eq!(json::to_vec(&report).unwrap(), known);
    }
}

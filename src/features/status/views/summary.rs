//! The whole cluster in a few figures.

use super::Work;
use crate::model::PartitionKind;
use crate::plan::autopilot::Status;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::volumes::findings::{Found, Trouble};
use crate::view::masters::MasterView;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Summary {
    pub name: String,
    /// Unix seconds.
    pub at: i64,
    pub masters: Vec<MasterView>,
    /// Of the data nodes. Every replica counts.
    pub space: Capacity,
    /// Of the meta nodes.
    pub memory: Capacity,
    pub data_nodes: NodeCount,
    pub meta_nodes: NodeCount,
    pub volumes: usize,
    pub partitions: PartitionCount,
    pub work: Vec<Work>,
}

/// Bytes, on the nodes that are up.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Capacity {
    pub used: u64,
    pub total: u64,
}

/// A node that a new leader has not heard yet is neither up nor down.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeCount {
    pub total: usize,
    pub up: usize,
    pub down: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PartitionCount {
    pub data: usize,
    pub meta: usize,
    /// They lack a replica, a leader or a quorum.
    pub degraded: usize,
    /// Those of them that lack a leader or a quorum.
    pub unavailable: usize,
}

fn nodes<'a>(
    cluster: &'a Cluster<'_>,
    kind: PartitionKind,
) -> impl Iterator<Item = (&'a str, Liveness)> {
    let of_kind = cluster.nodes().filter(move |it| it.0 == kind);
    of_kind.map(move |(_, addr, _)| (addr, cluster.reports.liveness(kind, addr, cluster.now)))
}

impl Capacity {
    pub(crate) fn of(cluster: &Cluster<'_>, kind: PartitionKind) -> Self {
        let up = nodes(cluster, kind).filter(|it| it.1.is_active());
        let each = up.filter_map(|(addr, _)| match kind {
            PartitionKind::Data => cluster.reports.data_node(addr).map(|it| it.net_space()),
            PartitionKind::Meta => cluster.reports.meta_node(addr).map(|it| (it.used, it.total)),
        });
        each.fold(Self::default(), |sum, (used, total)| Self {
            used: sum.used.saturating_add(used),
            total: sum.total.saturating_add(total),
        })
    }
}

impl NodeCount {
    fn of(cluster: &Cluster<'_>, kind: PartitionKind) -> Self {
        nodes(cluster, kind).fold(Self::default(), |sum, (_, liveness)| Self {
            total: sum.total + 1,
            up: sum.up + usize::from(liveness == Liveness::Active),
            down: sum.down + usize::from(liveness == Liveness::Inactive),
        })
    }
}

impl Summary {
    pub(crate) fn of(
        cluster: &Cluster<'_>,
        name: &str,
        masters: Vec<MasterView>,
        found: &Found,
        autopilot: &Status,
    ) -> Self {
        Self {
            work: Work::unfinished(cluster, autopilot),
            ..Self::counts(cluster, name, masters, found)
        }
    }

    /// Without the work.
    pub(crate) fn counts(
        cluster: &Cluster<'_>,
        name: &str,
        masters: Vec<MasterView>,
        found: &Found,
    ) -> Self {
        let state = cluster.state;
        let (data, meta) = (state.data_partitions.len(), state.meta_partitions.len());
        let mut partitions = PartitionCount { data, meta, ..PartitionCount::default() };
        for it in found.values().flat_map(|it| &it.troubled) {
            partitions.degraded += 1;
            partitions.unavailable += usize::from(it.trouble != Trouble::Short);
        }
        Self {
            name: name.to_owned(),
            at: cluster.wall_secs,
            masters,
            space: Capacity::of(cluster, PartitionKind::Data),
            memory: Capacity::of(cluster, PartitionKind::Meta),
            data_nodes: NodeCount::of(cluster, PartitionKind::Data),
            meta_nodes: NodeCount::of(cluster, PartitionKind::Meta),
            volumes: state.volumes.len(),
            partitions,
            work: Vec::new(),
        }
    }
}

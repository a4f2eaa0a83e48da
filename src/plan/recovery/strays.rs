//! Replicas that nodes report, and that no record names.

use crate::cluster::Cluster;
use crate::limits::NODE_TIMEOUT;
use crate::model::{PartitionKey, PartitionKind};
use crate::wire::peer::Peer;
use crate::wire::report::ReplicaReport;

/// Such a replica.
#[derive(Clone, Copy)]
pub struct Stray<'a> {
    pub of: PartitionKey,
    pub vol_name: &'a str,
    /// Address of its node.
    pub on: &'a str,
    pub is_leader: bool,
    /// Its raft group, as it reports it.
    pub members: &'a [Peer],
    /// First and last inode of a meta partition.
    pub range: (u64, u64),
    /// As [`ReplicaReport::fill`].
    pub fill: (u64, u64),
    pub is_filling: bool,
}

fn stray<'a>(kind: PartitionKind, on: &'a str, report: &'a impl ReplicaReport) -> Stray<'a> {
    Stray {
        of: (kind, report.id()),
        vol_name: report.volume(),
        on,
        is_leader: report.leads(),
        members: report.members(),
        range: report.range(),
        fill: report.fill(),
        is_filling: report.is_filling(),
    }
}

/// Those in the last report of one node.
pub fn strays_on<'a>(
    cluster: &Cluster<'a>,
    kind: PartitionKind,
    addr: &'a str,
) -> impl Iterator<Item = Stray<'a>> + use<'a> {
    let (data, meta) = match kind {
        PartitionKind::Data => (&cluster.data_node(addr).strays[..], &[][..]),
        PartitionKind::Meta => (&[][..], &cluster.meta_node(addr).strays[..]),
    };
    let data = data.iter().map(move |it| stray(kind, addr, it));
    data.chain(meta.iter().map(move |it| stray(kind, addr, it)))
}

/// Those on all recorded nodes, of data partitions first.
pub fn strays<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = Stray<'a>> + use<'a> {
    let cluster = *cluster;
    cluster.nodes().flat_map(move |(kind, addr, _)| strays_on(&cluster, kind, addr))
}

/// Those that meta nodes reported before a restart, and not since.
pub(crate) fn unloaded_strays<'a>(
    cluster: &Cluster<'a>,
) -> impl Iterator<Item = Stray<'a>> + use<'a> {
    let (cluster, kind) = (*cluster, PartitionKind::Meta);
    let nodes = cluster.state.meta_nodes.values().map(|node| node.addr.as_str());
    nodes.flat_map(move |addr| {
        cluster.meta_node(addr).unloaded_strays.iter().map(move |it| stray(kind, addr, it))
    })
}

/// Whether a node without a record has just reported, or one that has got its record since.
pub(crate) fn is_visitor(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let visitor = cluster.reports.newcomers.visitors.get(&(kind, addr.to_owned()));
    visitor.is_some_and(|it| cluster.now <= it.heard_at + NODE_TIMEOUT)
        && cluster.reports.heard(kind, addr, cluster.now).0.is_none()
}

/// Those on nodes that are up, with or without a record.
pub(crate) fn live_strays<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = Stray<'a>> + use<'a> {
    let cluster = *cluster;
    let is_up =
        move |it: &Stray<'_>| cluster.reports.liveness(it.of.0, it.on, cluster.now).is_active();
    let visitors = cluster.reports.newcomers.visitors.iter();
    let visitors = visitors.filter(move |((kind, addr), _)| is_visitor(&cluster, *kind, addr));
    strays(&cluster).filter(is_up).chain(visitors.flat_map(|((kind, addr), visitor)| {
        let data = visitor.data.iter().map(|it| stray(*kind, addr, it));
        data.chain(visitor.meta.iter().map(|it| stray(*kind, addr, it)))
    }))
}

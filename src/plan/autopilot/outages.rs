//! Counts how long nodes have been unreachable, and decides which are lost.
//!
//! Brakes count machines, and data nodes apart from meta nodes.

use super::brakes::is_new_leader;
use crate::cluster::Cluster;
use crate::cluster::liveness::Liveness;
use crate::cluster::maintenance::is_in_maintenance;
use crate::cluster::names::compare;
use crate::cluster::partition::{Partition, leader, live_quorum, members};
use crate::ids::NodeSetId;
use crate::model::cubefs::nodes::DEFAULT_RACK;
use crate::model::{Autopilot, Brake, Outage, PartitionKind};
use crate::mutants::mutant;
use crate::placement::machine;
use crate::placement::racks::name_or_default;
use cfs_master_base::marks::Branch;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// So many machines that fail within [`TOGETHER_SECS`] have a common cause.
pub(super) const TOGETHER_MIN: usize = 3;
const TOGETHER_SECS: u64 = 60;
/// So have several that are more than one in so many of a node set or rack, or of the cluster.
const OF_A_SET: usize = 3;
pub(super) const OF_ALL: usize = 10;
/// Partitions of a node whose raft groups are asked for a second opinion.
const WITNESSES_MAX: usize = 200;

#[derive(Clone, Copy)]
struct Node<'a> {
    addr: &'a str,
    zone: &'a str,
    set: NodeSetId,
    rack: &'a str,
}

fn nodes<'a>(cluster: &Cluster<'a>, kind: PartitionKind) -> Vec<Node<'a>> {
    let (data, meta) = (cluster.state.data_nodes.values(), cluster.state.meta_nodes.values());
    match kind {
        PartitionKind::Data => data
            .map(|it| Node {
                addr: &it.addr,
                zone: it.effective_zone_name(),
                set: it.node_set_id,
                rack: name_or_default(&it.rack),
            })
            .collect(),
        PartitionKind::Meta => meta
            .map(|it| Node {
                addr: &it.addr,
                zone: it.effective_zone_name(),
                set: it.node_set_id,
                rack: name_or_default(&it.rack),
            })
            .collect(),
    }
}

fn machines<'a>(nodes: impl IntoIterator<Item = &'a Node<'a>>) -> usize {
    nodes.into_iter().map(|it| machine(it.addr)).collect::<BTreeSet<_>>().len()
}

fn is_due(cluster: &Cluster<'_>, outage: &Outage, wait_secs: u64, clock: u64) -> bool {
    let has_waited = clock >= outage.not_before.max(outage.since + wait_secs);
    (has_waited || mutant!("a node is given up at once")) && !is_new_leader(cluster)
}

/// The nodes that are lost unless a master can connect to them.
pub(super) fn to_probe(cluster: &Cluster<'_>, record: &Autopilot, clock: u64) -> Vec<String> {
    let is_open =
        |it: &Outage| !it.is_lost && matches!(it.brake, None | Some(Brake::SecondOpinion));
    let due = record
        .outages
        .iter()
        .filter(|(_, it)| is_open(it) && is_due(cluster, it, record.settings.wait_secs, clock));
    due.map(|(addr, _)| addr.clone()).collect()
}

/// Brings the record's outages up to date.
pub(super) fn follow(
    cluster: &Cluster<'_>,
    record: &mut Autopilot,
    probed: &BTreeMap<String, bool>,
) {
    let (state, before) = (cluster.state, std::mem::take(&mut record.outages));
    for (kind, addr, _) in cluster.nodes() {
        let outage = match cluster.reports.liveness(kind, addr, cluster.now) {
            Liveness::Active => continue,
            Liveness::Unknown => before.get(addr).copied(),
            Liveness::Inactive => before
                .get(addr)
                .copied()
                .or(Some(Outage { since: record.clock, ..Outage::default() })),
        };
        let holds = state.data_partition_count_on(addr) + state.meta_partition_count_on(addr) > 0;
        record.outages.extend(outage.filter(|_| holds).map(|it| (addr.to_owned(), it)));
    }
    if !record.outages.is_empty() {
        judge(cluster, record, PartitionKind::Data, probed);
        judge(cluster, record, PartitionKind::Meta, probed);
    }
}

fn judge(
    cluster: &Cluster<'_>,
    record: &mut Autopilot,
    kind: PartitionKind,
    probed: &BTreeMap<String, bool>,
) {
    let (all, clock, wait_secs) = (nodes(cluster, kind), record.clock, record.settings.wait_secs);
    let mut down = all.clone();
    down.retain(|it| record.outages.get(it.addr).is_some_and(|it| !it.is_approved));
    let mut failed = down.clone();
    failed.retain(|it| {
        !record.outages[it.addr].is_lost && !is_in_maintenance(cluster, it.addr, it.zone)
    });
    let together = with_common_cause(record, &all, &failed);
    let mut fuse = Fuse::of(record, &all);
    for Node { addr, zone, .. } in down {
        let outage = record.outages.get_mut(addr).expect("it is down");
        let is_planned = is_in_maintenance(cluster, addr, zone);
        match outage.brake {
            Some(Brake::Maintenance) if !is_planned => outage.not_before = clock + wait_secs,
            // The nodes of a rack do not return at the same moment.
            Some(Brake::CommonCause) if !together.contains(addr) => {
                outage.not_before = clock + wait_secs / 2
            }
            _ => {}
        }
        outage.is_lost &= !is_planned;
        outage.brake = match probed.get(addr) {
            _ if outage.is_lost => None,
            _ if is_planned => Some(Brake::Maintenance),
            _ if together.contains(addr) => Some(Brake::CommonCause),
            _ if cluster.state.may_lack_replicas() => Some(Brake::Restore),
            _ if !is_due(cluster, outage, wait_secs, clock) => None,
            _ if fuse.holds(addr) => Some(Brake::Fuse),
            None => outage.brake.filter(|it| *it == Brake::SecondOpinion),
            Some(connects)
                if *connects || still_leads(cluster, addr) || still_votes(cluster, addr) =>
            {
                Some(Brake::SecondOpinion)
            }
            // It has gone down only now, perhaps for the restart that cures it.
            Some(_) if outage.brake == Some(Brake::SecondOpinion) => {
                outage.not_before = clock + wait_secs;
                None
            }
            Some(_) => {
                Branch::NodeLost.reach();
                outage.is_lost = true;
                fuse.given_up.insert(machine(addr));
                None
            }
        };
    }
}

/// Limits the machines that are given up in a day.
struct Fuse<'a> {
    given_up: BTreeSet<&'a str>,
    limit: usize,
}

impl<'a> Fuse<'a> {
    fn of(record: &Autopilot, all: &[Node<'a>]) -> Self {
        let is_counted = |it: &&Node<'_>| {
            record.given_up.contains_key(it.addr)
                || record.outages.get(it.addr).is_some_and(|it| {
                    it.is_lost && !it.is_approved && record.clock < it.since + super::DAY_SECS
                })
        };
        Self {
            given_up: all.iter().filter(is_counted).map(|it| machine(it.addr)).collect(),
            limit: (machines(all) / OF_ALL).max(1),
        }
    }

    fn holds(&self, addr: &str) -> bool {
        self.given_up.len() >= self.limit && !self.given_up.contains(machine(addr))
    }
}

/// The fuse will hold this node when its wait is over.
pub fn meets_fuse(cluster: &Cluster<'_>, record: &Autopilot, addr: &str) -> bool {
    let kind =
        cluster.state.data_node_by_addr(addr).map_or(PartitionKind::Meta, |_| PartitionKind::Data);
    Fuse::of(record, &nodes(cluster, kind)).holds(addr)
}

/// Those of the `failed` nodes that have not failed alone.
fn with_common_cause<'a>(
    record: &Autopilot,
    all: &[Node<'a>],
    failed: &[Node<'a>],
) -> BTreeSet<&'a str> {
    let is_many = |some: usize, one_in: usize, of: usize| some > 1 && some * one_in > of;
    let is_widespread = is_many(machines(failed), OF_ALL, machines(all));
    let since = |node: &Node<'_>| record.outages[node.addr].since;
    let has_company = |node: &Node<'_>| {
        let in_set = |nodes: &[Node<'_>]| machines(nodes.iter().filter(|it| it.set == node.set));
        let in_rack = |nodes: &[Node<'_>]| {
            machines(
                nodes
                    .iter()
                    .filter(|it| it.zone == node.zone && compare(it.rack, node.rack).is_eq()),
            )
        };
        machines(failed.iter().filter(|it| since(it).abs_diff(since(node)) <= TOGETHER_SECS))
            >= TOGETHER_MIN
            || is_many(in_set(failed), OF_A_SET, in_set(all))
            || (node.rack != DEFAULT_RACK && is_many(in_rack(failed), OF_A_SET, in_rack(all)))
    };
    let found = failed.iter().filter(|it| is_widespread || has_company(it));
    found.filter(|_| !mutant!("nodes that fail together are given up")).map(|it| it.addr).collect()
}

/// A raft group of two has a leader, which would step down if it did not hear this node.
fn still_votes(cluster: &Cluster<'_>, addr: &str) -> bool {
    let pairs = cluster.state.data_partitions_on(addr).filter(|it| it.hosts.len() == 2);
    pairs.take(WITNESSES_MAX).any(|dp| {
        leader(cluster, &**dp).is_some_and(|it| {
            members(cluster.reports, &**dp, &it)
                .is_some_and(|all| all.len() == 2 && all.iter().any(|peer| peer.addr == addr))
        })
    })
}

/// Raft groups that could elect another leader have not: their members still hear this node.
fn still_leads(cluster: &Cluster<'_>, addr: &str) -> bool {
    fn among<'a, P: Partition>(
        cluster: &Cluster<'_>,
        addr: &str,
        partitions: impl Iterator<Item = &'a Arc<P>>,
    ) -> bool {
        let can_elect = |it: &&P| live_quorum(cluster, *it).holds();
        let witnesses: Vec<&P> =
            partitions.take(WITNESSES_MAX).map(|it| &**it).filter(can_elect).collect();
        let mut silent = witnesses.iter().filter(|it| leader(cluster, **it).is_none());
        // A new master leader does not know which groups it led.
        silent.clone().count() * OF_ALL > witnesses.len()
            || silent.any(|it| it.replica(cluster.reports, addr).is_some_and(|it| it.is_leader))
    }
    among(cluster, addr, cluster.state.data_partitions_on(addr))
        || among(cluster, addr, cluster.state.meta_partitions_on(addr))
}

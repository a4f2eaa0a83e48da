//! What is wrong with storage nodes, their disks and what they hold.

use super::{Case, Cases, Known, Maintained, NEARLY_FULL_PERCENT, Severity, Symptom};
use crate::limits::{IDS_LEFT_OUT, NODE_TIMEOUT};
use crate::model::{DataNode, DecommissionStatus, Duty, PartitionKind};
use crate::plan::autopilot::capacity::is_full;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::faults_on;
use crate::plan::cluster::capability::MOVES;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::names::compare;
use crate::plan::cluster::partition::{Partition, is_lost};
use crate::plan::cluster::records::{may_be_removed, record_of};
use crate::plan::moves::disks::on_disk;
use crate::plan::placement::eligibility::Site;
use crate::plan::recovery::adoption::with_wrong_id;
use crate::plan::recovery::strays::Stray;
use crate::plan::recovery::unrecorded::{counter_of, unrecorded};
use crate::plan::volumes::findings::Found;
use crate::view::health_code::Code;
use std::collections::BTreeMap;
use std::time::Duration;

/// A node's clock may be ahead by this much, seconds: it tells only when its process started.
const CLOCK_AHEAD_MAX: i64 = 5;

/// Nodes that are unreachable, full or have clock skew, and broken disks.
pub(super) fn problems(cluster: &Cluster<'_>, maintained: &Maintained<'_>) -> [Option<Symptom>; 5] {
    let is_on_purpose =
        |kind, addr: &str| maintained.contains(&(kind, addr)) || is_new(cluster, kind, addr);
    let mut has_broken_replicas = false;
    let (mut silent, mut full, mut ahead, mut disks) =
        (Cases::default(), Cases::default(), Cases::default(), Cases::default());
    let (mut filling, mut leaving, mut empty) = (Cases::default(), 0, 0);
    let mut holds_any = false;
    let age = |at: Option<Duration>| at.map(|at| cluster.now.saturating_sub(at));
    for node in cluster.state.data_nodes.values() {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        if liveness == Liveness::Inactive && is_on_purpose(PartitionKind::Data, &node.addr) {
            continue;
        }
        if liveness == Liveness::Inactive {
            silent.add(Case::node(&node.addr).aged(age(report.heard_at)));
            let is_empty = cluster.state.data_partition_count_on(&node.addr) == 0;
            holds_any |= !is_empty;
            leaving += usize::from(is_leaving(node) && !is_empty);
            empty += usize::from(is_leaving(node) && is_empty);
        } else if report.heard_at.is_some() {
            if is_full(cluster, &Site::data(cluster, node)) {
                full.add(Case::node(&node.addr));
            }
            let disks = report
                .disk_stats
                .iter()
                .map(|disk| (disk.disk_path.as_str(), report.net_used_of(disk), disk.total));
            let whole =
                report.disk_stats.is_empty().then_some(("all disks", report.used, report.total));
            for (disk, used, total) in disks.chain(whole).filter(|(_, _, total)| *total > 0) {
                let percent = u128::from(used) * 100 / u128::from(total);
                if percent >= NEARLY_FULL_PERCENT.into() {
                    filling.add(Case::disk(&node.addr, disk).with(format!(" ({percent} %)")));
                }
            }
            let secs = report.start_time.saturating_sub(report.heard_wall_secs);
            if secs > CLOCK_AHEAD_MAX {
                ahead.add(Case::node(&node.addr).with(format!(" by {secs} s or more")));
            }
        }
        for disk in faults_on(cluster, node).into_keys() {
            has_broken_replicas |= on_disk(cluster.state, &node.addr, disk).next().is_some();
            disks.add(Case::disk(&node.addr, disk));
        }
    }
    for node in cluster.state.meta_nodes.values() {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        if liveness == Liveness::Inactive && is_on_purpose(PartitionKind::Meta, &node.addr) {
            continue;
        }
        if liveness == Liveness::Inactive {
            silent.add(Case::node(&node.addr).aged(age(report.heard_at)));
            holds_any |= cluster.state.meta_partition_count_on(&node.addr) > 0;
        } else if report.heard_at.is_some() && is_full(cluster, &Site::meta(cluster, node)) {
            full.add(Case::node(&node.addr));
        }
    }
    let to_do = match (leaving, empty) {
        (0, 0) if !holds_any => "they hold no replicas. Start them, or remove them: cfs-master ctl node drain ADDR".to_owned(),
        (0, 0) if record_of(cluster.state).allows(Duty::Heal) => "start them, or let the autopilot rebuild their replicas; for its progress: cfs-master ctl autopilot".to_owned(),
        (0, 0) => "start them. Their replicas are not rebuilt until you drain them (cfs-master ctl node drain ADDR) or enable healing: cfs-master ctl autopilot set heal on".to_owned(),
        (0, empty) => format!("{empty} of them are decommissioned and empty, and will be removed from the cluster"),
        (leaving, _) => format!("{leaving} of them are being decommissioned: cfs-master ctl status"),
    };
    [
        silent.problem(Code::NodeDown, Severity::Warning, "unreachable storage nodes", to_do),
        disks.problem(
            Code::DiskBroken,
            Severity::Warning,
            "broken, lost or missing disks",
            match has_broken_replicas {
                true => "drain them (cfs-master ctl disk drain ADDR DISK), then replace them",
                false => "they hold no replicas: replace them",
            },
        ),
        full.problem(
            Code::NodeFull,
            Severity::Warning,
            "full storage nodes",
            "add nodes, or delete data",
        ),
        filling.problem(
            Code::DiskFull,
            Severity::Warning,
            "disks that are full or nearly full",
            "add nodes, or delete data. If other disks have room: cfs-master ctl autopilot run space",
        ),
        ahead.problem(
            Code::NodeClock,
            Severity::Warning,
            "storage nodes whose clock is ahead of the leader's",
            "synchronize their clocks, for example with NTP",
        ),
    ]
}

/// The node has just joined, and has not been asked for its first report.
fn is_new(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let (state, start) =
        (cluster.state, cluster.reports.newcomers.starts.get(&(kind, addr.to_owned())));
    start.is_some_and(|it| cluster.now < it.at + NODE_TIMEOUT)
        && cluster.reports.heard(kind, addr, cluster.now).0.is_none()
        && state.data_partition_count_on(addr) + state.meta_partition_count_on(addr) == 0
}

/// A meta node that resumes forwards the requests that waited in its sockets, however old they are.
/// Neither nodes nor clients let a master prevent that.
pub(super) fn frozen(cluster: &Cluster<'_>) -> Option<Symptom> {
    let frozen = &cluster.reports.silent().frozen;
    let nodes = cluster.nodes().take_while(|_| !frozen.is_empty()).filter(|(kind, addr, _)| {
        frozen.contains(*addr)
            && cluster.reports.liveness(*kind, addr, cluster.now) == Liveness::Inactive
    });
    Cases::of(nodes.map(|(_, addr, _)| Case::node(addr))).problem(
        Code::NodeFrozen,
        Severity::Warning,
        "storage nodes that accept connections but do not respond",
        "kill them (kill -9) and start them again. Do not resume them: a meta node would replay old requests, which can damage files",
    )
}

/// A meta node continues to create files beyond its `totalMem`.
pub(super) fn beyond_memory(cluster: &Cluster<'_>) -> Option<Symptom> {
    let over = cluster.state.meta_nodes.values().filter_map(|node| {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        let is_over = liveness.is_active() && report.total > 0 && report.used > report.total;
        is_over.then(|| Case::node(&node.addr).with(format!(" ({:.0} %)", 100.0 * report.ratio())))
    });
    Cases::of(over).problem(
        Code::NodeOutOfMemory,
        Severity::Error,
        "meta nodes that use more than their configured memory",
        "stop creating files, and add meta nodes or memory (docs/operating/full.md)",
    )
}

pub(super) fn too_old(cluster: &Cluster<'_>) -> Option<Symptom> {
    let old = cluster.reports.old_nodes().iter().filter(|(_, it)| MOVES.is_missing_in(**it));
    Cases::of(old.map(|(addr, release)| Case::node(addr).with(format!(" ({release} or older)"))))
        .problem(
            Code::NodeVersion,
            Severity::Warning,
            "storage nodes that are too old, so their partitions cannot be healed or drained",
            MOVES.refusal("them (docs/reference/node-releases.md)").to_string(),
        )
}

/// Nodes and disks that are slow, and nodes that flap.
pub(super) fn unsteady(cluster: &Cluster<'_>) -> [Option<Symptom>; 3] {
    let is_up = |addr: &str| {
        let kind = cluster
            .state
            .data_node_by_addr(addr)
            .map_or(PartitionKind::Meta, |_| PartitionKind::Data);
        cluster.reports.liveness(kind, addr, cluster.now) != Liveness::Inactive
    };
    let slow = cluster.reports.slow().current().map(|it| &it.device).filter(|it| is_up(&it.node));
    let (nodes, disks) =
        (slow.clone().filter(|it| it.disk.is_empty()), slow.filter(|it| !it.disk.is_empty()));
    let help = "check them; to steer clients away: cfs-master ctl autopilot set slow on";
    [
        Cases::of(nodes.map(|it| Case::node(&it.node))).problem(
            Code::NodeSlow,
            Severity::Warning,
            "nodes that respond much more slowly than their peers",
            help,
        ),
        Cases::of(disks.map(|it| Case::disk(&it.node, &it.disk))).problem(
            Code::DiskSlow,
            Severity::Warning,
            "disks that are saturated by a load that their peers handle with ease",
            help,
        ),
        Cases::of(cluster.reports.flapping().keys().map(Case::node)).problem(
            Code::NodeFlapping,
            Severity::Warning,
            "nodes that keep going down",
            "find the cause, or drain them; for the times: cfs-master ctl events --about ADDR",
        ),
    ]
}

/// An earlier master may have accepted them.
pub(super) fn twin_zones(cluster: &Cluster<'_>) -> Option<Symptom> {
    let mut zones = Vec::from_iter(cluster.state.zone_names());
    zones.sort_by(|a, b| compare(a, b));
    let is_used = |zone: &&str| cluster.nodes().any(|it| it.2 == *zone);
    let twins =
        zones.windows(2).filter(|it| compare(it[0], it[1]).is_eq() && it.iter().all(is_used));
    Cases::of(twins.map(|it| Case::other(it.join(" and ")))).problem(
        Code::ZoneNames,
        Severity::Warning,
        "zones whose names differ only in case",
        "if they are one place, drain the misnamed nodes and add them again with the correct zoneName",
    )
}

/// The node is being drained, or is empty and about to be removed.
fn is_leaving(node: &DataNode) -> bool {
    match node.decommission_status {
        DecommissionStatus::MARKED | DecommissionStatus::PREPARE | DecommissionStatus::RUNNING => {
            true
        }
        DecommissionStatus::SUCCESS => node.to_be_offline,
        _ => false,
    }
}

/// Replicas that running nodes lack or hold without a record, and nodes that are not what they were.
pub(super) fn replicas(
    cluster: &Cluster<'_>,
    found: &Found,
    known: &Known,
) -> [Option<Symptom>; 4] {
    let state = cluster.state;
    let mut lost: BTreeMap<&str, usize> = BTreeMap::new();
    let is_kept = |id| state.volumes.get(id).is_some_and(|it| !may_be_removed(it));
    for ((kind, _), findings) in
        found.iter().filter(|((_, id), _)| state.restored.is_none() && is_kept(id))
    {
        for id in &findings.lost {
            let hosts = match kind {
                PartitionKind::Data => {
                    state.data_partitions.get(id).map(|it| lacking(cluster, &**it))
                }
                PartitionKind::Meta => {
                    state.meta_partitions.get(id).map(|it| lacking(cluster, &**it))
                }
            };
            hosts.into_iter().flatten().for_each(|host| *lost.entry(host).or_default() += 1);
        }
    }
    // A report may be older than the deletion of a partition that these masters have made.
    let may_be_deleted = |it: &Stray<'_>| {
        let last = state.counter(counter_of(it.of.0));
        !known.had_unrecorded && (last - last % IDS_LEFT_OUT..=last).contains(&it.of.1.0)
    };
    let mut strays: BTreeMap<&str, usize> = BTreeMap::new();
    if state.survey.is_some() && state.restored.is_none() {
        unrecorded(cluster)
            .filter(|it| !may_be_deleted(it))
            .for_each(|it| *strays.entry(it.vol_name).or_default() += 1);
    }
    let held = cluster.reports.newcomers.held(cluster.now).map(|(_, addr)| addr);
    [
        Cases::of(lost.iter().map(|(addr, count)| Case::node(addr).with(format!(" ({count})")))).problem(
            Code::ReplicaLost,
            Severity::Warning,
            "running nodes with missing replicas",
            "unless the node is still loading them or has set them aside (docs/operating/failures.md), let the autopilot heal them, or rebuild them now: cfs-master ctl recover ADDR --yes",
        ),
        Cases::of(strays.iter().map(|(volume, count)| Case::other(volume).with(format!(" ({count})")))).problem(
            Code::ReplicaUnrecorded,
            Severity::Error,
            "volumes with replicas that are missing from the restored metadata and inaccessible to clients",
            "adopt or delete them: cfs-master ctl adopt",
        ),
        Cases::of(held.map(Case::other)).problem(
            Code::NodeHeld,
            Severity::Warning,
            "unknown nodes awaiting admission",
            "if a known node's address has changed, restore the old one; to admit a new node: cfs-master ctl admit ADDR",
        ),
        Cases::of(with_wrong_id(cluster).map(Case::node)).problem(
            Code::NodeWrongId,
            Severity::Warning,
            "nodes whose id differs from the one in their raft groups",
            "restart them",
        ),
    ]
}

/// The running hosts without a replica, but for those that a move explains.
fn lacking<'a, P: Partition>(cluster: &Cluster<'_>, partition: &'a P) -> Vec<&'a str> {
    let mv = cluster.state.moves.get(&(P::KIND, partition.id()));
    let is_moved = |host: &str| mv.is_some_and(|mv| mv.from == host || mv.to.addr == host);
    let hosts = partition.hosts().iter().map(String::as_str);
    hosts.filter(|host| !is_moved(host) && is_lost(cluster, partition, host)).collect()
}

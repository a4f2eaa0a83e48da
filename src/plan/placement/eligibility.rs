//! Whether a node or disk may take a replica, and why not.
//!
//! The creation of partitions, the search for the target of a move, previews and `why` all apply these rules.
//! To add a rule, write a [`Rule`] and list it in [`OF_NODES`] or
//! [`OF_REPLICAS`].

mod case;
mod judge;
#[cfg(test)]
mod tests;

pub use case::{Chooser, Facts, NewReplica, Room, Site};
pub use judge::{Case, Force, Overrides, Rule};

use crate::cluster::capability::{MOVES, may_join};
use crate::cluster::liveness::Liveness;
use crate::cluster::maintenance::is_in_maintenance;
use crate::cluster::reports::DataNodeReport;
use crate::cluster::settings::Rules;
use crate::cluster::usable::{data_partition_limit, meta_partition_limit};
use crate::cluster::{Cluster, meta_drains, usable};
use crate::limits::{DATA_NODE_RESERVED, GIB};
use crate::model::{DataNode, Duty, PartitionKey, PartitionKind, PartitionStatus, Pool};
use crate::mutants::mutant;
use crate::placement::racks::RackLevel;
use crate::placement::{Policy, ZoneMap, same_machine};
use crate::recovery::strays::strays_on;
use crate::recovery::unrecorded::may_have_other_id;
use crate::wire::reply::{ApiError, quoted};
use crate::wire::report::DiskStat;
use Force::{Binding, LastResort, Waived};

/// Rules that look only at the node and the chooser. The autopilot applies them once a round.
pub static OF_NODES: &[&Rule] = &[
    &LIVENESS,
    &READ_ONLY,
    &FULL,
    &DRAINING,
    &PARTITION_LIMIT,
    &OTHER_ID,
    &MAINTENANCE,
    &UNRESPONSIVE,
    &ZONE_CLOSED,
    &RELEASE,
];

/// Rules that also look at the replica: its volume, or the nodes of the other replicas.
pub static OF_REPLICAS: &[&Rule] = &[
    &HOST,
    &POOL,
    &ROOM,
    &LEFTOVER,
    &STRAY,
    &RACK,
    &MACHINE,
    &AVOIDABLE_MACHINE,
    &NODE_SET,
    &ZONE,
    &UNSTEADY,
    &MIXED_RELEASES,
];

/// What speaks against a disk for the replica of a move. For a new partition the data node picks the disk.
pub fn of_disk(node: Option<&DataNode>, report: &DataNodeReport, disk: &DiskStat) -> Force {
    let path = &disk.disk_path;
    if disk.status != i64::from(PartitionStatus::READ_WRITE.0)
        || report.lost_disks.contains(path)
        || node.is_some_and(|it| it.decommissioned_disks.contains(path))
    {
        Binding
    } else if node.is_some_and(|it| it.bad_disks.contains(path)) {
        // A node lists a disk after a single I/O error. The autopilot does not use it.
        LastResort
    } else {
        Waived
    }
}

fn always(_: &Case<'_>) -> Force {
    Binding
}

/// As in v3.5.3, a request may name such a node.
fn unless_named(case: &Case<'_>) -> Force {
    if case.replica.chooser == Chooser::Request { Waived } else { Binding }
}

static LIVENESS: Rule = Rule {
    is_broken: |case| !case.node.liveness().is_active(),
    force: |case| match (case.replica.chooser, case.node.liveness()) {
        // So volumes can be created right after a change of leader.
        (Chooser::Creation, Liveness::Unknown) => LastResort,
        _ => unless_named(case),
    },
    text: |_| ApiError::internal("it is unreachable"),
};

static READ_ONLY: Rule = Rule {
    is_broken: |case| match case.node.facts {
        Facts::Data(node, ..) => node.rd_only,
        Facts::Meta(node, ..) => node.rd_only,
    },
    force: unless_named,
    text: |_| ApiError::internal("it is set read-only"),
};

static FULL: Rule = Rule {
    is_broken: |case| match case.node.facts {
        Facts::Data(.., Liveness::Unknown) | Facts::Meta(.., Liveness::Unknown) => false,
        Facts::Data(_, report, _) => !usable::has_space(report, DATA_NODE_RESERVED),
        Facts::Meta(_, report, _) => !usable::has_memory(report, case.cluster.rules),
    },
    force: unless_named,
    text: |case| {
        let rules = case.cluster.rules;
        ApiError::internal(match case.node.facts {
            Facts::Data(_, it, _) if it.total > 0 && usable::data_node_is_full(it) => {
                format!("only {} GiB free, and 10 GiB are reserved", it.available / GIB)
            }
            Facts::Data(_, it, _) if it.total > 0 => {
                "its free space is reserved, or on disks marked for decommission".into()
            }
            Facts::Meta(_, it, _) if usable::meta_node_over_threshold(it, rules) => {
                let (used, limit) = (it.ratio() * 100.0, rules.meta_threshold * 100.0);
                format!("it uses {used:.0} % of its memory, and the limit is {limit:.0} %")
            }
            Facts::Meta(_, it, _) if it.total > 0 => {
                format!("only {} MiB of memory free", it.available() >> 20)
            }
            _ => "it has not reported any usable space yet".into(),
        })
    },
};

pub(crate) static DRAINING: Rule = Rule {
    is_broken: |case| match case.node.facts {
        Facts::Data(node, ..) => usable::data_node_offline(node),
        Facts::Meta(node, report, _) => {
            report.to_be_offline || meta_drains::is_active(case.cluster.state, &node.addr)
        }
    },
    // A meta node's drain would be abandoned. `recover` may have to refill a data node that is being drained.
    force: |case| if case.node.kind == PartitionKind::Meta { Binding } else { unless_named(case) },
    text: |_| ApiError::internal("it is being decommissioned"),
};

static PARTITION_LIMIT: Rule = Rule {
    is_broken: |case| match case.node.facts {
        Facts::Data(node, report, _) => !usable::data_count_ok(node, report, case.cluster.rules),
        Facts::Meta(_, report, _) => !usable::meta_count_ok(report, case.cluster.rules),
    },
    force: unless_named,
    text: |case| {
        let (count, limit) = partitions_and_limit(case.node.facts, case.cluster.rules);
        ApiError::internal(format!("it has {count} partitions, and the limit is {limit}"))
    },
};

/// The node may get an earlier ID back, which would take it out of the raft groups that it has joined meanwhile.
static OTHER_ID: Rule = Rule {
    is_broken: |&Case { cluster, node, .. }| {
        let is_known_otherwise = match node.facts {
            Facts::Data(_, report, _) => usable::has_other_id(&report.strays, node.id, node.addr),
            Facts::Meta(_, report, _) => usable::has_other_id(&report.strays, node.id, node.addr),
        };
        is_known_otherwise || may_have_other_id(cluster, node.kind, node.id, node.addr)
    },
    force: unless_named,
    text: |_| {
        ApiError::internal("its replicas may know it by another ID: see cfs-master ctl adopt")
    },
};

static MAINTENANCE: Rule = Rule {
    is_broken: |case| is_in_maintenance(case.cluster, case.node.addr, case.node.zone),
    force: |case| {
        if matches!(case.replica.chooser, Chooser::Duty(_)) { Binding } else { LastResort }
    },
    text: |_| ApiError::internal("it is in maintenance, so other nodes are preferred"),
};

static UNRESPONSIVE: Rule = Rule {
    is_broken: |case| {
        case.cluster.reports.leaves_creations_unanswered(case.node.addr, case.cluster.now)
    },
    force: |_| LastResort,
    text: |_| {
        ApiError::internal(
            "it has not responded to a recent creation, so other nodes are preferred",
        )
    },
};

/// Its force depends on the duty, so the autopilot cannot apply it once for all of them.
pub(crate) static UNSTEADY: Rule = Rule {
    is_broken: |&Case { cluster, node, .. }| {
        cluster.reports.flapping().contains_key(node.addr)
            || cluster.reports.slow().avoids_node(node.addr)
            || cluster.reports.withdrawals.has_node(node.addr)
    },
    force: |case| {
        if case.replica.chooser == Chooser::Duty(Duty::Balance) { Binding } else { LastResort }
    },
    text: |case| {
        ApiError::internal(match case.cluster.reports.flapping().get(case.node.addr) {
            Some(times) => {
                format!("it went down {times} times within an hour, so other nodes are preferred")
            }
            None if case.cluster.reports.withdrawals.has_node(case.node.addr) => {
                "it is about to restart, so other nodes are preferred".to_owned()
            }
            None => "it or one of its disks is slow, so other nodes are preferred".to_owned(),
        })
    },
};

/// A creation skips a closed zone when it picks zones, but uses it if it is the only one, as v3.5.3 does.
pub(crate) static ZONE_CLOSED: Rule = Rule {
    is_broken: |&Case { cluster, node, replica }| {
        let is_judged = match replica.chooser {
            Chooser::Duty(_) => true,
            Chooser::Drain => replica.home().is_some_and(|it| it.zone != node.zone),
            Chooser::Creation | Chooser::Request => false,
        };
        is_judged && cluster.state.zones.get(node.zone).is_some_and(|it| it.closed)
    },
    force: always,
    text: |_| ApiError::internal("its zone is closed"),
};

pub(crate) static RELEASE: Rule = Rule {
    is_broken: |case| {
        case.replica.chooser != Chooser::Creation
            && MOVES.is_missing(case.cluster.reports, case.node.addr)
    },
    force: always,
    text: |case| MOVES.refusal(case.node.addr),
};

pub(crate) static MIXED_RELEASES: Rule = Rule {
    is_broken: |case| case.replica.chooser != Chooser::Creation && release_fits(case).is_err(),
    force: always,
    text: |case| release_fits(case).err().unwrap_or_else(|| MOVES.refusal(case.node.addr)),
};

fn release_fits(case: &Case<'_>) -> Result<(), ApiError> {
    let hosts = case.replica.staying.iter().chain(&case.replica.from).map(|it| it.addr);
    may_join(case.cluster, (case.node.kind, case.node.addr), hosts)
}

static HOST: Rule = Rule {
    is_broken: |&Case { node, replica, .. }| {
        let source = replica.from.iter().filter(|_| replica.avoids_source);
        replica.staying.iter().chain(source).any(|it| it.addr == node.addr)
    },
    force: always,
    text: |case| ApiError::internal(format!("{} already has a replica", case.node.addr)),
};

pub(crate) static POOL: Rule = Rule {
    is_broken: |&Case { node, replica, .. }| {
        node.kind == PartitionKind::Data
            && node.pool != replica.pool
            && (replica.chooser, replica.pool) != (Chooser::Creation, Pool::default())
    },
    force: always,
    text: |case| {
        let (theirs, ours) = (case.node.pool.media().text(), case.replica.pool.media().text());
        ApiError::internal(format!(
            "target datanode mediaType({theirs}) not match datapartition mediaType({ours})"
        ))
    },
};

pub(crate) static ROOM: Rule = Rule {
    is_broken: |case| lack_of_room(case).is_some(),
    force: always,
    text: |case| lack_of_room(case).expect("the rule is broken"),
};

fn lack_of_room(case: &Case<'_>) -> Option<ApiError> {
    match case.replica.room? {
        Room::Data(incoming, bytes) => {
            incoming.full_disks(case.cluster, case.node.addr, bytes).err()
        }
        Room::Meta(sizes, mp) => sizes.check_room(case.cluster, mp, case.node.addr).err(),
        Room::Planned(has_room) => {
            (!has_room(case.node)).then(|| ApiError::internal("the plan has no room on it"))
        }
    }
}

/// A node would keep the replica that it has, with its old contents, instead of creating a new one.
static STRAY: Rule = Rule {
    is_broken: |&Case { cluster, node, replica }| {
        let mut strays = strays_on(cluster, node.kind, node.addr);
        replica.partition.filter(|_| !mutant!("a stray replica is no obstacle")).is_some_and(|id| {
            strays.any(|it| it.of.1 == id) && !has_just_left(cluster, (node.kind, id), node.addr)
        })
    },
    force: always,
    text: |case| {
        ApiError::internal(format!("{} has an earlier replica of this partition", case.node.addr))
            .more("it sets that aside at its next start, if the partition has all its replicas")
    },
};

/// A move has had the replica deleted, and the node's last report may be older than that.
fn has_just_left(cluster: &Cluster<'_>, key: PartitionKey, addr: &str) -> bool {
    const REPORTED_WITHIN_SECS: u64 = 300;
    let past = cluster.state.past_moves.values().filter(|it| {
        (it.kind, it.partition) == key
            && it.ended.abs_diff(cluster.wall_secs) < REPORTED_WITHIN_SECS
    });
    let mut moves = past.map(|it| &it.last).chain(cluster.state.moves.get(&key).map(|it| &**it));
    let id = cluster.state.peer(key.0, addr).map(|it| it.id);
    moves.any(|mv| {
        mv.from == addr
            || mv.to.addr == addr
            || (id.is_some() && mv.transfer.restarted_on == id)
            || mv.attempts.iter().any(|it| it.to == addr)
    })
}

/// A late deletion of the earlier replica would hit the new one.
pub(crate) static LEFTOVER: Rule = Rule {
    is_broken: |&Case { cluster, node, replica }| {
        let is_left = |id| cluster.state.leftovers_of(node.kind, id).any(|it| it == node.addr);
        replica.partition.is_some_and(is_left)
            && !mutant!("a node hosts again before its old replica is settled")
    },
    force: always,
    text: |case| {
        ApiError::internal(format!(
            "an earlier replica on {} is still being deleted",
            case.node.addr
        ))
    },
};

/// Where it is waived, searches still try the racks without a replica first.
pub static RACK: Rule = Rule {
    is_broken: |case| case.replica.staying.iter().any(|it| it.shares_rack(case.node)),
    force: |&Case { cluster, replica, .. }| {
        let is_no_worse =
            replica.from.is_some_and(|from| replica.staying.iter().any(|it| it.shares_rack(&from)));
        match (replica.chooser, RackLevel::of(cluster.state)) {
            (Chooser::Creation, _) if mutant!("new partitions ignore racks") => Waived,
            (Chooser::Drain, _) if mutant!("a decommission ignores racks") => Waived,
            _ if replica.is_repair || is_no_worse => Waived,
            (_, RackLevel::Strong) | (Chooser::Duty(Duty::Space | Duty::Balance), _) => Binding,
            _ => Waived,
        }
    },
    text: |&Case { node, .. }| {
        let (rack, addr) = (quoted(node.rack.unwrap_or_default().name), node.addr);
        ApiError::internal(format!(
            "rack {rack} of {addr} already has a replica, and RackAwareLevel is 2"
        ))
    },
};

static MACHINE: Rule = Rule {
    is_broken: |case| {
        !case.cluster.rules.several_replicas_per_machine && case.replica.is_beside(case.node)
    },
    force: |case| match case.replica.chooser {
        Chooser::Duty(_) if mutant!("the autopilot ignores machines") => Waived,
        // `recover` refills a node wherever it stands. The routes that add a replica check all hosts themselves.
        Chooser::Request if case.replica.from.is_none() => Waived,
        _ => Binding,
    },
    text: |case| same_machine(case.node.addr),
};

/// A raft leader takes a data replica with its own IP address for current, and truncates log entries that it
/// still needs. Searches that must find a node try again [without this rule](NewReplica::sharing).
static AVOIDABLE_MACHINE: Rule = Rule {
    is_broken: |&Case { node, replica, .. }| {
        node.kind == PartitionKind::Data
            && !replica.may_share_machine
            && replica.is_beside(node)
            && !mutant!("data replicas share a machine without need")
    },
    force: unless_named,
    text: |case| {
        ApiError::internal(format!("the machine of {} already has a replica", case.node.addr))
    },
};

static NODE_SET: Rule = Rule {
    is_broken: |case| case.replica.required_set(case.cluster).is_some_and(|it| it != case.node.set),
    force: unless_named,
    text: |case| {
        ApiError::internal(format!("{} is outside the replica's node set", case.node.addr))
    },
};

/// A move leaves a partition no further from its volume's zones. A new partition gets them from its search.
pub(crate) static ZONE: Rule = Rule {
    is_broken: |&Case { cluster, node, replica }| {
        let is_judged = matches!(replica.chooser, Chooser::Drain | Chooser::Duty(_))
            && replica.from.is_none_or(|it| it.zone != node.zone)
            && replica.set.is_none()
            && !mutant!("a drain ignores zones");
        let Some(volume) = replica.volume.filter(|_| is_judged) else { return false };
        let policy = Policy::of(cluster, volume, replica.pool);
        let of = |map: &ZoneMap<'_>| {
            let before = policy.fit(cluster, map, replica.staying.iter().chain(&replica.from));
            let after = policy.fit(cluster, map, replica.staying.iter().chain([node]));
            after.zones > before.zones
        };
        replica.zones.map_or_else(|| of(&ZoneMap::of(cluster)), of)
    },
    force: |case| if case.replica.is_repair { LastResort } else { Binding },
    text: |case| {
        ApiError::internal(format!(
            "the volume's replicas do not belong in zone {}",
            case.node.zone
        ))
    },
};

/// The partitions that a node reports, and how many it may have.
pub(crate) fn partitions_and_limit(node: Facts<'_>, rules: &Rules) -> (u32, u64) {
    match node {
        Facts::Data(node, report, _) => (report.partition_count, data_partition_limit(node, rules)),
        Facts::Meta(_, report, _) => {
            (report.partition_count, meta_partition_limit(Some(report), rules))
        }
    }
}

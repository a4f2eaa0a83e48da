//! Which decommissions may begin, and which nodes take their replicas.
//!
//! The use of each limit is counted from the moves themselves, so there are no tokens to release.

use crate::autopilot::{Refusal, Targets};
use crate::cluster::Cluster;
use crate::cluster::records::is_stalled;
use crate::ids::{NodeSetId, VolumeId};
use crate::model::{
    Cause, DataPartition, DecommissionType, Ending, Move, PartitionKind, Phase, Task,
};
use crate::moves::precedence::{Rank, is_automatic};
use crate::moves::settling::has_copied;
use crate::moves::{LATE_MAX, MoveChange, allowed, attempts, mark};
use crate::mutants::mutant;
use crate::placement::room::{Incoming, may_be_reserved, size_of};
use crate::volumes::local_clients;
use crate::volumes::writes::{Budgets, leaves_half};
use crate::waits::BACK_WITHIN;

use crate::cluster::partition::live_hosts;
use crate::cluster::usable::data_node_writable;
use crate::placement::Selectors;
use crate::placement::eligibility::{Chooser, NewReplica, Site};
use crate::state::State;
use crate::waits::Reason;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, Lack, errors, no_node};
use std::collections::BTreeMap;

/// Concurrent moves into a node set. The autopilot has its own budgets, and obeys only another value.
pub const SET_LIMIT_DEFAULT: usize = 10;

/// After so many failed attempts a move no longer waits for a target in its zone.
const ZONE_TRIES: u32 = 4;
/// How long an operator's move waits for a scrub, seconds.
const SCRUB_AWAITED_SECS: u64 = 3_600;

/// How much of each limit is in use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loads {
    /// Replicas on their way into a node set.
    pub sets: BTreeMap<NodeSetId, usize>,
    /// Repairs that read from a node, and from a disk of it.
    pub nodes: BTreeMap<String, usize>,
    pub disks: BTreeMap<(String, String), usize>,
    /// Partitions of a volume under repair, which take no new data, and all that it has.
    pub volumes: BTreeMap<VolumeId, (usize, usize)>,
    /// Bytes on their way to each disk; counted when a move first needs it.
    incoming: Option<Incoming>,
    budgets: Option<Budgets>,
}

impl Loads {
    /// Counts the decommissions under way. Stalled ones do not count: they may stay so for any time.
    pub fn of(state: &State) -> Self {
        let mut loads = Self::default();
        let under_way = state
            .moves
            .values()
            .filter(|mv| mv.kind == PartitionKind::Data && mv.task.is_decommission());
        for mv in under_way.filter(|mv| mv.phase != Phase::Waiting && !is_stalled(state, mv)) {
            match has_copied(mv) {
                true => loads.of_volume(state, mv.volume).0 += 1,
                false => loads.add(
                    state,
                    mv.volume,
                    &mv.to.addr,
                    (&mv.repaired_from, &mv.repaired_from_disk),
                ),
            }
        }
        loads
    }

    fn add(&mut self, state: &State, volume: VolumeId, to: &str, repaired_from: (&str, &str)) {
        self.of_volume(state, volume).0 += 1;
        if let Some(node) = state.data_node_by_addr(to) {
            *self.sets.entry(node.node_set_id).or_default() += 1;
        }
        *self.nodes.entry(repaired_from.0.to_owned()).or_default() += 1;
        *self.disks.entry((repaired_from.0.to_owned(), repaired_from.1.to_owned())).or_default() +=
            1;
    }

    fn of_volume(&mut self, state: &State, volume: VolumeId) -> &mut (usize, usize) {
        self.volumes.entry(volume).or_insert_with(|| (0, state.data_partition_count_of(volume)))
    }

    /// At most half of a volume's partitions are repaired at a time, within its budget.
    /// v3.5.3 has no such limit, and its clients fail to write when most are.
    fn leaves_enough(&mut self, cluster: &Cluster<'_>, dp: &DataPartition) -> Result<(), Reason> {
        let (repaired, all) = *self.of_volume(cluster.state, dp.vol_id);
        if !leaves_half(repaired, all) {
            return Err(Reason::VolumeLimit { repaired, all });
        }
        self.budgets(cluster).check(cluster, dp)
    }

    fn budgets(&mut self, cluster: &Cluster<'_>) -> &Budgets {
        self.budgets.get_or_insert_with(|| Budgets::of(cluster))
    }
}

/// The replica may have overwrites that all others lost with their power, and a scrub can still find
/// that out. An operator's move waits for a limited time.
fn awaits_scrub(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    let overdue = &cluster.state.scrubber().overdue;
    overdue.may_be_only_right(dp, &mv.from)
        && live_hosts(cluster, dp).len() == dp.hosts.len()
        && mark::bad_hosts(cluster.reports, dp).is_empty()
        && !mv.raft_force
        && match is_automatic(mv) {
            true => mv.origin.cause != Some(Cause::DiskBroken),
            false => {
                mv.asked.abs_diff(cluster.wall_secs) < SCRUB_AWAITED_SECS
                    && !cluster.state.damage.contains_key(&dp.partition_id)
            }
        }
}

/// The first change of a decommission that may begin. What it takes of the limits is added to `loads` and `drains`.
///
/// # Errors
/// It stays in the queue.
pub fn admit(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    (loads, targets): (&mut Loads, &mut Targets<'_>),
    dp: &DataPartition,
    mv: &Move,
) -> Result<MoveChange, Reason> {
    let fail = |condition: &str, why: String| {
        Ok(MoveChange::Fail { condition: condition.to_owned(), why: ApiError::internal(why) })
    };
    let id = dp.partition_id;
    let old_first = removes_first(cluster, dp, mv);
    let stays = || dp.hosts.iter().filter(|host| !old_first || **host != mv.from);
    let first = stays().find(|host| allowed::is_healthy(cluster, dp, host)).or(stays().next());
    let first = first.cloned().unwrap_or_default();
    let Some(disk) = dp.disk_on(&first).filter(|_| dp.has_host(&first)).map(str::to_owned) else {
        return fail(
            &format!("acquireFirsthostToken_firstHost({first})"),
            format!("dp({id}) can not find first host({first}) replica"),
        );
    };
    if mv.origin.kind == DecommissionType::AUTO
        && !cluster.state.settings.enable_auto_decommission_disk
    {
        return fail("begin", "disable auto  decommission".into());
    }
    if dp.replica_num == 1 && mv.raft_force {
        return fail("begin", "single replica does not support raftForce deletion".into());
    }
    let others_bad = dp
        .hosts
        .iter()
        .filter(|host| **host != mv.from)
        .all(|host| mark::bad_hosts(cluster.reports, dp).contains(&host.as_str()));
    if mv.raft_force && dp.has_host(&mv.from) && others_bad {
        let from = &mv.from;
        return fail(
            "begin",
            format!(
                "dp({id}) all replicas except decommission src addr({from}) are diskErr replicas"
            ),
        );
    }
    if dp.has_host(&mv.from) && awaits_scrub(cluster, dp, mv) {
        return Err(Reason::Scrub);
    }
    if !mv.to_given && dp.has_host(&mv.from) && dp.hosts.len() > usize::from(dp.replica_num) {
        // There is one replica too many: it needs no replacement.
        return Ok(MoveChange::Begin {
            to: Peer::default(),
            repaired_from: Default::default(),
            old_first: true,
        });
    }
    source_is_free(cluster, loads, &first, &disk)?;
    loads.leaves_enough(cluster, dp)?;
    // The other partitions may have filled up since the duty planned this move.
    let duty = mv.duty.filter(|_| dp.has_host(&mv.from));
    if duty.is_some_and(|it| loads.budgets(cluster).spares(cluster, it, dp)) {
        let why = Some(ApiError::internal("clients have no other partition to write to"));
        return Ok(MoveChange::Finish { ending: Ending::Cancelled, why, confirmed: false });
    }
    let incoming = loads.incoming.get_or_insert_with(|| Incoming::of(cluster, None));
    let zone =
        |addr: &str| cluster.state.data_node_by_addr(addr).map(|it| it.effective_zone_name());
    let is_in_zone = |addr: &str| addr != mv.from && zone(addr) == zone(&mv.from);
    let may_end = dp.has_host(&mv.from) || mv.task == Task::Add;
    let named = mv.to_given.then_some(mv.to.addr.as_str());
    let is_planned = plans(cluster.state, dp, mv);
    let found = if is_planned {
        match data_target(cluster, targets, dp, mv) {
            Ok(to) => Ok(to),
            Err(Refusal::Busy) => return Err(Reason::CopyLimit),
            Err(Refusal::NoTarget(why)) => Err(why),
        }
    } else {
        target(cluster, targets, incoming, dp, mv)
    };
    let to = match found {
        Ok(to)
            if mv.failures < ZONE_TRIES
                && !mv.to_given
                && !is_in_zone(&to)
                && frees_a_node_soon(cluster, dp, is_in_zone) =>
        {
            return Err(Reason::LeftoverInZone);
        }
        Ok(to) => to,
        // Those on their way may go to other disks, or be given up.
        Err(why)
            if *incoming != Incoming::default()
                && target(cluster, targets, &Incoming::default(), dp, mv).is_ok() =>
        {
            return Err(Reason::NoTarget { why: why.to_string() });
        }
        Err(why) if !why.lacks(Lack::SpareNode) && may_be_reserved(cluster, dp, named) => {
            return Err(Reason::Reserved { why: why.to_string() });
        }
        // Nodes report to a new leader within seconds, but the next attempt is minutes away.
        Err(_) if cluster.reports.presumes(cluster.now) => return Err(Reason::NewMasterLeader),
        Err(why) if !mv.to_given && frees_a_node_soon(cluster, dp, |_| true) => {
            return Err(Reason::Leftover { why: why.to_string() });
        }
        // A drain outlasts a lack of room. One failed attempt has told operators, and has freed its slots.
        Err(why) if is_planned && mv.failures > 0 && why.lacks(Lack::DiskSpace) => {
            return Err(Reason::NoTarget { why: why.to_string() });
        }
        Err(why) if (attempts::is_last(mv) || why.lacks(Lack::SpareNode)) && may_end => {
            return fail("acquireNsDecommissionToken", why.to_string());
        }
        Err(why) => return Ok(MoveChange::Later { why }),
    };
    let Some(node) = cluster.state.data_node_by_addr(&to) else {
        return Ok(MoveChange::Later { why: ApiError::internal(no_node("data", &to)) });
    };
    let limit = usize::try_from(cluster.state.settings.decommission_limit).unwrap_or(usize::MAX);
    let used = loads.sets.get(&node.node_set_id).copied().unwrap_or(0);
    if limit != 0 && used >= limit && (mv.duty.is_none() || limit != SET_LIMIT_DEFAULT) {
        return Err(Reason::SetLimit { set: node.node_set_id, used });
    }
    if mv.duty.is_none()
        && dp.has_host(&mv.from)
        && !mv.raft_force
        && !mutant!("the only writable partition moves")
    {
        loads.budgets(cluster).leaves_another(cluster, dp)?;
    }
    loads.add(cluster.state, dp.vol_id, &to, (&first, &disk));
    targets.take((PartitionKind::Data, id));
    if !mv.to_given {
        selectors.count(PartitionKind::Data, &to);
    }
    loads.budgets.iter_mut().for_each(|it| it.take(dp.vol_id, id));
    loads.incoming.iter_mut().for_each(|incoming| incoming.add(&to, None, size_of(cluster, id)));
    // The move keeps its share of the limits while it waits for them.
    local_clients::have_left(cluster, loads.budgets(cluster), dp)?;
    Ok(MoveChange::Begin { to: node.peer(), repaired_from: (first, disk), old_first })
}

fn removes_first(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    allowed::leaves_first(cluster, dp, mv) && (mv.raft_force || !dp.has_special_replica_num())
}

/// A node that has just lost a replica of the partition can take one again once that is settled.
fn frees_a_node_soon(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    is_wanted: impl Fn(&str) -> bool,
) -> bool {
    let (state, id) = (cluster.state, dp.partition_id);
    state.leftovers_of(PartitionKind::Data, id).filter(|addr| is_wanted(addr)).any(|addr| {
        let since = state.leftovers[&(PartitionKind::Data, id, addr.clone())].since;
        cluster.reports.data_liveness(addr, cluster.now).is_active()
            && since.abs_diff(cluster.wall_secs) < (LATE_MAX + BACK_WITHIN).as_secs()
    })
}

fn source_is_free(
    cluster: &Cluster<'_>,
    loads: &Loads,
    first: &str,
    disk: &str,
) -> Result<(), Reason> {
    let node_limit = cluster
        .state
        .data_node_by_addr(first)
        .map_or(0, |node| node.decommission_first_host_parallel_limit);
    let node_used = loads.nodes.get(first).copied().unwrap_or(0) as u64;
    if node_limit != 0 && node_used >= node_limit {
        return Err(Reason::NodeLimit { node: first.to_owned(), used: node_used });
    }
    let disk_limit = cluster.state.settings.effective().decommission_first_host_disk_parallel_limit;
    let disk_used =
        loads.disks.get(&(first.to_owned(), disk.to_owned())).copied().unwrap_or(0) as u64;
    if disk_used >= disk_limit {
        let (node, disk) = (first.to_owned(), disk.to_owned());
        return Err(Reason::DiskLimit { node, disk, used: disk_used });
    }
    Ok(())
}

/// The node that takes the replica of a request: the named one, or the best.
fn target(
    cluster: &Cluster<'_>,
    targets: &mut Targets<'_>,
    incoming: &Incoming,
    dp: &DataPartition,
    mv: &Move,
) -> Result<String, ApiError> {
    if mv.to_given {
        return given(cluster, incoming, dp, mv);
    }
    let mut replica =
        NewReplica::data(cluster, Chooser::Drain, dp, &mv.from).beside(cluster, incoming);
    replica.set = (mv.to_set != NodeSetId(0)).then_some(mv.to_set);
    targets.for_request((PartitionKind::Data, dp.partition_id), replica, &mv.attempts)
}

fn given(
    cluster: &Cluster<'_>,
    incoming: &Incoming,
    dp: &DataPartition,
    mv: &Move,
) -> Result<String, ApiError> {
    let to = &mv.to.addr;
    if dp.has_host(to) {
        return Err(ApiError::internal(format!(
            "target {to} already has a replica of data partition {}",
            dp.partition_id
        )));
    }
    let mut then = dp.clone();
    if removes_first(cluster, dp, mv) {
        then.hosts.retain(|host| *host != mv.from);
    }
    allowed::may_gain(cluster, &then, to)?;
    let node = cluster.state.data_node_by_addr(to).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
    let (report, liveness) = cluster.heard_data_node(to);
    if !data_node_writable(node, report, liveness) {
        return Err(ApiError::internal(format!(
            "new datanode {to} is not writable AvailableSpace({}) isActive({}) RdOnly({}) Total({}) Used({})",
            report.available,
            liveness.is_active(),
            node.rd_only,
            report.total,
            report.used
        )));
    }
    let mut replica =
        NewReplica::data(cluster, Chooser::Request, dp, &mv.from).beside(cluster, incoming);
    // The autopilot has weighed racks against the urgency of its move.
    replica.is_repair |= mv.duty.is_some();
    replica.on(cluster, &Site::data(cluster, node)).check().map(|()| to.clone())
}

/// This queued move serves a drain, and no request has said where it goes.
pub fn plans(state: &State, dp: &DataPartition, mv: &Move) -> bool {
    let mut drains = state.decommission_disks_of(&mv.from);
    !mv.to_given
        && mv.to_set.0 == 0
        && drains.any(|it| {
            dp.decommission_src_disk_path == it.disk_path
                && dp.decommission_term == it.decommission_term
                && Rank::of_move(mv) == Rank::Operator
        })
}

/// The node that takes the replica of such a move.
///
/// # Errors
/// None can, or not now.
pub fn data_target(
    cluster: &Cluster<'_>,
    targets: &mut Targets<'_>,
    dp: &DataPartition,
    mv: &Move,
) -> Result<String, Refusal> {
    let replica = NewReplica::data(cluster, Chooser::Drain, dp, &mv.from);
    targets.for_drain((PartitionKind::Data, dp.partition_id), replica, &mv.attempts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ReplicaDisk;
    use crate::world::World;

    #[test]
    fn a_paused_repair_holds_up_no_other_move() {
        let mut world = World::one_zone(5);
        let volume = world.volume(8);
        let dp = world.data_partition(&volume, 1);
        let mv = Move {
            kind: PartitionKind::Data,
            partition: dp.partition_id,
            volume: volume.id,
            task: Task::Replace,
            ..Move::default()
        };
        let mv = Move { phase: Phase::Repairing, ..mv };
        world.put(mv.clone());
        world.put(dp);
        assert_ne!(Loads::of(&world.state), Loads::default());
        world.put(mv.with_pause(true));
        assert_eq!(Loads::of(&world.state), Loads::default());
    }

    #[test]
    fn a_node_that_a_new_leader_has_not_heard_takes_no_replica() {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        let mut dp = world.data_partition(&volume, 1);
        dp.replicas = dp.hosts.iter().map(|host| ReplicaDisk::new(host, "/disk1")).collect();
        // The only writable partition would wait for another.
        dp.rd_only = true;
        world.put(dp.clone());
        world.new_leader();
        world.hear_data_partitions(&[&dp]);
        let from = dp.hosts[0].clone();
        let mv = Move {
            kind: PartitionKind::Data,
            partition: dp.partition_id,
            task: Task::Replace,
            from,
            ..Move::default()
        };
        let decide = |world: &World| {
            let cluster = world.view();
            let taken = (&mut Loads::default(), &mut Targets::new(&cluster));
            admit(&cluster, &mut Selectors::default(), taken, &dp, &mv)
        };
        assert!(decide(&world).is_err());
        world.pass(20);
        world.hear_data_partitions(&[&dp]);
        assert!(
            matches!(decide(&world), Ok(MoveChange::Later { .. })),
            "it is silent: the attempt failed"
        );
        world.hear_all();
        assert!(matches!(decide(&world), Ok(MoveChange::Begin { .. })));
    }

    #[test]
    fn half_of_the_partitions_of_a_volume_take_new_data_whatever_moves() {
        for (all, at_a_time) in [(1, 1), (2, 1), (3, 1), (4, 2), (7, 3)] {
            let mut world = World::one_zone(5);
            let volume = world.volume(8);
            for id in 1..=all {
                let dp = world.data_partition(&volume, id);
                world.put(dp);
            }
            let mut loads = Loads::default();
            let mut begun = 0;
            let dp = &world.state.data_partitions[&crate::ids::PartitionId(1)];
            while loads.leaves_enough(&world.view(), dp).is_ok() && begun < all {
                loads.add(&world.state, volume.id, "", ("", ""));
                begun += 1;
            }
            assert_eq!(begun, at_a_time, "of {all}");
        }
    }
}

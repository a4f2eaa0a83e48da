//! Whether a data partition may lose or gain a replica.

use crate::cluster::Cluster;
use crate::cluster::broken::is_broken;
use crate::cluster::capability::may_copy;
use crate::cluster::liveness::Liveness;
pub use crate::cluster::partition::has_unheard_hosts;
use crate::cluster::partition::{
    Partition, counts_since, leader, life, live_hosts, members, spread,
};
use crate::cluster::replica_life::Life;
use crate::ids::PartitionId;
use crate::integrity::copies::is_complete;
use crate::model::{
    DataPartition, Displaced, Members, Move, PartitionKey, PartitionKind, PartitionStatus,
    PastMove, Phase,
};
use crate::mutants::mutant;
use crate::placement::eligibility::{
    Chooser, LEFTOVER, MIXED_RELEASES, NewReplica, POOL, RELEASE, Site,
};
use crate::quorum::Quorum;
use crate::state::State;
use crate::waits::BACK_WITHIN;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors, no_node};
use std::time::Duration;

/// A recovering partition loses no replica while the used sizes of live ones differ by this, bytes.
const USED_SIZE_DIFFERENCE_MAX: u64 = 1 << 30;

/// A replica reports a change of its raft members within this time, seconds.
pub(crate) const REPORTED_WITHIN_SECS: u64 = 30;

/// The replica is live and complete. A new one does not report that it is incomplete.
pub fn is_healthy(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> bool {
    if !is_complete(cluster.state, (PartitionKind::Data, dp.partition_id), addr) {
        return false;
    }
    let reported = dp.replica(cluster.reports, addr);
    let good =
        reported.is_some_and(|r| r.status != PartitionStatus::UNAVAILABLE && r.is_repaired());
    good && life(cluster, dp, addr) == Life::Live
        && cluster.reports.data_liveness(addr, cluster.now) == Liveness::Active
}

/// The node has stopped this one of two data replicas because its disk is broken. No move can replace it.
/// Most of its files may be readable, so it counts as lost only beside a healthy replica.
pub fn stalls_pair(cluster: &Cluster<'_>, (kind, id): PartitionKey, host: &str) -> bool {
    let dp = cluster.state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
    dp.is_some_and(|dp| {
        dp.hosts.len() == 2
            && dp.hosts.iter().any(|other| is_healthy(cluster, dp, other))
            && is_broken(cluster, dp, host)
            && life(cluster, &**dp, host) == Life::Dead
    })
}

/// The node has been down for so short a time that it may only be restarting.
pub fn may_come_back(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> bool {
    let heard = cluster.data_node(addr).heard_at;
    let silence =
        heard.map_or(cluster.reports.age(cluster.now), |at| cluster.now.saturating_sub(at));
    dp.has_host(addr)
        && !cluster.reports.data_liveness(addr, cluster.now).is_active()
        && silence < BACK_WITHIN
}

/// The old replica of a move is of no use any more, and would cost the raft group its majority
/// beside a silent new one: it is dead, or an operator forces a group that has no leader. Or it keeps a file
/// open for appends.
pub(crate) fn leaves_first(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    life(cluster, dp, &mv.from) == Life::Dead
        || (mv.raft_force
            && (leader(cluster, dp).is_none() || keeps_majority(cluster, dp) == Some(false)))
        || must_leave_first(cluster, dp, mv)
        || mutant!("the old replica leaves first")
}

/// Does the replica on `host` count `addr` among the raft members?
fn counts(cluster: &Cluster<'_>, dp: &DataPartition, host: &str, addr: &str) -> Option<bool> {
    Some(members(cluster.reports, dp, host)?.iter().any(|peer| peer.addr == addr))
}

/// The raft leader does not list this host, so its replica gets no overwrites.
pub fn is_outside_group(cluster: &Cluster<'_>, dp: &DataPartition, host: &str) -> bool {
    leader(cluster, dp).is_some_and(|leader| counts(cluster, dp, &leader, host) == Some(false))
}

/// Is `addr` a raft member? The word of any live host is enough: one that was down when the others
/// removed the member by force still counts it. `None`: no such report after `since`, or none of
/// the leader.
pub fn is_member(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    since: Duration,
) -> Option<bool> {
    let counts = |host: &str| counts_since(cluster.reports, dp, host, addr, since);
    let any =
        live_hosts(cluster, dp).into_iter().filter_map(counts).reduce(|one, other| one || other);
    match leader(cluster, dp) {
        Some(leader) if any == Some(false) => counts(&leader),
        _ => any,
    }
}

/// The nodes to ask to remove the raft member `addr`, which is no host, and whether by force: then
/// each forgets it alone, and all are asked. The leader needs no force. If only others count the
/// member, they are asked by force. Without a leader all live hosts are, if they are most of the
/// hosts but not of the members. If all are live and none leads, the member may, and they forward the
/// request to it. If too many are down there is none: when they are back, a leader is elected.
pub fn expelled_by(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
) -> Option<(Vec<String>, bool)> {
    let owned = |hosts: Vec<&str>| hosts.into_iter().map(str::to_owned).collect::<Vec<_>>();
    if let Some(leader) = leader(cluster, dp) {
        let alone = counted_alone(cluster, dp, addr, &leader);
        return Some(match alone.is_empty() {
            true => (vec![leader.to_string()], false),
            false => (owned(alone), true),
        });
    }
    if has_unheard_hosts(cluster, dp) {
        return None;
    }
    let live = live_hosts(cluster, dp);
    // Most hosts have dropped it by force, and the others have missed that.
    let behind = counting(cluster, dp, addr, true);
    let (hosts, dropped) = (dp.members(), counting(cluster, dp, addr, false));
    if hosts.quorum(|host| dropped.contains(&host)).holds() && !behind.is_empty() {
        return Some((owned(behind), true));
    }
    let lists = live.iter().filter_map(|host| members(cluster.reports, dp, host));
    let voters = lists.map(|peers| Members::of_peers(peers).voters()).max()?;
    let is_live = |host: &str| live.contains(&host);
    if hosts.quorum(is_live).holds() && !hosts.quorum_among(voters, is_live).holds() {
        return Some((owned(live), true));
    }
    (live.len() == dp.hosts.len() && !behind.is_empty()).then(|| (owned(behind), false))
}

/// The live hosts that count `addr` among the raft members although the leader does not.
fn counted_alone<'a>(
    cluster: &Cluster<'_>,
    dp: &'a DataPartition,
    addr: &str,
    leader: &str,
) -> Vec<&'a str> {
    if counts(cluster, dp, leader, addr) != Some(false) {
        return Vec::new();
    }
    counting(cluster, dp, addr, true)
}

/// The live hosts that report `addr` as a raft member, or that report the opposite.
fn counting<'a>(
    cluster: &Cluster<'_>,
    dp: &'a DataPartition,
    addr: &str,
    is_member: bool,
) -> Vec<&'a str> {
    let live = live_hosts(cluster, dp).into_iter();
    live.filter(|host| counts(cluster, dp, host, addr) == Some(is_member)).collect()
}

/// A raft member that is no host, and that only some live replicas count, or that a move has removed
/// without their hearing of it. It may cost them their leader.
pub fn forgotten_member(cluster: &Cluster<'_>, dp: &DataPartition) -> Option<String> {
    let replicas = &cluster.reports.data_partition(dp.partition_id)?.replicas;
    if !replicas.iter().any(|replica| replica.local_peers.differ_from(&dp.peers)) {
        return None;
    }
    let key = (PartitionKind::Data, dp.partition_id);
    let past = cluster.state.past_moves.values().filter(|it| (it.kind, it.partition) == key);
    let past: Vec<&PastMove> = past.map(|it| &**it).collect();
    let current = cluster.state.moves.get(&key).map(|it| &**it);
    // Reports from the end of a move do not count: the replicas report its last change one by one.
    // The same holds for a move that has removed its target in order to restart at once.
    let restarted = current.filter(|it| it.transfer.skips_priming || it.fence.is_bypassed);
    let changed = |addr: &str| {
        let last = past.iter().rfind(|it| !joins_another(&it.last, addr));
        restarted.map(|it| it.since).or(last.map(|it| it.ended))
    };
    let is_counted = |addr: &str, changed: Option<i64>| {
        live_hosts(cluster, dp).into_iter().any(|host| {
            let heard = dp.replica(cluster.reports, host).map(|it| cluster.wall_of(it.heard_at()));
            changed
                .zip(heard)
                .is_none_or(|(changed, at)| changed.abs_diff(at) > REPORTED_WITHIN_SECS)
                && counts(cluster, dp, host, addr) == Some(true)
        })
    };
    let disputed = forgotten_by(cluster, dp).map(|(peer, _)| peer.addr);
    // After the time of a backup, another move may have added the node again.
    let restored_at = cluster.state.scrubber().restored_at;
    let is_missed = |(addr, at): &(String, i64)| {
        restored_at.is_none_or(|restored| restored < *at)
            && !dp.has_host(addr)
            && cluster.state.data_node_by_addr(addr).is_some()
            && is_counted(addr, changed(addr).max(Some(*at)))
    };
    disputed
        .filter(|addr| is_counted(addr, changed(addr)))
        .or_else(|| Some(removed_by(&past, current).into_iter().find(is_missed)?.0))
}

/// No move is in the way of removing this raft member, which is no host.
pub fn may_expel(state: &State, id: PartitionId, addr: &str) -> bool {
    let mv = state.moves.get(&(PartitionKind::Data, id));
    mv.is_none_or(|mv| mv.phase == Phase::Waiting || joins_another(mv, addr))
}

/// The move has not got past joining, and never concerned this node. If the node is a disputed member, such a move
/// waits for its removal. So it must not delay that removal, however often it is requested again.
fn joins_another(mv: &Move, addr: &str) -> bool {
    let concerns =
        mv.from == addr || mv.to.addr == addr || mv.attempts.iter().any(|it| it.to == addr);
    mv.phase == Phase::Joining && !concerns && !mutant!("retried additions delay their own repair")
}

/// The nodes that these moves may have removed from their raft group, each with the latest time of that. The replicas
/// can miss it: a leader that removes itself announces that only once, and one that has lost its replica confirms any
/// removal.
fn removed_by(past: &[&PastMove], current: Option<&Move>) -> Vec<(String, i64)> {
    let abandoned =
        |mv: &Move, at| Vec::from_iter(mv.attempts.iter().map(|it| (it.to.clone(), at)));
    let mut removed = Vec::new();
    for PastMove { last, ended, .. } in past {
        removed.extend([&last.from, &last.to.addr].map(|addr| (addr.clone(), *ended)));
        removed.extend(abandoned(last, *ended));
    }
    for mv in std::iter::successors(current.cloned(), |mv| Some(Displaced::behind(mv)?.mv)) {
        removed.extend(abandoned(&mv, mv.since));
    }
    removed
}

/// The raft member with this address, as the leader reports it, or else another replica.
pub fn listed(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> Option<Peer> {
    let leader = leader(cluster, dp);
    let hosts = leader.as_deref().into_iter().chain(dp.hosts.iter().map(String::as_str));
    let lists = hosts.filter_map(|host| members(cluster.reports, dp, host));
    lists.flatten().find(|peer| peer.addr == addr).cloned()
}

/// A member that only some live replicas count, and these hosts.
pub(crate) fn forgotten_by(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
) -> Option<(Peer, Vec<String>)> {
    let reported = cluster.reports.data_partition(dp.partition_id)?;
    if !reported.replicas.iter().any(|replica| replica.local_peers.differ_from(&dp.peers)) {
        return None;
    }
    let saying = |peer: &Peer, is: bool| -> Vec<String> {
        counting(cluster, dp, &peer.addr, is).into_iter().map(str::to_owned).collect()
    };
    let others = reported.replicas.iter().filter_map(|replica| replica.local_peers.list(&dp.peers));
    let strays = others.flatten().filter(|peer| !dp.has_host(&peer.addr));
    let disputed = strays.filter(|peer| !saying(peer, false).is_empty());
    disputed.map(|peer| (peer.clone(), saying(peer, true))).find(|(_, hosts)| !hosts.is_empty())
}

/// Do most raft members have a replica without `addr`? A late request may have added a member that
/// is no host. It has to be removed first, because a raft group without a majority cannot do that.
///
/// # Errors
/// They do not, as far as the leader has reported.
pub fn majority_is_left(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
) -> Result<(), ApiError> {
    let members = leader(cluster, dp)
        .and_then(|leader| members(cluster.reports, dp, &leader))
        .cloned()
        .unwrap_or_default();
    let staying = Members::of_peers(&members).without(addr);
    let group = staying.quorum(|member| dp.has_host(member));
    match group.holds() || members.is_empty() {
        true => Ok(()),
        false => Err(ApiError::internal(format!(
            "without {addr}, only {} of {} raft members would have a replica: the members without one are removed first",
            group.up(),
            staying.voters()
        ))),
    }
}

/// Does a healthy replica remain without `addr`? Checked before every request that removes one.
///
/// # Errors
/// It is the only replica, the only host, or the only healthy one.
pub fn healthy_replica_is_left(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
) -> Result<(), ApiError> {
    if mutant!("last healthy replica drained") {
        return Ok(());
    }
    let id = dp.partition_id;
    if dp.replicas.len() == 1 && dp.replicas[0].addr == addr {
        return Err(ApiError::internal(format!("partition {id} has only one replica {addr}")));
    }
    if dp.hosts.len() == 1 && dp.hosts[0] == addr {
        return Err(ApiError::internal(format!("partition {id} has only one host {addr}")));
    }
    let healthy = dp.hosts.iter().filter(|host| is_healthy(cluster, dp, host));
    // Without a leader, only the replica itself shows that it was removed.
    let is_member = |host: &&String| {
        !is_outside_group(cluster, dp, host) && counts(cluster, dp, host, host) != Some(false)
    };
    // Then this one alone has the latest overwrites, even if it is an unverified copy.
    let is_last_member = dp.hosts.iter().filter(is_member).eq([addr]);
    if healthy.clone().eq([addr]) || healthy.filter(is_member).eq([addr]) || is_last_member {
        return Err(ApiError::internal(format!("partition {id} only has one normal host, {addr}")));
    }
    Ok(())
}

/// Has the partition fewer replicas than its volume wants?
pub fn lacks_replica(dp: &DataPartition, wanted: u8) -> bool {
    dp.replicas.len().max(dp.hosts.len()) < usize::from(wanted)
}

/// May the partition lose its replica on `addr`? `retrying`: an attempt was made before.
///
/// # Errors
/// The volume is gone; a replica is missing already; too few would be left; it is recovering.
pub fn may_lose(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    retrying: bool,
) -> Result<(), ApiError> {
    let volume = cluster.state.volumes.get(&dp.vol_id).ok_or(errors::VOL_NOT_EXISTS)?;
    if lacks_replica(dp, volume.dp_replica_num) && dp.has_host(addr) {
        let why = format!(
            "data partition {} has {} hosts and should have {}",
            dp.partition_id,
            dp.hosts.len(),
            volume.dp_replica_num
        );
        return Err(errors::HAS_ONE_MISSING_REPLICA
            .more(why + ": add one with cfs-master ctl partition add-replica"));
    }
    let live = live_hosts(cluster, dp);
    let stays = |host: &&str| *host != addr && !is_outside_group(cluster, dp, host);
    let others: Vec<&str> = live.iter().copied().filter(stays).collect();
    let refused = |why: String| {
        let (id, hosts) = (dp.partition_id, dp.hosts.join(" "));
        let text = format!(
            "action[canOffLine],partitionID:{id}  RocksDBHost:[{hosts}]  offLine:{addr}  err:{} {why}",
            errors::CANNOT_BE_OFF_LINE.msg
        );
        let down = dp.hosts.iter().filter(|host| !live.contains(&host.as_str()) && *host != addr);
        let down = down.map(String::as_str).collect::<Vec<_>>().join(" and ");
        let outsider = live.iter().find(|it| **it != addr && !others.contains(it));
        Err(ApiError::internal(text).more(match outsider {
            Some(host) => format!("{host} is no raft member: delete its replica with cfs-master ctl partition remove-replica, and add one"),
            None if down.is_empty() => "too few other replicas are live".into(),
            None => format!("too few other replicas are live: start the node or replace the replica on {down} first"),
        }))
    };
    let wanted = usize::from(dp.replica_num);
    if wanted >= 3 && !dp.members().quorum_among(wanted, |host| others.contains(&host)).holds() {
        let quorum = Quorum::size(wanted);
        return refused(format!(
            " liveReplicas len:{} [[{}]] not satisify qurom {quorum} ",
            others.len(),
            others.join(" ")
        ));
    }
    if live.is_empty() {
        return refused(format!(" replicaNum:{} liveReplicas is 0 ", dp.replica_num));
    }
    if retrying && dp.has_special_replica_num() {
        return Ok(());
    }
    let differ = spread(cluster, dp, &live, |contents| contents.used) >= USED_SIZE_DIFFERENCE_MAX;
    if dp.is_recover && differ {
        let (vol, id) = (&dp.vol_name, dp.partition_id);
        return Err(ApiError::internal(format!(
            "vol[{vol}],data partition[{id}] is recovering,[{addr}] can't be decommissioned"
        )));
    }
    Ok(())
}

/// May a new replica replace that on `addr`? If one is missing already, the new one is added first;
/// v3.5.3 refuses instead.
///
/// # Errors
/// Too few would be left; it is recovering.
pub fn may_be_replaced(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    retrying: bool,
) -> Result<(), ApiError> {
    may_lose(cluster, dp, addr, retrying)
        .or_else(|why| if why == errors::HAS_ONE_MISSING_REPLICA { Ok(()) } else { Err(why) })
}

/// Does the raft group keep its majority while a new member is silent, as each is at first? The group
/// of a single replica always waits for its second one. `None`: hosts decide it that this new leader
/// has not heard of yet.
pub fn keeps_majority(cluster: &Cluster<'_>, dp: &DataPartition) -> Option<bool> {
    let members = dp.members();
    let enough = |counts: fn(Life) -> bool| {
        let group = members.quorum(|host| counts(life(cluster, dp, host)));
        group.with_new_member().holds() || members.voters() < 2
    };
    if enough(|life| life == Life::Live) || mutant!("a replica is added where most are down") {
        return Some(true);
    }
    (!enough(|life| life != Life::Dead)).then_some(false)
}

/// May the partition get a replica on `addr`?
///
/// # Errors
/// The node is unknown, has other disks, or may still hold an earlier replica; the partition is not
/// a normal one or has one too many.
pub fn may_gain(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> Result<(), ApiError> {
    let Some(node) = Site::of(cluster, PartitionKind::Data, addr) else {
        return Err(ApiError::internal(no_node("data", addr)));
    };
    let (id, replica) = (dp.partition_id, NewReplica::data(cluster, Chooser::Request, dp, ""));
    replica.on(cluster, &node).require(&[&POOL])?;
    if dp.partition_type != 0 {
        return Err(ApiError::internal(format!(
            "action[addDataReplica] [{id}] is not normal dp, not support add or delete replica"
        )));
    }
    if dp.has_host(addr) {
        return Ok(());
    }
    if dp.hosts.len() > usize::from(dp.replica_num) {
        let hosts = dp.hosts.join(" ");
        return Err(ApiError::internal(format!(
            "action[addDataReplica] [{id}] already has hosts [{hosts}], one more than its replica count"
        )));
    }
    may_copy(cluster, dp, "")?;
    if keeps_majority(cluster, dp) == Some(false) {
        return Err(ApiError::internal(format!(
            "action[addDataReplica] [{id}] the raft group would have no quorum"
        ))
        .more(
            "start the other replicas' nodes, or decommission a replica that is permanently lost",
        ));
    }
    replica
        .on(cluster, &node)
        .require(&[&LEFTOVER, &RELEASE, &MIXED_RELEASES])
        .map_err(|why| ApiError::internal(format!("action[addDataReplica] [{id}] {why}")))
}

/// The old replica has to leave before its replacement is added, because only that closes the open file. Two
/// healthy replicas stay. No duty is urgent enough for that.
pub fn must_leave_first(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    mv.fence.is_bypassed
        && mv.duty.is_none()
        && !dp.has_special_replica_num()
        && dp.hosts.len() >= usize::from(dp.replica_num)
        && dp.hosts.iter().all(|host| is_healthy(cluster, dp, host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{FailedAttempt, Scrub};
    use crate::wire::report::DataPartitionReport;
    use crate::world::{World, data_addr, data_report};

    /// A partition on nodes 1 to 3, of which the first leads. Each says that these are the members.
    fn told(members: [&[u64]; 3]) -> (World, DataPartition) {
        let (mut world, _, dp) = World::with_data_partition(5);
        for (node, members) in (1..).zip(members) {
            let peer = |i: &u64| world.state.peer(PartitionKind::Data, &data_addr(1, *i));
            let local_peers: Vec<Peer> = members.iter().filter_map(peer).collect();
            let report = DataPartitionReport {
                local_peers: local_peers.into(),
                ..data_report(&dp, node == 1)
            };
            world.hear_replicas(&data_addr(1, node), &[report]);
        }
        (world, dp)
    }

    #[test]
    fn a_member_that_one_replica_counts_alone_is_removed_there_by_force() {
        let (node, before) = (|i| data_addr(1, i), Duration::ZERO);
        let (three, four) = (&[1, 2, 3][..], &[1, 2, 3, 4][..]);
        let cases = [
            ([three, three, three], None, Some(false), vec![node(1)], false),
            ([three, three, four], Some(node(4)), Some(true), vec![node(3)], true),
            ([four, three, four], Some(node(4)), Some(true), vec![node(1)], false),
        ];
        for (members, forgotten, is_one, via, by_force) in cases {
            let (world, dp) = told(members);
            let cluster = world.view();
            assert_eq!(forgotten_member(&cluster, &dp), forgotten, "{members:?}");
            assert_eq!(is_member(&cluster, &dp, &node(4), before), is_one, "{members:?}");
            assert_eq!(expelled_by(&cluster, &dp, &node(4)), Some((via, by_force)), "{members:?}");
        }
    }

    #[test]
    fn a_host_outside_the_raft_group_lets_no_other_replica_leave() {
        let (world, dp) = told([&[1, 2], &[1, 2], &[1, 2, 3]]);
        let why = may_lose(&world.view(), &dp, &data_addr(1, 2), false).unwrap_err();
        assert!(why.text().contains(&format!("{} is no raft member", data_addr(1, 3))), "{why}");
        assert_eq!(may_lose(&world.view(), &dp, &data_addr(1, 3), false), Ok(()));
        for members in [[&[1][..], &[1, 2, 3], &[1, 2, 3]], [&[1, 2, 3], &[1], &[1]]] {
            let (world, dp) = told(members);
            assert!(healthy_replica_is_left(&world.view(), &dp, &data_addr(1, 1)).is_err());
        }
    }

    #[test]
    fn the_only_raft_member_stays_even_if_it_is_incomplete() {
        let (mut world, dp) = told([&[1], &[1, 2, 3], &[1, 2, 3]]);
        let (leader, mut report) = (data_addr(1, 1), data_report(&dp, true));
        (report.partition_status, report.is_repairing) = (0, true);
        report.local_peers = dp.peers.to_vec()[..1].to_vec().into();
        world.hear_replicas(&leader, &[report]);
        assert!(!is_healthy(&world.view(), &dp, &leader));
        assert!(healthy_replica_is_left(&world.view(), &dp, &leader).is_err());
    }

    #[test]
    fn the_only_healthy_replica_stays_even_outside_the_raft_group() {
        let (mut world, dp) = told([&[1, 2], &[1, 2], &[1, 2, 3]]);
        for node in [1, 2] {
            let mut report = data_report(&dp, node == 1);
            (report.partition_status, report.is_repairing) = (0, true);
            report.local_peers = dp.peers.to_vec()[..2].to_vec().into();
            world.hear_replicas(&data_addr(1, node), &[report]);
        }
        assert!(is_outside_group(&world.view(), &dp, &data_addr(1, 3)));
        assert!(healthy_replica_is_left(&world.view(), &dp, &data_addr(1, 3)).is_err());
    }

    #[test]
    fn a_member_whose_removal_all_replicas_missed_is_removed_again() {
        let node = |i| data_addr(1, i);
        let cases = [(4, 31, Some(node(4))), (4, 30, None), (3, 31, None), (5, 31, None)];
        for (from, ended_before, forgotten) in cases {
            let (mut world, dp) = told([&[1, 2, 3, 4], &[1, 2, 3, 4], &[1, 2, 3, 4]]);
            world.put(PastMove {
                kind: PartitionKind::Data,
                partition: dp.partition_id,
                ended: world.wall() - ended_before,
                last: Move { from: node(from), ..Move::default() },
                ..Default::default()
            });
            assert_eq!(forgotten_member(&world.view(), &dp), forgotten, "{from}, {ended_before} s");
        }
    }

    #[test]
    fn a_target_whose_rollback_all_replicas_missed_is_removed_again() {
        let target = data_addr(1, 4);
        let attempts = vec![FailedAttempt { to: target.clone(), ..Default::default() }];
        let failed = Move { attempts, ..Move::default() };
        let to = Peer { addr: target.clone(), ..Peer::default() };
        let cancelled = Move { to, ..Move::default() };
        for (last, has_ended) in [(&cancelled, true), (&failed, true), (&failed, false)] {
            for (secs_ago, forgotten) in [(30, None), (31, Some(target.clone()))] {
                let (mut world, dp) = told([&[1, 2, 3, 4], &[1, 2, 3, 4], &[1, 2, 3, 4]]);
                let (kind, partition, last) = (PartitionKind::Data, dp.partition_id, last.clone());
                let ended = world.wall() - secs_ago;
                if has_ended {
                    world.put(PastMove { kind, partition, ended, last, ..PastMove::default() });
                } else {
                    world.put(Move { kind, partition, since: ended, ..last });
                }
                assert_eq!(forgotten_member(&world.view(), &dp), forgotten, "{has_ended}");

                let scrub = Scrub { restored_at: Some(world.wall() - 1), ..Default::default() };
                world.put(scrub);
                assert_eq!(forgotten_member(&world.view(), &dp), None, "after a restore");
            }
        }
    }

    #[test]
    fn a_report_from_the_end_of_a_move_shows_no_forgotten_member() {
        for (ended_before, forgotten) in [(0, None), (30, None), (31, Some(data_addr(1, 4)))] {
            let (mut world, dp) = told([&[1, 2, 3], &[1, 2, 3], &[1, 2, 3, 4]]);
            world.put(PastMove {
                kind: PartitionKind::Data,
                partition: dp.partition_id,
                ended: world.wall() - ended_before,
                ..Default::default()
            });
            assert_eq!(forgotten_member(&world.view(), &dp), forgotten, "{ended_before} s");
        }
    }

    proptest::proptest! {
        /// Each addition is `(target, seconds since its end)`. Node 4 is the disputed member.
        #[test]
        fn only_additions_of_a_disputed_member_itself_delay_its_removal(
            ended in proptest::collection::vec((4..=5_u64, 0..60_i64), 0..5),
            joining in proptest::option::of(4..=5_u64),
        ) {
            let (mut world, dp) = told([&[1, 2, 3], &[1, 2, 3], &[1, 2, 3, 4]]);
            let (kind, partition) = (PartitionKind::Data, dp.partition_id);
            let adding = |node| {
                let to = Peer { addr: data_addr(1, node), ..Peer::default() };
                Move { kind, partition, to, phase: Phase::Joining, ..Move::default() }
            };
            let mut ended = ended;
            ended.sort_by_key(|(_, secs)| -secs);
            for (number, (node, secs)) in (1..).zip(&ended) {
                let (ended, last) = (world.wall() - secs, adding(*node));
                world.put(PastMove { number, kind, partition, ended, last, ..Default::default() });
            }
            if let Some(node) = joining {
                world.put(adding(node));
            }
            let found = forgotten_member(&world.view(), &dp);
            let is_removed = found.is_some_and(|it| may_expel(&world.state, partition, &it));
            let is_recent = ended.iter().any(|(node, secs)| *node == 4 && *secs <= 30);
            assert_eq!(is_removed, joining != Some(4) && !is_recent);
        }
    }

    #[test]
    fn without_a_leader_a_host_that_missed_a_forced_removal_is_forced_too() {
        let (mut world, dp) = told([&[1, 2, 3], &[1, 2, 3], &[1, 2, 3, 4]]);
        world.hear_replicas(&dp.hosts[0], &[data_report(&dp, false)]);
        let expelled = expelled_by(&world.view(), &dp, &data_addr(1, 4));
        assert_eq!(expelled, Some((vec![data_addr(1, 3)], true)));
    }

    #[test]
    fn a_member_is_known_by_the_id_that_the_leader_lists() {
        let (mut world, dp) = told([&[1, 2, 3, 4]; 3]);
        let new = listed(&world.view(), &dp, &data_addr(1, 4)).unwrap();
        let old = Peer { id: crate::ids::NodeId(9), ..new };
        let local_peers = [dp.peers.to_vec(), vec![old.clone()]].concat().into();
        world.hear_replicas(&dp.hosts[0], &[data_report(&dp, false)]);
        let report = DataPartitionReport { local_peers, ..data_report(&dp, true) };
        world.hear_replicas(&dp.hosts[2], &[report]);
        assert_eq!(listed(&world.view(), &dp, &old.addr), Some(old));
    }
}

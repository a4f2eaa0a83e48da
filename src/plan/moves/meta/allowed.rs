//! Whether a meta partition may lose or gain a replica.

pub use crate::cluster::partition::has_unheard_hosts;
use crate::cluster::partition::{Partition, counts_since, leader, live_hosts, members, spread};
use crate::cluster::{Cluster, capability};
use crate::model::{Members, MetaPartition, PartitionKind};
use crate::moves::LATE_MAX;
use crate::placement::eligibility::{
    Chooser, DRAINING, LEFTOVER, MIXED_RELEASES, NewReplica, RELEASE, Site,
};
use crate::quorum::Quorum;
use crate::waits::BACK_WITHIN;
use crate::wire::reply::{ApiError, errors, no_node};
use std::collections::BTreeSet;
use std::time::Duration;

/// A partition that lost a replica loses no other one before this, seconds.
const BETWEEN_DELETIONS_SECS: i64 = 300;
/// Replicas whose largest inodes differ by less count as equal.
const INODE_DIFFERENCE_MAX: u64 = 1_000;

/// Does the raft leader report `addr` as a member? `None`: it has not reported after `since`, or
/// not since the record changed.
pub fn is_member(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
    since: Duration,
) -> Option<bool> {
    counts_since(cluster.reports, mp, &leader(cluster, mp)?, addr, since)
}

/// The raft leader, if it is too old to report its members.
pub fn leader_without_members(cluster: &Cluster<'_>, mp: &MetaPartition) -> Option<String> {
    let is_old =
        |it: &String| capability::members(PartitionKind::Meta).is_missing(cluster.reports, it);
    leader(cluster, mp).map(|it| it.to_string()).filter(is_old)
}

/// The hosts to ask to remove the raft member `addr`, which is no host: the leader. If no host leads, that
/// member may, and the hosts that have counted it after `since` forward the request to it. Hosts that are too
/// old to report their members may count it.
pub fn expelled_by(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
    since: Duration,
) -> Vec<String> {
    let counts = |host: &&str| {
        capability::members(PartitionKind::Meta).is_missing(cluster.reports, host)
            || counts_since(cluster.reports, mp, host, addr, since) == Some(true)
    };
    let (leader, live) = (leader(cluster, mp), live_hosts(cluster, mp));
    // Beside a dead host its vote may be needed.
    let mut lists = live.iter().filter_map(|host| members(cluster.reports, mp, host));
    let has_quorum =
        lists.all(|peers| live_among(cluster, mp, Members::of_peers(peers).voters()).holds());
    let all_live = live.len() == mp.hosts.len() && has_quorum;
    let is_asked = |host: &&str| leader.as_deref().map_or(all_live, |it| it == *host);
    live.into_iter().filter(is_asked).filter(counts).map(str::to_owned).collect()
}

/// The live replicas, in a raft group of this size.
fn live_among(cluster: &Cluster<'_>, mp: &MetaPartition, voters: usize) -> Quorum {
    let live = live_hosts(cluster, mp);
    mp.members().quorum_among(voters, |host| live.contains(&host))
}

/// Is a majority of the other replicas live? Checked before every request that removes one.
///
/// # Errors
/// It is not.
pub fn majority_is_left(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
) -> Result<(), ApiError> {
    let (rest, live) = (mp.members().without(addr), live_hosts(cluster, mp));
    let group = rest.quorum(|host| live.contains(&host));
    match group.holds() {
        true => Ok(()),
        false => Err(ApiError::internal(format!(
            "without {addr}, {} of {} replicas of meta partition {} are live: start the other replicas' nodes",
            group.up(),
            rest.voters(),
            mp.partition_id
        ))),
    }
}

/// Are the live replicas a majority of the raft group with `to`, which has no replica yet?
/// Otherwise `to` could not be removed again if it fails, unless a single replica can force it out. `from` does not count once it has left.
///
/// # Errors
/// They are not.
pub fn may_join(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    from: &str,
    to: &str,
) -> Result<(), ApiError> {
    let reported = leader(cluster, mp).and_then(|leader| members(cluster.reports, mp, &leader));
    let voters = reported.into_iter().flatten().chain(&mp.peers).filter(|peer| peer.kind.votes());
    let mut members: BTreeSet<&str> = voters.map(|peer| peer.addr.as_str()).collect();
    if !mp.has_host(from) {
        members.remove(from);
    }
    members.insert(to);
    let group = live_among(cluster, mp, members.len());
    let live = group.up();
    let may_force = || {
        (live, members.len()) == (1, 2)
            && capability::may_force_meta(cluster.reports, mp, &mp.hosts.to_vec()).is_ok()
    };
    match group.holds() || may_force() {
        true => Ok(()),
        false => {
            let (id, count) = (mp.partition_id, members.len());
            Err(ApiError::internal(format!(
                "meta partition {id} has {live} live replicas, too few for a quorum of {count} raft members including {to}: start the other replicas' nodes"
            )))
        }
    }
}

/// A former target that a late request may still add to the raft group, if such members and a new
/// one together would leave the live replicas without a majority. No command repairs that.
pub(crate) fn late_member(cluster: &Cluster<'_>, mp: &MetaPartition, from: &str) -> Option<String> {
    let key = |addr: &String| (PartitionKind::Meta, mp.partition_id, addr.clone());
    // After this time the raft leader reports a late member, and `may_join` counts it.
    let is_recent =
        |since: i64| since.abs_diff(cluster.wall_secs) < (LATE_MAX + BACK_WITHIN).as_secs();
    // One that was forced out was no target.
    let is_doubtful = |addr: &&String| {
        let left = cluster.state.leftovers.get(&key(addr));
        left.is_some_and(|it| it.doubtful && !it.force && is_recent(it.since))
    };
    let left = cluster.state.leftovers_of(PartitionKind::Meta, mp.partition_id);
    let late: Vec<&String> = left.filter(|addr| *addr != from).filter(is_doubtful).collect();
    let group = || live_among(cluster, mp, mp.members().voters() + late.len());
    late.first().filter(|_| !group().with_new_member().holds()).map(|it| (*it).clone())
}

/// May the partition lose its replica on `addr`? `force`: even while one is missing or recovering.
///
/// # Errors
/// The volume is gone; too few live replicas would be left; a replica is missing already; it is
/// recovering.
pub fn may_lose(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
    force: bool,
) -> Result<(), ApiError> {
    let volume = cluster.state.volumes.get(&mp.vol_id).ok_or(errors::VOL_NOT_EXISTS)?;
    let live = live_hosts(cluster, mp);
    let too_few = || {
        format!(
            "{} of {} replicas are live: bring the others back first",
            live.len(),
            mp.replica_num
        )
    };
    if !live_among(cluster, mp, mp.replica_num.into()).holds() {
        return Err(errors::NO_ENOUGH_REPLICA.more(too_few()));
    }
    let wanted = usize::from(volume.replica_num);
    if live_among(cluster, mp, wanted).spare() == Some(0) && live.contains(&addr) {
        let text =
            format!("live replicas num will be less than majority after offline nodeAddr: {addr}");
        return Err(ApiError::internal(text).more(too_few()));
    }
    if force {
        return Ok(());
    }
    if mp.hosts.len() < wanted && mp.has_host(addr) {
        let why = format!(
            "meta partition {} has {} hosts and should have {wanted}",
            mp.partition_id,
            mp.hosts.len()
        );
        return Err(errors::HAS_ONE_MISSING_REPLICA
            .more(why + ": add one with cfs-master ctl partition add-replica --meta"));
    }
    let differ =
        spread(cluster, mp, &live, |contents| contents.max_inode_id) >= INODE_DIFFERENCE_MAX;
    if mp.is_recover && differ {
        let (vol, id) = (&mp.vol_name, mp.partition_id);
        return Err(ApiError::internal(format!(
            "vol[{vol}],meta partition[{id}] is recovering,[{addr}] can't be decommissioned"
        )));
    }
    Ok(())
}

/// Has a recovering partition recovered? All its replicas are live and equal then.
pub fn has_recovered(cluster: &Cluster<'_>, mp: &MetaPartition) -> bool {
    let replica =
        |host: &String| mp.replica(cluster.reports, host).filter(|replica| !replica.assumed);
    let live = live_hosts(cluster, mp).len();
    let largest: Vec<u64> =
        mp.hosts.iter().filter_map(replica).map(|replica| replica.contents.max_inode_id).collect();
    let alike = largest.iter().max().unwrap_or(&0) - largest.iter().min().unwrap_or(&0)
        < INODE_DIFFERENCE_MAX;
    live >= usize::from(mp.replica_num) && largest.len() == mp.hosts.len() && alike
}

/// Is it long enough since the partition lost a replica? By the wall clock, as the record has it.
///
/// # Errors
/// It is not.
pub fn is_time(mp: &MetaPartition, wall_secs: i64) -> Result<(), ApiError> {
    let last = mp.last_del_replica_time;
    let due = last.saturating_add(BETWEEN_DELETIONS_SECS);
    // A time far ahead was written by a wall clock that had jumped.
    match last.abs_diff(wall_secs) <= BETWEEN_DELETIONS_SECS.unsigned_abs() {
        true => Err(ApiError::internal(format!(
            "deleteMetaReplica: the interval between deleting or decommission mp replica should over 5 minute. last {last}"
        ))
        .more(format!("retry in {} s", due.saturating_sub(wall_secs).saturating_add(1)))),
        false => Ok(()),
    }
}

/// May the partition get a replica on `addr`?
///
/// # Errors
/// The node is unknown or may still hold an earlier replica; the partition has one too many.
pub fn may_gain(cluster: &Cluster<'_>, mp: &MetaPartition, addr: &str) -> Result<(), ApiError> {
    let node = site(cluster, addr)?;
    let (vol, id) = (&mp.vol_name, mp.partition_id);
    if mp.hosts.len() > usize::from(mp.replica_num) {
        let hosts = mp.hosts.join(" ");
        return Err(ApiError::internal(format!(
            "vol[{vol}],mp[{id}] already has hosts[[{hosts}]], one more than its replica count"
        )));
    }
    let replica = NewReplica::meta(cluster, Chooser::Request, mp, "");
    replica
        .on(cluster, &node)
        .require(&[&LEFTOVER, &RELEASE, &MIXED_RELEASES])
        .map_err(|why| ApiError::internal(format!("vol[{vol}],mp[{id}] {why}")))
}

/// A node that is being emptied takes no further replica.
///
/// # Errors
/// It is being emptied.
pub fn stays(cluster: &Cluster<'_>, addr: &str) -> Result<(), ApiError> {
    let Ok(node) = site(cluster, addr) else { return Ok(()) };
    NewReplica::default().on(cluster, &node).require(&[&DRAINING])
}

pub(crate) fn site<'a>(cluster: &Cluster<'a>, addr: &str) -> Result<Site<'a>, ApiError> {
    Site::of(cluster, PartitionKind::Meta, addr).ok_or_else(|| unknown(addr))
}

/// v3.5.3's text about a meta node that it does not know.
pub fn unknown(addr: &str) -> ApiError {
    ApiError::internal(no_node("meta", addr))
}

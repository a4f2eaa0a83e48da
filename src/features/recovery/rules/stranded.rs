//! Data partitions in which all replicas but one are stuck after a power cut. That one may even stay the leader.
//!
//! A node syncs where it has truncated its raft log, but not the log. If the log ends before that, raft stops at its
//! next entry. The last replica may have such a log too, and only an election shows that. So it first leads alone,
//! which can be undone, and the others leave only after it has committed an entry.

use super::Broken;
use crate::model::{DataPartition, Duty, DutyMode, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, leader, members, reported_life};
use crate::plan::cluster::records::record_of;
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::stuck::{Sign, Stuck, is_moving};
use crate::plan::moves::allowed::{is_healthy, is_outside_group};
use crate::plan::moves::gate::{Basis, permit};
use std::collections::BTreeSet;

#[derive(Debug, PartialEq)]
pub enum Step {
    /// The replica that is left drops the others from its raft group.
    Isolate(Broken),
    /// It leads alone, so the others leave.
    Remove(Broken),
    /// This replica has stopped when it was to lead alone, and counts the others again.
    Rejoin(String),
}

/// What `heal` does next about each such partition.
pub fn steps<'a>(cluster: &Cluster<'a>) -> Vec<(&'a DataPartition, Step)> {
    let record = record_of(cluster.state);
    if record.mode(Duty::Heal) != DutyMode::On || record.hold.is_some() {
        return Vec::new();
    }
    let keys = cluster.reports.probed.all_stuck().map(|it| it.0);
    let ids = BTreeSet::from_iter(keys.filter(|it| it.0 == PartitionKind::Data).map(|it| it.1));
    let all = ids.iter().filter_map(|id| cluster.state.data_partitions.get(id));
    let resting = all.filter(|dp| !is_moving(cluster.state, dp.key()));
    resting.filter_map(|dp| Some((&**dp, step(cluster, dp)?))).collect()
}

fn step(cluster: &Cluster<'_>, dp: &DataPartition) -> Option<Step> {
    let (key, probed) = (dp.key(), &cluster.reports.probed);
    // An operator may be repairing its log, after which it could elect a leader with another one.
    let has_stopped = |host: &String| {
        let start = cluster.reports.newcomers.starts.get(&(PartitionKind::Data, host.clone()));
        let is_current = |it: &Stuck| start.is_none_or(|start| start.at < it.seen);
        reported_life(cluster, dp, host) == Life::Live
            && probed.stuck(key, host).filter(is_current).is_some_and(|it| it.sign == Sign::Stopped)
    };
    let is_alone = |host: &&String| {
        members(cluster.reports, dp, host).is_some_and(|it| it.len() == 1) && dp.hosts.len() > 1
    };
    let leader = leader(cluster, dp);
    let has_leader = leader.is_some();
    if let Some(host) = dp.hosts.iter().filter(is_alone).find(|it| has_stopped(it) && !has_leader) {
        return Some(Step::Rejoin(host.clone()));
    }
    let may_leave = |host: &String| {
        probed.stuck(key, host).is_some_and(|it| it.is_expendable)
            && permit(cluster, dp, host, Basis::Absent).is_ok()
    };
    let (lost, left): (Vec<String>, Vec<String>) = dp.hosts.iter().cloned().partition(may_leave);
    let [survivor] = &left[..] else { return None };
    if lost.is_empty()
        || probed.suspect(key, survivor).is_some()
        || !is_healthy(cluster, dp, survivor)
    {
        return None;
    }
    let leads_alone = lost.iter().all(|host| is_outside_group(cluster, dp, host));
    let runs = |host: &str| lost.iter().any(|it| it == host && !has_stopped(it));
    // A leader has all that was committed. But those that it drops must not elect another one.
    let is_last = match leader {
        Some(leader) => *leader == **survivor && !dp.members().quorum(runs).holds(),
        None => !lost.iter().any(|host| runs(host)),
    };
    let is_stranded = is_last && !lost.iter().any(|it| is_alone(&it));
    let broken = Broken { of: key, volume: dp.vol_id, lost, left };
    match leads_alone || (is_stranded && mutant!("the last replica is not tried")) {
        true => Some(Step::Remove(broken)),
        false => is_stranded.then_some(Step::Isolate(broken)),
    }
}

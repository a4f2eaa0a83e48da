//! Stops appends and deletions on data nodes that have no repairing flag, or where the flag would fail writes.
//!
//! Both bypass raft: the first host forwards them to the hosts that their sender lists, in order, and then
//! executes them. If it cannot connect to the first of those, it fails the request before any replica has
//! changed. So the view of a fenced partition has an unreachable address in second place.
//!
//! A client keeps the hosts of an open file until an append fails, so no view stops that file. Only the
//! deletion of one of those replicas does.

use crate::cluster::Cluster;
use crate::cluster::capability::REPAIRING_FLAG;
use crate::cluster::reports::Reports;
use crate::integrity::copies::{VIEWS_RENEWED_SECS, hides_replica, renewal_secs};
use crate::model::{DataPartition, InternedList, Move, PartitionKind, Phase};
use crate::mutants::mutant;
use crate::state::State;
use crate::volumes::local_clients;
use crate::wire::reply::ApiError;
use crate::wire::reply::Lack;
use std::time::Duration;

/// Linux refuses a TCP connection to the broadcast address at once, without sending a packet.
pub const ADDRESS: &str = "255.255.255.255:1";

/// Why an attempt fails beside an open file.
pub fn appends_continue() -> ApiError {
    ApiError::internal(
        "a client keeps appending to an open file, which nodes older than v3.5.2 cannot refuse",
    )
    .for_lack_of(Lack::PauseOfAppends)
}

/// One of these nodes has no repairing flag.
pub fn is_needed(reports: &Reports, nodes: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
    nodes.into_iter().any(|it| REPAIRING_FLAG.is_missing(reports, it.as_ref()))
}

/// Gives a move that is about to add a replica on `to` a fence, if it needs one.
pub fn prepare(cluster: &Cluster<'_>, mv: &mut Move, to: &str) {
    let dp = cluster.state.data_partitions.get(&mv.partition);
    let Some(dp) = dp.filter(|_| mv.kind == PartitionKind::Data && !mv.restores()) else { return };
    if is_needed(cluster.reports, dp.hosts.iter().map(String::as_str).chain([to])) {
        let is_late = !mv.fence.is_on && !dp.has_host(&mv.from);
        mv.fence.is_late |= is_late;
        mv.fence.is_on = true;
    }
}

/// The partition gains or hides a replica on such nodes.
pub fn is_fenced(state: &State, dp: &DataPartition) -> bool {
    let id = dp.partition_id;
    // Hosts that lack the old replica must not reach a client between two attempts: nothing would stop a file
    // that it opens with them. A move that restarts without priming keeps its fence too, and need not wait again.
    let is_gaining = |mv: &Move| {
        (mv.phase != Phase::Waiting || !dp.has_host(&mv.from) || mv.transfer.skips_priming)
            && mv.fence.is_on
    };
    (state.moves.get(&(PartitionKind::Data, id)).is_some_and(|mv| is_gaining(mv))
        || hides_replica_behind_fence(state, dp))
        && !mutant!("old nodes refuse appends")
}

/// Then the repairing flag is not needed for that.
pub fn hides_replica_behind_fence(state: &State, dp: &DataPartition) -> bool {
    let for_damage = || state.damage.get(&dp.partition_id).is_some_and(|it| it.fence.is_on);
    hides_replica(state, dp) && (dp.stale.as_ref().is_some_and(|it| it.is_fenced) || for_damage())
}

/// A replica is hidden without notice. The repairing flag would then fail the writes of [`local_clients`], whereas
/// the fence makes them drop the partition.
pub fn is_needed_to_hide(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    is_needed(cluster.reports, &dp.hosts)
        || (local_clients::exist(cluster, dp)
            && !mutant!("hiding a replica surprises local clients"))
}

/// The list for clients. Without a raft leader they read only if a majority of the list responds, so each
/// host is in it twice: the fence then never decides that.
pub fn around(hosts: &[String]) -> InternedList<String> {
    let mut list = [hosts, hosts].concat();
    list.insert(list.len().min(1), ADDRESS.to_owned());
    list.into()
}

/// How long the move waits before priming, until all senders know the fence. A client can keep a partition with
/// its old hosts through one refresh, so it needs as long as a meta node. Once the old replica has left, it
/// refuses those senders.
pub fn wait_secs(state: &State, mv: &Move) -> i64 {
    let (dp, fence) = (state.data_partitions.get(&mv.partition), mv.fence);
    let waits = mv.phase == Phase::Priming
        && fence.is_on
        && !mv.transfer.skips_priming
        && (fence.is_late || dp.is_some_and(|dp| dp.has_host(&mv.from)))
        && !mutant!("a fence takes effect at once");
    VIEWS_RENEWED_SECS * i64::from(waits)
}

/// What is left of that wait after `lasted`. An overload of the leader makes it longer.
pub fn secs_left(cluster: &Cluster<'_>, mv: &Move, lasted: Duration) -> u64 {
    let renewal = renewal_secs(cluster.reports, cluster.now).unsigned_abs();
    renewal.saturating_sub(lasted.as_secs()) * u64::from(wait_secs(cluster.state, mv) > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_follower_is_unreachable_and_the_same_hosts_are_a_majority() {
        for count in 1..=5 {
            let hosts = Vec::from_iter((0..count).map(|n| n.to_string()));
            let list = around(&hosts).to_vec();
            assert_eq!(list[..2], ["0", ADDRESS]);
            for up in 0..=count {
                let responses = list.iter().filter(|it| hosts[..up].contains(it)).count();
                assert_eq!(responses > list.len() / 2, up > count / 2, "{up} of {count}");
            }
        }
    }
}

//! Which replicas count as complete copies, and when a data partition must refuse appends.

use crate::cluster::Cluster;
use crate::cluster::partition::life;
use crate::cluster::replica_life::Life;
use crate::cluster::reports::Reports;
use crate::ids::PartitionId;
use crate::model::{
    DataPartition, Ending, Finding, FindingKind, Move, PartitionKey, PartitionKind, PastMove,
    Phase, Task,
};
use crate::mutants::mutant;
use crate::state::State;
use std::time::Duration;

/// Every client and meta node has fetched the hosts of a partition again by then, seconds.
pub const VIEWS_RENEWED_SECS: i64 = 130;

/// [`VIEWS_RENEWED_SECS`], and longer after an overload of the leader.
pub fn renewal_secs(reports: &Reports, now: Duration) -> i64 {
    reports.lag.reach_secs(VIEWS_RENEWED_SECS, now)
}

/// The host whose replica a move has not verified yet.
pub fn unverified(state: &State, key: PartitionKey) -> Option<&str> {
    state.moves.get(&key)?.unverified()
}

/// A comparison has shown that this replica is damaged.
pub fn is_condemned(state: &State, (kind, id): PartitionKey, addr: &str) -> bool {
    match kind {
        PartitionKind::Data => state.damage.get(&id).is_some_and(|it| it.condemns(addr)),
        PartitionKind::Meta => state.meta_partitions.get(&id).is_some_and(|it| it.deviates(addr)),
    }
}

/// The data partition is older than verified moves, so its replicas may differ where no CRC shows it.
pub fn is_inherited(state: &State, id: PartitionId) -> bool {
    state.version.as_ref().is_none_or(|it| id.0 <= it.last_data_partition)
}

/// The replica is neither unverified nor damaged. Only such a one may lead, be the first host, be
/// copied from, or count as a copy.
pub fn is_complete(state: &State, key: PartitionKey, addr: &str) -> bool {
    unverified(state, key) != Some(addr) && !is_condemned(state, key, addr)
}

/// A finding of the scrubber, for operators.
pub fn describe(Finding { extent, offset, kind, nodes, certain, suspects }: &Finding) -> String {
    let what = match (kind, offset) {
        (FindingKind::Missing, 0) => "is missing".to_owned(),
        (FindingKind::Missing, _) => format!("is missing from offset {offset}"),
        (FindingKind::Differs, _) => format!("differs at offset {offset}"),
    };
    let doubt = match (certain, kind) {
        (true, _) => "",
        (_, FindingKind::Missing) => "; it is unclear whether a file still uses it",
        (_, FindingKind::Differs) => "; it is unclear which replica is correct",
    };
    let hidden = match suspects.join(" and ") {
        none if none.is_empty() => none,
        hosts => format!(", but clients are kept from {hosts}, which restarted"),
    };
    format!("extent {extent} {what} on {}{doubt}{hidden}", nodes.join(" and "))
}

/// The finding names every old host but this one.
fn names_all_others(state: &State, dp: &DataPartition, addr: &str, finding: &Finding) -> bool {
    let new = state.moves.get(&(PartitionKind::Data, dp.partition_id)).map(|mv| &mv.to.addr);
    dp.hosts.iter().filter(|host| Some(*host) != new && !finding.nodes.contains(host)).eq([addr])
}

fn findings<'a>(
    state: &'a State,
    dp: &DataPartition,
) -> impl Iterator<Item = &'a Finding> + use<'a> {
    state.damage.get(&dp.partition_id).into_iter().flat_map(|it| &it.findings)
}

/// A finding is uncertain, and the version on this host may be right and on no other.
pub fn may_hold_only_version(state: &State, dp: &DataPartition, addr: &str) -> bool {
    findings(state, dp).filter(|it| !it.certain && dp.has_host(addr)).any(|it| {
        (it.kind == FindingKind::Differs && it.nodes.iter().any(|node| node == addr))
            || names_all_others(state, dp, addr, it)
    }) && !mutant!("an uncertain version is removed")
}

/// All other replicas are condemned for one page.
pub fn holds_only_right_version(state: &State, dp: &DataPartition, addr: &str) -> bool {
    findings(state, dp).any(|it| it.certain && names_all_others(state, dp, addr, it))
}

/// The new replica of a move that takes over an uncertain version from a stale one.
pub fn stale_heir<'a>(state: &'a State, dp: &DataPartition) -> Option<&'a str> {
    let mv = state.moves.get(&(PartitionKind::Data, dp.partition_id))?;
    let inherits = dp.stale_hosts().contains(&mv.from)
        && has_heir(mv)
        && may_hold_only_version(state, dp, &mv.from)
        && !mutant!("the copy of a stale replica is shown");
    inherits.then_some(&mv.to.addr)
}

/// The replica lacks overwrites that raft has given the others, or may.
pub fn is_stale(state: &State, dp: &DataPartition, addr: &str) -> bool {
    dp.stale.is_some()
        && (dp.stale_hosts().iter().any(|it| it == addr) || stale_heir(state, dp) == Some(addr))
}

/// How likely a replica is to have old bytes. Hiding one can be undone, so it needs no proof.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    None,
    /// It may have lost overwrites in a restart.
    Suspected,
    Stale,
}

fn doubt(state: &State, dp: &DataPartition, addr: &str) -> Doubt {
    if is_stale(state, dp, addr) {
        Doubt::Stale
    } else if findings(state, dp).flat_map(|it| &it.suspects).any(|it| it == addr) {
        Doubt::Suspected
    } else {
        Doubt::None
    }
}

/// Clients are not told of this condemned or doubted replica while a better one is up.
pub fn is_hidden(state: &State, dp: &DataPartition, addr: &str) -> bool {
    let key = (PartitionKind::Data, dp.partition_id);
    let mut complete = dp.hosts.iter().filter(|host| is_complete(state, key, host));
    let has_better = if is_condemned(state, key, addr) {
        complete.next().is_some()
    } else {
        let own = doubt(state, dp, addr);
        own != Doubt::None && complete.any(|it| doubt(state, dp, it) < own)
    };
    has_better && !mutant!("clients read a condemned replica")
}

/// Clients read from the leader.
pub fn may_lead(state: &State, key @ (kind, id): PartitionKey, addr: &str) -> bool {
    let dp = state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
    is_complete(state, key, addr) && !dp.is_some_and(|dp| is_hidden(state, dp, addr))
}

/// Clients are not told of it now. One damaged page must not make its other pages unreadable.
pub fn is_withheld(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> bool {
    let (state, key) = (cluster.state, (PartitionKind::Data, dp.partition_id));
    let is_up = |host: &str| {
        life(cluster, dp, host) != Life::Dead || mutant!("the only live replica is hidden")
    };
    // Each uncertain version on it has to be on the other replica too, unless it is the suspected one.
    // A stale replica lacks later overwrites, whichever version is right.
    let agrees = |host: &String| {
        findings(state, dp)
            .filter(|it| !it.certain && !it.suspects.iter().any(|node| node == addr))
            .all(|it| !it.nodes.iter().any(|node| node == host || node == addr))
    };
    let is_stale = is_stale(state, dp, addr);
    let is_shown = |host: &str| is_complete(state, key, host) && !is_hidden(state, dp, host);
    is_hidden(state, dp, addr)
        && dp.hosts.iter().any(|host| is_shown(host) && is_up(host) && (is_stale || agrees(host)))
}

/// Appends and deletions would bypass a hidden replica.
pub fn hides_replica(state: &State, dp: &DataPartition) -> bool {
    (dp.stale.is_some() || state.damage.contains_key(&dp.partition_id))
        && dp.hosts.iter().any(|it| is_hidden(state, dp, it))
}

/// A move adds a replica. Appends and deletions go to the hosts that their sender knows, past raft,
/// so they would miss it.
pub fn gains_replica(state: &State, id: PartitionId) -> bool {
    let mv = state.moves.get(&(PartitionKind::Data, id));
    mv.is_some_and(|mv| mv.task.adds() && mv.phase != Phase::Waiting && !mv.restores())
}

/// The move has added a replica, and has removed none that would refuse the senders with an old view.
pub(crate) fn pauses_appends(past: &PastMove) -> bool {
    past.last.transfer.evidence.is_some()
        && ((past.last.task, past.ending) != (Task::Relay, Ending::Done)
            || past.last.has_hidden_source)
}

/// When the last move that gave the partition a replica ended, unix seconds. Moves whose old replica
/// left last do not count: that one goes on refusing senders that do not know the new host. They count again
/// while its node has the leftover of a later move, which would accept those senders.
pub fn gained_replica_at(state: &State, id: PartitionId) -> Option<i64> {
    let all = || {
        state
            .past_moves
            .values()
            .rev()
            .filter(|past| (past.kind, past.partition) == (PartitionKind::Data, id))
    };
    let may_be_back = |past: &PastMove| {
        state.leftovers.contains_key(&(PartitionKind::Data, id, past.last.from.clone()))
            && (state.moves.contains_key(&(PartitionKind::Data, id))
                || all().any(|it| it.number > past.number))
    };
    let mut unannounced = all().filter(|past| {
        pauses_appends(past) || (past.last.transfer.evidence.is_some() && may_be_back(past))
    });
    let ended = unannounced.next()?.ended;
    (!mutant!("appends resume before clients know the new replica")).then_some(ended)
}

/// Moves of data replicas that ended at most so many seconds ago.
pub fn ended_within(state: &State, secs: i64, wall_secs: i64) -> impl Iterator<Item = &PastMove> {
    let is_recent = move |past: &&PastMove| {
        past.kind == PartitionKind::Data && past.ended.abs_diff(wall_secs) <= secs.unsigned_abs()
    };
    state.past_moves.values().map(|past| &**past).filter(is_recent)
}

/// The replacement was added before the old replica leaves.
pub(crate) fn is_relieved(mv: &Move) -> bool {
    mv.task == Task::Relay && !mv.to.addr.is_empty()
}

/// A new replica has taken over every version that the old one had.
pub fn has_heir(mv: &Move) -> bool {
    is_relieved(mv) && !mv.proof.absent.contains(&mv.from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Evidence, Leftover};
    use crate::world::World;

    #[test]
    fn a_source_that_a_later_move_has_targeted_no_longer_refuses_old_senders() {
        let (mut world, kind, partition) = (World::new(), PartitionKind::Data, PartitionId(7));
        let mut last = Move { task: Task::Relay, from: "source".into(), ..Move::default() };
        last.transfer.evidence = Some(Evidence::Bytes);
        let done = PastMove {
            kind,
            partition,
            ending: Ending::Done,
            ended: 50,
            last,
            ..PastMove::default()
        };
        let failed = PastMove { ending: Ending::Failed, last: Move::default(), ..done.clone() };
        world.put(Leftover { kind, partition, addr: "source".into(), ..Leftover::default() });
        world.put(PastMove { number: 1, ..failed.clone() });
        world.put(PastMove { number: 2, ..done });
        assert_eq!(gained_replica_at(&world.state, partition), None);
        world.put(PastMove { number: 3, ..failed });
        assert_eq!(gained_replica_at(&world.state, partition), Some(50));
    }
}

//! Which replicas of a data partition are independent: their agreement shows that they are right.
//!
//! Two replicas may share damage if one has its bytes from the other, by a move or by the nodes' own repair, or
//! if their nodes lost power together.

use crate::integrity::copies::is_inherited;
use crate::integrity::overdue::{SAFE_AFTER_SECS, has_copied};
use crate::limits;
use crate::model::own::overdue::Restart;
use crate::model::{DataPartition, Ending, Overdue, PartitionKind, Task};
use crate::mutants::mutant;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Nodes repair an extent only a minute after its last append. Half of that allows for their clocks.
const REPAIRED_AFTER_SECS: i64 = 30;
/// Beyond this, a start is not taken for the end of an outage that followed the write.
const OUTAGE_SECS_MAX: i64 = 3_600;

/// One host's file of an extent. Times are unix seconds.
#[derive(Clone, Copy)]
pub struct File {
    pub bytes: u64,
    pub modified: i64,
    pub node_started: i64,
    /// It holds small files. No client keeps it open.
    pub is_tiny: bool,
}

/// The files of one extent, by host.
pub type Files = BTreeMap<String, File>;

/// What the records say about where the replicas have their bytes from.
pub struct Origins {
    /// The oldest first.
    hosts: Vec<String>,
    /// When a move that is still in the history made each replica, unix seconds.
    copies: BTreeMap<String, i64>,
    knows_all_moves: bool,
    /// No scrub has followed a takeover or an adoption yet.
    has_unknown_past: bool,
    /// The hosts whose last restart a scrub has followed, which has found no difference.
    scrubbed: BTreeSet<String>,
    /// The hosts that were seen to restart since the last scrub.
    restarted: BTreeSet<String>,
    /// The hosts that may lack overwrites, although they have not restarted.
    stale: Vec<String>,
    /// A copy has not been compared with all other replicas.
    pub has_copy: bool,
    /// The restarts of several hosts since the last scrub. A later copy counts as one of those hosts: it may have
    /// inherited the loss.
    pub restarts: Vec<Restart>,
}

impl Origins {
    pub fn of(state: &State, overdue: &Overdue, dp: &DataPartition) -> Self {
        let id = dp.partition_id;
        let moves = state.past_moves.values().filter(|it| it.partition == id && has_copied(it));
        let copies = BTreeMap::from_iter(moves.map(|it| (it.last.to.addr.clone(), it.ended)));
        let with_copies = |restart: &Restart| {
            let is_later = |host: &&String| copies.get(*host).copied() > restart.at_risk_since;
            let mut all = restart.clone();
            all.nodes.extend(dp.hosts.iter().filter(is_later).cloned());
            all
        };
        let joint = overdue.restarts(id).filter(|it| it.nodes.len() > 1 && it.count(dp) > 0);
        let is_scrubbed = |host: &&String| {
            !state.damage.contains_key(&id)
                && overdue.restarts(id).all(|it| !it.nodes.contains(*host))
        };
        Self {
            scrubbed: dp.hosts.iter().filter(is_scrubbed).cloned().collect(),
            restarted: dp
                .hosts
                .iter()
                .filter(|it| overdue.has_restarted(id, it))
                .cloned()
                .collect(),
            stale: dp.stale_hosts().to_vec(),
            hosts: dp.peers.iter().map(|it| it.addr.clone()).collect(),
            knows_all_moves: state.past_moves.len() < limits::moves_remembered()
                && !is_inherited(state, id),
            has_unknown_past: overdue.restarts(id).any(|it| !it.is_observed),
            has_copy: overdue.has_copy(id),
            restarts: joint.map(with_copies).filter(|it| it.count(dp) > 1).collect(),
            copies,
        }
    }

    /// For a partition whose restarts cannot have cost a write.
    #[must_use]
    pub fn without_restarts(self) -> Self {
        Self { restarts: Vec::new(), restarted: BTreeSet::new(), ..self }
    }

    /// The hosts that have probably lost a write: all that have restarted, and differ from a host that has not.
    /// That is no proof, because the other host's page may have rotted. `None`: restarts say nothing.
    pub fn suspects(&self, groups: &[Vec<String>]) -> Option<Vec<String>> {
        let has_run_on = |host: &String| !self.restarted.contains(host);
        let (kept, lost): (Vec<_>, Vec<_>) =
            groups.iter().partition(|it| it.iter().any(has_run_on));
        let [kept] = kept[..] else { return None };
        let is_witness = |it: &String| {
            has_run_on(it) && !self.stale.contains(it) && !self.may_be_uncompared_copy(it, groups)
        };
        let has_witness = kept.iter().any(is_witness) && !self.has_unknown_past;
        (has_witness && !mutant!("doubt keeps a stale replica in service"))
            .then(|| lost.into_iter().flatten().cloned().collect())
    }

    /// Two of the `voters`, which agree on a page, are independent. `groups`: all hosts by what they have there.
    pub fn has_two_votes(&self, voters: &[&String], groups: &[Vec<String>], files: &Files) -> bool {
        // A new copy may have replayed an overwrite that all old hosts have lost.
        let copies_deviate =
            self.has_copy && groups.iter().any(|all| all.iter().all(|it| self.is_copy(it)));
        let abstains = |host: &String| {
            self.may_be_uncompared_copy(host, groups)
                || self.was_repaired(host, files)
                || (copies_deviate && files.get(host).is_some_and(File::precedes_restart))
        };
        let voters = Vec::from_iter(voters.iter().copied().filter(|it| !abstains(it)));
        voters.iter().any(|one| {
            voters
                .iter()
                .any(|other| one != other && self.restarts_of([one, other]).next().is_none())
        })
    }

    /// All these replicas may have their bytes from one source, and have not been compared with the others.
    pub fn may_share_source(&self, hosts: &[String]) -> bool {
        let copies = hosts.iter().filter(|it| self.is_copy(it)).count();
        // The history may have lost the move.
        (self.has_copy && hosts.len() <= copies.max(1) + 1) || self.has_unknown_past
    }

    /// One of the two hosts may be an uncompared copy of the other, or of the same source.
    pub fn may_be_related(&self, hosts: [&String; 2]) -> bool {
        self.has_copy
            && (!self.knows_all_moves || hosts.into_iter().any(|it| self.is_copy(it)))
            && !mutant!("a copy is a witness of its source")
    }

    /// The host has computed its CRC of the extent from what an older replica gave it.
    pub fn has_derived_crc(&self, host: &String, files: &Files) -> bool {
        let modified = files.values().map(|it| it.modified).max();
        let older = self.hosts.iter().take_while(|it| *it != host);
        older.filter_map(|it| files.get(it)).any(|it| it.bytes > 0)
            && self.copied_at(host) > modified
            && !mutant!("a copy's CRC clears its source")
    }

    /// The restarts in which both hosts may have lost the same writes.
    pub fn restarts_of<'a>(&'a self, hosts: [&'a String; 2]) -> impl Iterator<Item = &'a Restart> {
        let has_both = move |it: &&Restart| hosts.iter().all(|host| it.nodes.contains(*host));
        self.restarts.iter().filter(has_both).filter(|_| !mutant!("nodes lose power one by one"))
    }

    fn copied_at(&self, host: &String) -> Option<i64> {
        self.copies.get(host).copied()
    }

    fn is_copy(&self, host: &String) -> bool {
        self.copies.contains_key(host)
    }

    fn may_be_uncompared_copy(&self, host: &String, groups: &[Vec<String>]) -> bool {
        // Had the older replicas been damaged, the youngest would be too.
        let youngest_deviates = self.hosts.last().is_some_and(|youngest| {
            groups.iter().any(|it| it.contains(youngest) && !it.contains(host))
        });
        self.has_copy && (self.is_copy(host) || !(self.knows_all_moves || youngest_deviates))
    }

    /// The host lags behind another one in the extent, or has caught up later and not by a move. An open file
    /// bypasses a new host, which then copies that part from another replica, with any damage in it.
    fn was_repaired(&self, host: &String, files: &Files) -> bool {
        let Some(own) = files.get(host).filter(|it| !it.is_tiny) else { return false };
        // After a restart, a node lists the time of the last overwrite. But the scrub has then read that extent.
        let was_compared = self.scrubbed.contains(host)
            && (1..SAFE_AFTER_SECS).contains(&own.node_started.saturating_sub(own.modified));
        let has_caught_up = |other: &File| {
            !was_compared
                && own.modified > other.modified.saturating_add(REPAIRED_AFTER_SECS)
                && Some(own.modified) > self.copied_at(host)
        };
        files.values().any(|other| own.bytes < other.bytes || has_caught_up(other))
            && !mutant!("a repaired replica is a witness")
    }
}

impl File {
    /// Its node started soon after the last write, even if a scrub has found the replicas equal since.
    fn precedes_restart(&self) -> bool {
        (0..OUTAGE_SECS_MAX).contains(&self.node_started.saturating_sub(self.modified))
    }
}

/// The replica on `addr` was once the only one, so an open file may still append to it alone.
pub(crate) fn was_single(state: &State, dp: &DataPartition, addr: &str) -> bool {
    if dp.peers.iter().next().is_none_or(|it| it.addr != addr) {
        return false;
    }
    let key = (PartitionKind::Data, dp.partition_id);
    let mut hosts = BTreeSet::from_iter(dp.hosts.iter());
    if let Some(relay) = state.moves.get(&key).filter(|mv| mv.task == Task::Relay) {
        hosts.remove(&relay.to.addr);
    }
    // A verified copy stays, however its move ends.
    let mut changes = Vec::from_iter(state.past_moves.values().filter(|it| {
        (it.kind, it.partition) == key
            && (it.ending == Ending::Done || it.last.transfer.evidence.is_some())
    }));
    changes.sort_by_key(|it| it.ended);
    // Undoes them, the last one first.
    while let Some(mv) = changes.pop().map(|it| &it.last).filter(|_| hosts.len() > 1) {
        hosts.remove(&mv.to.addr);
        hosts.extend(mv.task.takes_away().then_some(&mv.from));
    }
    hosts.len() <= 1
}

/// The third host may have only what one old replica gave it. It is the target of a move, or is left from one that
/// could not remove its source.
pub(crate) fn is_pair_with_copy(state: &State, dp: &DataPartition) -> bool {
    let mv = state.moves.get(&(PartitionKind::Data, dp.partition_id));
    let has_target = mv.is_some_and(|it| it.task == Task::Relay && dp.has_host(&it.to.addr));
    dp.hosts.len() == 3
        && (has_target || dp.replica_num == 2)
        && !mutant!("a pair and its copy are three")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Evidence, Move, PastMove};
    use crate::world::World;

    /// `+b` adds a host, `-b` removes it, `b>c` moves it, and `b|c` is a move that is aborted with both as hosts.
    fn past_move(step: &str, addr: impl Fn(u8) -> String) -> PastMove {
        let (task, ending, from, to) = match *step.as_bytes() {
            [b'+', to] => (Task::Add, Ending::Done, None, Some(to)),
            [b'-', from] => (Task::Replace, Ending::Done, Some(from), None),
            [from, b'>', to] => (Task::Relay, Ending::Done, Some(from), Some(to)),
            [from, b'|', to] => (Task::Relay, Ending::Cancelled, Some(from), Some(to)),
            _ => panic!("no step: {step}"),
        };
        let mut last = Move { task, from: from.map(&addr).unwrap_or_default(), ..Move::default() };
        last.transfer.evidence = to.map(|_| Evidence::Bytes);
        last.to.addr = to.map(&addr).unwrap_or_default();
        PastMove { ending, last, ..PastMove::default() }
    }

    #[test]
    fn a_replica_was_single_only_if_the_number_of_hosts_has_been_one() {
        // The hosts are a, b and c in the end.
        for (steps, was) in [
            ("+b +c", true),
            ("-b -c +b +c", true),
            ("+b +c -c +c", true),
            ("+b +d d>c", true),
            ("+b +d d|c -d", true),
            ("-c +c -b +b", false),
            ("+d -d +e -e", false),
            ("d|b -d e|c -e", false),
        ] {
            let (mut world, _, dp) = World::with_data_partition(3);
            let addr = |name: u8| {
                let host = dp.hosts.get(usize::from(name - b'a'));
                host.cloned().unwrap_or_else(|| name.to_string())
            };
            for (number, step) in (1..).zip(steps.split(' ')) {
                world.put(PastMove { number, partition: dp.partition_id, ..past_move(step, addr) });
            }
            assert_eq!(was_single(&world.state, &dp, &dp.hosts[0]), was, "{steps}");
        }
    }
}

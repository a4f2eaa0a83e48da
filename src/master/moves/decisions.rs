//! What the executor of moves decides and remembers between its requests and commits. No I/O.

use super::changes::{may_come_back, stamp_at};
use super::{LeftoverKey, MetaMove};
use crate::env::Mono;
use crate::ids::{NodeId, PartitionId, Term};
use crate::limits;
use crate::marks::Branch;
use crate::master::live::Live;
use crate::model::{
    InternedList, Leftover, Move, PartitionKey, PartitionKind, PartitionStatus, Phase,
};
use crate::mutants::mutant;
use crate::plan::autopilot::Targets;
use crate::plan::cluster::capability::members;
use crate::plan::cluster::{Cluster, Moment};
use crate::plan::moves::movable::{Effect, Stamp};
use crate::plan::moves::precedence::Rank;
use crate::plan::moves::{
    Action, AfterAnswer, Answer, Ask, MoveChange, MoveView, allowed, leftover, meta,
};
use crate::plan::schedule::meta_target;
use crate::plan::schedule::queue::{self, Loads};
use crate::plan::volumes::fence;
use crate::plan::waits::Reason;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// One job of the executor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Job {
    /// All decommissions that may start: they share limits.
    Begin,
    Move(PartitionKey),
    Leftover(LeftoverKey),
}

/// A leader at one moment of its term.
pub struct Decisions<'a> {
    pub moment: &'a Moment,
    pub live: &'a mut Live,
    pub term: Term,
}

impl Decisions<'_> {
    fn cluster(&self) -> Cluster<'_> {
        self.moment.view(&self.live.reports)
    }

    fn view<T>(&mut self, mv: &Move, look: impl FnOnce(MoveView<'_>) -> T) -> T {
        let memory = &self.live.moves.progress(mv).memory;
        look(MoveView {
            cluster: self.moment.view(&self.live.reports),
            mv,
            memory,
            term: self.term,
        })
    }

    fn step_of(&mut self, mv: &Move) -> Action {
        self.live.moves.progress(mv).memory.since.get_or_insert(self.moment.now);
        let lacks_target = self.live.moves.progress(mv).lacked_target == Some(mv.failures);
        match self.view(mv, |view| view.action()) {
            Action::Wait(reason, until) if lacks_target => Action::Wait(reason.for_room(), until),
            Action::Ask(
                change @ (Ask::AddMember { .. } | Ask::RemoveMember { .. } | Ask::Forget { .. }),
            ) => outdated_survivor(&self.cluster(), mv).map_or(Action::Ask(change), |node| {
                Action::Wait(Reason::OutdatedReport { node }, None)
            }),
            action => action,
        }
    }

    /// What can be done now besides the `busy` jobs, and when to look again if nothing happens.
    pub fn due(&mut self, busy: &BTreeSet<Job>) -> (Vec<Job>, Duration) {
        let (state, now) = (&self.moment.state, self.moment.now);
        let mut look_at = now + limits::MOVES_LOOK_INTERVAL;
        let mut waits =
            |until: Option<Duration>| look_at = until.map_or(look_at, |it| it.min(look_at));
        let (mut due, mut may_begin) = (Vec::new(), false);
        self.live.moves.moves.retain(|key, _| state.moves.contains_key(key));
        self.live.moves.leftovers.retain(|key, _| state.leftovers.contains_key(key));
        self.live.moves.leftover_waits.retain(|key, _| state.leftovers.contains_key(key));
        self.live.moves.expelled.retain(|key, _| state.leftovers.contains_key(key));
        self.live.moves.reopenings.retain(|(_, until)| now < *until);
        for (key, mv) in state.moves.iter().filter(|(key, _)| !busy.contains(&Job::Move(**key))) {
            match self.step_of(mv) {
                Action::Begin => may_begin = true,
                Action::Wait(reason, until) => {
                    waits(until);
                    self.live.moves.progress(mv).wait = Some(reason);
                }
                _ => due.push(Job::Move(*key)),
            }
        }
        if may_begin && !busy.contains(&Job::Begin) {
            match self.live.moves.full_until.filter(|until| *until > now) {
                None => due.push(Job::Begin),
                until => waits(until),
            }
        }
        for (key, left) in &state.leftovers {
            let job = Job::Leftover(key.clone());
            if busy.contains(&job) {
                continue;
            }
            let known = *self.live.moves.known(key, now);
            match leftover::step(left, &known, &self.situation(left, &known)) {
                Ok(_) => due.push(job),
                Err((reason, until)) => {
                    waits(until);
                    self.live.moves.leftover_waits.insert(key.clone(), reason);
                }
            }
        }
        (due, look_at)
    }

    /// The partition's move and its next step, for the executor: operators are shown its wait, or none.
    pub fn take_action(&mut self, key: PartitionKey) -> Option<(Arc<Move>, Action)> {
        let (mv, action) = self.action(key)?;
        self.live.moves.progress(&mv).wait = match &action {
            Action::Wait(reason, _) => Some(reason.clone()),
            _ => None,
        };
        Some((mv, action))
    }

    pub(super) fn action(&mut self, key: PartitionKey) -> Option<(Arc<Move>, Action)> {
        let mv = self.moment.state.moves.get(&key)?.clone();
        let next = self.step_of(&mv);
        Some((mv, next))
    }

    /// What follows from the answer to a request.
    pub fn answered(&mut self, mv: &Move, ask: &Ask, answer: Answer) -> AfterAnswer {
        if matches!(answer, Answer::Unknown(_)) {
            Branch::AnswerLost.reach();
        }
        let (memory, now) = (&mut self.live.moves.progress(mv).memory, self.moment.now);
        (memory.asked_at, memory.asked) = (Some(now), memory.asked + 1);
        let outcome = self.view(mv, |view| view.after_answer(ask, answer));
        self.live.moves.progress(mv).memory.note(&outcome, now);
        outcome
    }

    /// A request of the move may have been executed without a trace in the records.
    pub fn doubt(&mut self, mv: &Move) {
        self.live.moves.progress(mv).memory.doubt();
    }

    /// The stamp of a change that is decided now.
    pub fn stamp(&mut self, mv: &Move, change: &MoveChange) -> Stamp {
        let comes_back = *change == MoveChange::Left
            && may_come_back(&self.cluster(), (mv.kind, mv.partition), &mv.from);
        let in_doubt = comes_back || self.view(mv, |view| view.in_doubt());
        stamp_at(self.moment.wall_secs, self.term, in_doubt, 0)
    }

    /// Updates what this leader knows after a change of a move was committed.
    pub fn changed(
        &mut self,
        mv: &Move,
        change: &MoveChange,
        effect: &Effect,
        peers_before: &InternedList<Peer>,
    ) {
        mark_of(change).into_iter().for_each(Branch::reach);
        let (live, now) = (&mut *self.live, self.moment.now);
        live.moves.full_until = None;
        if let Some(left) = &effect.left {
            // A later leftover on this node starts with an empty memory.
            live.moves.leftovers.remove(&key_of(left));
            live.moves.expelled.remove(&key_of(left));
        }
        if mv.kind == PartitionKind::Meta {
            let reported = live.reports.meta_partition_mut(mv.partition);
            reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(peers_before));
            if let Some(left) = &effect.left {
                reported.remove_replica(&left.addr);
            }
            let unheard = reported.replica(&mv.to.addr).is_none();
            if let (MoveChange::Created { .. }, Some(mp)) =
                (change, self.moment.state.meta_partitions.get(&mv.partition).filter(|_| unheard))
            {
                live.reports.assume_meta_replica_created(
                    mv.partition,
                    &mv.to.addr,
                    mp.start,
                    mp.end,
                    now,
                );
            }
            return;
        }
        let reported = live.reports.data_partition_mut(mv.partition);
        reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(peers_before));
        if let Some(left) = &effect.left {
            live.reports.data_partition_mut(mv.partition).remove_replica(&left.addr);
        }
        if let MoveChange::Created { disk, .. } = change {
            live.moves.progress(mv).sources = Default::default();
            live.reports.assume_data_replica_created(mv.partition, &mv.to.addr, disk, now);
            if let Some(replica) =
                live.reports.data_partition_mut(mv.partition).replica_mut(&mv.to.addr)
            {
                replica.status = PartitionStatus::RECOVERING;
            }
        }
    }

    /// Decides which waiting decommissions start, by rank and then by weight. A move names the disk that is
    /// planned for it, and has its fence.
    pub fn beginnings(&mut self) -> Vec<(Arc<Move>, MoveChange)> {
        let moment = self.moment;
        let state = &moment.state;
        let mut waiting: Vec<&Arc<Move>> = state.moves.values().collect();
        waiting.retain(|mv| self.view(mv, |view| view.action()) == Action::Begin);
        let live = &mut *self.live;
        waiting.sort_by_key(|mv| (Reverse((Rank::of_move(mv), mv.weight)), mv.number));
        let mut loads = Loads::of(state);
        // The planner reads a copy, because each decision below changes the reports.
        let reports = live.reports.clone();
        let mut targets = Targets::new(&moment.view(&reports));
        let mut changes = Vec::new();
        for mv in waiting {
            let cluster = moment.view(&live.reports);
            let key = (mv.kind, mv.partition);
            let admitted =
                match (state.data_partitions.get(&key.1), state.meta_partitions.get(&key.1)) {
                    (Some(dp), _) if mv.kind == PartitionKind::Data => {
                        let limits = (&mut loads, &mut targets);
                        let admitted = queue::admit(&cluster, &mut live.selectors, limits, dp, mv);
                        if let Err(Reason::LocalClients { .. } | Reason::LocalClientsAndRestart) =
                            admitted
                        {
                            live.reports.withdrawals.add_partition(dp.partition_id, moment.now);
                            live.changed.note_data_partition(state, dp, moment.now);
                        }
                        if let Some(to) = admitted.as_ref().ok().and_then(newcomer) {
                            let used = live.reports.data_partition(key.1).map_or(0, |it| it.used());
                            live.reports.reserve(&to.addr, used, moment.now);
                        }
                        admitted
                    }
                    (_, Some(mp)) if mv.kind == PartitionKind::Meta => {
                        meta_target::admit(&cluster, &mut live.selectors, &mut targets, mp, mv)
                    }
                    _ => continue,
                };
            match (admitted, targets.disk(key)) {
                (Err(reason), _) => live.moves.progress(mv).wait = Some(reason),
                (Ok(change @ MoveChange::Begin { .. }), disk) => {
                    let mut mv = Move::clone(mv);
                    disk.into_iter().for_each(|disk| disk.clone_into(&mut mv.to_disk));
                    if let Some(to) = newcomer(&change) {
                        fence::prepare(&moment.view(&live.reports), &mut mv, &to.addr);
                    }
                    changes.push((Arc::new(mv), change));
                }
                (Ok(change), _) => changes.push((mv.clone(), change)),
            }
        }
        for (mv, _) in changes.iter().filter(|it| matches!(it.1, MoveChange::Later { .. })) {
            live.moves.progress(mv).lacked_target = Some(mv.failures + 1);
        }
        if changes.is_empty() {
            live.moves.full_until = Some(moment.now + limits::MOVES_LOOK_INTERVAL);
        }
        changes
    }

    /// Checks a request to move a meta replica, and chooses its target.
    ///
    /// # Errors
    /// The replica may not leave, or no node can take it.
    pub fn meta_target(&mut self, request: &MetaMove) -> Result<Peer, ApiError> {
        request.decide(&self.moment.view(&self.live.reports), &mut self.live.selectors)
    }

    /// A leftover, and its next step.
    pub fn leftover(&mut self, key: &LeftoverKey) -> Option<(Arc<Leftover>, leftover::Step)> {
        let left = self.moment.state.leftovers.get(key)?.clone();
        let known = *self.live.moves.known(key, self.moment.now);
        let step = leftover::step(&left, &known, &self.situation(&left, &known)).ok()?;
        Some((left, step))
    }

    fn situation(&self, left: &Leftover, known: &leftover::Known) -> leftover::Now {
        let (state, cluster, since) = (&self.moment.state, self.cluster(), known.since);
        // A deleted or discarded partition has no raft group.
        let none = (false, Some(false), false);
        let (is_host, is_member, can_expel) = match left.kind {
            PartitionKind::Data => state.data_partitions.get(&left.partition).map_or(none, |dp| {
                let is_member = match dp.is_discard {
                    true => Some(false),
                    // A report may have been in flight while its removal was confirmed.
                    false if !left.doubtful => allowed::is_member(
                        &cluster,
                        dp,
                        &left.addr,
                        since + limits::RAFT_GROUP_HEARS_WITHIN,
                    ),
                    false => allowed::is_member(&cluster, dp, &left.addr, since),
                };
                let can_expel = allowed::expelled_by(&cluster, dp, &left.addr).is_some();
                (dp.has_host(&left.addr), is_member, can_expel)
            }),
            PartitionKind::Meta => state.meta_partitions.get(&left.partition).map_or(none, |mp| {
                let via = meta::allowed::expelled_by(&cluster, mp, &left.addr, since);
                let is_old = |it: &String| members(left.kind).is_missing(cluster.reports, it);
                let by_others = (!via.is_empty()).then(|| {
                    let expelled_at = self.live.moves.expelled.get(&key_of(left)).copied();
                    !via.iter().all(is_old)
                        || leftover::may_be_member(
                            left,
                            known,
                            expelled_at,
                            (self.term, cluster.now),
                        )
                });
                let by_leader = meta::allowed::is_member(&cluster, mp, &left.addr, since);
                (mp.has_host(&left.addr), by_leader.or(by_others), !via.is_empty())
            }),
        };
        let mv = state.moves.get(&(left.kind, left.partition));
        leftover::Now {
            term: self.term,
            now: cluster.now,
            registered: state.peer(left.kind, &left.addr).is_some(),
            down: self.live.is_inactive(left.kind, &left.addr, Mono(cluster.now)),
            is_host,
            in_move: leftover::in_move(mv.map(|mv| &**mv), &left.addr),
            is_member,
            can_expel,
        }
    }

    /// What it takes to remove a node that is no host from the raft group: the replicas to ask,
    /// whether by force, and its peer.
    pub fn expulsion(&self, left: &Leftover) -> Option<(Vec<String>, bool, Peer)> {
        let (state, cluster) = (&self.moment.state, self.cluster());
        let (via, force) = match left.kind {
            PartitionKind::Data => allowed::expelled_by(
                &cluster,
                state.data_partitions.get(&left.partition)?,
                &left.addr,
            )?,
            PartitionKind::Meta => {
                let mp = state.meta_partitions.get(&left.partition)?;
                (meta::allowed::expelled_by(&cluster, mp, &left.addr, Duration::ZERO), false)
            }
        };
        let listed = || {
            let dp = state
                .data_partitions
                .get(&left.partition)
                .filter(|_| left.kind == PartitionKind::Data);
            allowed::listed(&cluster, dp?, &left.addr)
        };
        // The node may have registered again under another ID, and raft removes the one in the request.
        let peer = listed().or_else(|| state.peer(left.kind, &left.addr));
        let id = peer.map_or(NodeId(0), |node| node.id);
        Some((via, force, Peer { id, addr: left.addr.clone(), ..Peer::default() }))
    }

    fn known(&mut self, left: &Leftover) -> &mut leftover::Known {
        self.live.moves.known(&key_of(left), self.moment.now)
    }

    /// Notes the answer to an expulsion. The next reports say whether the member was removed. By force,
    /// one host may agree and another one do it late.
    pub fn expelled(&mut self, left: &Leftover, force: bool, answer: &Answer) {
        Branch::LeftoverExpelled.reach();
        if matches!(answer, Answer::Done(_)) {
            self.live.moves.expelled.insert(key_of(left), self.moment.now);
        }
        let now = Some(self.moment.now);
        let known = self.known(left);
        known.failed_at = now;
        if force || matches!(answer, Answer::Unknown(_)) {
            known.lost = now;
        }
    }

    /// Notes the answer to a request to delete a leftover.
    pub fn deleted(&mut self, left: &Leftover, answer: &Answer) {
        let now = Some(self.moment.now);
        let known = self.known(left);
        match answer {
            Answer::Done(_) | Answer::Reached(_) => known.confirmed = now,
            Answer::No(_) => known.failed_at = now,
            Answer::Unknown(_) => (known.lost, known.failed_at) = (now, now),
        }
    }

    /// A node has reported a replica.
    pub fn reported(&mut self, kind: PartitionKind, id: PartitionId, addr: &str) {
        self.live.moves.reported((kind, id), addr);
    }
}

fn key_of(left: &Leftover) -> LeftoverKey {
    (left.kind, left.partition, left.addr.clone())
}

/// A host whose replica may have failed since its last report, which an overloaded leader still goes by.
fn outdated_survivor(cluster: &Cluster<'_>, mv: &Move) -> Option<String> {
    let hosts = match mv.kind {
        _ if mv.phase == Phase::Retracting => return None,
        _ if mutant!("a removal trusts outdated reports") => return None,
        PartitionKind::Data => &cluster.state.data_partitions.get(&mv.partition)?.hosts,
        PartitionKind::Meta => &cluster.state.meta_partitions.get(&mv.partition)?.hosts,
    };
    let secs = limits::NODE_TIMEOUT.as_secs() as i64;
    let was_late = cluster.reports.lag.reach_secs(secs, cluster.now) > secs;
    let is_needed = |host: &String| match mv.phase {
        // The quorum beside a new member needs all hosts. One that is always late must not block healing.
        Phase::Joining => was_late,
        _ => *host != mv.from,
    };
    hosts
        .iter()
        .find(|it| is_needed(it) && cluster.reports.is_outdated(mv.kind, it, cluster.now))
        .cloned()
}

/// The node that takes a replica, if there is one.
fn newcomer(change: &MoveChange) -> Option<&Peer> {
    match change {
        MoveChange::Begin { to, .. } => Some(to).filter(|to| !to.addr.is_empty()),
        _ => None,
    }
}

fn mark_of(change: &MoveChange) -> Option<Branch> {
    Some(match change {
        MoveChange::Joined => Branch::MemberJoined,
        MoveChange::Created { .. } => Branch::ReplicaCreated,
        MoveChange::Primed { .. } => Branch::ReplicaPrimed,
        MoveChange::Copied { .. } => Branch::ReplicaCopied,
        MoveChange::Verified { .. } => Branch::ReplicaVerified,
        MoveChange::Left => Branch::MemberLeft,
        MoveChange::RepairedFrom { .. } => Branch::SourceChanged,
        MoveChange::Retract { .. } | MoveChange::Reject { .. } => Branch::RollbackBegun,
        MoveChange::Retracted => Branch::RollbackDone,
        MoveChange::Restart => Branch::MoveRestarted,
        _ => return None,
    })
}

//! What moves of data replicas and of meta replicas have in common.

use super::gate::may_be_expelled;
use super::{
    Action, AfterAnswer, Answer, Ask, IN_DOUBT_FOR, LATE_MAX, Memory, MoveChange, Reached, finish,
    wait,
};
use crate::cluster::Cluster;
use crate::cluster::capability::members;
use crate::cluster::partition::{Partition, has_unheard_hosts, leader, life};
use crate::cluster::replica_life::Life;
use crate::cluster::reports::Replica;
use crate::ids::Term;
use crate::integrity::copies::is_relieved;
use crate::model::{
    Ending, Evidence, FailedAttempt, Leftover, Members, Move, PartitionKind, Phase, StepTaken, Task,
};
use crate::mutants::mutant;
use crate::quorum::Quorum;
use crate::waits::Reason;
use crate::wire::reply::ApiError;
use std::time::Duration;

/// Steps kept in the record of a move.
const STEPS_MAX: usize = 64;
/// Failed attempts kept there.
const ATTEMPTS_MAX: usize = 16;

/// A partition whose replicas move, and what only its kind does about it.
pub trait Movable: Partition {
    /// The next step of a move that is not cancelled.
    fn action(view: &MoveOf<'_, Self>, partition: &Self) -> Action;

    /// What follows from the answer to a request.
    fn after_answer(view: &MoveOf<'_, Self>, ask: &Ask, answer: Answer) -> AfterAnswer;

    /// Changes the partition, and the phase of the move.
    fn change(&mut self, change: &MoveChange, mv: &mut Move, stamp: &Stamp, effect: &mut Effect);
}

/// A move of a replica of a partition of one kind.
pub struct MoveOf<'a, P> {
    pub cluster: Cluster<'a>,
    pub mv: &'a Move,
    /// The partition's record; `None`: it was deleted.
    pub partition: Option<&'a P>,
    pub memory: &'a Memory,
    /// The term in which this master leads.
    pub term: Term,
}

impl<'a, P: Movable> MoveOf<'a, P> {
    /// The next step.
    pub fn action(&self) -> Action {
        let Some(partition) = self.partition else {
            let ending = Ending::PartitionGone;
            return Action::Change(MoveChange::Finish { ending, why: None, confirmed: false });
        };
        let stop = self.mv.cancelled.then(|| self.stop()).flatten();
        stop.map_or_else(|| P::action(self, partition), Action::Change)
    }

    /// How a cancelled move ends. While the source has its replica, the new one is removed again.
    /// After that the move goes on, because the partition lacks a replica.
    fn stop(&self) -> Option<MoveChange> {
        let mv = self.mv;
        let cancelled =
            MoveChange::Finish { ending: Ending::Cancelled, why: None, confirmed: false };
        let retract =
            |doubtful| MoveChange::Retract { why: ApiError::internal("cancelled"), doubtful };
        match mv.phase {
            Phase::Waiting if may_be_expelled(&self.cluster, mv) => None,
            Phase::Waiting if self.has_source() => Some(cancelled),
            Phase::Leaving if self.in_doubt() => None,
            Phase::Leaving if is_relieved(mv) => self.has_source().then(|| retract(false)),
            Phase::Leaving => Some(cancelled),
            // Before v3.6.0, a meta replica cannot be removed without a majority.
            Phase::Repairing if P::KIND == PartitionKind::Meta && self.needs_target() => None,
            Phase::Joining
            | Phase::Creating
            | Phase::Priming
            | Phase::Repairing
            | Phase::Verifying
            | Phase::Electing
                if self.has_source() =>
            {
                // A meta node may still create the replica that it was asked for.
                let may_create = P::KIND == PartitionKind::Meta
                    && mv.phase == Phase::Creating
                    && self.memory.asked > 0;
                Some(retract(self.in_doubt() || may_create))
            }
            _ => None,
        }
    }

    /// A request of this phase may have been executed, or may still be.
    pub fn in_doubt(&self) -> bool {
        let of_another =
            self.mv.term != self.term && !mutant!("doubts of the leader before are forgotten");
        // The record of a comparison does not settle a removal that was requested before it.
        let Move { kind, task, phase, doubtful, .. } = *self.mv;
        let before_comparison = doubtful
            && (kind, phase) == (PartitionKind::Meta, Phase::Leaving)
            && task != Task::Relay
            && self.mv.proof.is_made;
        (self.memory.in_doubt || of_another || before_comparison) && !self.disproved()
    }

    /// The leader still reports the recorded members long after the request: it was not executed.
    /// Refused retries do not renew the doubt. Members say nothing of a request to delete a replica.
    pub(super) fn disproved(&self) -> bool {
        if self.mv.phase == Phase::Deleting {
            return false;
        }
        let asked = self.memory.doubted_at.or(self.memory.asked_at);
        let Some((partition, asked)) = self.partition.zip(asked) else {
            return false;
        };
        let replica = self.leader().and_then(|addr| self.replica(&addr));
        self.mv.term == self.term
            && replica.is_some_and(|r| {
                r.heard_at() >= asked + IN_DOUBT_FOR
                    && !members(P::KIND).is_missing(self.cluster.reports, &r.addr)
                    && !r.local_peers.differ_from(partition.peers())
            })
    }

    /// A copy in progress cannot be verified. It is abandoned only while all old replicas are live: a
    /// Go master removes the old one first.
    pub(super) fn beside_old_node(&self, why: ApiError) -> Action {
        let (live, all) = self.old_hosts();
        match self.has_source() && live.len() == all {
            true => Action::Change(MoveChange::Reject { why }),
            false => wait(Reason::OldNode { why: why.to_string() }),
        }
    }

    pub(super) fn replica(&self, addr: &str) -> Option<&'a Replica<P::Contents>> {
        self.partition?.replica(self.cluster.reports, addr)
    }

    pub(super) fn leader(&self) -> Option<String> {
        leader(&self.cluster, self.partition?).map(|addr| addr.to_string())
    }

    pub(super) fn is_young(&self) -> bool {
        self.cluster.reports.presumes(self.cluster.now)
    }

    /// How long this leader has seen the move in its phase.
    pub(super) fn lasted(&self) -> Duration {
        self.memory.lasted(self.cluster.now)
    }

    /// The pause after a failed request, if it is not over.
    pub(super) fn resting(&self) -> Option<Action> {
        self.memory.resting(self.cluster.now)
    }

    /// The same, or the wait for hosts that a new leader has not heard of.
    pub(super) fn not_yet(&self) -> Option<Action> {
        if let Some(wait) = self.resting() {
            return Some(wait);
        }
        has_unheard_hosts(&self.cluster, self.partition?).then(|| wait(Reason::NewMasterLeader))
    }

    /// The hosts but the new one: those whose replicas live, and how many there are in all.
    pub(super) fn old_hosts(&self) -> (Vec<String>, usize) {
        let Some(partition) = self.partition else { return (Vec::new(), 0) };
        let old = partition.hosts().iter().filter(|host| **host != self.mv.to.addr);
        let lives = |host: &&String| life(&self.cluster, partition, host) == Life::Live;
        (old.clone().filter(lives).cloned().collect(), old.count())
    }

    /// The raft group without the new member.
    pub(super) fn old_quorum(&self) -> Quorum {
        let Some(partition) = self.partition else { return Members::default().quorum(|_| false) };
        let old = partition.members().without(&self.mv.to.addr);
        old.quorum(|host| life(&self.cluster, partition, host) == Life::Live)
    }

    /// Does the raft group lack its majority while the new member is silent?
    pub(super) fn needs_target(&self) -> bool {
        let (old, (_, all)) = (self.old_quorum(), self.old_hosts());
        let group =
            if mutant!("a new member does not count") { old } else { old.with_new_member() };
        all > 1 && !group.holds()
    }

    /// The requests of this phase have failed for so long without any progress: why the last one did.
    pub(super) fn failing_for(&self, patience: Duration) -> Option<ApiError> {
        let (since, last) = self.memory.failing_since.zip(self.memory.failed_at)?;
        self.memory.fault.clone().filter(|_| last.saturating_sub(since) >= patience)
    }

    /// The wait until the new member can be removed again.
    pub(super) fn needed(&self) -> Action {
        wait(Reason::NoQuorumToRollBack { to: self.mv.to.addr.clone() })
    }

    /// No request of this phase can be executed any more.
    pub(super) fn is_settled(&self) -> bool {
        let asked = self.memory.asked_at.unwrap_or_default();
        self.lasted().min(self.cluster.now.saturating_sub(asked)) >= LATE_MAX
    }

    /// The raft group needs the new member, which has its replica, and no late request can remove it
    /// any more.
    pub(super) fn keeps_target(&self) -> bool {
        let asked = self.memory.asked_at.unwrap_or_default();
        let reported = self.replica(&self.mv.to.addr).filter(|replica| !replica.assumed);
        self.is_settled()
            && self.needs_target()
            && reported.is_some_and(|replica| replica.heard_at() > asked)
    }

    /// The old replica has not left yet, or none is to leave.
    pub(super) fn has_source(&self) -> bool {
        self.mv.task == Task::Add || self.partition.is_some_and(|p| has_old_replica(p, self.mv))
    }

    /// Has the node delete the replica that has left.
    pub(super) fn deleting(&self) -> Action {
        let (mv, Cluster { state, reports, now, .. }) = (self.mv, self.cluster);
        let liveness = reports.liveness(P::KIND, &mv.from, now);
        // A node that is down deletes its replica when it is back.
        if state.peer(P::KIND, &mv.from).is_none() || !liveness.is_active() {
            return finish(Ending::Done, None);
        }
        let has_leader = self.leader().is_some_and(|leader| leader != mv.from);
        let first = self.partition.and_then(|partition| partition.hosts().first());
        let lead = first.filter(|_| !has_leader).cloned();
        Action::Ask(Ask::Delete { on: mv.from.clone(), force: mv.raft_force, lead })
    }

    /// What follows from an answer that means the same for both kinds.
    pub(super) fn after_usual_answer(&self, ask: &Ask, answer: Answer) -> AfterAnswer {
        let finish = |why, confirmed| MoveChange::Finish { ending: Ending::Done, why, confirmed };
        AfterAnswer::Change(match (ask, answer) {
            (Ask::Verify { .. }, Answer::Reached(Reached::Verified { evidence, bytes_read })) => {
                MoveChange::Verified { evidence, bytes_read }
            }
            (_, Answer::Reached(Reached::Flawed(why))) => MoveChange::Reject { why },
            (Ask::RemoveMember { .. } | Ask::Forget { .. }, Answer::Done(_)) => match self.mv.phase
            {
                Phase::Retracting => MoveChange::Retracted,
                _ => MoveChange::Left,
            },
            (Ask::AddMember { .. }, Answer::Done(_)) => MoveChange::Joined,
            (
                Ask::AddMember { .. } | Ask::Create { .. } | Ask::Restore { .. },
                Answer::Unknown(why),
            ) => MoveChange::Retract { why, doubtful: true },
            (Ask::Delete { .. }, Answer::Done(_)) => {
                finish(None, !self.in_doubt() && !self.mv.doubtful)
            }
            (Ask::Delete { .. }, Answer::No(_)) => finish(None, false),
            // The node may still delete it: the fault says so.
            (Ask::Delete { .. }, Answer::Unknown(why)) => finish(Some(why), false),
            (Ask::RemoveMember { .. } | Ask::Forget { .. }, Answer::Unknown(why)) => {
                return AfterAnswer::InDoubt(why);
            }
            (_, Answer::No(why) | Answer::Unknown(why)) => return AfterAnswer::Again(why),
            (_, Answer::Done(_) | Answer::Reached(_)) => {
                let why = "the node accepted the request and needs a few seconds";
                return AfterAnswer::Again(ApiError::internal(why));
            }
        })
    }
}

/// The time and the term of a change, and what it is based on.
#[derive(Clone, Debug)]
pub struct Stamp {
    /// Unix seconds.
    pub secs: i64,
    /// The same as v3.5.3 writes it into its records.
    pub text: String,
    pub term: Term,
    /// The change was decided in doubt about an earlier request.
    pub in_doubt: bool,
    /// Replicas that the partition's volume wants.
    pub wanted: u8,
}

/// What a change means for the replicas that nodes may still hold.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effect {
    /// A node that may still hold a removed replica.
    pub left: Option<Leftover>,
    /// A node that surely holds none.
    pub confirmed: Option<String>,
    /// How the move ended.
    pub ending: Option<Ending>,
}

/// Makes a change. `partition` is the record, unless it was deleted.
pub fn apply_change<P: Movable>(
    change: &MoveChange,
    mv: &mut Move,
    partition: Option<&mut P>,
    stamp: &Stamp,
) -> Effect {
    let mut effect = Effect::default();
    note(change, mv, stamp);
    // A request that was sent twice may be executed again, later than all that follows.
    mv.doubtful |= stamp.in_doubt;
    let Some(partition) = partition else {
        // The hosts delete their replicas, but one that was being created may appear after that.
        if mv.phase.fills()
            || matches!(mv.phase, Phase::Creating | Phase::Electing | Phase::Retracting)
        {
            effect.left = Some(leftover(mv, &mv.to.addr, true, stamp));
        }
        effect.ending = Some(Ending::PartitionGone);
        return effect;
    };
    if let MoveChange::Finish { ending, why, confirmed } = change {
        if *confirmed {
            effect.confirmed = Some(mv.from.clone());
        } else if mv.phase == Phase::Deleting && (why.is_some() || stamp.in_doubt) {
            // A lost request may still delete the replica that this node gets next.
            effect.left = Some(leftover(mv, &mv.from, true, stamp));
        }
        effect.ending = Some(*ending);
    }
    // A comparison settles no request of an earlier leader.
    let is_comparison = mv.phase == Phase::Leaving && matches!(change, MoveChange::Verified { .. });
    partition.change(change, mv, stamp, &mut effect);
    if !is_comparison {
        mv.since = stamp.secs;
        mv.term = stamp.term;
    }
    effect
}

fn left_step(mv: &Move) -> String {
    format!("{} has left", mv.from)
}

/// The old replica has not left. Its node can be the target too, and is then a host again with the new replica.
pub fn has_old_replica(partition: &impl Partition, mv: &Move) -> bool {
    let is_target = mv.to.addr == mv.from && !matches!(mv.phase, Phase::Waiting | Phase::Leaving);
    partition.has_host(&mv.from) && !is_target
}

/// When the old replica left, unix seconds. `None` also if that is over [`STEPS_MAX`] steps ago.
pub(crate) fn left_at(mv: &Move) -> Option<i64> {
    let step = left_step(mv);
    mv.steps.iter().rfind(|it| it.step == step).map(|it| it.at)
}

/// Adds a change to the steps of its move.
fn note(change: &MoveChange, mv: &mut Move, stamp: &Stamp) {
    let step = match change {
        MoveChange::Begin { to, .. } if to.addr.is_empty() => "begun".to_owned(),
        MoveChange::Begin { to, .. } => format!("{} was selected", to.addr),
        MoveChange::Left => left_step(mv),
        MoveChange::Joined => format!("{} has joined", mv.to.addr),
        MoveChange::Created { disk, .. } => {
            format!("{} has created its replica {disk}", mv.to.addr).trim_end().to_owned()
        }
        MoveChange::RepairedFrom { host } => format!("repairing from {host}"),
        MoveChange::Primed { .. } => format!("{} started copying", mv.to.addr),
        MoveChange::Copied { bytes, .. } => format!("{} has copied {bytes} bytes", mv.to.addr),
        MoveChange::Verified { .. } if mv.phase == Phase::Leaving => {
            "the replicas were compared".to_owned()
        }
        MoveChange::Verified { evidence, .. } => {
            let by =
                if *evidence == Evidence::Bytes { "byte comparison" } else { "applied indexes" };
            format!("{} was verified by {by}", mv.to.addr)
        }
        MoveChange::Doubted => format!("{} is not verified yet", mv.to.addr),
        MoveChange::Restart => {
            "the raft log has never been truncated: restarting the move without priming".to_owned()
        }
        MoveChange::Elected => "the raft group has a leader".to_owned(),
        MoveChange::Retract { .. } | MoveChange::Reject { .. } => {
            format!("{} was abandoned", mv.to.addr)
        }
        MoveChange::Retracted => format!("{} has left again", mv.to.addr),
        MoveChange::Later { .. } => "this attempt failed".to_owned(),
        MoveChange::Fail { condition, .. } => format!("the move cannot be completed: {condition}"),
        MoveChange::Finish { ending, .. } => format!("ended: {ending:?}").to_lowercase(),
    };
    let error = change.why().map(ApiError::to_string).unwrap_or_default();
    let has_failed = match change {
        MoveChange::Retract { .. } | MoveChange::Reject { .. } => !mv.cancelled,
        MoveChange::Finish { ending, .. } => *ending == Ending::Failed,
        _ => !error.is_empty(),
    };
    if has_failed {
        mv.attempts.drain(..mv.attempts.len().saturating_sub(ATTEMPTS_MAX - 1));
        mv.attempts.push(FailedAttempt {
            to: mv.to.addr.clone(),
            at: stamp.secs,
            error: error.clone(),
        });
    }
    if mv.steps.len() == STEPS_MAX {
        // The first step says how it began.
        mv.steps.remove(1);
    }
    mv.steps.push(StepTaken { step, at: stamp.secs, error });
}

pub(super) fn leftover(mv: &Move, addr: &str, doubtful: bool, stamp: &Stamp) -> Leftover {
    Leftover {
        kind: mv.kind,
        partition: mv.partition,
        addr: addr.to_owned(),
        volume: mv.volume,
        force: mv.raft_force,
        term: stamp.term,
        doubtful,
        since: stamp.secs,
        ..Leftover::default()
    }
}

//! The stage for the tests of moves: a small model of nodes and raft members, for partitions of
//! both kinds. Answers are lost, late, refused or not recorded at every step.

use super::leftover::{self, Known};
use super::movable::{Effect, Movable, MoveOf, Stamp, apply_change};
use super::{Action, AfterAnswer, Answer, Ask, LATE_MAX, Memory, MoveChange, Reached};
use crate::cluster::Cluster;
use crate::cluster::partition::life;
use crate::cluster::replica_life::Life;
use crate::ids::{NodeId, PartitionId, Term};
use crate::model::{Ending, Evidence, Leftover, Move, PartitionKind, Phase, Record, Task};
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::world::World;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub const ID: PartitionId = PartitionId(7);

/// Asserts that a step matches a pattern, and shows the step if it does not.
macro_rules! assert_step {
    ($step:expr, $pattern:pat $(if $guard:expr)?) => {
        match $step {
            $pattern $(if $guard)? => {}
            other => panic!("unexpected step: {other:?}"),
        }
    };
}
pub(crate) use assert_step;

/// What the stage has to know of a kind of partition.
pub trait Staged: Movable + Record {
    /// Nodes of the cluster.
    const NODES: u64;

    fn node(i: u64) -> String;

    /// What a request for a move changes in the record.
    fn asked(&mut self, task: Task, from: NodeId);

    /// The node reports its replica, if it has one.
    fn hear(stage: &mut Stage<Self>, addr: &str, leads: bool);

    /// The leader learns that the node has created its replica.
    fn created(stage: &mut Stage<Self>, addr: &str, disk: &str);

    fn is_member(&self, cluster: &Cluster<'_>, addr: &str, since: Duration) -> Option<bool>;

    /// Can a raft member that is no host be removed, and only by force?
    fn expels(&self, cluster: &Cluster<'_>, addr: &str) -> Option<bool>;

    fn assert_healthy(stage: &Stage<Self>, replicas: u8);
}

/// One partition on a small cluster, a move of it, and what the nodes really hold.
pub struct Stage<P> {
    pub world: World,
    pub record: P,
    /// Replicas that the volume wants.
    pub wanted: u8,
    pub mv: Option<Move>,
    pub memory: Memory,
    term: Term,
    /// Members of the raft group.
    pub members: BTreeSet<String>,
    /// Nodes that hold a replica.
    pub held: BTreeSet<String>,
    /// Meta nodes whose replica has not caught up.
    pub fresh: BTreeSet<String>,
    /// A node was asked to create a replica that it had.
    pub twice: bool,
    pub ending: Option<Ending>,
    /// Nodes that have to delete a replica, and what the leader knows of that.
    pub left: BTreeMap<String, (Leftover, Known)>,
    /// Requests that may still be executed, with when they were sent.
    late: Vec<(Duration, Ask)>,
}

pub fn no() -> Answer {
    Answer::No(ApiError::internal("refused"))
}

pub fn unknown() -> Answer {
    Answer::Unknown(ApiError::internal("lost"))
}

pub(crate) fn flawed() -> Answer {
    Answer::Reached(Reached::Flawed(ApiError::internal("it differs")))
}

pub fn done() -> Answer {
    Answer::Done("/disk1".into())
}

impl<P: Staged> Stage<P> {
    /// A partition with a replica on each of its hosts.
    pub fn of(world: World, record: P, wanted: u8) -> Self {
        let hosts: BTreeSet<String> = record.hosts().iter().cloned().collect();
        let mut stage = Self {
            world,
            record,
            wanted,
            mv: None,
            memory: Memory::default(),
            term: Term(1),
            members: hosts.clone(),
            held: hosts,
            fresh: BTreeSet::new(),
            twice: false,
            ending: None,
            left: BTreeMap::new(),
            late: Vec::new(),
        };
        stage.hear();
        stage
    }

    pub fn peer(&self, addr: &str) -> Peer {
        self.world.state.peer(P::KIND, addr).expect("a node of the world")
    }

    /// Asks for a move.
    pub fn ask_for(mut self, task: Task, phase: Phase, from: &str, to: &str) -> Self {
        let asked = self.world.wall();
        let from_id = self.world.state.peer(P::KIND, from).map_or(NodeId(0), |peer| peer.id);
        let to = if to.is_empty() { Peer::default() } else { self.peer(to) };
        self.mv = Some(Move {
            kind: P::KIND,
            partition: ID,
            number: 1,
            task,
            phase,
            from: from.into(),
            from_id,
            to,
            asked,
            since: asked,
            term: self.term,
            ..Move::default()
        });
        self.record.asked(task, from_id);
        self.save();
        self
    }

    /// Asks for one more replica, on this node.
    pub fn adding(self, to: u64) -> Self {
        self.ask_for(Task::Add, Phase::Joining, "", &P::node(to))
    }

    /// Asks for the removal of the replica on this node.
    pub fn removing(self, from: u64) -> Self {
        self.ask_for(Task::Remove, Phase::Leaving, &P::node(from), "")
    }

    pub fn save(&mut self) {
        self.world.put(self.record.clone());
    }

    /// The first member of the raft group that has a replica leads if there is a majority of such.
    pub fn leads(&self, down: &BTreeSet<String>) -> Option<String> {
        let up = |member: &&String| self.held.contains(*member) && !down.contains(*member);
        let up: Vec<&String> = self.members.iter().filter(up).collect();
        let majority = up.len() * 2 > self.members.len();
        up.into_iter().find(|member| majority && !self.fresh.contains(*member)).cloned()
    }

    /// Every node reports what it holds.
    pub fn hear(&mut self) {
        self.hear_but(&BTreeSet::new());
    }

    /// The same while some nodes are down.
    pub fn hear_but(&mut self, down: &BTreeSet<String>) {
        let leader = self.leads(down);
        for addr in (1..=P::NODES).map(P::node).filter(|addr| !down.contains(addr)) {
            P::hear(self, &addr, leader.as_ref() == Some(&addr));
        }
        self.fresh.clear();
    }

    /// Time passes, and then every node reports.
    pub fn hear_after(&mut self, secs: u64) {
        self.pass(secs);
        self.hear();
    }

    /// No late request can come any more. Some nodes are lost meanwhile.
    pub fn outwait_late_requests(&mut self, lost: &BTreeSet<String>) {
        self.memory.since.get_or_insert(self.world.now);
        for _ in 0..=LATE_MAX.as_secs() / 10 {
            self.pass(10);
            self.hear_but(lost);
        }
    }

    fn with_view<T>(&self, look: impl FnOnce(&MoveOf<'_, P>) -> T) -> T {
        look(&MoveOf {
            cluster: self.world.view(),
            mv: self.mv.as_ref().expect("a move is under way"),
            partition: Some(&self.record),
            memory: &self.memory,
            term: self.term,
        })
    }

    pub fn next(&mut self) -> Action {
        if P::KIND == PartitionKind::Meta {
            self.memory.since.get_or_insert(self.world.now);
        }
        self.with_view(|view| view.action())
    }

    /// Executes a request on the nodes.
    pub fn execute(&mut self, ask: &Ask) {
        match ask {
            Ask::AddMember { peer, .. } => drop(self.members.insert(peer.addr.clone())),
            Ask::RemoveMember { peer, .. } | Ask::Forget { peer, .. } => {
                self.members.remove(&peer.addr);
            }
            Ask::Create { on, .. } | Ask::Restore { on, .. } => {
                self.twice |= !self.held.insert(on.clone());
                if P::KIND == PartitionKind::Meta {
                    self.fresh.insert(on.clone());
                }
            }
            Ask::Delete { on, .. } => drop(self.held.remove(on)),
            Ask::Lead { .. }
            | Ask::Find { .. }
            | Ask::Prime { .. }
            | Ask::Copy { .. }
            | Ask::Verify { .. } => {}
        }
    }

    pub fn change(&mut self, change: &MoveChange) -> Effect {
        let stamp = Stamp {
            secs: self.world.wall(),
            text: String::new(),
            term: self.term,
            in_doubt: self.with_view(|view| view.in_doubt()),
            wanted: self.wanted,
        };
        let mut mv = self.mv.take().expect("a move is under way");
        let before = self.record.peers().clone();
        let effect = apply_change(change, &mut mv, Some(&mut self.record), &stamp);
        let reported = self.record.reported_mut(&mut self.world.reports);
        reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(&before));
        if let Some(left) = &effect.left {
            reported.remove_replica(&left.addr);
            self.left.insert(left.addr.clone(), (left.clone(), Known::new(self.world.now)));
        }
        if let Some(addr) = &effect.confirmed {
            self.left.remove(addr);
        }
        if let MoveChange::Created { disk, .. } = change {
            P::created(self, &mv.to.addr, disk);
        }
        self.memory = Memory::default();
        match effect.ending {
            Some(ending) => self.ending = Some(ending),
            None => self.mv = Some(mv),
        }
        self.save();
        effect
    }

    /// Does the next step. A request gets this answer. `executed`: the nodes execute it.
    pub fn step(&mut self, answer: Answer, executed: bool) -> Action {
        self.step_recorded(answer, executed, true)
    }

    /// The same. `recorded`: what follows from the answer is committed.
    fn step_recorded(&mut self, answer: Answer, executed: bool, recorded: bool) -> Action {
        let next = self.next();
        match &next {
            Action::Wait(..) => {}
            Action::Begin => {
                let mv = self.mv.as_ref().expect("a move is under way");
                let free = (1..=P::NODES).map(P::node).find(|node| {
                    !self.record.has_host(node) && *node != mv.from && !self.left.contains_key(node)
                });
                // Where all others may still hold a replica, it waits.
                if let Some(free) = free {
                    let to = self.peer(&free);
                    let old_first = life(&self.world.view(), &self.record, &mv.from) == Life::Dead;
                    self.change(&MoveChange::Begin {
                        to,
                        repaired_from: Default::default(),
                        old_first,
                    });
                } else if P::KIND == PartitionKind::Meta {
                    self.change(&MoveChange::Later { why: ApiError::internal("no node") });
                }
            }
            Action::Change(change) => drop(self.change(change)),
            Action::Ask(ask) => {
                if executed {
                    self.execute(ask);
                } else if matches!(answer, Answer::Unknown(_)) {
                    self.late.push((self.world.now, ask.clone()));
                }
                self.memory.asked_at = Some(self.world.now);
                self.memory.asked += 1;
                let answer = match ask {
                    Ask::Find { on } if answer == done() && !self.held.contains(on) => no(),
                    Ask::Prime { .. } if answer == done() => Answer::Reached(Reached::Primed(None)),
                    Ask::Copy { .. } if answer == done() => {
                        Answer::Reached(Reached::Copied { bytes: 1, baseline: None })
                    }
                    Ask::Verify { .. } if answer == done() => Answer::Reached(Reached::Verified {
                        evidence: Evidence::Bytes,
                        bytes_read: 2,
                    }),
                    _ => answer,
                };
                match self.with_view(|view| P::after_answer(view, ask, answer)) {
                    AfterAnswer::Change(change) if recorded => drop(self.change(&change)),
                    AfterAnswer::Change(_) => self.memory.doubt(),
                    outcome => self.memory.note(&outcome, self.world.now),
                }
            }
        }
        next
    }

    /// Does the next step, and all goes well.
    pub fn well(&mut self) -> Action {
        self.step(done(), true)
    }

    pub fn phase(&self) -> Option<Phase> {
        self.mv.as_ref().map(|mv| mv.phase)
    }

    /// Lets everything go well until the move is in this phase. No time passes.
    pub fn go_well_until(&mut self, phase: Phase) {
        while self.phase() != Some(phase) {
            self.hear();
            self.well();
        }
    }

    /// Lets everything go well until the move ends.
    pub fn finish(&mut self) {
        for _ in 0..400 {
            if self.mv.is_none() {
                return;
            }
            self.well();
            self.world.pass(6);
            self.hear();
        }
        let next = self.next();
        panic!("does not end: {:?} {next:?}", self.mv);
    }

    pub fn new_leader(&mut self) {
        self.term = Term(self.term.0 + 1);
        self.memory = Memory::default();
        let now = self.world.now;
        self.left.values_mut().for_each(|(_, known)| *known = Known::new(now));
        self.world.new_leader();
    }

    /// The leader dies while its request is under way.
    pub fn die(&mut self) {
        if let Some(Action::Ask(ask)) = self.mv.is_some().then(|| self.next()) {
            self.late.push((self.world.now, ask));
        }
        self.new_leader();
    }

    /// A request whose answer was lost is executed now, unless that is too long ago.
    pub fn be_late(&mut self) {
        if let Some((_, ask)) = self.late.pop() {
            self.execute(&ask);
        }
    }

    pub fn pass(&mut self, secs: u64) {
        self.world.pass(secs);
        let now = self.world.now;
        self.late.retain(|(sent, _)| now.saturating_sub(*sent) < Duration::from_secs(30));
    }

    /// Does what leftovers need.
    pub fn clean(&mut self) {
        for (addr, (left, mut known)) in self.left.clone() {
            let cluster = self.world.view();
            let expels = self.record.expels(&cluster, &addr);
            let now = leftover::Now {
                term: self.term,
                now: self.world.now,
                registered: true,
                down: false,
                is_host: self.record.has_host(&addr),
                in_move: leftover::in_move(self.mv.as_ref(), &addr),
                is_member: self.record.is_member(&cluster, &addr, known.since),
                can_expel: expels.is_some(),
            };
            let Ok(step) = leftover::step(&left, &known, &now) else { continue };
            match step {
                leftover::Step::End => {
                    self.left.remove(&addr);
                    continue;
                }
                leftover::Step::Ask => {
                    self.held.remove(&addr);
                    known.confirmed = Some(self.world.now);
                }
                leftover::Step::Expel => {
                    if expels == Some(true) || self.leads(&BTreeSet::new()).is_some() {
                        self.members.remove(&addr);
                    }
                    known.failed_at = Some(self.world.now);
                }
            }
            self.left.insert(addr, (left, known));
        }
    }

    /// The move has ended in this way, and exactly these nodes are hosts.
    #[track_caller]
    pub fn assert_ended(&self, ending: Ending, hosts: &[u64]) {
        let hosts: BTreeSet<String> = hosts.iter().copied().map(P::node).collect();
        assert_eq!((self.ending, self.hosts()), (Some(ending), hosts));
    }

    pub fn assert_safe(&self, replicas: u8) {
        P::assert_healthy(self, replicas);
        let known = |addr: &String| self.record.has_host(addr) || self.left.contains_key(addr);
        assert!(
            self.held.iter().all(known),
            "a replica is neither recorded nor a leftover: {:?} on {:?} {:?}",
            self.held,
            self.record.hosts(),
            self.left
        );
        assert_eq!(self.hosts().len(), self.record.hosts().len());
        let peers = self.record.peers().iter().map(|peer| peer.addr.clone());
        assert_eq!(peers.collect::<BTreeSet<_>>(), self.hosts());
        assert!(
            self.left.keys().all(|addr| !self.record.has_host(addr)),
            "a host is about to be told to delete its replica"
        );
        for (_, late) in &self.late {
            let Ask::Delete { on, .. } = late else { continue };
            let goes =
                self.mv.as_ref().is_some_and(|mv| mv.phase == Phase::Deleting && mv.from == *on);
            assert!(
                goes || self.left.contains_key(on),
                "{on} may become a host again while a request to delete its replica is under way"
            );
        }
    }

    /// Runs without failures until nothing is left to do.
    pub fn rest(&mut self, replicas: u8) {
        for _ in 0..3_000 {
            self.hear_after(6);
            self.clean();
            if self.mv.is_some() {
                self.well();
            }
            self.assert_safe(replicas);
            if self.mv.is_none() && self.left.is_empty() {
                break;
            }
        }
        assert_eq!(self.mv, None);
        assert_eq!(
            (&self.members, &self.held),
            (&self.hosts(), &self.hosts()),
            "what nodes hold and what the records say"
        );
    }

    pub fn hosts(&self) -> BTreeSet<String> {
        self.record.hosts().iter().cloned().collect()
    }

    /// The partition is safe after every event, and comes to rest.
    pub fn survive(&mut self, events: &[Event], replicas: u8) {
        for event in events {
            self.happen(event);
            self.assert_safe(replicas);
        }
        self.rest(replicas);
    }

    pub fn happen(&mut self, event: &Event) {
        match event {
            Event::Step { answer, executed } if self.mv.is_some() => {
                drop(match answer {
                    0 => self.well(),
                    1 if *executed && matches!(self.next(), Action::Ask(ask) if ask.is_long()) => {
                        self.step(flawed(), true)
                    }
                    1 => self.step(no(), false),
                    2 => self.step(unknown(), *executed),
                    _ => self.step_recorded(done(), true, false),
                });
            }
            Event::Step { .. } => {}
            Event::Late => self.be_late(),
            Event::NewLeader => self.new_leader(),
            Event::Death => self.die(),
            Event::Hear => self.hear(),
            Event::Outage(node) => self.outwait_late_requests(&[P::node(*node)].into()),
            Event::Pass(secs) => self.pass(*secs),
            Event::Jump(secs) => self.world.wall_ahead += secs,
            Event::Clean => self.clean(),
            Event::Cancel => self.mv.iter_mut().for_each(|mv| mv.cancelled = true),
        }
    }
}

/// What happens between steps.
#[derive(Clone, Debug)]
pub enum Event {
    Step {
        answer: u8,
        executed: bool,
    },
    Late,
    NewLeader,
    /// The leader dies while its request is under way.
    Death,
    Hear,
    /// This node is down for minutes.
    Outage(u64),
    Pass(u64),
    /// The wall clock jumps.
    Jump(i64),
    Clean,
    Cancel,
}

pub fn events() -> impl Strategy<Value = Vec<Event>> {
    let event = prop_oneof![
        8 => (0u8..4, any::<bool>()).prop_map(|(answer, executed)| Event::Step { answer, executed }),
        1 => Just(Event::Late),
        1 => Just(Event::NewLeader),
        1 => Just(Event::Death),
        5 => Just(Event::Hear),
        2 => (1u64..=4).prop_map(Event::Outage),
        3 => (1u64..40).prop_map(Event::Pass),
        1 => Just(Event::Pass(400)),
        1 => (-2_000i64..2_000).prop_map(Event::Jump),
        1 => Just(Event::Clean),
        1 => Just(Event::Cancel),
    ];
    prop::collection::vec(event, 0..120)
}

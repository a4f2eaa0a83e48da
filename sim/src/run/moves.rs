//! Runs of the planner of moves alone, with many partitions: no raft among masters, no HTTP, no packets.
//!
//! Real are the records and their transactions, the handling of reports, all decisions of the executor, and
//! the fake nodes' replicas and raft groups. Priming, copying and verifying are one step each.
//!
//! * `store.rs`: the records, and the memory of the leader. `founding.rs`: the first records.
//! * `leader.rs`: one term of a leader. `wire.rs`: its requests to nodes, with their faults.
//! * `operator.rs`: requests for moves. `creation.rs`: new partitions. `alterations.rs`: changes of the world.

mod alterations;
mod creation;
mod founding;
mod leader;
mod operator;
mod store;
mod wire;

use super::clients::writer::Writer;
use super::execute::{Ended, LOOKS_DEAD_FOR};
use super::faults::fault::{Fault, Loss, Planned};
use super::faults::misconduct;
use super::faults::timeline::{Due, Timeline, near_a_move};
use super::observers::holdings::Agreement;
use super::observers::variety;
use super::report::Verdict;
use super::setup::options::Options;
use super::setup::parts::LATE_MAX;
use crate::checks::Invariant;
use crate::checks::cluster_state::{self, TakenOff};
use crate::checks::waits::Work;
use crate::checks::{Violation, at_rest, deletions};
use crate::nodes::{Fleet, FleetOptions, Shape};
use crate::world::World;
use crate::world::clock::WALL_AT_START;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use cfs_master::plan::placement::Selectors;
use cfs_master::state::State;
use madsim::task::JoinHandle;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use store::Store;

/// Between two writes to a partition that moves, and between two checks of its replicas.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const WALK_EVERY: u32 = 5;
/// Longer than its pauses between two moves.
const AUTOPILOT_RESTS_FOR: Duration = Duration::from_secs(250);

/// What the tasks of a run share. Cheap to clone.
#[derive(Clone)]
struct Scene {
    world: World,
    fleet: Arc<Fleet>,
    store: Arc<Mutex<Store>>,
    /// Those of new partitions.
    selectors: Arc<Mutex<Selectors>>,
    stream: Arc<Mutex<Stream>>,
    leader: Arc<Mutex<Option<JoinHandle<()>>>>,
    /// The first violation.
    found: Arc<Mutex<Option<Violation>>>,
}

/// Plays a run to its verdict.
pub async fn play(world: World, options: &Options) -> Ended {
    let shape = Shape {
        data: options.data_nodes,
        meta: options.meta_nodes,
        zones: options.zones,
        hdd: options.hdd_nodes,
        net: 7,
    };
    let fleet = Fleet::new(
        Vec::new(),
        &shape,
        FleetOptions { meta_calls_back: false, dir: None, repairs: true },
    );
    fleet.vary();
    founding::share_machines(&fleet, &mut world.stream(&["machines"]));
    let stream = Arc::new(Mutex::new(world.stream(&["moves"])));
    let scene = Scene {
        world,
        fleet,
        store: Arc::default(),
        selectors: Arc::default(),
        stream,
        leader: Arc::default(),
        found: Arc::default(),
    };
    founding::found(&scene, options);
    let judge = scene.clone();
    scene
        .fleet
        .before_deletions(Box::new(move |it| judge.judge(deletions::check(&judge.state(), it))));
    scene.elect();

    let (faulty, schedule) = (scene.clone(), options.faults.clone());
    let faults: Arc<Mutex<BTreeMap<_, u32>>> = Arc::default();
    let begun = faults.clone();
    drop(madsim::task::spawn(async move {
        faulty
            .inject(&schedule, |fault| {
                *begun.lock().expect("lock").entry(fault.class()).or_default() += 1
            })
            .await
    }));
    drop(madsim::task::spawn(operator::work(scene.clone(), options.steps.clone())));

    let mut writer = Writer::new(options.seed);
    writer.appends = false;
    let mut run = Run { scene, options, writer, taken_off: TakenOff::default(), looks: 0 };
    let verdict = run.judge().await.err().unwrap_or_default();
    run.scene.note(verdict.to_string());
    let ended = run.scene.state().past_moves.len() as u64;
    let marks = [("moves ended", ended), ("writes during moves", run.writer.written)].into();
    let faults = faults.lock().expect("lock").clone();
    Ended { verdict, faults, marks, ..Ended::default() }
}

impl Scene {
    fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock().expect("lock")
    }

    fn state(&self) -> Arc<State> {
        self.store().state.clone()
    }

    /// A number below `bound`.
    fn draw(&self, bound: u64) -> u64 {
        self.stream.lock().expect("lock").below(bound)
    }

    /// The time of the nodes, unix nanoseconds.
    fn wall(&self) -> i64 {
        WALL_AT_START + self.world.now().as_nanos() as i64
    }

    fn note(&self, text: String) {
        self.world.note(None, What::Mark(text));
    }

    fn judge(&self, judged: Result<(), Violation>) {
        if let Err(violation) = judged {
            self.found.lock().expect("lock").get_or_insert(violation);
        }
    }

    /// A new leader begins its term, unless one is in office.
    fn elect(&self) {
        let mut leader = self.leader.lock().expect("lock");
        if leader.is_none() {
            self.store().begin_term(self.world.now());
            *leader = Some(madsim::task::spawn(leader::lead(self.clone())));
        }
    }

    fn start_node(&self, addr: &str) {
        let state = self.state();
        let id = state
            .data_node_by_addr(addr)
            .map(|it| it.id)
            .or(state.meta_node_by_addr(addr).map(|it| it.id));
        self.fleet.switch_on(addr, id.expect("a registered node").0, self.wall());
    }

    async fn inject(&self, schedule: &[Planned], begun: impl Fn(Fault)) {
        let (mut timeline, mut active) =
            (Timeline::new(self.world.clone(), schedule), BTreeMap::new());
        let nodes = self.fleet.addrs();
        while let Some(due) = timeline.next().await {
            let (n, fault, begins) = match due {
                Due::Begin { n, at: None, .. } => (n, schedule[n].fault, true),
                Due::Begin { n, .. } => {
                    (n, near_a_move(schedule[n].fault, &self.state(), &nodes, n), true)
                }
                Due::End { n } => (n, active.remove(&n).expect("it has begun"), false),
            };
            let node = |number: u64| &nodes[number as usize % nodes.len()];
            let mut text = format!("{} {n} {fault:?}", if begins { "begin" } else { "end" });
            if let Fault::KillNode { node: number, .. } | Fault::IsolateNode { node: number } =
                fault
            {
                text += &format!(" {}", node(number));
            }
            self.world.note(None, What::Fault(text));
            if begins {
                active.insert(n, fault);
                begun(fault);
            }
            match (fault, begins) {
                (Fault::KillNode { node: number, .. }, true) => self.fleet.down(node(number)),
                (Fault::KillNode { node: number, .. }, false) => self.start_node(node(number)),
                (Fault::IsolateNode { node: number }, _) => {
                    self.fleet.cut_off(node(number), begins)
                }
                (Fault::WrongReport { node: number, what }, true) => {
                    misconduct::report(&self.fleet, node(number), what)
                }
                (Fault::WrongReport { node: number, .. }, false) => self.fleet.truth(node(number)),
                (Fault::Kill { .. }, true) => {
                    self.leader.lock().expect("lock").take().iter().for_each(JoinHandle::abort)
                }
                (Fault::Kill { .. }, false) => self.elect(),
                (Fault::Jump { seconds, .. }, _) => {
                    self.store().wall_ahead += if begins { seconds } else { -seconds }
                }
                (Fault::DiskStalls { times, .. }, true) => self.store().commits_in_doubt += times,
                (Fault::Mishap { opcode, mishap, times, .. }, true) => {
                    self.fleet.mishap(None, opcode, mishap, times)
                }
                _ => {}
            }
        }
    }
}

struct Run<'a> {
    scene: Scene,
    options: &'a Options,
    writer: Writer,
    taken_off: TakenOff,
    looks: u32,
}

impl Run<'_> {
    async fn judge(&mut self) -> Result<(), Verdict> {
        let scene = self.scene.clone();
        while scene.world.now() < self.options.length {
            self.look().await?;
        }
        scene.world.note(None, What::Fault("heal".into()));
        scene.fleet.heal();
        scene.store().commits_in_doubt = 0;
        let mut lost = Vec::new();
        if let Some(Loss::Node { node }) = self.options.loss {
            lost.extend(scene.fleet.addrs().into_iter().nth(node));
            scene.note(format!("permanently lost: {lost:?}"));
            lost.iter().for_each(|addr| scene.fleet.down(addr));
        }
        self.comes_to_rest(&lost).await?;
        (scene.state().past_moves.len() >= self.options.writes_min)
            .then_some(())
            .ok_or(Verdict::Quiet)
    }

    /// T4, leftovers included. In some runs the autopilot has to come to an end too.
    async fn comes_to_rest(&mut self, lost: &[String]) -> Result<(), Violation> {
        let scene = self.scene.clone();
        let rests_for = if scene.draw(5) == 0 { AUTOPILOT_RESTS_FOR } else { Duration::ZERO };
        let (since, mut busy_until) = (scene.world.now(), scene.world.now() + LATE_MAX);
        loop {
            self.look().await?;
            scene.look_at_waits()?;
            let (state, now) = (scene.state(), scene.world.now());
            let planning = &mut scene.store().planning;
            let mut agreement = Agreement::of(&state, &scene.fleet, lost, &planning.waits);
            let left = planning.waits.open.iter().filter(|it| matches!(it.0, Work::Leftover(_)));
            agreement.differences.extend(left.map(|it| format!("{it:?} stays")));
            if !agreement.differences.is_empty() {
                busy_until = busy_until.max(now + rests_for);
                agreement
                    .verdict()
                    .or_else(|missed| planning.convergence.judge(since, now, &missed))?;
            } else if now > busy_until {
                agreement.verdict()?;
                return at_rest::check(&state, &scene.fleet.dump());
            }
        }
    }

    async fn look(&mut self) -> Result<(), Violation> {
        let scene = &self.scene;
        scene.world.sleep(LOOK_EVERY).await;
        scene.found.lock().expect("lock").clone().map_or(Ok(()), Err)?;
        if let Some(breach) = scene.fleet.breaches().first() {
            return Err(Violation::new(Invariant::T3, format!("{}: {}", breach.node, breach.what)));
        }
        let (state, now) = (scene.state(), scene.world.now());
        let is_over = |it: &Planned| now < it.at || now > it.at + it.lasts + 3 * LOOKS_DEAD_FOR;
        let is_calm = now < self.options.length && self.options.faults.iter().all(is_over);
        self.writer.write(&scene.fleet, &state, (now, scene.wall()), is_calm)?;
        self.looks += 1;
        scene.follow_leader();
        variety::sample(now, &scene.fleet, &state);
        match self.looks % WALK_EVERY {
            0 => cluster_state::check(&state, &mut self.taken_off),
            _ => Ok(()),
        }
    }
}

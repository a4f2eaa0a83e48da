//! Begins and ends each fault of the schedule at its time.

use crate::checks::Violation;
use crate::nodes::MOUNTS;
use crate::run::clients::hostile::Villain;
use crate::run::clients::operator::Operator;
use crate::run::faults::crash_point::{CrashPoint, HTTP_PORT, RAFT_PORT, Step};
use crate::run::faults::fault::{self, Fault, Planned, Reach, Target};
use crate::run::faults::steps::{Armed, InMove, Steps};
use crate::run::faults::timeline::{self, Due, Timeline};
use crate::run::faults::together::{Pair, Together};
use crate::run::faults::{disks, misconduct};
use crate::run::observers::calm::Calm;
use crate::run::observers::lone::Lone;
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_ip};
use crate::run::setup::options::{Options, Profile};
use crate::world::entropy::Stream;
use crate::world::network::link::{Latency, Link};
use crate::world::probe::Verdict;
use crate::world::trace::What;
use crate::world::{Crash, HostId};
use cfs_master::marks::Branch;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Tasks of a master that can panic.
const TASKS: [&str; 16] = [
    "data partition checks",
    "disks",
    "disks and nodes",
    "follower views",
    "heartbeats",
    "http accept",
    "http connection",
    "leadership",
    "meta partition checks",
    "moves",
    "raft driver",
    "raft listener",
    "raft sender",
    "raft snapshot",
    "task queue",
    "volume deletion",
];

/// A held link collects messages for up to this time before the leader changes.
const FILLS_WITHIN: Duration = Duration::from_millis(500);

/// Carries out a schedule.
pub struct Injector {
    cluster: Cluster,
    operator: Arc<Operator>,
    villain: Arc<Villain>,
    watch: Watch,
    steps: Arc<Mutex<Steps>>,
    /// The number of faults that cut a link.
    cuts: Mutex<BTreeMap<(HostId, HostId), u32>>,
    flapping: Arc<Mutex<BTreeSet<u64>>>,
    begun: Mutex<BTreeMap<(&'static str, &'static str), u32>>,
    together: Mutex<Together>,
    /// Faults of the masters may overlap.
    overlap: bool,
    lone: Mutex<Lone>,
    calm: Mutex<Calm>,
}

impl Injector {
    pub fn new(
        cluster: Cluster,
        operator: Arc<Operator>,
        villain: Arc<Villain>,
        watch: Watch,
        options: &Options,
    ) -> Arc<Self> {
        let injector = Self {
            cluster,
            operator,
            villain,
            watch,
            steps: Arc::default(),
            cuts: Mutex::default(),
            flapping: Arc::default(),
            begun: Mutex::default(),
            together: Mutex::new(Together::of(options)),
            overlap: options.profile != Profile::Survivable,
            lone: Mutex::default(),
            calm: Mutex::default(),
        };
        injector.hook();
        Arc::new(injector)
    }

    fn hook(&self) {
        let (steps, watch, cluster) =
            (self.steps.clone(), self.watch.clone(), self.cluster.clone());
        self.cluster.world().set_hook(Some(Box::new(move |host, point, place| {
            let Some(step) = Step::of(cluster.masters(), host, point, place) else {
                return Verdict::Go;
            };
            watch.steps(&cluster, step);
            let led = || {
                cluster
                    .master(step.master)
                    .filter(|master| master.raft().role().leads())
                    .map(|master| master.state())
            };
            steps.lock().expect("lock").judge(host, step.point, led)
        })));
    }

    /// Carries out the whole schedule.
    pub async fn carry_out(self: &Arc<Self>, schedule: &[Planned]) {
        self.calm.lock().expect("lock").begin(self.cluster.world().now());
        let world = self.cluster.world();
        let mut timeline = Timeline::new(world.clone(), schedule);
        // The faults at work, each with the master that it hit.
        let mut active: BTreeMap<usize, (Fault, usize)> = BTreeMap::new();
        while let Some(due) = timeline.next().await {
            match due {
                Due::Begin { n, lasts, at } => {
                    let (fault, victim) = self.place(n, schedule[n].fault, at);
                    if !self.may_begin(fault, victim) {
                        let text = format!("not begun {n} {fault:?}: another disk is damaged");
                        world.note(None, What::Fault(text));
                        continue;
                    }
                    active.insert(n, (fault, victim));
                    let mark = at.map(|(mark, _)| format!(" at {mark:?}")).unwrap_or_default();
                    let text = format!("begin {n} {fault:?} master {}{mark}", victim + 1);
                    world.note(None, What::Fault(text));
                    *self.begun.lock().expect("lock").entry(fault.class()).or_default() += 1;
                    self.together.lock().expect("lock").begin(fault.class().0, world.now(), lasts);
                    if fault.is_of_masters() {
                        let mut lone = self.lone.lock().expect("lock");
                        match self.overlap {
                            true => lone.end(),
                            false => lone.begin(world.now(), fault, victim),
                        }
                        self.calm.lock().expect("lock").end();
                    }
                    self.begin(n, fault, lasts, victim);
                }
                Due::End { n } => {
                    let Some((fault, victim)) = active.remove(&n) else { continue };
                    world.note(None, What::Fault(format!("end {n}")));
                    if fault.is_of_masters() && !active.values().any(|(it, _)| it.is_of_masters()) {
                        self.lone.lock().expect("lock").end();
                        self.calm.lock().expect("lock").begin(world.now());
                    }
                    self.end(n, fault, victim);
                }
            }
        }
    }

    /// The fault as it begins, and the master that it hits. At a mark that is the master that has reached
    /// it, unless the fault is meant for a follower.
    fn place(
        &self,
        n: usize,
        fault: Fault,
        at: Option<(Branch, Option<HostId>)>,
    ) -> (Fault, usize) {
        let Some((_, host)) = at else { return (fault, self.resolve(fault)) };
        let marked = self.cluster.masters().iter().position(|master| Some(*master) == host);
        let marked =
            marked.filter(|_| matches!(fault.target(), Some(Target::Leader | Target::Master(_))));
        let near = self.cluster.ready_leader().map_or(fault, |(_, state)| {
            timeline::near_a_move(fault, &state, &self.cluster.fleet().addrs(), n)
        });
        (near, marked.unwrap_or_else(|| self.resolve(fault)))
    }

    /// From now on a master, or the way to one, is gone permanently.
    pub fn lose_a_master(&self) {
        self.calm.lock().expect("lock").end();
    }

    /// A client wants another leader.
    pub fn let_lead_another(&self) {
        let mut calm = self.calm.lock().expect("lock");
        calm.interrupt(self.cluster.world().now());
    }

    /// Judges whether the masters that can lead have a leader, which last answered at `answered` and
    /// has to do so `every` so often.
    pub fn judge_leader(&self, answered: Duration, every: Duration) -> Result<(), Violation> {
        let leader = self.cluster.ready_leader().map(|(leader, _)| leader);
        let (mut lone, mut calm) =
            (self.lone.lock().expect("lock"), self.calm.lock().expect("lock"));
        // A master that leaves the group takes a vote along.
        if self.operator.busy_with().is_some() {
            lone.end();
            calm.end();
        }
        let now = self.cluster.world().now();
        if self.cluster.masters().len() > 1 {
            lone.judge(now, leader)?;
        }
        calm.judge(now, leader, answered, every)
    }

    pub fn is_calm_since(&self, then: Duration) -> bool {
        self.is_led_since(then, Duration::MAX)
    }

    /// See [`Calm::has_lasted_since`].
    pub fn is_led_since(&self, then: Duration, elected: Duration) -> bool {
        self.calm.lock().expect("lock").has_lasted_since(then, elected)
    }

    /// Faults begun, by class and name.
    pub fn begun(&self) -> BTreeMap<(&'static str, &'static str), u32> {
        self.begun.lock().expect("lock").clone()
    }

    /// Which classes overlapped, and how often.
    pub fn pairs(&self) -> BTreeMap<Pair, u64> {
        self.together.lock().expect("lock").pairs.clone()
    }

    /// How often masters passed each step, and how often one lost power there.
    pub fn steps(&self) -> (BTreeMap<CrashPoint, u64>, BTreeMap<CrashPoint, u64>) {
        let steps = self.steps.lock().expect("lock");
        (steps.passed.clone(), steps.crashed.clone())
    }

    /// Two masters without log or state are too many. The operator repairs one at a time.
    fn may_begin(&self, fault: Fault, victim: usize) -> bool {
        match fault {
            Fault::LostDisk { .. } | Fault::BadValue { .. } | Fault::Replace { .. } => {
                self.cluster.damaged().is_none_or(|n| n == victim) && self.operator.take_on(victim)
            }
            Fault::LostRecord { unsealed, .. } => {
                let is_noticed = !unsealed || self.cluster.has_all_in_office();
                is_noticed && self.operator.busy_with().is_none() && self.cluster.damage(victim)
            }
            _ => true,
        }
    }

    fn resolve(&self, fault: Fault) -> usize {
        let count = self.cluster.masters().len();
        let leader = self.cluster.leader();
        match fault.target() {
            None => 0,
            Some(Target::Leader) => leader.unwrap_or_default(),
            Some(Target::Follower(n)) => {
                let followers: Vec<usize> = (0..count).filter(|m| Some(*m) != leader).collect();
                followers[n as usize % followers.len()]
            }
            Some(Target::Master(n)) => n % count,
        }
    }

    fn others(&self, victim: usize) -> Vec<HostId> {
        self.cluster
            .masters()
            .iter()
            .enumerate()
            .filter(|(n, _)| *n != victim)
            .map(|(_, host)| *host)
            .collect()
    }

    fn outsiders(&self) -> Vec<HostId> {
        self.cluster
            .nodes()
            .iter()
            .map(|(host, _)| *host)
            .chain(self.cluster.clients().iter().copied())
            .collect()
    }

    /// The links that a fault cuts, one way each.
    fn cut_links(&self, fault: Fault, victim: usize) -> Vec<(HostId, HostId)> {
        let both = |a: HostId, others: Vec<HostId>| {
            others.into_iter().flat_map(|b| [(a, b), (b, a)]).collect::<Vec<_>>()
        };
        let masters = self.cluster.masters();
        match fault {
            Fault::Isolate { .. } => both(
                masters[victim],
                self.others(victim).into_iter().chain(self.outsiders()).collect(),
            ),
            Fault::CutFromMasters { .. } | Fault::AsleepAndCut { .. } => {
                both(masters[victim], self.others(victim))
            }
            Fault::CutFromOthers { .. } => both(masters[victim], self.outsiders()),
            Fault::OneWay { deaf, .. } => {
                let others = self.others(victim).into_iter();
                others
                    .map(
                        |other| {
                            if deaf { (other, masters[victim]) } else { (masters[victim], other) }
                        },
                    )
                    .collect()
            }
            Fault::CutPair { a, b } => both(masters[a], vec![masters[b]]),
            Fault::IsolateNode { node } => {
                let node = self.cluster.nodes()[self.node(node)].0;
                let rest =
                    masters.iter().copied().chain(self.outsiders()).filter(|host| *host != node);
                both(node, rest.collect())
            }
            _ => Vec::new(),
        }
    }

    fn node(&self, number: u64) -> usize {
        number as usize % self.cluster.nodes().len()
    }

    fn addr(&self, number: u64) -> &str {
        &self.cluster.nodes()[self.node(number)].1
    }

    fn set_cuts(&self, links: &[(HostId, HostId)], cut: bool) {
        for link in links {
            let held = {
                let mut cuts = self.cuts.lock().expect("lock");
                let count = cuts.entry(*link).or_default();
                *count = if cut { *count + 1 } else { count.saturating_sub(1) };
                *count > 0
            };
            self.cluster.world().change_link(link.0, link.1, |state| state.cut = held);
        }
    }

    /// Tells the other nodes whether they can hear the node of this fault.
    fn set_cut_off(&self, fault: Fault, is_cut_off: bool) {
        if let Fault::PauseNode { node } | Fault::IsolateNode { node } = fault {
            self.cluster.fleet().cut_off(self.addr(node), is_cut_off);
        }
    }

    fn between_masters(&self, f: impl Fn(&mut Link)) {
        self.links(Reach::Masters, f);
    }

    fn hosts_in(&self, reach: Reach) -> Vec<HostId> {
        match reach {
            Reach::Masters => self.cluster.masters().to_vec(),
            Reach::Nodes => self.cluster.nodes().iter().map(|(host, _)| *host).collect(),
            Reach::Clients => self.cluster.clients().to_vec(),
        }
    }

    /// Changes the links between masters and the hosts in `reach`.
    fn links(&self, reach: Reach, f: impl Fn(&mut Link)) {
        let others = self.hosts_in(reach);
        for a in self.cluster.masters() {
            for b in others.iter().filter(|b| *b != a) {
                self.cluster.world().change_link(*a, *b, &f);
                self.cluster.world().change_link(*b, *a, &f);
            }
        }
    }

    fn between(&self, a: usize, b: usize, f: impl Fn(&mut Link)) {
        let masters = self.cluster.masters();
        self.cluster.world().change_link(masters[a], masters[b], &f);
        self.cluster.world().change_link(masters[b], masters[a], &f);
    }

    fn begin(self: &Arc<Self>, n: usize, fault: Fault, lasts: Duration, victim: usize) {
        let (cluster, world) = (&self.cluster, self.cluster.world());
        let host = cluster.masters()[victim];
        let all = 0..cluster.masters().len();
        self.set_cuts(&self.cut_links(fault, victim), true);
        self.set_cut_off(fault, true);
        match fault {
            Fault::Kill { power, .. } => cluster.kill_master(victim, crash(power)),
            Fault::KillMachine { .. } => {
                cluster.kill_master(victim, Crash::Power);
                cluster
                    .nodes_at(master_ip(victim))
                    .for_each(|n| cluster.kill_node(n, Crash::Power));
            }
            Fault::KillHelper { helper, power } => cluster.kill_helper(helper, crash(power)),
            Fault::KillAll { power } => all.for_each(|m| cluster.kill_master(m, crash(power))),
            Fault::CrashAt { point, after, .. } => self.crash_at(host, victim, point, after, lasts),
            Fault::CrashInMove { task, phase, sent } => {
                let point = if sent { CrashPoint::AfterTask } else { CrashPoint::BeforeTask };
                self.steps.lock().expect("lock").in_move = Some(InMove { task, phase, point });
                for (opcode, mishap) in misconduct::mishaps_of(phase) {
                    cluster.fleet().mishap_of_moves(opcode.0, mishap, 1);
                }
            }
            Fault::CrashLoop { times, .. } => self.crash_loop(victim, times, lasts),
            Fault::LostDisk { disk, .. } => disks::exchange(cluster, &self.operator, victim, disk),
            Fault::BadValue { number, .. } => {
                disks::damage_log(cluster, &self.operator, victim, number)
            }
            Fault::LostRecord { number, lost, unsealed, .. } => {
                disks::damage_state(cluster, victim, number, lost, unsealed)
            }
            Fault::RollingRestart { millis, asked } => {
                self.rolling_restart(Duration::from_millis(millis).min(lasts / 4), asked)
            }
            Fault::DiskFails { .. } => {
                self.arm(host, CrashPoint::BeforeLogSync, 0, 1, Verdict::Fail)
            }
            Fault::PowerAfterKill { millis, .. } => self.power_after_kill(
                host,
                victim,
                Duration::from_millis(millis).min(lasts / 2),
                lasts,
            ),
            Fault::DiskFull { .. } => world.disk(host).set_full(true),
            Fault::DiskHangs { .. } => {
                // A write in flight still waits for the end of an earlier, longer hang.
                let disk = world.disk(host);
                disk.hang(world.now() + lasts.max(disk.hangs_for()))
            }
            Fault::Panic { task, .. } => {
                world.strike(host, Some(TASKS[task as usize % TASKS.len()]))
            }
            Fault::DiskStalls { millis, times, .. } => {
                self.arm(
                    host,
                    CrashPoint::BeforeLogSync,
                    0,
                    times,
                    Verdict::Stall(Duration::from_millis(millis)),
                );
            }
            Fault::Clog { order } => self.clog(order, lasts),
            Fault::Slow { millis } => self.between_masters(|link| link.latency = slow(millis)),
            Fault::SlowPair { a, b, millis } => {
                self.between(a, b, |link| link.latency = slow(millis))
            }
            Fault::TwoModes { millis, per_mille } => self.between_masters(|link| {
                link.latency = Latency {
                    slow_per_mille: per_mille,
                    slow: Duration::from_millis(millis),
                    ..Latency::default()
                };
            }),
            Fault::Stall { reach, bytes } => self.links(reach, |link| link.stall_at = Some(bytes)),
            Fault::ResetAt { reach, bytes } => {
                self.links(reach, |link| link.reset_at = Some(bytes))
            }
            Fault::Reset { a, b } => {
                world.reset_between(cluster.masters()[a], cluster.masters()[b])
            }
            Fault::Flap { a, b } => {
                self.flap(n as u64, cluster.masters()[a], vec![cluster.masters()[b]])
            }
            Fault::Chop { reach, bytes } => self.links(reach, |link| link.chop = Some(bytes)),
            Fault::Flip { one_in } => self.between_masters(|link| {
                link.flip_one_in = Some(one_in);
                link.flip_port = Some(RAFT_PORT);
            }),
            Fault::ReplayRaft { a, b } => {
                world.capture(cluster.masters()[a], cluster.masters()[b], RAFT_PORT)
            }
            Fault::ReplayReports { node, master } => {
                world.capture(
                    cluster.nodes()[self.node(node)].0,
                    cluster.masters()[master],
                    HTTP_PORT,
                );
            }
            Fault::DelayReports { node, millis } => self.delay_reports(node, millis),
            Fault::Starve { millis } => world.set_price_of_reports(Duration::from_millis(millis)),
            Fault::Pause { .. } => world.pause(host),
            Fault::AsleepAndCut { .. } => {
                world.pause(host);
                let (wakes, villain, until) =
                    (world.clone(), self.villain.clone(), world.now() + lasts);
                world.call(world.now() + lasts * 3 / 4, move || {
                    wakes.resume(host);
                    villain.begin(n, victim, fault::Hostile::Impatient, until);
                });
            }
            Fault::Drift { ppm, .. } => world.clock(host).set_drift(ppm),
            Fault::Jump { seconds, .. } => world.clock(host).jump(seconds * 1_000_000_000),
            Fault::KillNode { node, power } => cluster.kill_node(self.node(node), crash(power)),
            Fault::KillZone { zone, power } => self
                .cluster
                .nodes_of_zone(zone)
                .into_iter()
                .for_each(|node| cluster.kill_node(node, crash(power))),
            Fault::PauseNode { node } => world.pause(cluster.nodes()[self.node(node)].0),
            Fault::FlapNode { node } => {
                self.flap(n as u64, cluster.nodes()[self.node(node)].0, cluster.masters().to_vec())
            }
            Fault::Mishap { of_moves: true, opcode, mishap, times, .. } => {
                cluster.fleet().mishap_of_moves(opcode, mishap, times)
            }
            Fault::Mishap { node, opcode, mishap, times, .. } => {
                let addr = node.map(|node| self.addr(node));
                cluster.fleet().mishap(addr, opcode, mishap, times);
            }
            Fault::WrongReport { node, what } => {
                misconduct::report(cluster.fleet(), self.addr(node), what)
            }
            Fault::Rot { node } => misconduct::rot(cluster, self.addr(node), node),
            Fault::Remount { node, mounts } => {
                cluster.kill_node(self.node(node), Crash::Process);
                cluster.fleet().remount(self.addr(node), MOUNTS[mounts % MOUNTS.len()]);
            }
            Fault::WipeNames { node } => misconduct::wipe(cluster.fleet(), self.addr(node)),
            Fault::Handover { held, outgoing, commits, returns, .. } => {
                let heir = (victim + 1) % cluster.masters().len();
                let mut hosts = self.hosts_in(held);
                hosts.retain(|it| ![host, cluster.masters()[heir]].contains(it));
                let links: Vec<_> = hosts
                    .into_iter()
                    .map(|it| if outgoing { (host, it) } else { (it, host) })
                    .collect();
                let (injector, until) = (self.clone(), world.now() + lasts);
                let fills = world
                    .stream(&["handover", &n.to_string()])
                    .millis(Duration::ZERO, lasts.min(FILLS_WITHIN));
                self.set_cuts(&links, true);
                drop(madsim::task::spawn(async move {
                    injector.cluster.world().sleep(fills).await;
                    let turns = &[heir, victim][..1 + usize::from(returns)];
                    super::handover::lead_in_turn(&injector.cluster, turns, commits, until).await;
                    injector.set_cuts(&links, false);
                }));
            }
            Fault::Hostile { master, what } => {
                self.villain.begin(n, master, what, world.now() + lasts)
            }
            Fault::Replace { .. }
            | Fault::Isolate { .. }
            | Fault::CutFromMasters { .. }
            | Fault::CutFromOthers { .. }
            | Fault::OneWay { .. }
            | Fault::CutPair { .. }
            | Fault::IsolateNode { .. } => {}
        }
        if let Fault::Replace { emptied, .. } = fault {
            self.repair(victim, emptied);
        }
    }

    fn end(self: &Arc<Self>, n: usize, fault: Fault, victim: usize) {
        let (cluster, world) = (&self.cluster, self.cluster.world());
        let host = cluster.masters()[victim];
        let all = 0..cluster.masters().len();
        self.set_cuts(&self.cut_links(fault, victim), false);
        self.set_cut_off(fault, false);
        match fault {
            Fault::Kill { .. } | Fault::CrashLoop { .. } => cluster.start_master(victim),
            Fault::KillMachine { .. } => {
                cluster.start_master(victim);
                cluster.nodes_at(master_ip(victim)).for_each(|n| cluster.start_node(n));
            }
            Fault::KillHelper { .. } => cluster.start_helpers(),
            Fault::KillAll { .. } | Fault::RollingRestart { .. } => {
                all.for_each(|m| cluster.start_master(m))
            }
            Fault::PowerAfterKill { .. } => {
                self.steps.lock().expect("lock").armed.retain(|armed| armed.host != host);
                all.for_each(|m| cluster.start_master(m));
            }
            Fault::CrashInMove { .. } => {
                self.steps.lock().expect("lock").in_move = None;
                all.for_each(|m| cluster.start_master(m));
            }
            // Its program may have ended itself.
            Fault::Panic { .. } => {
                world.strike(host, None);
                cluster.start_master(victim);
            }
            Fault::DiskHangs { .. } => cluster.start_master(victim),
            Fault::CrashAt { .. } | Fault::DiskFails { .. } | Fault::DiskStalls { .. } => {
                self.steps.lock().expect("lock").armed.retain(|armed| armed.host != host);
                cluster.start_master(victim);
            }
            Fault::DiskFull { .. } => {
                world.disk(host).set_full(false);
                cluster.start_master(victim);
            }
            Fault::LostDisk { .. } | Fault::BadValue { .. } => self.repair(victim, true),
            Fault::Slow { .. } | Fault::TwoModes { .. } => {
                self.between_masters(|link| link.latency = Latency::default())
            }
            Fault::SlowPair { a, b, .. } => {
                self.between(a, b, |link| link.latency = Latency::default())
            }
            Fault::Stall { reach, .. } => self.links(reach, |link| link.stall_at = None),
            Fault::ResetAt { reach, .. } => self.links(reach, |link| link.reset_at = None),
            Fault::Flap { .. } | Fault::FlapNode { .. } => {
                self.flapping.lock().expect("lock").remove(&(n as u64));
            }
            Fault::Chop { reach, .. } => self.links(reach, |link| link.chop = None),
            Fault::Flip { .. } => self.between_masters(|link| link.flip_one_in = None),
            Fault::ReplayRaft { b, .. } => self.villain.replay(b, RAFT_PORT, world.captured()),
            Fault::ReplayReports { master, .. } => {
                self.villain.replay(master, HTTP_PORT, world.captured())
            }
            Fault::DelayReports { node, .. } => self.delay_reports(node, 0),
            Fault::Starve { .. } => world.set_price_of_reports(Duration::ZERO),
            Fault::Pause { .. } | Fault::AsleepAndCut { .. } => world.resume(host),
            Fault::Drift { .. } => world.clock(host).set_drift(0),
            Fault::Jump { seconds, .. } => world.clock(host).jump(-seconds * 1_000_000_000),
            Fault::KillNode { node, .. } | Fault::Remount { node, .. } => {
                cluster.start_node(self.node(node))
            }
            Fault::KillZone { zone, .. } => self
                .cluster
                .nodes_of_zone(zone)
                .into_iter()
                .for_each(|node| cluster.start_node(node)),
            Fault::PauseNode { node } => world.resume(cluster.nodes()[self.node(node)].0),
            Fault::WrongReport { node, .. } => cluster.fleet().truth(self.addr(node)),
            Fault::Clog { .. }
            | Fault::LostRecord { .. }
            | Fault::Rot { .. }
            | Fault::WipeNames { .. }
            | Fault::Handover { .. }
            | Fault::Replace { .. }
            | Fault::Hostile { .. }
            | Fault::Reset { .. }
            | Fault::Mishap { .. }
            | Fault::Isolate { .. }
            | Fault::CutFromMasters { .. }
            | Fault::CutFromOthers { .. }
            | Fault::OneWay { .. }
            | Fault::CutPair { .. }
            | Fault::IsolateNode { .. } => {}
        }
    }

    fn delay_reports(&self, node: Option<u64>, millis: u64) {
        for (n, (_, addr)) in self.cluster.nodes().iter().enumerate() {
            if node.is_none_or(|it| self.node(it) == n) {
                self.cluster.fleet().delay_posts(addr, Duration::from_millis(millis));
            }
        }
    }

    fn arm(&self, host: HostId, point: CrashPoint, after: u32, times: u32, verdict: Verdict) {
        self.steps.lock().expect("lock").armed.push(Armed { host, point, after, times, verdict });
    }

    /// Plans a crash. Steps of a start need a restart, those of a snapshot a long absence.
    fn crash_at(
        &self,
        host: HostId,
        victim: usize,
        point: CrashPoint,
        after: u32,
        lasts: Duration,
    ) {
        self.arm(host, point, after, 1, Verdict::Crash);
        let away = match point {
            CrashPoint::BeforeSnapshot => (victim + 1) % self.cluster.masters().len(),
            _ if point.is_of_start() || point.is_of_install() => victim,
            _ => return,
        };
        self.cluster.kill_master(away, Crash::Process);
        let cluster = self.cluster.clone();
        self.cluster
            .world()
            .call(self.cluster.world().now() + lasts / 2, move || cluster.start_master(away));
    }

    fn power_after_kill(&self, host: HostId, victim: usize, after: Duration, lasts: Duration) {
        let leader = self.cluster.leader();
        let others =
            (0..self.cluster.masters().len()).filter(|m| *m != victim && Some(*m) != leader);
        // Without the other follower the group needs the entries of this one.
        others.take(1).for_each(|other| self.cluster.kill_master(other, Crash::Process));
        self.arm(host, CrashPoint::BeforeLogSync, 0, 2, Verdict::Stall(lasts));
        let (first, next, now) =
            (self.cluster.clone(), self.cluster.clone(), self.cluster.world().now());
        self.cluster.world().call(now + after, move || {
            first.kill_master(victim, Crash::Process);
            first.start_master(victim);
        });
        self.cluster
            .world()
            .call(now + after + lasts / 4, move || next.kill_master(victim, Crash::Power));
    }

    fn crash_loop(&self, victim: usize, times: u64, lasts: Duration) {
        let now = self.cluster.world().now();
        let step = lasts / (2 * times as u32 + 1);
        for k in 0..times as u32 {
            let (dies, lives) = (self.cluster.clone(), self.cluster.clone());
            self.cluster
                .world()
                .call(now + step * (2 * k), move || dies.kill_master(victim, crash(k % 2 == 0)));
            self.cluster.world().call(now + step * (2 * k + 1), move || lives.start_master(victim));
        }
    }

    fn rolling_restart(&self, apart: Duration, asked: bool) {
        let now = self.cluster.world().now();
        for m in 0..self.cluster.masters().len() {
            let (dies, lives) = (self.cluster.clone(), self.cluster.clone());
            let at = now + apart * m as u32;
            self.cluster.world().call(at, move || match asked {
                true => dies.stop_master(m),
                false => dies.kill_master(m, Crash::Process),
            });
            self.cluster.world().call(at + apart / 2, move || {
                lives.kill_master(m, Crash::Process);
                lives.start_master(m);
            });
        }
    }

    /// The ways between masters are cut one by one in the first half and joined in another order in
    /// the second.
    fn clog(self: &Arc<Self>, order: u64, lasts: Duration) {
        let masters = self.cluster.masters().to_vec();
        let mut ways: Vec<(HostId, HostId)> = masters
            .iter()
            .flat_map(|a| masters.iter().map(|b| (*a, *b)))
            .filter(|(a, b)| a != b)
            .collect();
        let mut stream = Stream::new(order, &["clog"]);
        let now = self.cluster.world().now();
        let step = lasts / (2 * ways.len() as u32 + 2);
        let mut at = now;
        for cut in [true, false] {
            // Fisher and Yates.
            (1..ways.len()).rev().for_each(|n| ways.swap(n, stream.below(n as u64 + 1) as usize));
            for way in &ways {
                at += step;
                let (injector, way) = (self.clone(), *way);
                self.cluster.world().call(at, move || injector.set_cuts(&[way], cut));
            }
        }
    }

    fn repair(&self, victim: usize, emptied: bool) {
        let operator = self.operator.clone();
        drop(madsim::task::spawn(async move { operator.replace(victim, emptied).await }));
    }

    /// Cuts and joins the links again and again until the fault ends.
    fn flap(&self, n: u64, a: HostId, others: Vec<HostId>) {
        self.flapping.lock().expect("lock").insert(n);
        let stream = self.cluster.world().stream(&["flap", &n.to_string()]);
        flap_on(self.cluster.clone(), self.flapping.clone(), n, (a, others), true, stream);
    }

    /// Ends all faults: repairs links, clocks and disks, and starts dead hosts.
    pub fn heal(&self) {
        let world = self.cluster.world();
        world.note(None, What::Fault("heal".into()));
        self.flapping.lock().expect("lock").clear();
        self.steps.lock().expect("lock").armed.clear();
        self.cuts.lock().expect("lock").clear();
        world.heal();
        self.hook();
        self.cluster.fleet().heal();
        self.cluster.fleet().restore_names();
        for n in 0..self.cluster.masters().len() {
            if self.cluster.upgrade(n) {
                self.let_lead_another();
            }
        }
        self.cluster.start_all();
    }
}

fn crash(power: bool) -> Crash {
    if power { Crash::Power } else { Crash::Process }
}

fn slow(millis: u64) -> Latency {
    Latency {
        min: Duration::from_millis(millis / 2),
        max: Duration::from_millis(millis),
        slow_per_mille: 0,
        slow: Duration::ZERO,
    }
}

fn flap_on(
    cluster: Cluster,
    flapping: Arc<Mutex<BTreeSet<u64>>>,
    n: u64,
    pairs: (HostId, Vec<HostId>),
    cut: bool,
    mut stream: Stream,
) {
    let goes_on = flapping.lock().expect("lock").contains(&n);
    let world = cluster.world().clone();
    for other in &pairs.1 {
        if !goes_on || !cut {
            world.join(pairs.0, *other);
        } else {
            world.cut(pairs.0, *other);
        }
    }
    if goes_on {
        let next = world.now() + stream.millis(Duration::from_millis(100), Duration::from_secs(3));
        world.call(next, move || flap_on(cluster, flapping, n, pairs, !cut, stream));
    }
}

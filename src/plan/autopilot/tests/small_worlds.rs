//! Brakes and budgets, against what has really happened to the nodes.

mod last_partition;
mod leaders;
mod levelling;

use super::*;
use crate::model::{Hold, QuietKind, Silence};
use crate::world::choices::for_all;

const WAIT_MINUTES: u64 = 3;

#[derive(Clone, Copy, Debug)]
enum Event {
    /// The node fails, or returns.
    Flip(u64),
    /// Node 1 begins or ceases to accept connections without reporting.
    Hang,
    /// That of node 1 begins or ends.
    Maintenance,
    Failover,
}

/// Runs only the rules for outages, once a minute.
struct Outages {
    lab: Lab,
    record: Autopilot,
    minutes_down: BTreeMap<String, u64>,
    hangs: bool,
    is_maintained: bool,
}

impl Outages {
    fn new() -> Self {
        let mut lab = Lab::with(4, 1, Duty::Heal);
        let mut record = Autopilot::clone(&record_of(&lab.world.state));
        record.settings.wait_secs = WAIT_MINUTES * 60;
        lab.hear();
        Self { lab, record, minutes_down: BTreeMap::new(), hangs: false, is_maintained: false }
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Flip(n) => self.lab.down = &self.lab.down ^ &[node(n)].into(),
            Event::Hang => self.hangs ^= true,
            Event::Maintenance => {
                self.is_maintained ^= true;
                let until = if self.is_maintained { i64::MAX } else { 0 };
                self.lab.world.put(Silence {
                    kind: QuietKind::Node,
                    name: node(1),
                    until,
                    ..Silence::default()
                });
            }
            Event::Failover => self.lab.world.new_leader(),
        }
    }

    fn lost(&self) -> BTreeSet<String> {
        self.record.outages.iter().filter(|it| it.1.is_lost).map(|it| it.0.clone()).collect()
    }

    /// Nothing else explains why this node does not report.
    fn has_failed_alone(&self, addr: &String) -> bool {
        let is_excused = *addr == node(1) && (self.hangs || self.is_maintained);
        let unplanned = self.lab.down.iter().filter(|it| **it != node(1) || !self.is_maintained);
        !is_excused && unplanned.eq([addr])
    }

    fn pass_minute(&mut self, history: &[Event]) {
        self.lab.world.pass(60);
        self.record.clock += 60;
        self.lab.hear();
        let longer = |it: &String| (it.clone(), self.minutes_down.get(it).unwrap_or(&0) + 1);
        self.minutes_down = self.lab.down.iter().map(longer).collect();
        let (before, cluster) = (self.lost(), self.lab.world.view());
        let asked = outages::to_probe(&cluster, &self.record, self.record.clock);
        let probed = asked.iter().map(|it| (it.clone(), self.hangs && *it == node(1))).collect();
        outages::follow(&cluster, &mut self.record, &probed);
        assert!(self.lost().is_subset(&self.lab.down), "{history:?}");
        for addr in self.lost().difference(&before) {
            assert!(self.minutes_down[addr] > WAIT_MINUTES, "{addr} is lost too soon: {history:?}");
            assert!(self.has_failed_alone(addr), "{addr} is lost: {history:?}");
        }
    }
}

#[test]
fn a_node_is_declared_lost_exactly_if_it_has_failed_alone_for_the_whole_wait() {
    use Event::*;
    for_all(|choose| {
        let history = choose.list(4, &[Flip(1), Flip(2), Hang, Maintenance, Failover]);
        let mut it = Outages::new();
        for event in &history {
            it.apply(*event);
            (0..2).for_each(|_| it.pass_minute(&history));
        }
        (0..=WAIT_MINUTES).for_each(|_| it.pass_minute(&history));
        for addr in it.lab.down.iter().filter(|addr| it.has_failed_alone(addr)) {
            assert!(it.lost().contains(addr), "{addr} is not lost: {history:?}");
        }
    });
}

/// A cluster in which this duty has work.
fn in_need_of(duty: Duty, nodes: u64) -> Lab {
    let mut lab = Lab::with(nodes, 12, duty);
    lab.set(|it| it.settings.wait_secs = 30);
    match duty {
        Duty::Heal => lab.down.extend([node(1)]),
        Duty::Space => lab.fill(&[[480, 0]]),
        _ => lab.fill(&[[300, 300]; 3]),
    }
    lab
}

#[test]
fn a_duty_moves_only_when_it_is_on_and_not_held() {
    for_all(|choose| {
        let duty = choose.one([Duty::Heal, Duty::Space, Duty::Balance]);
        let mode = choose.one([DutyMode::Off, DutyMode::Advise, DutyMode::On]);
        let (mut lab, held_until) =
            (in_need_of(duty, 5), choose.one([None, Some(0), Some(i64::MAX)]));
        lab.set(|it| {
            it.settings.set_mode(&[duty], mode);
            it.hold = held_until.map(|until| Hold { until, reason: String::new() });
        });
        let may_move = mode == DutyMode::On && held_until < Some(lab.world.wall());
        assert_eq!(!lab.run(2).is_empty(), may_move, "{duty:?} {mode:?} {held_until:?}");
    });
}

#[test]
fn healing_stays_within_any_budget() {
    for_all(|choose| {
        let mut lab = in_need_of(Duty::Heal, choose.one(4..=6));
        let (per_node, per_disk) = (choose.one(1..=3), choose.one(1..=3));
        lab.set(|it| (it.settings.node_copies, it.settings.disk_copies) = (per_node, per_disk));
        let moves = lab.run(2);
        assert_ne!(moves, []);
        for mv in &moves {
            let into_node = moves.iter().filter(|it| it.to == mv.to);
            let into_disk = into_node.clone().filter(|it| it.to_disk == mv.to_disk);
            let out_of_node = moves.iter().filter(|it| it.source == mv.source);
            assert!(
                into_node.count().max(out_of_node.count()) <= per_node as usize,
                "{per_node}: {moves:?}"
            );
            assert!(into_disk.count() <= per_disk as usize, "{per_disk}: {moves:?}");
        }
    });
}

#[test]
fn each_duty_shows_exactly_the_brakes_that_the_manual_gives_it() {
    use Duty::*;
    const DUTIES: &[Duty] = &[Heal, Replicas, Space, Placement, Balance, Leaders];
    for_all(|choose| {
        let (brake, held): (_, &[Duty]) = choose.one([
            (Brake::Hold, DUTIES),
            (Brake::NewLeader, DUTIES),
            (Brake::Restore, DUTIES),
            (Brake::Maintenance, &DUTIES[1..]),
            (Brake::CommonCause, &DUTIES[1..]),
            (Brake::HealFirst, &[Placement, Balance, Leaders]),
            (Brake::Window, &[Balance]),
            (Brake::Budget, &[Balance]),
        ]);
        let mut lab = in_need_of(Balance, 6);
        let until = i64::MAX;
        match brake {
            Brake::Hold => lab.set(|it| it.hold = Some(Hold { until, reason: String::new() })),
            Brake::NewLeader => lab.world.reports = Reports::new(lab.world.now + ROUND_INTERVAL),
            Brake::Restore => lab.world.put(Restored::default()),
            Brake::Maintenance => {
                let (kind, name) =
                    choose.one([(QuietKind::Node, node(6)), (QuietKind::Zone, "default".into())]);
                lab.world.put(Silence { kind, name, until, ..Silence::default() });
            }
            Brake::CommonCause => lab.down.extend([2, 3].map(node)),
            Brake::HealFirst => lab.down.extend([node(3)]),
            Brake::Window => lab.set(|it| it.settings.window = Some((0, 1))),
            _ => lab.set(|it| it.spent.push((0, 1 << 40))),
        }
        assert_eq!(lab.run(1), [], "{brake:?}");
        for duty in DUTIES {
            assert_eq!(lab.progress(*duty).brake, held.contains(duty).then_some(brake), "{duty:?}");
        }
    });
}

#[test]
fn a_node_that_only_the_masters_cannot_reach_is_not_lost_while_it_leads() {
    let mut lab = Lab::with(4, 12, Duty::Heal);
    lab.set(|it| it.settings.wait_secs = 30);
    let start = lab.world.clone();
    for_all(|choose| {
        lab.world = start.clone();
        lab.pilot = Pilot::default();
        let led = choose.one([0, 1, 2, 12]);
        lab.elected = (1..=led).map(|id| (PartitionId(id), node(3))).collect();
        lab.down.clear();
        lab.hear();
        let is_running = choose.flag();
        lab.down = [node(3)].into();
        lab.cut_off = is_running.then(|| node(3)).into_iter().collect();
        // To a new master leader, one group in twelve without a leader is no sign of life.
        if led != 1 && choose.flag() {
            lab.world.new_leader();
        }
        assert_eq!(lab.run(4).is_empty(), is_running && led > 0, "{led} led, running {is_running}");
    });
}

#[test]
fn a_duty_uses_a_disk_exactly_if_it_is_open_and_has_room() {
    for_all(|choose| {
        let duty = choose.one([Duty::Heal, Duty::Space]);
        let mut lab = in_need_of(duty, 4);
        // The second disk is the emptier one.
        let percent = choose.one([10, 85, 95]);
        lab.used.insert(node(4), [5 * percent, 0]);
        lab.world.edit_data_node(&node(4), |it| it.bad_disks.push("/disk2".into()));
        let disks = BTreeSet::from_iter(lab.run(2).into_iter().map(|it| it.to_disk));
        let has_room = percent < if duty == Duty::Heal { 90 } else { 80 };
        assert!(
            disks.iter().eq(has_room.then_some("/disk1")),
            "{duty:?} at {percent} %: {disks:?}"
        );
    });
}

/// `ctl autopilot run` must not end while its duty only waits.
#[test]
fn a_single_run_of_a_duty_outlasts_the_waits_before_its_moves() {
    for_all(|choose| {
        let duty = choose.one([Duty::Heal, Duty::Space, Duty::Balance]);
        let has_work = choose.flag();
        let mut lab = if has_work { in_need_of(duty, 5) } else { Lab::with(5, 2, duty) };
        lab.set(|it| {
            it.settings.set_mode(&[duty], DutyMode::Off);
            it.passes.insert(duty);
        });
        for number in 1..=choose.one([0, 3]) {
            let last = Move { from: node(number), ..Move::default() };
            lab.world.put(PastMove { number, ended: lab.world.wall(), last, ..Default::default() });
        }
        assert_eq!(!lab.run(3).is_empty(), has_work, "{duty:?}");
        assert_eq!(record_of(&lab.world.state).passes.contains(&duty), has_work, "{duty:?}");
    });
}

#[test]
fn a_lower_count_removes_a_replica_only_while_all_work_and_agree() {
    for_all(|choose| {
        let mut lab = Lab::with(3, 1, Duty::Heal);
        let mut volume = Volume { dp_replica_num: 2, ..lab.volume.clone() };
        volume.removes_replicas = true;
        lab.world.put(volume);
        lab.down.extend(choose.one([None, Some(node(1)), Some(node(3))]));
        let disputed = choose.subset([1, 3].map(node));
        if !disputed.is_empty() {
            let findings = vec![Finding { nodes: disputed.clone(), ..Finding::default() }];
            lab.world.put(Damage { partition: PartitionId(1), findings, ..Damage::default() });
        }
        let is_safe = lab.down.is_empty() && disputed.is_empty();
        assert_eq!(!lab.run(2).is_empty(), is_safe, "down {:?}, disputed {disputed:?}", lab.down);
    });
}

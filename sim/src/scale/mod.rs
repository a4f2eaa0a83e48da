//! The autopilot's benchmarks: scenarios on 54 nodes of 32 TiB, each with figures and their goals.

mod model;
mod shape;
mod verification;

use cfs_master::master::rehearsal::{Engine, Event, Link, Scheduled, Snapshot, plan, rehearse};
use cfs_master::model::{AutopilotSettings, Duty};
use cfs_master::plan::autopilot::WhatIf;
use cfs_master::plan::cluster::records::record_of;
use model::Model;
use shape::{NODE_BYTES, SET_SIZE, Shape, addr};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);
const NODES: usize = 3 * SET_SIZE;
/// The goal of balancing: the distance of every node from the mean.
const BAND: f64 = 0.015;

/// What was measured, its value, and the highest value that meets the goal.
pub type Figure = (&'static str, f64, f64);
pub type Scenario = fn(u64) -> Vec<Figure>;

pub const SCENARIOS: [(&str, Scenario); 9] = [
    ("death", a_node_dies),
    ("absences", nodes_are_away),
    ("fuse", nodes_keep_dying),
    ("full", a_node_dies_in_a_full_cluster),
    ("join", nodes_join),
    ("misplaced", partitions_are_misplaced),
    ("leaders", a_zone_restarts),
    ("rest", nothing_happens),
    ("uneven", nodes_of_other_sizes_join),
];

/// Too long for a test. They run only by name.
pub const LONG: [(&str, Scenario); 4] = [
    ("zone", a_lost_zone_is_rehearsed),
    ("verifiers", verification::ten_times_the_nodes),
    ("scrub", verification::a_petabyte_is_scrubbed),
    ("restarts", verification::a_petabyte_restarts),
];

impl Model {
    /// Returns how long it took.
    fn until(&mut self, mut holds: impl FnMut(&mut Self) -> bool) -> Duration {
        let began = self.now;
        while !holds(self) {
            self.step();
            assert!(self.now < began + 30 * DAY, "it does not end: {:?}", self.pilot.status());
        }
        self.now - began
    }

    /// Until nothing has moved for an hour, and no brake is the reason.
    fn settle(&mut self) {
        self.until(|it| {
            let before = (it.copies.len(), it.transfers);
            it.pass(HOUR);
            before == (it.copies.len(), it.transfers)
                && it.pilot.status().duties.values().all(|it| it.brake.is_none())
        });
    }

    fn away(&mut self, nodes: Range<usize>, link: Link, time: Duration) {
        nodes.clone().for_each(|n| self.link(&addr(n), link));
        self.pass(time);
        nodes.for_each(|n| self.link(&addr(n), Link::Up));
        self.pass(MINUTE);
    }

    /// Each node's distance from the mean fill.
    fn deviations(&self) -> Vec<f64> {
        let fills = || self.world.nodes.values().map(|it| it.used() as f64 / NODE_BYTES as f64);
        let mean = fills().sum::<f64>() / self.world.nodes.len() as f64;
        fills().map(|it| it - mean).collect()
    }

    /// The partitions that do not lie in so many node sets.
    fn not_in_sets(&self, count: usize) -> f64 {
        let set = |host: &String| self.state.data_node_by_addr(host).map(|it| it.node_set_id);
        let all = self.state.data_partitions.values();
        all.filter(|it| it.hosts.iter().map(set).collect::<BTreeSet<_>>().len() != count).count()
            as f64
    }

    /// Each node's leaders, and its fair share.
    fn leaders(&self) -> Vec<(f64, f64)> {
        let mut led: BTreeMap<&str, f64> = BTreeMap::new();
        self.world.data.values().for_each(|it| *led.entry(&it.leader).or_default() += 1.0);
        self.world
            .nodes
            .iter()
            .map(|(addr, it)| {
                (led.get(&**addr).copied().unwrap_or_default(), it.replicas.len() as f64 / 3.0)
            })
            .collect()
    }
}

fn highest(values: impl IntoIterator<Item = f64>) -> f64 {
    values.into_iter().fold(0.0, f64::max)
}

fn a_node_dies(seed: u64) -> Vec<Figure> {
    let dead = addr(seed as usize % NODES);
    let [(calm, secs), (_, verifiers_secs), (shaken, shaken_secs)] =
        [(DAY, false), (DAY, true), (5 * MINUTE, false)].map(|(term, has_verifiers)| {
            let mut model = Shape { is_selected: true, ..Shape::USUAL }.found(seed);
            // Only healing is measured.
            model
                .edit_autopilot(|it| it.settings.modes.retain(|duty, _| duty == Duty::Heal.text()));
            model.speeds.has_verifiers = has_verifiers;
            model.pass(5 * MINUTE);
            model.link(&dead, Link::Down);
            let mut ends_at = model.now + term - model.stream.millis(Duration::ZERO, 5 * MINUTE);
            let took = model.until(|it| {
                if it.now >= ends_at {
                    ends_at += term;
                    it.fail_over();
                }
                it.state.data_partition_count_on(&dead) == 0 && it.state.moves.is_empty()
            });
            (model, took.as_secs_f64())
        });
    let (lost, settings) = (calm.world.nodes[&dead].used() as f64, AutopilotSettings::default());
    let bound = lost
        / ((SET_SIZE as u64 - 1) * u64::from(settings.node_copies) * (calm.speeds.copy_mib << 20))
            as f64;
    let twice = shaken.copies.len() - shaken.copies.iter().collect::<BTreeSet<_>>().len();
    vec![
        (
            "a node dies: time after the wait / bound",
            (secs - settings.wait_secs as f64) / bound,
            1.3,
        ),
        (
            "a node dies, with verifiers: time after the wait / bound",
            (verifiers_secs - settings.wait_secs as f64) / bound,
            1.3,
        ),
        ("a node dies: bytes copied / lost", calm.copied as f64 / lost, 1.01),
        ("failover every 5 minutes: healing time / undisturbed", shaken_secs / secs, 1.1),
        ("failover every 5 minutes: partitions copied twice", twice as f64, 0.0),
    ]
}

fn nodes_are_away(seed: u64) -> Vec<Figure> {
    let (mut model, n) = (Shape::ZONED.found(seed), seed as usize % NODES);
    let mut copied = |name, event: &dyn Fn(&mut Model)| {
        model.pass(5 * MINUTE);
        event(&mut model);
        model.pass(15 * MINUTE);
        (name, std::mem::take(&mut model.copied) as f64, 0.0)
    };
    let third = n % (NODES - SET_SIZE);
    vec![
        copied("a restart of 9 minutes: bytes copied", &|it| {
            it.away(n..n + 1, Link::Down, 9 * MINUTE)
        }),
        copied("a rolling restart: bytes copied", &|it| {
            (0..NODES).for_each(|n| it.away(n..n + 1, Link::Down, 3 * MINUTE))
        }),
        copied("a zone away for 2 hours: bytes copied", &|it| {
            it.away(0..SET_SIZE, Link::Down, 2 * HOUR)
        }),
        copied("leader cut off from a third of the nodes: bytes copied", &|it| {
            it.away(third..third + SET_SIZE, Link::CutOff, 2 * HOUR)
        }),
        copied("leader cut off from one node: bytes copied", &|it| {
            it.away(n..n + 1, Link::CutOff, HOUR)
        }),
    ]
}

fn nodes_keep_dying(seed: u64) -> Vec<Figure> {
    let mut model = Shape { fill: 0.05, ..Shape::USUAL }.found(seed);
    for n in 0..9 {
        model.link(&addr(n % 3 * SET_SIZE + n), Link::Down);
        model.pass(15 * MINUTE);
        model.fail_over();
    }
    let relieved = model
        .world
        .nodes
        .iter()
        .filter(|(addr, it)| model.state.data_partition_count_on(addr) < it.replicas.len());
    let given_up = relieved.count();
    assert!(given_up > 0, "nothing was healed");
    vec![("a node dies every 15 minutes: nodes given up", given_up as f64, 5.0)]
}

fn a_node_dies_in_a_full_cluster(seed: u64) -> Vec<Figure> {
    let mut model = Shape { sets: 1, fill: 0.87, ..Shape::USUAL }.found(seed);
    model.link(&addr(0), Link::Down);
    let fills = |it: &Model| {
        Vec::from_iter(it.world.nodes.values().flat_map(|it| &it.disks).map(|it| it.fill()))
    };
    let (mut before, mut peak) = (fills(&model), 0.0);
    model.until(|it| {
        let grown = fills(it).into_iter().zip(&before).filter(|(now, before)| now > before);
        (peak, before) = (highest(grown.map(|it| it.0).chain([peak])), fills(it));
        it.now > 3 * HOUR
    });
    assert!(model.copied > 0, "nothing was healed");
    let explained: usize =
        model.pilot.status().duties[&Duty::Heal].blocked.iter().map(|it| it.1).sum();
    vec![
        ("a node dies at 87 % full: fullest target disk, %", 100.0 * peak, 90.0),
        (
            "a node dies at 87 % full: unexplained partitions",
            model.state.data_partition_count_on(&addr(0)).abs_diff(explained) as f64,
            0.0,
        ),
    ]
}

fn nodes_join(seed: u64) -> Vec<Figure> {
    let mut model = Shape::USUAL.found(seed);
    model.pass(5 * MINUTE);
    let what_if = WhatIf { duties: vec![Duty::Balance], add: SET_SIZE, ..WhatIf::default() };
    let preview = plan(model.snapshot(), &what_if, || false);
    Shape::USUAL.join(&mut model, NODES..NODES + SET_SIZE);
    let beyond =
        |sign: f64| model.deviations().iter().map(|it| (sign * it - BAND).max(0.0)).sum::<f64>();
    let fewest = highest([beyond(1.0), beyond(-1.0)]) * NODE_BYTES as f64;
    let stored: u64 = model.world.nodes.values().map(|it| it.used()).sum();
    for _ in 0..2 {
        model.pass(DAY / 2);
        model.fail_over();
    }
    let first_day = model.copied;
    model.settle();
    assert_eq!(record_of(&model.state).pending, []);
    let previewed = preview.duties[&Duty::Balance].bytes_left as f64;
    vec![
        (
            "18 nodes join: furthest from the mean, points",
            100.0 * highest(model.deviations().into_iter().map(f64::abs)),
            100.0 * BAND,
        ),
        ("18 nodes join: bytes copied / fewest", model.copied as f64 / fewest, 1.1),
        ("18 nodes join: partitions in several node sets", model.not_in_sets(1), 0.0),
        (
            "18 nodes join: copied on the first day, % of stored",
            100.0 * first_day as f64 / stored as f64,
            5.01,
        ),
        (
            "18 nodes join: error of the previewed bytes, %",
            100.0 * (previewed / model.copied as f64 - 1.0).abs(),
            5.0,
        ),
    ]
}

fn nodes_of_other_sizes_join(seed: u64) -> Vec<Figure> {
    let shape = Shape { sets: 1, set_size: 7, disks: 2, ..Shape::USUAL };
    let mut model = shape.found(seed);
    Shape { disks: 8, set_size: SET_SIZE, ..shape }.join(&mut model, 7..8);
    Shape { disks: 1, set_size: SET_SIZE, ..shape }.join(&mut model, 8..9);
    let what_if = WhatIf { duties: vec![Duty::Balance], ..WhatIf::default() };
    let planned = plan(model.snapshot(), &what_if, || false).after[0].highest;
    model.settle();
    let error = 100.0 * (planned - model.pilot.status().spread[0].highest).abs();
    // One partition is up to 3 points of the smallest node.
    vec![("nodes of other sizes join: error of the previewed fullest node, points", error, 3.0)]
}

fn partitions_are_misplaced(seed: u64) -> Vec<Figure> {
    let mut model = Shape { misplaced: 1_000, ..Shape::ZONED }.found(seed);
    let fewest = model.not_in_sets(3);
    model.settle();
    vec![
        ("1,000 misplaced partitions: left", model.not_in_sets(3), 0.0),
        ("1,000 misplaced partitions: moves / fewest", model.copies.len() as f64 / fewest, 1.05),
    ]
}

fn a_zone_restarts(seed: u64) -> Vec<Figure> {
    let mut model = Shape::ZONED.found(seed);
    model.away(0..SET_SIZE, Link::Down, 5 * MINUTE);
    let fewest: f64 = model.leaders().iter().map(|(led, share)| (share - led).max(0.0)).sum();
    model.settle();
    vec![
        (
            "a zone restarts: furthest from the fair share, leaders",
            highest(model.leaders().iter().map(|(led, share)| (led - share).abs())),
            2.0,
        ),
        ("a zone restarts: transfers / fewest", model.transfers as f64 / fewest, 1.1),
    ]
}

fn nothing_happens(seed: u64) -> Vec<Figure> {
    let moves = |(name, fill)| {
        let mut model = Shape { fill, ..Shape::USUAL }.found(seed);
        model.pass(7 * DAY);
        (name, model.copies.len() as f64, 0.0)
    };
    [
        ("an even cluster for 7 days: moves", 0.6),
        ("a nearly empty cluster for 7 days: moves", 0.002),
    ]
    .map(moves)
    .into()
}

/// All that `cfs-master rehearse` does after its download.
pub fn a_rehearsal(seed: u64) -> Vec<Figure> {
    let mut model = Shape { sets: 52, ..Shape::USUAL }.found(seed);
    model.edit_autopilot(|it| it.settings.modes.retain(|duty, _| duty == Duty::Heal.text()));
    assert!(model.world.data.len() >= 100_000);
    let (file, began) = (model.snapshot().write(), model::cpu());
    let mut engine = Engine::new(Snapshot::read(&file).expect("our own file"), seed);
    let event = Event::Link(vec![addr(0)], Link::Down);
    let timeline =
        rehearse(&mut engine, &[Scheduled { at: Duration::ZERO, event, text: String::new() }]);
    assert_eq!(timeline.bytes_moved, model.world.nodes[&addr(0)].used());
    vec![(
        "rehearsal of a dead node at 100,000 partitions: CPU, s",
        (model::cpu() - began).as_secs_f64(),
        10.0,
    )]
}

/// Each of 10,000 partitions on 120 nodes has a replica to rebuild.
fn a_lost_zone_is_rehearsed(seed: u64) -> Vec<Figure> {
    let mut model = Shape { set_size: 40, fill: 0.47, ..Shape::ZONED }.found(seed);
    model.edit_autopilot(|it| it.settings.modes.retain(|duty, _| duty == Duty::Heal.text()));
    let (zone, began) = (Vec::from_iter((0..40).map(addr)), model::cpu());
    let events =
        [(Duration::ZERO, Event::Link(zone.clone(), Link::Down)), (HOUR, Event::Approve(zone))];
    let events = events.map(|(at, event)| Scheduled { at, event, text: String::new() });
    let mut engine = Engine::new(model.snapshot(), seed);
    rehearse(&mut engine, &events);
    assert!(engine.copies.len() >= 10_000);
    vec![(
        "rehearsal of a lost zone at 10,000 partitions: CPU, s",
        (model::cpu() - began).as_secs_f64(),
        15.0,
    )]
}

/// The CPU time of rounds with 1,008 nodes and a million partitions.
pub fn a_million_partitions(seed: u64) -> Vec<Figure> {
    let shape = Shape { sets: 56, gib_max: 12, ..Shape::USUAL };
    let mut model = shape.found(seed);
    assert!(model.world.data.len() >= 1_000_000);
    let millis = |model: &mut Model, time| -> Vec<f64> {
        model.rounds = Some(Vec::new());
        model.pass(time);
        model.rounds.iter().flatten().map(|it| it.as_secs_f64() * 1e3).collect()
    };
    let (scanning, idle) = (millis(&mut model, 2 * HOUR), millis(&mut model, HOUR));
    model.link(&addr(0), Link::Down);
    let healing = millis(&mut model, HOUR + 30 * MINUTE);
    shape.join(&mut model, 56 * SET_SIZE..57 * SET_SIZE);
    let balancing = millis(&mut model, 30 * MINUTE);
    assert!(
        model.state.data_partition_count_on(&addr(0)) == 0
            && model.world.nodes[&addr(56 * SET_SIZE)].used() > 0
    );
    vec![
        ("a million partitions: longest round of a new leader, ms", highest(scanning), 50.0),
        ("a million partitions: longest round while healing, ms", highest(healing), 50.0),
        ("a million partitions: longest round while balancing, ms", highest(balancing), 50.0),
        (
            "a million partitions: mean idle round, ms",
            idle.iter().sum::<f64>() / idle.len() as f64,
            1.0,
        ),
    ]
}

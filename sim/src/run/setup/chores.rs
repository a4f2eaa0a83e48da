//! The options of runs in which an operator follows the manual on an otherwise healthy cluster.

use super::churn::Churn;
use super::options::{Disaster, Options, Profile};
use super::variants;
use crate::checks::Invariant;
use crate::run::clients::history::Op;
use crate::run::setup::workload::Step;
use crate::world::entropy::Stream;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;

/// Chores and churns in one run.
const CHORES: u32 = 5;

/// A procedure of the manual. Each leaves the cluster healthy, so they run in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Chore {
    DrainNode,
    DrainDisk,
    BreakDisk,
    DrainMetaNode,
    Scrub,
    Restart,
    Place,
    Fill,
    Protect,
    Encrypt,
    HealNode,
    EvenOut,
    UseRacks,
    SetQuotas,
    CleanUp,
    SilenceLeader,
    SlowDown,
    TellOutage,
    Planned,
    Overload,
    Hazard,
}

impl Chore {
    /// Those that any cluster can have. One with many variants is listed several times.
    const DRAWN: [Self; 24] = {
        use Chore::*;
        [
            DrainNode,
            DrainNode,
            DrainNode,
            DrainDisk,
            DrainDisk,
            BreakDisk,
            DrainMetaNode,
            Scrub,
            Scrub,
            Restart,
            Restart,
            Place,
            Place,
            Fill,
            Protect,
            Encrypt,
            HealNode,
            HealNode,
            EvenOut,
            UseRacks,
            UseRacks,
            SetQuotas,
            CleanUp,
            SilenceLeader,
        ]
    };

    /// The invariant that judges its outcome.
    pub fn invariant(self) -> Invariant {
        use Chore::*;
        match self {
            DrainNode | DrainDisk | BreakDisk | DrainMetaNode => Invariant::O1,
            Scrub => Invariant::O2,
            Restart | SilenceLeader => Invariant::O3,
            Place | UseRacks => Invariant::O4,
            Fill => Invariant::O5,
            Protect | Encrypt => Invariant::O6,
            HealNode | EvenOut => Invariant::O10,
            SetQuotas => Invariant::O12,
            CleanUp => Invariant::O13,
            SlowDown => Invariant::O15,
            TellOutage => Invariant::O16,
            Planned => Invariant::O17,
            Overload => Invariant::O19,
            Hazard => Invariant::O21,
        }
    }
}

/// Planned work for seeds that end in 36 or 86, overload for 56, and hazards for 42. Otherwise chores, or in a quarter of the runs a disaster.
pub fn draw(seed: u64) -> Options {
    use Disaster::*;
    if seed % 50 == 36 {
        return of_planned_work(seed);
    }
    if seed % 100 == 56 {
        return of_overload(seed);
    }
    if seed % 100 == 42 {
        return of_hazards(seed);
    }
    let (mut options, mut stream) = (of_chores(seed), Stream::new(seed, &["options", "disaster"]));
    if stream.chance(250) {
        let disaster = *stream.pick(&[Restore, Restore, Rebuild, Recover]);
        variants::strike(&mut options, disaster, &mut stream);
    } else if stream.chance(300) {
        // The masters remember these for an hour or a day, so they come last.
        let op = Op::Chore {
            chore: *stream.pick(&[Chore::SlowDown, Chore::TellOutage]),
            number: stream.below(1 << 16),
        };
        options.steps.push(Step { at: options.length, client: 0, master: 0, op });
    } else if stream.chance(600) {
        options.steps.push(step_of(CHORES, Chore::TellOutage, &mut stream));
    }
    options
}

/// Small clusters are most exposed: each node has a replica of most partitions.
fn of_planned_work(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "planned"]);
    let hdd_nodes = *stream.pick(&[0, 0, 3]);
    Options {
        steps: twice(Chore::Planned, &mut stream),
        masters: *stream.pick(&[1, 1, 3]),
        data_nodes: *stream.pick(&[4, 4, 5]) + hdd_nodes,
        hdd_nodes,
        meta_nodes: 4,
        zones: 1,
        config: Default::default(),
        ..of_chores(seed)
    }
}

/// All reports count as large. Some clusters have more nodes than the leader asks at a time.
fn of_overload(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "overload"]);
    let config = json!({"nodeSetCap": 50, "dataNodeReportInterval": stream.pick(&[6, 6, 6, 12])});
    Options {
        steps: twice(Chore::Overload, &mut stream),
        masters: 1,
        data_nodes: *stream.pick(&[5, 12, 36]),
        hdd_nodes: 0,
        limits: vec!["http_body_bytes_free".to_owned()],
        config: config.as_object().cloned().unwrap_or_default(),
        ..of_planned_work(seed)
    }
}

/// The masters have their default configuration.
fn of_hazards(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "hazards"]);
    Options {
        steps: (1..=CHORES).map(|n| step_of(n, Chore::Hazard, &mut stream)).collect(),
        data_nodes: stream.range(4, 5) as usize,
        hdd_nodes: 0,
        meta_nodes: 5,
        config: [("enableDirectDeleteVol".to_owned(), json!(null))].into_iter().collect(),
        ..of_planned_work(seed)
    }
}

fn twice(chore: Chore, stream: &mut Stream) -> Vec<Step> {
    (1..=2).map(|n| step_of(n, chore, stream)).collect()
}

fn step_of(n: u32, chore: Chore, stream: &mut Stream) -> Step {
    let op = Op::Chore { chore, number: stream.below(1 << 16) };
    Step { at: Duration::from_secs(n.into()), client: 0, master: 0, op }
}

/// Every zone has a spare node of each kind. The times of the steps only give their order.
pub fn of_chores(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "operations"]);
    let zones = *stream.pick(&[1, 1, 1, 2, 3]);
    let has_domains = zones == 3 && stream.chance(600);
    let hdd_nodes = if zones == 1 && stream.chance(150) { 3 } else { 0 };
    let has_sets = zones == 1 && hdd_nodes == 0 && stream.chance(150);
    let per_zone = if zones == 1 { stream.range(5, 6) as usize } else { 4 };
    let (per_zone, meta_per_zone) = if has_sets { (8, 8) } else { (per_zone, 4) };
    let config = json!({
        "faultDomain": has_domains,
        "holdUnknownNodes": stream.chance(300),
        "nodeSetCap": if has_sets { 4 } else { 18 },
    });
    let step = |n: u32| {
        let step = step_of(n, *stream.pick(&Chore::DRAWN), &mut stream);
        let mut own = Stream::new(seed, &["options", "churn", &n.to_string()]);
        // Chores expect one node set in a zone.
        match has_sets || own.chance(350) {
            true => Step { op: Op::Churn(Churn::draw(&mut own)), ..step },
            false => step,
        }
    };
    Options {
        seed,
        profile: Profile::Operations,
        steps: (1..=CHORES).map(step).collect(),
        masters: *stream.pick(&[1, 1, 1, 1, 1, 3]),
        data_nodes: per_zone * zones + hdd_nodes,
        hdd_nodes,
        meta_nodes: meta_per_zone * zones,
        zones,
        length: Duration::from_secs(CHORES.into()),
        retain_logs: 20_000,
        config: config.as_object().cloned().unwrap_or_default(),
        ..Options::empty()
    }
}

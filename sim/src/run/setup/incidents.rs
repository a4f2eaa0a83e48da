//! The options of runs of bytes: jobs, and the faults that hit them at one of their steps.
//!
//! The seeds below [`single_faults`] enumerate every fault at every step of every job. The others sample
//! several jobs with pairs of faults.

use super::options::{Options, Profile};
use super::workload::Step;
use crate::nodes::{Harm, Lost};
use crate::run::clients::history::Op;
use crate::world::entropy::Stream;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The limit that makes every copy count as large.
pub const AWAITS_CRCS: &str = "read_at_once_bytes";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Job {
    MoveFirst,
    MoveLast,
    Raise,
    Lower,
    Delete,
    Scrub,
    Repair,
    /// The first host dies, and the autopilot acts alone, or after an approval, or an operator recovers.
    Heal,
    Approve,
    Recover,
    /// A replica is deleted by force, misses some writes, and is restored from its node's backup.
    Restore,
}

/// How far the move of a partition is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    Before,
    Queued,
    Joined,
    Created,
    Primed,
    Copied,
    Proven,
    Leaving,
    Ended,
}

/// A set of replicas: bits 0 to 2 are the old hosts in their order, and bit 3 is the new one.
pub type Victims = u8;
pub const TARGET: Victims = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Blow {
    Harm(Harm, Victims),
    /// Just after an overwrite.
    Power(Lost, Victims),
    /// The nodes stop for a minute, or until fresh extents have CRCs.
    Outage(Victims),
    /// A client keeps appending to a file that it opened before the last host was added.
    OpenFile,
    /// A deletion reaches only some hosts.
    HalfDeletion,
    Failover,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub stage: Stage,
    pub blow: Blow,
}

/// [`Job::Restore`] comes only last in a run, because it damages a replica on purpose.
const JOBS: [Job; 10] = {
    use Job::*;
    [MoveFirst, MoveLast, Raise, Lower, Delete, Scrub, Repair, Heal, Approve, Recover]
};

impl Job {
    fn stages(self) -> &'static [Stage] {
        use Stage::*;
        match self {
            Job::Scrub | Job::Repair => &[Before],
            Job::Lower | Job::Delete | Job::Restore => &[Before, Leaving, Ended],
            _ => &[Before, Queued, Joined, Created, Primed, Copied, Proven, Leaving, Ended],
        }
    }
}

/// The faults that can have an effect at this stage, by kind.
fn blows(stage: Stage) -> Vec<Vec<Blow>> {
    let sets = 1..if stage < Stage::Created { TARGET } else { 2 * TARGET };
    let single = || sets.clone().filter(|it| it.is_power_of_two());
    let mut all =
        Vec::from([Blow::OpenFile, Blow::HalfDeletion, Blow::Failover].map(|it| vec![it]));
    all.push(single().map(Blow::Outage).collect());
    all.extend(Harm::OF_REPLICAS.map(|harm| single().map(|it| Blow::Harm(harm, it)).collect()));
    all.extend(Lost::ALL.map(|lost| sets.clone().map(|it| Blow::Power(lost, it)).collect()));
    if stage == Stage::Before {
        all.push(Harm::OF_COPIES.map(|it| Blow::Harm(it, 1)).into());
    }
    all
}

fn singles() -> impl Iterator<Item = Op> {
    let jobs = JOBS.into_iter().chain([Job::Restore]);
    let steps = jobs.flat_map(|job| job.stages().iter().map(move |it| (job, *it)));
    steps.flat_map(|(job, stage)| {
        blows(stage)
            .concat()
            .into_iter()
            .map(move |blow| Op::Job { job, incidents: vec![Incident { stage, blow }] })
    })
}

pub fn single_faults() -> u64 {
    singles().count() as u64
}

fn sample(stream: &mut Stream, jobs: &[Job]) -> Op {
    let job = *stream.pick(jobs);
    let count = stream.range(0, 2);
    let incident = |_| {
        let stage = if stream.chance(300) { Stage::Before } else { *stream.pick(job.stages()) };
        let kind = stream.pick(&blows(stage)).clone();
        Incident { stage, blow: *stream.pick(&kind) }
    };
    Op::Job { job, incidents: (0..count).map(incident).collect() }
}

pub fn draw(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "bytes"]);
    let ops = match singles().nth(seed as usize) {
        Some(single) => vec![single],
        None => {
            let mut ops =
                Vec::from_iter((0..stream.range(2, 4)).map(|_| sample(&mut stream, &JOBS)));
            let last = &mut Stream::new(seed, &["options", "restore"]);
            ops.extend(last.chance(150).then(|| sample(last, &[Job::Restore])));
            ops
        }
    };
    let step = |(n, op)| Step { at: Duration::from_secs(n), client: 0, master: 0, op };
    Options {
        seed,
        profile: Profile::Bytes,
        masters: 1,
        data_nodes: 5,
        length: Duration::from_secs(ops.len() as u64),
        limits: Vec::from_iter(stream.chance(100).then(|| AWAITS_CRCS.to_owned())),
        steps: (0..).zip(ops).map(step).collect(),
        ..Options::empty()
    }
}

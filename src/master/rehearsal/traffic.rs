//! How long copies and verifications take. Those that share a link or a limit get equal parts of it.

use crate::limits::GIB;
use crate::model::{Ending, Move, PartitionKey};
use crate::plan::cluster::reports::sum;
use crate::plan::moves::settling::proof_takes;
use crate::state::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// From a new replica's creation to its first copied byte.
pub(super) const PRIMING_TAKES: Duration = Duration::from_secs(5);

/// Rates are MiB/s.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Speeds {
    /// Of one copy.
    pub copy_mib: u64,
    /// That rate is the one of past moves.
    pub is_measured: bool,
    /// Of a node's link, in each direction.
    pub link_mib: u64,
    /// What all masters together read to verify.
    pub masters_mib: u64,
    pub disk_mib: u64,
    pub has_verifiers: bool,
    /// The partitions that are overwritten during their copy, and the part of their bytes that is compared.
    pub overwritten_percent: u64,
    pub compared_percent: u64,
}

impl Speeds {
    pub fn of(state: &State, masters: u64) -> Self {
        let (limits, reading) = (
            state.scrub.as_ref().map(|it| it.settings).unwrap_or_default(),
            &state.scrubber().reading,
        );
        let measured = measured_mib(state);
        Self {
            copy_mib: measured.unwrap_or(100),
            is_measured: measured.is_some(),
            // 10 Gbit/s.
            link_mib: 1_120,
            masters_mib: limits.verify_mib.min(masters * reading.master_mib),
            disk_mib: limits.disk_mib,
            has_verifiers: reading.verifier_port != 0,
            overwritten_percent: 20,
            compared_percent: 1,
        }
    }
}

/// By the autopilot's large moves, which begin as soon as they are asked for.
fn measured_mib(state: &State) -> Option<u64> {
    let plain = || {
        state.past_moves.values().filter(|it| {
            let mv = &it.last;
            it.ending == Ending::Done
                && mv.duty.is_some()
                && mv.attempts.is_empty()
                && mv.transfer.bytes_copied >= GIB
        })
    };
    let fixed =
        |mv: &Move| (PRIMING_TAKES + proof_takes(mv.task, mv.transfer.bytes_copied)).as_secs();
    let secs =
        sum(plain()
            .map(|it| it.ended.abs_diff(it.last.asked).saturating_sub(fixed(&it.last)).max(1)));
    sum(plain().map(|it| it.last.transfer.bytes_copied >> 20)).checked_div(secs).map(|it| it.max(1))
}

/// A long step of a move.
pub(super) struct Job {
    pub verifies: bool,
    /// Source and target, each with its disk.
    pub ends: [(String, usize); 2],
    pub bytes: u64,
    pub left: u64,
    /// It does not end before this time.
    pub until: Duration,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Shared<'a> {
    Out(&'a str),
    In(&'a str),
    Disk(&'a (String, usize)),
    Masters,
}

impl Job {
    fn limits(&self, speeds: &Speeds) -> Vec<(Shared<'_>, u64)> {
        let ([from, to], link, disk) = (&self.ends, speeds.link_mib, speeds.disk_mib);
        let disks = [(Shared::Disk(from), disk), (Shared::Disk(to), disk)];
        // Masters read both replicas.
        let masters = [
            (Shared::Out(&from.0), link),
            (Shared::Out(&to.0), link),
            (Shared::Masters, speeds.masters_mib / 2),
        ];
        match (self.verifies, speeds.has_verifiers) {
            _ if self.left == 0 => Vec::new(),
            (false, _) => vec![(Shared::Out(&from.0), link), (Shared::In(&to.0), link)],
            (true, true) => disks.into(),
            (true, false) => disks.into_iter().chain(masters).collect(),
        }
    }
}

/// Lets the jobs work for `time`. Returns how much longer the first of them takes.
pub(super) fn pass(
    jobs: &mut BTreeMap<PartitionKey, Job>,
    speeds: &Speeds,
    time: Duration,
) -> Duration {
    let mut users: BTreeMap<Shared<'_>, u64> = BTreeMap::new();
    jobs.values()
        .flat_map(|it| it.limits(speeds))
        .for_each(|it| *users.entry(it.0).or_default() += 1);
    let bytes = |mib: u64| mib.max(1).saturating_mul(1 << 20);
    let rate = |job: &Job| {
        let own = bytes(if job.verifies { speeds.disk_mib } else { speeds.copy_mib });
        job.limits(speeds)
            .iter()
            .map(|(shared, mib)| bytes(*mib) / users[shared])
            .fold(own, u64::min)
    };
    let (rates, mut first) = (Vec::from_iter(jobs.values().map(rate)), Duration::MAX);
    for (job, rate) in jobs.values_mut().zip(rates) {
        job.left = job.left.saturating_sub(rate.saturating_mul(time.as_secs()));
        first = first.min(Duration::from_secs(job.left / rate.max(1)));
    }
    first
}

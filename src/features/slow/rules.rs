//! When a device is marked as slow, when it is avoided, and when it has recovered.

pub mod leaders;
pub mod samples;

use crate::model::own::slow::{Device, Mark, Marks, Steering};
use crate::model::{Duty, DutyMode, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::record_of;
use crate::plan::placement::machine;
use crate::state::State;
use samples::Samples;
use std::collections::BTreeSet;

/// With more than one in so many machines slow, and more than one, the cause is probably load or the network.
const MANY_ONE_IN: usize = 10;
const MARKS_MAX: usize = 256;
const REMEMBERED_SECS: u64 = 86_400;

#[derive(Default)]
pub struct Memory {
    pub samples: Samples,
    pub leaders: leaders::Leaders,
}

fn kind_of(state: &State, device: &Device) -> Option<PartitionKind> {
    [PartitionKind::Data, PartitionKind::Meta]
        .into_iter()
        .find(|it| state.peer(*it, &device.node).is_some())
}

/// The marks that follow from the samples.
pub fn judge(cluster: &Cluster<'_>, samples: &Samples) -> Marks {
    let record = record_of(cluster.state);
    if record.settings.mode(Duty::Slow) == DutyMode::Off {
        return Marks::default();
    }
    let (mut marks, since) = (cluster.reports.slow().0.clone(), cluster.wall_secs);
    marks.retain(|it| {
        let is_forgotten = it.steering == Steering::Recovered
            && (it.relapses == 0 || it.since.abs_diff(since) > REMEMBERED_SECS);
        !is_forgotten && kind_of(cluster.state, &it.device).is_some()
    });
    for (device, evidence) in samples.slow(cluster.now) {
        let new = Mark { device: device.clone(), since, evidence, ..Mark::default() };
        match marks.iter_mut().find(|it| it.device == *device) {
            Some(old) if old.steering == Steering::Recovered => {
                *old = Mark { relapses: old.relapses, ..new }
            }
            Some(_) => {}
            None => marks.push(new),
        }
    }
    marks.truncate(MARKS_MAX);
    let are_many = |kind| {
        let troubled = samples.suspects().chain(cluster.reports.slow().avoided());
        let troubled = troubled.filter(|it| kind_of(cluster.state, it) == kind);
        let troubled: BTreeSet<&str> = troubled.map(|it| machine(&it.node)).collect();
        let all: BTreeSet<&str> =
            cluster.nodes().filter(|it| Some(it.0) == kind).map(|it| machine(it.1)).collect();
        troubled.len() > (all.len() / MANY_ONE_IN).max(1) && !mutant!("many slow nodes are avoided")
    };
    for it in marks.iter_mut().filter(|it| it.steering != Steering::Recovered) {
        let is_avoided = it.steering == Steering::Avoided;
        it.steering = if samples.normal_secs(&it.device, cluster.now) >= it.probation_secs() {
            (it.since, it.relapses) = (since, it.relapses.saturating_add(is_avoided.into()));
            Steering::Recovered
        } else if record.settings.mode(Duty::Slow) != DutyMode::On {
            Steering::NotOn
        } else if is_avoided {
            Steering::Avoided
        } else if record.hold.is_some() {
            Steering::OnHold
        } else if are_many(kind_of(cluster.state, &it.device)) {
            Steering::TooMany
        } else if it.steering == Steering::TooMany && !samples.is_slow(&it.device, cluster.now) {
            // It is recovering together with the others.
            Steering::TooMany
        } else {
            it.last_partition = cluster.state.data_partitions.get_max().map_or(0, |(id, _)| id.0);
            Steering::Avoided
        };
    }
    Marks(marks)
}

#[cfg(test)]
mod small_worlds;

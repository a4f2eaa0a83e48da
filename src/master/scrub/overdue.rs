//! Works off the scrubs that are owed (`plan::integrity::overdue`), in passes over their partitions.

use super::step::{Depth, Effort, step};
use super::{TURN, change};
use crate::env::Mono;
use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::replicas::probes;
use crate::model::own::overdue::Due;
use crate::model::{DataPartition, FindingKind, Overdue, PartitionKind, Phase};
use crate::plan::integrity::origins::Origins;
use crate::plan::integrity::scrub::window::{
    BY_MASTERS_MAX, OWED_WIDTH, WIDTH, lanes, sort_by_backlog,
};
use crate::state::State;
use futures::future::join_all;
use rangemap::RangeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The pause between passes: at least this, and this many times what the last one spent in vain.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const RETRY_FACTOR: u32 = 10;
/// Partitions that one turn examines.
const LOOKS_MAX: usize = 20_000;

/// How far this leader is.
#[derive(Default)]
pub(crate) struct Passes {
    pass: Option<Pass>,
    /// When the next pass starts, unless there is a newer restart than this one.
    rest: Option<(Mono, u64)>,
    /// Partitions that were scrubbed and stay due, so that their votes stay uncertain.
    held: BTreeMap<PartitionId, Due>,
}

impl Passes {
    pub fn is_running(&self) -> bool {
        self.pass.is_some()
    }
}

#[derive(Default)]
struct Pass {
    last_restart: u64,
    next: u64,
    /// Partitions that were taken out of turn.
    early: BTreeSet<PartitionId>,
    /// The partitions in work, the most urgent first.
    open: Vec<PartitionId>,
    wasted: Duration,
}

impl Pass {
    /// Opens further partitions, first the `urgent` ones and those with findings or a queued move.
    /// Adds those that owe nothing to `done`.
    /// Returns whether all have been opened.
    fn fill(
        &mut self,
        state: &State,
        overdue: &Overdue,
        urgent: &BTreeSet<PartitionId>,
        done: &mut RangeSet<u64>,
        looks: &mut usize,
    ) -> bool {
        let moving = state
            .moves
            .values()
            .filter(|it| (it.kind, it.phase) == (PartitionKind::Data, Phase::Waiting));
        for id in state.damage.keys().chain(moving.map(|it| &it.partition)).chain(urgent) {
            if state.data_partitions.get(id).is_some_and(|dp| overdue.due(dp).is_some())
                && self.early.insert(*id)
            {
                self.open.retain(|it| it != id);
                self.open.insert(0, *id);
            }
        }
        let width = if state.scrubber().reading.verifier_port == 0 { WIDTH } else { OWED_WIDTH };
        for range in overdue.candidates() {
            self.next = self.next.max(range.start);
            while self.next < range.end {
                if *looks == 0 || self.open.len() >= width {
                    return false;
                }
                *looks -= 1;
                let rest = PartitionId(self.next)..PartitionId(range.end);
                let dp = state.data_partitions.range(rest).next().map(|it| it.1);
                let end = dp.map_or(range.end, |dp| dp.partition_id.0 + 1);
                let due = dp.filter(|dp| overdue.due(dp).is_some()).map(|dp| dp.partition_id);
                let free = std::mem::replace(&mut self.next, end)..end - u64::from(due.is_some());
                done.extend(Some(free).filter(|it| !it.is_empty()));
                self.open.extend(due.filter(|it| !self.early.contains(it)));
            }
        }
        true
    }
}

/// A vote on the partition would be certain if its restarts and copies were forgotten.
pub(super) fn is_disputed(state: &State, overdue: &Overdue, dp: &DataPartition) -> bool {
    let mut findings = state.damage.get(&dp.partition_id).into_iter().flat_map(|it| &it.findings);
    findings.any(|it| !it.certain && it.kind == FindingKind::Differs)
        && (overdue.has_copy(dp.partition_id)
            || !Origins::of(state, overdue, dp).restarts.is_empty())
}

/// One turn.
pub(super) async fn work(master: &Master) {
    let (env, at_start) = (&master.env, master.state());
    let overdue = &at_start.scrubber().overdue;
    let last_restart = overdue.last_restart;
    let (mut pass, mut held) = {
        let candidates = overdue.candidates();
        let passes = &mut master.live().scrubber.passes;
        let rests = passes.rest.is_some_and(|it| env.now() < it.0 && it.1 == last_restart);
        if passes.pass.is_none() && (rests || candidates.is_empty()) {
            return;
        }
        passes.held.retain(|id, _| candidates.contains(&id.0));
        (
            passes.pass.take().unwrap_or(Pass { last_restart, ..Pass::default() }),
            passes.held.clone(),
        )
    };
    let (mut done, mut looks, mut is_over) = (RangeSet::new(), LOOKS_MAX, false);
    let (until, mut positions) = (env.now() + TURN, BTreeMap::new());
    // Stale replicas serve reads meanwhile, so these scrubs get as much of a disk as moves do.
    let disk_mib = master.state().scrub.as_ref().map(|it| it.settings).unwrap_or_default().disk_mib;
    master.comparisons.wide_mib.store(disk_mib, Ordering::Relaxed);
    while env.now() < until && !is_over && (looks > 0 || !pass.open.is_empty()) {
        let (state, began) = (master.state(), env.now());
        let has_opened_all =
            pass.fill(&state, overdue, &probes::unproven(master), &mut done, &mut looks);
        let due = |id: &PartitionId| {
            let dp = state.data_partitions.get(id)?;
            let due = overdue.due(dp).filter(|_| !probes::is_awaited(master, overdue, *id))?;
            (held.get(id) != Some(&due) || !is_disputed(&state, overdue, dp)).then_some((*id, due))
        };
        let mut open = Vec::from_iter(pass.open.iter().filter_map(due));
        let position =
            |id, due| positions.get(&id).map_or(overdue.position(id, due), |(_, extent)| *extent);
        // One that has begun and not ended in a step is long.
        sort_by_backlog(&state, &mut open, |&(id, due)| {
            (!pass.early.contains(&id), position(id, due) == 0)
        });
        pass.open = open.iter().map(|it| it.0).collect();
        let lanes =
            lanes(&state, &open, BY_MASTERS_MAX, |dp| master.has_verifiers(dp.hosts.iter()));
        let steps = lanes.iter().map(|&(id, due)| {
            let from = position(id, due);
            async move {
                step(master, (id, from), Depth::Owed(due), false, &mut Effort::default()).await
            }
        });
        let results = join_all(steps).await;
        if results.iter().all(Result::is_err) {
            pass.wasted += env.now().since(began);
        }
        for ((id, due), result) in lanes.into_iter().zip(results) {
            match result {
                Ok(Some(extent)) => {
                    positions.insert(id, (due, extent));
                    continue;
                }
                Ok(None) if is_disputed(&master.state(), overdue, &state.data_partitions[&id]) => {
                    held.insert(id, due);
                }
                Ok(None) => done.insert(id.0..id.0 + 1),
                Err(why) => {
                    tracing::debug!(partition = id.0, %why, "overdue scrub skipped: will retry")
                }
            }
            pass.open.retain(|it| *it != id);
        }
        is_over = has_opened_all && pass.open.is_empty();
        env.give_way().await;
    }
    master.comparisons.wide_mib.store(0, Ordering::Relaxed);
    let settled = change(master, "scrub", |_, scrub| {
        let stored = &mut scrub.overdue;
        positions.iter().for_each(|(id, (due, extent))| stored.set_position(*id, *due, *extent));
        stored.settle(&done, overdue);
        Ok(())
    });
    if (!done.is_empty() || !positions.is_empty())
        && let Err(why) = settled.await
    {
        tracing::info!(%why, "could not save the progress of overdue scrubs: will retry");
    }
    let pause = RETRY_AFTER.max(pass.wasted * RETRY_FACTOR);
    let rest = Some((env.now() + pause, pass.last_restart));
    master.live().scrubber.passes = Passes { pass: (!is_over).then_some(pass), rest, held };
}

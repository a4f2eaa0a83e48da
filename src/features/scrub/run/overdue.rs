//! Works off the scrubs that are owed (`plan::overdue`), in passes over their partitions.

use super::step::{step, Depth};
use super::{change, TURN};
use crate::env::Mono;
use crate::ids::PartitionId;
use crate::master::Master;
use crate::model::{DataPartition, FindingKind, PartitionKind};
use crate::plan::overdue::{Cause, Due, Overdue};
use crate::state::State;
use rangemap::RangeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The pause between passes: at least this, and this many times what the last one spent in vain.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const RETRY_FACTOR: u32 = 10;
/// A restarted node computes the CRCs of its extents again. Waiting for that saves reading them.
const CRCS_AWAITED_SECS: i64 = 6 * 3_600;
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

#[derive(Default)]
struct Pass {
    last_restart: u64,
    next: u64,
    /// Partitions that were taken out of turn.
    early: BTreeSet<PartitionId>,
    /// The partition in work, what it was owed then, and the extent to go on with.
    at: Option<(PartitionId, Due, u64)>,
    wasted: Duration,
}

impl Pass {
    /// Partitions with findings or a queued move come first. Adds those that owe nothing to `done`.
    /// `None` after the last one, and when `looks` are used up.
    fn next_due(
        &mut self,
        (state, overdue): (&State, &Overdue),
        done: &mut RangeSet<u64>,
        looks: &mut usize,
    ) -> Option<(PartitionId, Due, u64)> {
        let moving = state.moves.keys().filter(|it| it.0 == PartitionKind::Data).map(|it| &it.1);
        let urgent = state.damage.keys().chain(moving).filter(|id| !self.early.contains(id));
        let mut urgent =
            urgent.filter_map(|id| Some((*id, overdue.due(state.data_partitions.get(id)?)?, 0)));
        if let Some(first) = urgent.next() {
            self.early.insert(first.0);
            return Some(first);
        }
        for range in overdue.candidates() {
            self.next = self.next.max(range.start);
            while self.next < range.end {
                *looks = looks.checked_sub(1)?;
                let rest = PartitionId(self.next)..PartitionId(range.end);
                let dp = state.data_partitions.range(rest).next().map(|it| it.1);
                let end = dp.map_or(range.end, |dp| dp.partition_id.0 + 1);
                let due = dp.and_then(|dp| Some((dp.partition_id, overdue.due(dp)?, 0)));
                let free = std::mem::replace(&mut self.next, end)..end - u64::from(due.is_some());
                done.extend(Some(free).filter(|it| !it.is_empty()));
                if due.is_some_and(|it| !self.early.contains(&it.0)) {
                    return due;
                }
            }
        }
        None
    }
}

/// A vote on the partition would be certain if its restarts and copies were forgotten.
fn is_disputed(state: &State, overdue: &Overdue, dp: &DataPartition) -> bool {
    let mut findings = state.damage.get(&dp.partition_id).into_iter().flat_map(|it| &it.findings);
    findings.any(|it| !it.certain && it.kind == FindingKind::Differs)
        && (overdue.has_copy(dp.partition_id) || overdue.joint_restarts(dp).next().is_some())
}

/// One turn.
pub(super) async fn work(master: &Master) {
    let (env, overdue) = (&master.env, Overdue::of(&master.state()));
    let last_restart = overdue.last_restart();
    let (mut pass, mut held) = {
        let candidates = overdue.candidates();
        let passes = &mut master.live().features.scrubber.passes;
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
    let until = env.now() + TURN;
    while env.now() < until {
        let (state, began) = (master.state(), env.now());
        let next =
            pass.at.take().or_else(|| pass.next_due((&state, &overdue), &mut done, &mut looks));
        let Some((id, due, from)) = next else {
            is_over = looks > 0;
            break;
        };
        let Some(dp) = state.data_partitions.get(&id) else { continue };
        if held.get(&id) == Some(&due) && is_disputed(&state, &overdue, dp) {
            continue;
        }
        let is_patient = env.wall().secs() < due.since + CRCS_AWAITED_SECS;
        let depth = match due {
            Due { deep: true, .. } => Depth::Bytes,
            Due { cause: Cause::Skipped, .. } => Depth::Crcs,
            _ => Depth::CrcsOrBytes { is_patient: is_patient && from == 0 },
        };
        match step(master, (id, from), depth, false, &mut 0).await {
            Ok(Some(extent)) => pass.at = Some((id, due, extent)),
            Ok(None) if is_disputed(&master.state(), &overdue, dp) => drop(held.insert(id, due)),
            Ok(None) if overdue.due(dp) == Some(due) => done.insert(id.0..id.0 + 1),
            Ok(None) => {}
            Err(why) => {
                tracing::debug!(partition = id.0, %why, "overdue scrub skipped: will retry");
                pass.wasted += env.now().since(began);
            }
        }
        env.give_way().await;
    }
    let settled = change(master, "scrub", |_, scrub| {
        scrub.extra.edit(|it: &mut Overdue| it.settle(&done, &overdue));
        Ok(())
    });
    if !done.is_empty() {
        if let Err(why) = settled.await {
            tracing::info!(%why, "could not save the progress of overdue scrubs: will retry");
        }
    }
    let pause = RETRY_AFTER.max(pass.wasted * RETRY_FACTOR);
    let rest = Some((env.now() + pause, pass.last_restart));
    master.live().features.scrubber.passes =
        Passes { pass: (!is_over).then_some(pass), rest, held };
}

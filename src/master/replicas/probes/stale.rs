//! Hides the stuck data replicas that have missed overwrites, and shows them again when they have caught up.
//!
//! A partition that hides a replica refuses appends. So a stuck replica stays in service while it misses only probes.

use super::one::Outcome;
use super::{AT_A_TIME, in_time};
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::Master;
use crate::master::live::Live;
use crate::master::replicas::leaders::take_lead_from_hidden;
use crate::model::{DataPartition, Overdue, Stale};
use crate::mutants::mutant;
use crate::plan::cluster::partition::Partition;
use crate::plan::cluster::stuck::{Probed, Response, Sign, Stuck};
use crate::plan::integrity::copies::may_hold_only_version;
use crate::plan::integrity::overdue::{self, may_have_forked};
use crate::plan::volumes::fence::is_needed_to_hide;
use crate::state::State;
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

#[derive(Default)]
pub(super) struct Staleness {
    /// The indexes that only probes have written, at the end of each log of which a replica lags or is down.
    probed: BTreeMap<PartitionId, RangeInclusive<u64>>,
    /// What to hide, until that is on record. `None`: no replica is stuck.
    changes: BTreeMap<PartitionId, Option<Stale>>,
    /// The partitions that hide a replica which is in step, because it [may have skipped](may_have_skipped) overwrites.
    pub unproven: BTreeSet<PartitionId>,
}

/// What is known of a partition's log before a probe.
pub(super) enum Baseline {
    /// All replicas were in step, so each one's own index tells.
    Own,
    Probed(RangeInclusive<u64>),
    /// Another probe may have written since.
    Unknown,
}

impl Staleness {
    /// Precedes a probe that writes.
    pub fn baseline(&mut self, dp: &DataPartition, probed: &Probed) -> Baseline {
        match self.probed.remove(&dp.partition_id) {
            Some(indexes) => Baseline::Probed(indexes),
            None if dp.stale.is_some() || probed.has_faults(dp.key()) => Baseline::Unknown,
            None => Baseline::Own,
        }
    }

    /// The lagging hosts that have missed other entries than those of probes.
    pub fn judge(
        &mut self,
        dp: &DataPartition,
        baseline: Baseline,
        outcome: &Outcome,
    ) -> Vec<String> {
        let group = outcome.group().filter(|_| outcome.after.len() < dp.hosts.len());
        let Some((before, after)) = group else { return Vec::new() };
        let harmless = match baseline {
            Baseline::Probed(indexes) if *indexes.end() == before => *indexes.start()..=u64::MAX,
            Baseline::Probed(_) | Baseline::Own => before..=before,
            Baseline::Unknown => 0..=u64::MAX,
        };
        let probed = self.probed.entry(dp.partition_id).or_insert(*harmless.start()..=after);
        *probed = *probed.start()..=after.max(*probed.end());
        let lagging = outcome.seen.hosts.iter().filter(|it| it.1 != Response::Applies);
        let has_missed =
            |host: &String| outcome.before.get(host).is_some_and(|it| !harmless.contains(it));
        lagging.map(|it| it.0.clone()).filter(has_missed).collect()
    }

    /// The partitions whose next probe may show a replica again.
    pub fn take_proven(&mut self, state: &State) -> Vec<PartitionId> {
        let overdue = &state.scrubber().overdue;
        let is_proven = |id: &PartitionId| {
            state.data_partitions.get(id).is_none_or(|dp| {
                !dp.may_hide_fork()
                    || !dp
                        .stale_hosts()
                        .iter()
                        .any(|host| may_have_skipped(state, overdue, dp, host))
            })
        };
        self.unproven.extract_if(.., is_proven).collect()
    }

    /// No probe would show its replicas again.
    pub fn forget(&mut self, state: &State, id: PartitionId) {
        self.probed.remove(&id);
        if state.data_partitions.get(&id).is_some_and(|it| it.stale.is_some()) {
            self.changes.insert(id, None);
        }
    }
}

/// A replica whose log has forked gets a snapshot without data, as soon as the leader truncates its own log. It is
/// then in step, and lacks all overwrites since the fork. Only the owed scrub can tell that it has missed none.
fn may_have_skipped(state: &State, overdue: &Overdue, dp: &DataPartition, host: &str) -> bool {
    (overdue.due(dp).is_some() || may_hold_only_version(state, dp, host))
        && !mutant!("a snapshot heals a forked log")
}

/// Takes the lead from the hidden replicas that are in step.
pub(super) async fn take_leads(master: &Master, term: Term) {
    let state = master.state();
    let take = |id| {
        let dp = state.data_partitions.get(&id);
        async move {
            if let Some(dp) = dp {
                in_time(master, take_lead_from_hidden(master, term, dp)).await;
            }
        }
    };
    stream::iter(super::unproven(master)).for_each_concurrent(AT_A_TIME, take).await;
}

/// Takes in a probe that has found these hosts stale, and those in step.
pub(super) fn note(master: &Master, dp: &DataPartition, stale: &[String], in_step: &[String]) {
    let state = master.state();
    let is_forked = |host: &String| {
        (dp.may_hide_fork() && dp.stale_hosts().contains(host)) || may_have_forked(&state, dp, host)
    };
    let is_unproven = |host: &String| {
        let overdue = || overdue::with_last_copies(&state, dp.partition_id);
        dp.stale_hosts().contains(host)
            && is_forked(host)
            && may_have_skipped(&state, &overdue(), dp, host)
    };
    let (unproven, in_step): (Vec<String>, Vec<String>) =
        in_step.iter().cloned().partition(is_unproven);
    let Live { probes, reports, .. } = &mut *master.live();
    probes.staleness.unproven.extend(unproven.first().map(|_| dp.partition_id));
    for host in stale {
        reports.probed.suspect_mut(dp.key(), host).into_iter().for_each(|it| it.is_stale = true);
    }
    // The index of a forked log says nothing about what it has missed.
    let lacks_overwrites =
        |host: &String, it: Stuck| it.is_stale || (it.sign != Sign::Stopped && is_forked(host));
    let is_to_hide = |host: &&String| match dp.stale_hosts().contains(host) {
        true => !in_step.contains(host),
        false => {
            reports.probed.stuck(dp.key(), host).is_some_and(|it| lacks_overwrites(host, it))
                && !mutant!("a stuck replica stays in service")
        }
    };
    let is_marked = match dp.stale {
        Some(_) => dp.hosts.iter().any(|it| !in_step.contains(it)),
        None => reports.probed.stuck_in(dp.key()).next().is_some(),
    };
    let mark = is_marked.then(|| {
        let hosts = Vec::from_iter(dp.hosts.iter().filter(is_to_hide).cloned());
        let may_be_forked = hosts.iter().any(is_forked);
        Stale { hosts, may_be_forked, ..dp.stale.as_deref().cloned().unwrap_or_default() }
    });
    match mark.as_ref() == dp.stale.as_deref() {
        true => probes.staleness.changes.remove(&dp.partition_id),
        false => probes.staleness.changes.insert(dp.partition_id, mark),
    };
}

pub(super) async fn record(master: &Master) {
    let changes = Vec::from_iter(master.live().probes.staleness.changes.clone());
    for some in changes.chunks(limits::records_per_commit_max()) {
        let (moment, reports) = (master.moment(), master.reports());
        let committed = master.commit("stale replicas", |_, txn| {
            for (id, mark) in some {
                let Some(dp) = txn.data_partition(*id) else { continue };
                let is_fenced = is_needed_to_hide(&moment.view(&reports), &dp);
                let stale = mark.clone().map(|mark| Box::new(Stale { is_fenced, ..mark }));
                txn.put(DataPartition { stale, ..DataPartition::clone(&dp) });
            }
            Ok(())
        });
        if let Err(why) = committed.await {
            return tracing::info!(%why, "failed to record stale replicas: will retry");
        }
        for (id, mark) in some {
            if let Some(Stale { hosts, .. }) = mark.as_ref().filter(|it| !it.hosts.is_empty()) {
                tracing::warn!(
                    partition = id.0,
                    ?hosts,
                    "hiding stuck replicas that lack overwrites"
                );
            }
            let changes = &mut master.live().probes.staleness.changes;
            if changes.get(id) == Some(mark) {
                changes.remove(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::World;

    /// The first two hosts apply one entry after `group`. The third one stays at its index, or is down.
    fn outcome(dp: &DataPartition, group: u64, third: Option<u64>) -> Outcome {
        let mut outcome = Outcome::default();
        for host in dp.hosts.iter().take(2) {
            outcome.seen.hosts.push((host.clone(), Response::Applies));
            outcome.before.insert(host.clone(), group);
            outcome.after.insert(host.clone(), group + 1);
        }
        if let Some(index) = third {
            outcome.seen.hosts.push((dp.hosts[2].clone(), Response::Lags(Sign::CutOff)));
            outcome.before.insert(dp.hosts[2].clone(), index);
        }
        outcome
    }

    fn is_stale_after(probes: &[(u64, Option<u64>)]) -> bool {
        let ((_, _, dp), mut staleness) = (World::with_data_partition(3), Staleness::default());
        probes.iter().any(|(group, third)| {
            let baseline = staleness.baseline(&dp, &Probed::default());
            !staleness.judge(&dp, baseline, &outcome(&dp, *group, *third)).is_empty()
        })
    }

    #[test]
    fn a_replica_is_stale_only_if_it_has_missed_more_than_probes() {
        assert!(!is_stale_after(&[(10, Some(10)), (11, Some(10))]));
        assert!(!is_stale_after(&[(10, None), (11, None), (12, Some(10))]));
        assert!(is_stale_after(&[(10, Some(9))]));
        assert!(is_stale_after(&[(10, Some(10)), (12, Some(10))]));
        assert!(is_stale_after(&[(10, None), (11, Some(9))]));
        assert!(is_stale_after(&[(10, None), (12, None), (13, Some(10))]));
    }

    #[test]
    fn a_replica_with_a_backlog_is_not_in_step() {
        let (_, _, dp) = World::with_data_partition(3);
        for (reached, in_step) in [(11, 2), (500, 3), (501, 3)] {
            let mut outcome = outcome(&dp, 500, Some(10));
            outcome.after.insert(dp.hosts[2].clone(), reached);
            assert_eq!(outcome.in_step().len(), in_step, "at {reached}");
        }
    }
}

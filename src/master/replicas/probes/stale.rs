//! Hides the stuck data replicas that have missed overwrites, and shows them again when they apply entries.
//!
//! A partition that hides a replica refuses appends. So a stuck replica stays in service while it misses only probes.

use super::one::Outcome;
use crate::ids::PartitionId;
use crate::limits;
use crate::master::Master;
use crate::master::live::Live;
use crate::model::{DataPartition, Stale};
use crate::mutants::mutant;
use crate::plan::fence::is_needed_to_hide;
use crate::plan::partition::Partition;
use crate::plan::stuck::{Probed, Response};
use crate::state::State;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Staleness {
    /// The applied index after the last probe of each partition in which a replica lags.
    reached: BTreeMap<PartitionId, u64>,
    /// The hosts to hide, until that is on record. `None`: no replica is stuck.
    changes: BTreeMap<PartitionId, Option<Vec<String>>>,
}

/// What a partition had applied when only probes had written to it last.
#[derive(Clone, Copy)]
pub(super) enum Baseline {
    /// All replicas were in step, so each one's own index tells.
    Own,
    At(u64),
    /// Another probe may have written since.
    Unknown,
}

impl Staleness {
    /// Precedes a probe.
    pub fn baseline(&mut self, dp: &DataPartition, probed: &Probed) -> Baseline {
        match self.reached.remove(&dp.partition_id) {
            Some(index) => Baseline::At(index),
            None if dp.stale.is_some() || probed.has_faults(dp.key()) => Baseline::Unknown,
            None => Baseline::Own,
        }
    }

    /// The lagging hosts that have missed other entries than those of probes.
    pub fn judge(&mut self, id: PartitionId, baseline: Baseline, outcome: &Outcome) -> Vec<String> {
        let (applying, lagging): (Vec<_>, Vec<_>) =
            outcome.seen.hosts.iter().partition(|it| it.1 == Response::Applies);
        let group = applying.iter().filter_map(|it| outcome.before.get(&it.0)).max();
        let Some(group) = group.filter(|_| !lagging.is_empty()) else { return Vec::new() };
        let reached = self.reached.entry(id).or_default();
        *reached = outcome.reached.max(*reached);
        let has_missed = |host: &String| match baseline {
            Baseline::Own => outcome.before.get(host) != Some(group),
            Baseline::At(index) => index != *group,
            Baseline::Unknown => false,
        };
        lagging.into_iter().map(|it| it.0.clone()).filter(has_missed).collect()
    }

    /// No probe would show its replicas again.
    pub fn forget(&mut self, state: &State, id: PartitionId) {
        self.reached.remove(&id);
        if state.data_partitions.get(&id).is_some_and(|it| it.stale.is_some()) {
            self.changes.insert(id, None);
        }
    }
}

/// Takes in a probe that has found these hosts stale, and those applying entries.
pub(super) fn note(master: &Master, dp: &DataPartition, stale: &[String], applying: &[String]) {
    let Live { probes, reports, .. } = &mut *master.live();
    for host in stale {
        reports.probed.suspect_mut(dp.key(), host).into_iter().for_each(|it| it.is_stale = true);
    }
    let is_to_hide = |host: &&String| match dp.stale_hosts().contains(host) {
        true => !applying.contains(host),
        false => {
            reports.probed.stuck(dp.key(), host).is_some_and(|it| it.is_stale)
                && !mutant!("a stuck replica stays in service")
        }
    };
    let is_marked = match dp.stale {
        Some(_) => dp.hosts.iter().any(|it| !applying.contains(it)),
        None => reports.probed.stuck_in(dp.key()).next().is_some(),
    };
    let hosts = is_marked.then(|| Vec::from_iter(dp.hosts.iter().filter(is_to_hide).cloned()));
    match hosts.as_ref() == dp.stale.as_ref().map(|it| &it.hosts) {
        true => probes.staleness.changes.remove(&dp.partition_id),
        false => probes.staleness.changes.insert(dp.partition_id, hosts),
    };
}

pub(super) async fn record(master: &Master) {
    let changes = Vec::from_iter(master.live().probes.staleness.changes.clone());
    for some in changes.chunks(limits::records_per_commit_max()) {
        let (moment, reports) = (master.moment(), master.reports());
        let committed = master.commit("stale replicas", |_, txn| {
            for (id, hosts) in some {
                let Some(dp) = txn.data_partition(*id) else { continue };
                let is_fenced = is_needed_to_hide(&moment.view(&reports), &dp);
                let stale = |hosts| Box::new(Stale { hosts, is_fenced, ..Stale::default() });
                let stale = hosts.clone().map(stale);
                txn.put(DataPartition { stale, ..DataPartition::clone(&dp) });
            }
            Ok(())
        });
        if let Err(why) = committed.await {
            return tracing::info!(%why, "failed to record stale replicas: will retry");
        }
        for (id, hosts) in some {
            if let Some(hosts) = hosts.as_ref().filter(|it| !it.is_empty()) {
                tracing::warn!(
                    partition = id.0,
                    ?hosts,
                    "hiding stuck replicas that lack overwrites"
                );
            }
            let changes = &mut master.live().probes.staleness.changes;
            if changes.get(id) == Some(hosts) {
                changes.remove(id);
            }
        }
    }
}

//! Keeps track of which nodes may hold more than restored records say, and of the ids that they hold.

use crate::env::Mono;
use crate::limits;
use crate::master::Master;
use crate::model::{Key, PartitionKind, Restored, Survey};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::capability::LOST_DISKS;
use crate::plan::cluster::records::{is_surveyed, was_restored};
use crate::plan::recovery::unrecorded::{ids_ahead, silent_hosts, unrecorded};
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, quoted};
use std::collections::BTreeSet;

/// Whether nodes held replicas without a record at the last look, and since when that is so.
#[derive(Default)]
pub(crate) struct Watch(Option<(bool, Mono)>);

impl Watch {
    pub(crate) fn had_unrecorded(&self) -> bool {
        self.0.is_some_and(|(had, _)| had)
    }
}

/// One look. Nodes count as surveyed when all have reported for long, and nothing lacks a record. No
/// less will do: a meta node reports no replica that it is still loading, or whose volume it is refused.
pub(crate) async fn survey_nodes(master: &Master) {
    let (moment, reports, now) = (master.moment(), master.reports(), master.env.now());
    let (cluster, state) = (moment.view(&reports), &moment.state);
    let Some(survey) = state.survey.as_ref().filter(|_| state.restored.is_none()) else { return };
    let has_unrecorded = unrecorded(&cluster).next().is_some();
    let since = {
        let watch = &mut master.live().survey.0;
        *watch = watch.filter(|(had, _)| *had == has_unrecorded).or(Some((has_unrecorded, now)));
        watch.map_or(now, |(_, since)| since)
    };
    let is_up = |kind, addr: &str| reports.liveness(kind, addr, moment.now).is_active();
    let is_calm = !has_unrecorded
        && now.since(since) >= limits::NODE_LOADS_WITHIN
        && cluster.nodes().all(|(kind, addr, _)| is_surveyed(state, addr) || is_up(kind, addr));
    let has_all_disks = |addr: &str| {
        cluster.data_node(addr).lost_disks.is_empty() && !LOST_DISKS.is_missing(&reports, addr)
    };
    let has_loaded = |kind, addr: &str| {
        let start = reports.newcomers.starts.get(&(kind, addr.to_owned()));
        start.is_none_or(|it| moment.now >= it.at + limits::NODE_LOADS_WITHIN)
            && (kind == PartitionKind::Meta || has_all_disks(addr))
    };
    // A single report may be older than the deletion of a partition.
    let is_lasting = has_unrecorded && since < now;
    let nodes = cluster.nodes().filter(|(kind, addr, _)| {
        !is_lasting && (is_surveyed(state, addr) || (is_calm && has_loaded(*kind, addr)))
    });
    let surveyed: BTreeSet<String> = nodes.map(|(_, addr, _)| addr.to_owned()).collect();
    let has_gaps = is_lasting || (survey.has_gaps && surveyed.len() < cluster.nodes().count());
    if surveyed == survey.surveyed && has_gaps == survey.has_gaps {
        return;
    }
    let stored = master.commit_record("survey nodes", |txn| {
        let before = txn.read::<Survey>(&Key::Survey.to_string())?;
        Some(Survey { surveyed: surveyed.clone(), has_gaps, ..Survey::clone(&before) })
    });
    if let Err(why) = stored.await {
        tracing::warn!(%why, "failed to commit the node survey: will retry");
    }
}

/// Records that forced steps follow, for a later call that ends the adoption without force.
pub(super) async fn note_gaps(master: &Master) -> Result<(), ApiError> {
    let noted = master.commit_record("force adoption", |txn| {
        txn.read::<Restored>(&Key::Restored.to_string())?;
        Some(Survey { has_gaps: true, ..Survey::default() })
    });
    noted.await
}

/// Raises the counters above all ids that nodes report.
fn raise(cluster: &Cluster<'_>, txn: &mut Txn<'_>) {
    for (counter, highest) in
        ids_ahead(cluster).into_iter().filter(|_| !mutant!("adopted ids are given again"))
    {
        txn.raise(counter, highest + limits::IDS_LEFT_OUT_AGAIN);
    }
}

/// The same in a transaction of its own.
pub(super) async fn raise_counters(master: &Master) -> Result<(), ApiError> {
    let raised = master.commit("raise counters", |state, txn| {
        raise_ids(master, state, txn);
        Ok(())
    });
    raised.await
}

/// The same before a transaction takes an id.
pub(crate) fn raise_ids(master: &Master, state: &State, txn: &mut Txn<'_>) {
    if was_restored(state) {
        raise(&master.view_of(state, &master.rules_of(state), &master.reports()), txn);
    }
}

/// The same before a volume or a partition is created. `name`: that of a new volume.
///
/// # Errors
/// Nodes that have not reported may hold the id or the name, or nodes do hold the name.
pub(crate) fn make_room(
    master: &Master,
    state: &State,
    txn: &mut Txn<'_>,
    name: Option<&str>,
) -> Result<(), ApiError> {
    if !was_restored(state) {
        return Ok(());
    }
    let (rules, reports) = (master.rules_of(state), master.reports());
    let cluster = master.view_of(state, &rules, &reports);
    if state.restored.is_some()
        && (reports.presumes(cluster.now) || silent_hosts(&cluster).next().is_some())
    {
        return Err(ApiError::internal(
            "the masters were restored, and not all nodes have reported",
        )
        .more("finish the restore first: cfs-master ctl adopt"));
    }
    let is_held = |name: &&str| {
        unrecorded(&cluster).any(|it| it.vol_name == *name && !is_surveyed(state, it.on))
    };
    if let Some(name) = name.filter(is_held) {
        return Err(ApiError::internal(format!(
            "nodes hold a volume {} that is missing from the metadata",
            quoted(name)
        ))
        .more("adopt or delete it first: cfs-master ctl adopt"));
    }
    raise(&cluster, txn);
    Ok(())
}

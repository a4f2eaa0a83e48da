//! Starts scrubs, and works on them.

mod condemned;
mod corrupt;
mod examine;
pub mod findings;
pub(crate) mod inquiry;
mod meta;
mod overdue;
pub(crate) mod restarts;
mod step;
pub(crate) mod unused;
mod used;
pub(crate) mod verifiers;

use crate::ids::{PartitionId, VolumeId};
use crate::master::Master;
use crate::master::replicas::probes;
use crate::model::own::overdue::Due;
use crate::model::{Key, Overdue, Scrub, ScrubRun};
use crate::plan::integrity::scrub::restarts::Watch;
use crate::plan::integrity::scrub::window;
use crate::plan::integrity::scrub::window::WIDTH;
use crate::plan::integrity::scrub::{self as rules, Order};
use crate::state::Txn;
use crate::wire::reply::ApiError;
use futures::future::join_all;
use rangemap::RangeSet;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;
use step::{Depth, Effort, step};

/// A run stores its position this often, and lets a more urgent one go first.
const TURN: Duration = Duration::from_secs(5);

/// Pause of a scheduled run after each partition.
const BETWEEN_PARTITIONS: Duration = Duration::from_millis(50);

/// What this leader knows besides [`rules::Memory`].
#[derive(Default)]
pub(crate) struct Scrubber {
    restarts: Watch,
    passes: overdue::Passes,
    corrupt: corrupt::Memory,
    /// What each partition owed when a deep run, by its number, began to read it.
    debts: BTreeMap<(u64, PartitionId), Due>,
    judged: BTreeMap<PartitionId, findings::Judged>,
    unused: unused::Memory,
}

/// Changes the scrubber's record.
///
/// # Errors
/// `change` refuses, or nothing could be committed.
pub async fn change<T: Send>(
    master: &Master,
    actor: &str,
    mut change: impl FnMut(&crate::state::State, &mut Scrub) -> Result<T, ApiError> + Send,
) -> Result<T, ApiError> {
    let changed = master.commit(actor, |state, txn: &mut Txn| {
        let before = txn.read::<Scrub>(&Key::Scrub.to_string()).unwrap_or_default();
        let mut scrub = Scrub::clone(&before);
        let value = change(state, &mut scrub)?;
        if scrub != *before {
            txn.put(scrub);
        }
        Ok(value)
    });
    changed.await
}

/// Has the scrubber compare the replicas of a data partition, in the background.
pub(crate) async fn compare_replicas(master: &Master, actor: &str, id: PartitionId) {
    let order = Order { partition: Some(id), ..Default::default() };
    if let Err(why) = start(master, actor, order).await {
        tracing::warn!(partition = id.0, %why, "failed to start comparing the replicas of a data partition");
    }
}

/// Starts a run, and returns its number.
///
/// # Errors
/// As [`change`] and [`rules::start`].
pub async fn start(master: &Master, actor: &str, order: Order) -> Result<u64, ApiError> {
    let wall = master.env.wall().secs();
    change(master, actor, |state, scrub| {
        match order {
            Order { scheduled: true, deep: true, .. } => scrub.deep_scheduled = wall,
            Order { scheduled: true, .. } => scrub.scheduled = wall,
            _ => {}
        }
        rules::start(state, scrub, order, wall)
    })
    .await
}

/// One turn of the most urgent run, and one of the overdue scrubs. Either can take days.
pub async fn work(master: &Master) {
    if awaits_reports(master) {
        return;
    }
    if let Some(order) = rules::due(&master.state(), master.env.wall().secs()) {
        let _ = start(master, "scrub schedule", order).await;
    }
    findings::confirm_due(master).await;
    corrupt::check_due(master).await;
    let is_behind = master.live().scrubber.passes.is_running();
    let current = master.state().scrub.as_deref().and_then(rules::current).cloned();
    if let Some(run) = current.filter(|it| !(it.scheduled && is_behind)) {
        work_on(master, run).await;
    }
    overdue::work(master).await;
}

/// Runs one scrub to its end at `mib` MiB/s, on a master that has no leader tasks.
pub(crate) async fn once(
    master: &Master,
    volume: Option<VolumeId>,
    deep: bool,
    mib: u64,
) -> Result<(), ApiError> {
    let started = change(master, "inspect", |state, scrub| {
        (scrub.settings.scrub_mib, scrub.settings.interval_hours) = (mib, 0);
        scrub.reading.master_mib = mib;
        rules::start(
            state,
            scrub,
            Order { volume, deep, ..Order::default() },
            master.env.wall().secs(),
        )
    });
    started.await?;
    let current = || master.state().scrub.as_deref().and_then(rules::current).cloned();
    while let Some(run) = current() {
        work_on(master, run).await;
    }
    Ok(())
}

async fn work_on(master: &Master, mut run: ScrubRun) {
    let scrub = master.state().scrub.clone().unwrap_or_default();
    let mut window = window::of(&scrub, &run);
    let mut meta = scrub.meta.clone();
    let is_wide = run.deep && run.partition.is_none() && scrub.reading.verifier_port != 0;
    let (depth, repair) = (if run.deep { Depth::Bytes } else { Depth::Crcs }, run.repair);
    let read = |from: (PartitionId, u64)| async move {
        let mut effort = Effort::default();
        (from, step(master, from, depth, repair, &mut effort).await, effort)
    };
    let wide_mib = if is_wide { scrub.reading.scrub_disk_mib } else { 0 };
    master.comparisons.wide_mib.store(wide_mib, Ordering::Relaxed);
    let owed = &scrub.overdue;
    let mut paid = RangeSet::new();
    let (until, mut skipped) = (master.env.now() + TURN, Vec::new());
    while run.ended.is_none() && master.env.now() < until {
        window::fill(&mut window, &master.state(), &run, if is_wide { WIDTH } else { 1 });
        let lanes = window::lanes(&master.state(), &window.open, 1, |dp| {
            master.has_verifiers(dp.hosts.iter())
        });
        if lanes.is_empty() && !meta::step(master, &run, &mut meta).await {
            run.ended = Some(master.env.wall().secs());
            break;
        }
        for ((id, from), next, Effort { bytes_read, has_gap }) in
            join_all(lanes.into_iter().map(read)).await
        {
            run.bytes_read += bytes_read;
            let read = next.clone().ok().filter(|_| run.deep && !has_gap);
            if pays(master, owed, (run.number, id), from, read)
                && !probes::is_awaited(master, owed, id)
            {
                paid.insert(id.0..id.0 + 1);
            }
            window.advance(id, next.clone().ok().flatten());
            match next {
                Ok(next) => run.compared += u64::from(next.is_none()),
                Err(why) => {
                    skipped.push(id);
                    (run.skipped, run.last_skip) =
                        (run.skipped + 1, format!("partition {id}: {why}"))
                }
            }
        }
        run.next = window.position();
        if run.scheduled {
            master.env.sleep(BETWEEN_PARTITIONS).await;
        }
    }
    master.comparisons.wide_mib.store(0, Ordering::Relaxed);
    let stored = change(master, "scrub", |_, scrub| {
        let same = scrub.runs.iter_mut().find(|it| it.number == run.number && it.ended.is_none());
        let Some(same) = same else { return Ok(()) };
        same.clone_from(&run);
        let find = |number: &u64| scrub.runs.iter().find(|it| it.number == *number);
        meta.runs.retain(|number, _| find(number).is_some());
        scrub.meta.clone_from(&meta);
        scrub.windows.insert(run.number, window.clone());
        scrub.windows.retain(|number, _| find(number).is_some_and(|it| it.ended.is_none()));
        let overdue = &mut scrub.overdue;
        overdue.settle(&paid, owed);
        skipped.iter().for_each(|id| overdue.add_skipped(*id, run.deep, master.env.wall().secs()));
        if run.ended.is_some() && run.volume.is_none() && run.partition.is_none() {
            overdue.covered = overdue.covered.max(run.started);
        }
        Ok(())
    });
    if let Err(why) = stored.await {
        tracing::info!(run = run.number, %why, "could not save scrub progress: will retry");
    }
}

/// Whether this step of a deep run settles what its partition owes: all of it was read after the debt arose.
/// `read`: the step has read every extent up to this one, or to the end.
fn pays(
    master: &Master,
    owed: &Overdue,
    key @ (_, id): (u64, PartitionId),
    from: u64,
    read: Option<Option<u64>>,
) -> bool {
    let (state, debts) = (master.state(), &mut master.live().scrubber.debts);
    let before = debts.remove(&key);
    let Some(dp) = state.data_partitions.get(&id) else { return false };
    let Some(due) = owed.due(dp).filter(|due| from == 0 || before == Some(*due)) else {
        return false;
    };
    if let Some(Some(_)) = read {
        debts.insert(key, due);
    }
    read == Some(None) && !overdue::is_disputed(&state, owed, dp)
}

/// A new leader would take a node that it has not heard for one that is down.
pub(crate) fn awaits_reports(master: &Master) -> bool {
    let reports = master.reports();
    let is_unheard = |addr| reports.data_node(addr).is_none_or(|it| it.heard_at.is_none());
    reports.presumes(master.env.now().0)
        && master.state().data_nodes.values().any(|node| is_unheard(&node.addr))
}

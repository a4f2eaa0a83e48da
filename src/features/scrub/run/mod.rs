//! Starts scrubs, and works on them.

mod examine;
pub mod findings;

use super::rules::{self, Order};
use crate::ids::PartitionId;
use crate::master::replica::Replicas;
use crate::master::version::require_verification;
use crate::master::Master;
use crate::model::{DataPartition, FindingKind, Key, PartitionKind, Scrub, ScrubRun};
use crate::plan::life::Life;
use crate::plan::partition::lives;
use crate::state::Txn;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use examine::Examiner;
use std::sync::Arc;
use std::time::Duration;

/// A run stores its position this often, and lets a more urgent one go first.
const TURN: Duration = Duration::from_secs(5);
/// A deep run reads whole extents up to this much of each replica in one step, bytes.
const STEP_BYTES: u64 = 256 << 20;
/// Pause of a scheduled run after each partition.
const BETWEEN_PARTITIONS: Duration = Duration::from_millis(50);

/// Changes the scrubber's record.
///
/// # Errors
/// `change` refuses; a master of version 2 is in the group; nothing could be committed.
pub async fn change<T: Send>(
    master: &Master,
    actor: &str,
    mut change: impl FnMut(&crate::state::State, &mut Scrub) -> Result<T, ApiError> + Send,
) -> Result<T, ApiError> {
    let changed = master.commit(actor, |state, txn: &mut Txn| {
        require_verification(state)?;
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

/// One turn of the most urgent run.
pub async fn work(master: &Master) {
    // A new leader takes a node that it has not heard for one that is down.
    if master.reports().presumes(master.env.now().0) && has_unheard_nodes(master) {
        return;
    }
    if let Some(order) = rules::due(&master.state(), master.env.wall().secs()) {
        let _ = start(master, "scrub schedule", order).await;
    }
    findings::confirm_due(master).await;
    let Some(mut run) = master.state().scrub.as_deref().and_then(rules::current).cloned() else {
        return;
    };
    let until = master.env.now() + TURN;
    while run.ended.is_none() && master.env.now() < until {
        let Some(id) = rules::next_partition(&master.state(), &run) else {
            run.ended = Some(master.env.wall().secs());
            break;
        };
        let from = if run.next.0 == id { run.next.1 } else { 0 };
        let outcome = step(master, &mut run, id, from).await;
        run.next = outcome
            .clone()
            .ok()
            .flatten()
            .map_or((PartitionId(id.0 + 1), 0), |extent| (id, extent));
        match outcome {
            Ok(next) => run.compared += u64::from(next.is_none()),
            Err(why) => {
                (run.skipped, run.last_skip) = (run.skipped + 1, format!("partition {id}: {why}"))
            }
        }
        if run.scheduled {
            master.env.sleep(BETWEEN_PARTITIONS).await;
        }
    }
    let stored = change(master, "scrub", |_, scrub| {
        let same = scrub.runs.iter_mut().find(|it| it.number == run.number && it.ended.is_none());
        same.into_iter().for_each(|stored| stored.clone_from(&run));
        Ok(())
    });
    if let Err(why) = stored.await {
        tracing::info!(run = run.number, %why, "could not save scrub progress: will retry");
    }
}

fn has_unheard_nodes(master: &Master) -> bool {
    let reports = master.reports();
    master
        .state()
        .data_nodes
        .values()
        .any(|node| reports.data_node(&node.addr).is_none_or(|it| it.heard_at.is_none()))
}

/// The record of a partition whose replicas can be compared now.
fn comparable(master: &Master, id: PartitionId) -> Result<Arc<DataPartition>, ApiError> {
    let (moment, refuse) = (master.moment(), |why: &str| ApiError::internal(why.to_owned()));
    let dp =
        moment.state.data_partitions.get(&id).filter(|dp| !dp.is_discard && !dp.hosts.is_empty());
    let dp = dp.ok_or_else(|| refuse("it is deleted or discarded"))?;
    if moment
        .state
        .moves
        .get(&(PartitionKind::Data, id))
        .is_some_and(|mv| mv.phase != crate::model::Phase::Waiting)
    {
        return Err(refuse("a replica is being moved"));
    }
    let live = master.live();
    let down = lives(&moment.view(&live.reports), &**dp).find(|(_, life)| *life != Life::Live);
    down.map_or(Ok(dp.clone()), |(host, _)| Err(refuse(&format!("the replica on {host} is down"))))
}

/// Compares a partition from an extent on. Returns the extent to go on with, if any is left.
async fn step(
    master: &Master,
    run: &mut ScrubRun,
    id: PartitionId,
    from: u64,
) -> Result<Option<u64>, ApiError> {
    if from == 0 && master.state().damage.contains_key(&id) {
        findings::try_to_confirm(master, id, Vec::new()).await;
    }
    let dp = comparable(master, id)?;
    let examiner = Examiner { replicas: Replicas { master, id }, dp: &dp };
    let lists = examiner.lists().await?;
    let (mut to_read, mut bytes, mut next) = (Vec::new(), 0, None);
    for (extent, listed) in
        lists.range(from..).filter(|(_, listed)| run.deep || listed.crcs_differ())
    {
        if bytes >= STEP_BYTES {
            next = Some(*extent);
            break;
        }
        bytes += listed.common().bytes();
        to_read.push((*extent, listed));
    }
    let mut found = examiner.read(&to_read, &mut run.bytes_read).await?;
    if from == 0 {
        let uneven = examiner.uneven(lists.iter());
        let is_absent =
            |it: &crate::model::Finding| it.offset == 0 && !Extent::SHARED.contains(&it.extent);
        let (absent, short): (Vec<_>, Vec<_>) =
            examiner.still_missing(&uneven).await?.into_iter().partition(is_absent);
        found.extend(absent);
        findings::suspect_short(
            master,
            id,
            uneven.into_iter().filter(|(id, _)| short.iter().any(|it| it.extent == *id)).collect(),
        );
    }
    let was_read = |extent: u64, kind| {
        kind == FindingKind::Differs && to_read.iter().any(|(id, _)| *id == extent)
    };
    findings::record(master, &dp, found, |old| was_read(old.extent, old.kind), run.repair).await?;
    Ok(next)
}

//! Freezes empty meta partitions and deletes frozen ones.
//!
//! The records say what is frozen, and tasks are memory: a new leader goes on with the freezing.
//! Unlike v3.5.3, a partition is deleted only when every replica that is up has confirmed its
//! backup. A node that is down deletes its replica when it is back.

use crate::env::Mono;
use crate::ids::{PartitionId, Term, VolumeId};
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::model::{Freeze, Leftover, MetaPartition, PartitionKind, PartitionStatus};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::partition::leader;
use crate::plan::moves::gate::{Permit, permit_cleaning};
use crate::plan::volumes::empty_partitions::{Frozen, Uploads, judge, to_freeze};
use crate::view::meta_partition::CleanTask;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::reply::ApiError;
use crate::wire::request::{
    FreezeMetaPartitionRequest, ListMultipartsRequest, MetaPartitionRequest,
};
use crate::wire::task::Subject;
use crate::{go, limits};
use futures::future::join_all;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Tasks by the name of their volume.
pub type Cleanings = BTreeMap<String, Cleaning>;

/// What is being done with the empty partitions of a volume.
#[derive(Clone, Debug)]
pub struct Cleaning {
    volume: VolumeId,
    stage: Stage,
    /// Work on it is under way.
    busy: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Clients have time to notice that the partitions are read-only.
    Freezing {
        due: Mono,
    },
    FreezeDone {
        at: Mono,
    },
    BackingUp,
    BackupDone {
        at: Mono,
    },
}

impl Stage {
    fn text(self) -> &'static str {
        match self {
            Stage::Freezing { .. } => "freezing",
            Stage::FreezeDone { .. } => "freezeDone",
            Stage::BackingUp => "backuping",
            Stage::BackupDone { .. } => "backupDone",
        }
    }

    fn ended(self) -> Option<Mono> {
        match self {
            Stage::FreezeDone { at } | Stage::BackupDone { at } => Some(at),
            Stage::Freezing { .. } | Stage::BackingUp => None,
        }
    }
}

/// The outcome of the work on one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Settled,
    Again,
}

/// Marks the empty meta partitions of a volume, all but `keep`, to be frozen in ten minutes.
///
/// # Errors
/// There are too few, a task of the volume is under way, or nothing could be committed.
pub async fn freeze_empty(
    master: &Master,
    actor: &str,
    (volume, name): (VolumeId, &str),
    keep: usize,
) -> Result<(), ApiError> {
    let moment = master.moment();
    let ids = to_freeze(&moment.view(&master.live().reports), volume, keep)?;
    no_task_runs(master, name)?;
    master
        .commit(actor, |_, txn| {
            for id in &ids {
                if let Some(mp) = txn.meta_partition(*id).filter(|mp| mp.freeze == Freeze::NONE) {
                    let status = if mp.status == PartitionStatus::READ_WRITE {
                        PartitionStatus::READ_ONLY
                    } else {
                        mp.status
                    };
                    txn.put(MetaPartition {
                        freeze: Freeze::FREEZING,
                        status,
                        ..MetaPartition::clone(&mp)
                    });
                }
            }
            Ok(())
        })
        .await?;
    let due = master.env.now() + limits::freeze_after();
    master
        .live()
        .cleanings
        .insert(name.to_owned(), Cleaning { volume, stage: Stage::Freezing { due }, busy: false });
    Ok(())
}

/// Begins to clean the frozen meta partitions of a volume.
///
/// # Errors
/// A task of the volume is under way.
pub fn clean_empty(master: &Arc<Master>, (volume, name): (VolumeId, &str)) -> Result<(), ApiError> {
    no_task_runs(master, name)?;
    master
        .live()
        .cleanings
        .insert(name.to_owned(), Cleaning { volume, stage: Stage::BackingUp, busy: false });
    if let Some(term) = master.ready_term() {
        let (cleaning, name) = (master.clone(), name.to_owned());
        drop(master.env.spawn("clean meta partitions", async move {
            work_on_cleaning(&cleaning, &name, term).await
        }));
    }
    Ok(())
}

fn no_task_runs(master: &Master, name: &str) -> Result<(), ApiError> {
    match master.live().cleanings.get(name).filter(|task| task.stage.ended().is_none()) {
        Some(task) => Err(ApiError::internal(format!(
            "The clean task for volume({name}) is {}",
            task.stage.text()
        ))),
        None => Ok(()),
    }
}

/// The task of a volume.
///
/// # Errors
/// There is none, or the volume is gone.
pub fn clean_task(master: &Master, name: &str) -> Result<CleanTask, ApiError> {
    let state = master.state();
    let live = master.live();
    let task = live
        .cleanings
        .get(name)
        .ok_or_else(|| ApiError::param(format!("Can't find task for volume({name})")))?;
    let volume = state.volume_by_name(name).ok_or_else(|| ApiError::internal("vol not exists"))?;
    if volume.is_deleted() {
        return Err(ApiError::internal(format!(
            "volume({name}) is deleted before cleaned empty meta partitions."
        )));
    }
    Ok(CleanTask::of(&state, volume, task.stage.text()))
}

/// The tasks of all volumes that are there.
pub fn clean_tasks(master: &Master) -> Vec<CleanTask> {
    let names: Vec<String> = master.live().cleanings.keys().cloned().collect();
    names.iter().filter_map(|name| clean_task(master, name).ok()).collect()
}

/// Has every meta node drop its backups of cleaned partitions. Failures are ignored.
pub async fn remove_backups(master: &Master) {
    let state = master.state();
    let asks = state.meta_nodes.values().map(|node| async move {
        if let Err(why) =
            master.call(&node.addr, Opcode::REMOVE_BACKUP_META_PARTITION, Subject::Node, ()).await
        {
            tracing::info!(node = node.addr.as_str(), %why, "meta node failed to delete its backups of empty partitions");
        }
    });
    join_all(asks).await;
}

/// One round over the tasks. Partitions that an earlier leader was to freeze get a task first.
pub(crate) async fn clean_round(master: &Master, term: Term) {
    let state = master.state();
    let due = master.env.now() + limits::freeze_after();
    let names: Vec<String> = {
        let mut live = master.live();
        let now = master.env.now();
        live.cleanings.retain(|_, task| {
            task.stage.ended().is_none_or(|at| now < at + limits::clean_task_kept())
        });
        let freezing = state.meta_partitions.values().filter(|mp| mp.freeze == Freeze::FREEZING);
        for mp in freezing {
            let Some(volume) = state.volumes.get(&mp.vol_id).filter(|volume| !volume.is_deleted())
            else {
                continue;
            };
            let task = live
                .cleanings
                .get(&volume.name)
                .filter(|task| task.volume == volume.id && task.stage.ended().is_none());
            if task.is_none() {
                live.cleanings.insert(
                    volume.name.clone(),
                    Cleaning { volume: volume.id, stage: Stage::Freezing { due }, busy: false },
                );
            }
        }
        live.cleanings.keys().cloned().collect()
    };
    for name in names {
        work_on_cleaning(master, &name, term).await;
    }
}

/// Does what is due of a task, unless that is under way already.
async fn work_on_cleaning(master: &Master, name: &str, term: Term) {
    let task = {
        let mut live = master.live();
        let now = master.env.now();
        let is_due = |stage: Stage| match stage {
            Stage::Freezing { due } => now >= due,
            stage => stage == Stage::BackingUp,
        };
        let Some(task) =
            live.cleanings.get_mut(name).filter(|task| is_due(task.stage) && !task.busy)
        else {
            return;
        };
        task.busy = true;
        task.clone()
    };
    let wanted = if task.stage == Stage::BackingUp { Freeze::FROZEN } else { Freeze::FREEZING };
    let ids: Vec<PartitionId> = master
        .state()
        .meta_partitions_of_volume(task.volume)
        .filter(|mp| mp.freeze == wanted)
        .map(|mp| mp.partition_id)
        .collect();
    let mut open = false;
    for id in ids {
        let outcome = match still_leads(master, term).await {
            false => Outcome::Again,
            true if wanted == Freeze::FREEZING => freeze_one(master, id).await,
            true => clean_one(master, id).await,
        };
        open |= outcome == Outcome::Again;
    }
    if master.ready_term() != Some(term) {
        return;
    }
    let at = master.env.now();
    if let Some(task) = master.live().cleanings.get_mut(name) {
        task.busy = false;
        task.stage = match task.stage {
            Stage::Freezing { .. } if !open => Stage::FreezeDone { at },
            Stage::BackingUp if !open => Stage::BackupDone { at },
            stage => stage,
        };
    }
    master.cached.refresh_volume(master, task.volume);
}

async fn freeze_one(master: &Master, id: PartitionId) -> Outcome {
    // A frozen partition could not complete them.
    match uploads(master, id).await {
        Uploads::None => {}
        Uploads::Some => return set_freeze(master, id, Freeze::FREEZING, Freeze::NONE).await,
        Uploads::Unknown => return Outcome::Again,
    }
    match ask_to_freeze(master, id, true).await {
        Some(Ok(())) => set_freeze(master, id, Freeze::FREEZING, Freeze::FROZEN).await,
        Some(Err(why @ CallError::Refused { .. })) => {
            tracing::info!(partition = id.0, %why, "failed to freeze a meta partition: its leader refused");
            set_freeze(master, id, Freeze::FREEZING, Freeze::NONE).await
        }
        _ => Outcome::Again,
    }
}

async fn clean_one(master: &Master, id: PartitionId) -> Outcome {
    let moment = master.moment();
    let Some(mp) = moment.state.meta_partitions.get(&id) else { return Outcome::Settled };
    if moment.state.moves.contains_key(&(PartitionKind::Meta, id)) {
        return Outcome::Again;
    }
    let mut judged = judge(&moment.view(&master.reports()), mp);
    if judged == Frozen::Clean {
        // A replica forgets the freeze when its node restarts, and an upload may have begun since.
        let uploads = match ask_to_freeze(master, id, true).await {
            Some(Ok(())) => uploads(master, id).await,
            _ => Uploads::Unknown,
        };
        judged = match permit_cleaning(&master.moment().view(&master.reports()), mp, uploads) {
            Ok(permits) => {
                return match back_up(master, id, permits).await {
                    Some(down) => remove_cleaned(master, mp, &down).await,
                    None => Outcome::Again,
                };
            }
            Err(instead) => instead,
        };
    }
    if judged == Frozen::Thaw && matches!(ask_to_freeze(master, id, false).await, Some(Ok(()))) {
        return set_freeze(master, id, Freeze::FROZEN, Freeze::NONE).await;
    }
    Outcome::Again
}

/// Asks the partition's leader for one multipart upload.
async fn uploads(master: &Master, id: PartitionId) -> Uploads {
    #[derive(Deserialize)]
    struct Listed {
        mps: Option<Vec<IgnoredAny>>,
    }
    if mutant!("uploads do not count") {
        return Uploads::None;
    }
    let state = master.state();
    let (Some(mp), Some(leader)) = (state.meta_partitions.get(&id), leader_of(master, id)) else {
        return Uploads::Unknown;
    };
    let request = ListMultipartsRequest { vol: mp.vol_name.clone(), pid: id, max: 1 };
    let body = go::json::to_vec(&request).expect("a text and numbers");
    let packet = Packet::request(Opcode::LIST_MULTIPARTS, 0, id, body.into());
    let response = master.call_plain(&leader, packet).await.ok();
    match response.and_then(|it| serde_json::from_slice::<Listed>(&it).ok()) {
        Some(Listed { mps: Some(all) }) if !all.is_empty() => Uploads::Some,
        Some(_) => Uploads::None,
        None => Uploads::Unknown,
    }
}

fn leader_of(master: &Master, id: PartitionId) -> Option<Arc<str>> {
    let moment = master.moment();
    leader(&moment.view(&master.reports()), &**moment.state.meta_partitions.get(&id)?)
}

/// Backs up the live replicas. Returns the other hosts; `None` if one failed or few are live.
async fn back_up(master: &Master, id: PartitionId, permits: Vec<Permit>) -> Option<Vec<String>> {
    let (down, up): (Vec<String>, Vec<String>) = {
        let (live, now) = (master.live(), master.env.now());
        let hosts = permits.iter().map(|it| it.node().to_owned());
        hosts.partition(|host| live.is_inactive(PartitionKind::Meta, host, now))
    };
    let asks = up.iter().map(|host| async move {
        let request = MetaPartitionRequest { partition_id: id };
        let done = master.call(host, Opcode::BACKUP_EMPTY_META_PARTITION, Subject::MetaPartition(id), request).await;
        done.map_err(|why| tracing::info!(partition = id.0, host = host.as_str(), %why, "empty meta partition not removed: a node failed to back up its replica")).is_ok()
    });
    let done = join_all(asks).await;
    (done.iter().all(|done| *done) && up.len() > down.len()).then_some(down)
}

async fn remove_cleaned(master: &Master, mp: &MetaPartition, down: &[String]) -> Outcome {
    let (id, since, term) =
        (mp.partition_id, master.env.wall().secs(), master.ready_term().unwrap_or_default());
    let removed = master
        .commit("clean meta partition", |state, txn| {
            let moves = state.moves.contains_key(&(PartitionKind::Meta, id));
            if let Some(now) = txn.meta_partition(id).filter(|now| **now == *mp && !moves) {
                txn.remove(&*now);
                for addr in down.iter().cloned() {
                    let kind = PartitionKind::Meta;
                    txn.put(Leftover {
                        kind,
                        partition: id,
                        addr,
                        volume: mp.vol_id,
                        term,
                        since,
                        ..Leftover::default()
                    });
                }
                return Ok(true);
            }
            Ok(false)
        })
        .await;
    match removed {
        Ok(true) => {
            tracing::info!(partition = id.0, "empty meta partition removed");
            master.live().reports.forget_meta_partition(id);
            Outcome::Settled
        }
        Ok(false) | Err(_) => Outcome::Again,
    }
}

/// `None`: the partition has no leader.
async fn ask_to_freeze(
    master: &Master,
    id: PartitionId,
    freeze: bool,
) -> Option<Result<(), CallError>> {
    let leader = leader_of(master, id)?;
    let request = FreezeMetaPartitionRequest { partition_id: id, freeze };
    Some(
        master
            .call(&leader, Opcode::FREEZE_EMPTY_META_PARTITION, Subject::MetaPartition(id), request)
            .await
            .map(drop),
    )
}

async fn set_freeze(master: &Master, id: PartitionId, from: Freeze, to: Freeze) -> Outcome {
    let done = master.commit_record("freeze meta partition", |txn| {
        let mp = txn.meta_partition(id).filter(|mp| mp.freeze == from)?;
        let status = if to == Freeze::NONE { PartitionStatus::READ_WRITE } else { mp.status };
        Some(MetaPartition { freeze: to, status, ..MetaPartition::clone(&mp) })
    });
    match done.await {
        Ok(()) => Outcome::Settled,
        Err(_) => Outcome::Again,
    }
}

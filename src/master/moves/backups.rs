//! Records the backups of removed data replicas, and has them deleted (`plan::integrity::backups`).

use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::nodes::heartbeat::{may_have_set_aside, send_heartbeat_now};
use crate::master::replicas::cleanup::still_leads;
use crate::master::scrub;
use crate::model::{Backups, Key, PartitionKind, Scrub};
use crate::mutants::mutant;
use crate::plan::integrity::backups::{are_all_held, deletable, is_needed, release};
use crate::state::Txn;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::DiskRequest;
use crate::wire::task::Subject;

/// Changes the scrubber's record.
pub(crate) fn edit_scrub(txn: &mut Txn, edit: impl FnOnce(&mut Scrub)) {
    let before = txn.read::<Scrub>(&Key::Scrub.to_string()).unwrap_or_default();
    let mut scrub = Scrub::clone(&before);
    edit(&mut scrub);
    if scrub != *before {
        txn.put(scrub);
    }
}

async fn edit(master: &Master, edit: &(dyn Fn(&mut Backups) + Sync)) -> Result<(), ApiError> {
    master
        .commit("backups of replicas", |_, txn| {
            edit_scrub(txn, |scrub| edit(&mut scrub.backups));
            Ok(())
        })
        .await
}

/// Precedes the request to delete a leftover. Returns whether its backup is still needed, if it is to get one.
pub(super) async fn record(
    master: &Master,
    id: PartitionId,
    addr: &str,
) -> Result<Option<bool>, ApiError> {
    let moment = master.moment();
    let state = &moment.state;
    let left = state.leftovers.get(&(PartitionKind::Data, id, addr.to_owned()));
    let Some(backup) = left.and_then(|it| it.backup.as_ref()) else { return Ok(None) };
    if !is_needed(&moment.view(&master.reports()), backup) {
        return Ok(Some(false));
    }
    let known = state.scrubber().backups.0.get(addr).cloned().unwrap_or_default();
    if known.iter().all(|it| it.is_released) {
        send_heartbeat_now(master, PartitionKind::Data, addr);
    }
    if !known.iter().any(|it| (it.partition, it.since, it.is_released) == (id, backup.since, false))
    {
        edit(master, &|all| all.0.entry(addr.to_owned()).or_default().push(backup.clone())).await?;
    }
    Ok(Some(true))
}

pub(crate) async fn round(master: &Master, term: Term) {
    let may_miss_restarts = {
        let reports = &master.live().reports;
        reports.presumes(master.env.now().0) || reports.lag.is_behind()
    };
    if !master.state().scrubber().backups.0.is_empty()
        && !may_miss_restarts
        && let Err(why) = delete_released(master, term).await
    {
        tracing::info!(%why, "could not release backups of replicas: will retry");
    }
}

async fn delete_released(master: &Master, term: Term) -> Result<(), ApiError> {
    // Every restart that these reports show has to be on record.
    let reports = master.reports();
    scrub::restarts::record(master).await?;
    edit(master, &|all| release(&master.moment().view(&reports), all)).await?;
    if are_all_held(&master.state(), master.env.wall().secs()) {
        return Ok(());
    }
    let deletable = || {
        let state = master.state();
        deletable(&state)
    };
    for place @ (addr, disk) in &deletable() {
        // Mounts may have changed since the backups were recorded.
        let mut there = reports.data_node(addr).into_iter().flat_map(|it| &it.backup_partitions);
        let known = master.state().scrubber().backups.0.get(addr).cloned().unwrap_or_default();
        let is_needed = |id| known.iter().any(|it| it.partition == id && !it.is_released);
        let is_misplaced = there.any(|it| it.disk == *disk && is_needed(it.partition_id))
            && !mutant!("backups stay under their path");
        if is_misplaced || may_have_set_aside(master, addr) {
            continue;
        }
        if !still_leads(master, term).await || !deletable().contains(place) {
            continue;
        }
        let request = DiskRequest { disk_path: disk.clone() };
        match master.call(addr, Opcode::DELETE_BACKUP_DIRECTORIES, Subject::Node, request).await {
            // A node refuses a disk that it has lost. Its own timeout applies again.
            Ok(_) | Err(crate::nodes::CallError::Refused { .. }) => {}
            Err(_) => continue,
        }
        tracing::info!(node = addr, disk, "backups of removed replicas are no longer needed");
        edit(master, &|all| {
            all.0.entry(addr.clone()).or_default().retain(|it| it.disk != *disk || !it.is_released)
        })
        .await?;
    }
    Ok(())
}

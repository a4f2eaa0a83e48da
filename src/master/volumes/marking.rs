//! Marks volumes for deletion, at once or after a delay, and removes such marks.
//!
//! The mark and its effect on the volume's users are one transaction.

use crate::env::Mono;
use crate::go::Time;
use crate::ids::VolumeId;
use crate::master::Master;
use crate::master::access::caller::{Standing, caller};
use crate::master::access::users;
use crate::master::replicas::loading::is_empty;
use crate::model::{Volume, VolumeStatus};
use crate::mutants::mutant;
use crate::plan::volumes::volume::{DeletionStep, counts_as_deleted, deletion_step};
use crate::plan::volumes::writes::note_reopening;
use crate::wire::reply::{ApiError, code, errors};
use std::collections::BTreeMap;

/// When the remaining delay of each deletion was last stored, or first seen by this leader.
#[derive(Default)]
pub(crate) struct Delays(BTreeMap<VolumeId, Mono>);

/// Whether a deletion skips the cluster's delay. Unless the configuration says, only that of a volume
/// without files does, so that an S3 bucket can be deleted and created again.
pub(crate) async fn deletes_at_once(master: &Master, volume: VolumeId) -> bool {
    let is_tolerated = caller().is_some_and(|it| it.standing == Standing::Tolerated);
    match master.config.enable_direct_delete_volume {
        Some(false) => false,
        Some(true) if !is_tolerated => true,
        _ => is_empty(master, volume).await || mutant!("a volume with files goes at once"),
    }
}

const NANOS_PER_HOUR: i64 = 3_600_000_000_000;
const SECS_PER_HOUR: i64 = 3_600;

/// Marks a volume for deletion and takes it from its users. `is_key` tests a key for an owner.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`], [`errors::VOL_AUTH_KEY_NOT_MATCH`]; [`errors::HAVE_NO_POLICY`] for
/// one that is marked already.
pub async fn mark_volume_deleted(
    master: &Master,
    actor: &str,
    name: &str,
    is_key: impl Fn(&str) -> bool + Sync,
) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let volume = txn.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?;
            if !is_key(&volume.owner) {
                return Err(errors::VOL_AUTH_KEY_NOT_MATCH);
            }
            match users::drop_volume(txn, name) {
                // A volume without users can be deleted too.
                Err(fault) if fault == errors::HAVE_NO_POLICY && !volume.is_deleted() => {}
                dropped => dropped?,
            }
            txn.put(Volume { status: VolumeStatus::MARK_DELETE, ..(*volume).clone() });
            Ok(())
        })
        .await
}

/// Marks a volume for deletion after the cluster's delay; until then it cannot be written.
/// `auth_key` is kept with the volume.
///
/// # Errors
/// As [`mark_volume_deleted`]; code 8 for a volume that is marked already.
pub async fn delete_volume_later(
    master: &Master,
    actor: &str,
    name: &str,
    auth_key: &str,
    is_key: impl Fn(&str) -> bool + Sync,
) -> Result<(), ApiError> {
    let now = master.env.wall().0;
    master
        .commit(actor, |state, txn| {
            let volume = txn.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?;
            if volume.is_deleted() {
                return Err(ApiError::new(
                    code::VOL_HAS_DELETED,
                    "vol has been mark delete, repeated deletions are not allowed",
                ));
            }
            if !is_key(&volume.owner) {
                return Err(errors::VOL_AUTH_KEY_NOT_MATCH);
            }
            let hours = state.settings.deletion_delay_hours();
            let delay = hours.saturating_mul(NANOS_PER_HOUR);
            txn.put(Volume {
                status: VolumeStatus::MARK_DELETE,
                forbidden: true,
                deletion_remaining_secs: Some(hours.saturating_mul(SECS_PER_HOUR)),
                auth_key: auth_key.to_owned(),
                delete_exec_time: Time::from_unix_nanos(now.saturating_add(delay)),
                ..(*volume).clone()
            });
            Ok(())
        })
        .await
}

/// Takes the mark of a delayed deletion back.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`], [`errors::VOL_AUTH_KEY_NOT_MATCH`]; code 9 when no deletion waits.
pub async fn undelete_volume(
    master: &Master,
    actor: &str,
    name: &str,
    is_key: impl Fn(&str) -> bool + Sync,
) -> Result<(), ApiError> {
    let now = master.env.wall().secs();
    master
        .commit(actor, |state, txn| {
            let volume = txn.volume_by_name(name).ok_or(errors::VOL_NOT_EXISTS)?;
            if !volume.waits_for_deletion() || counts_as_deleted(&volume, now) {
                let text = format!("vol[{name}] was not previously deleted or already deleted");
                return Err(ApiError::new(code::VOL_NOT_DELETE, text));
            }
            if !is_key(&volume.owner) {
                return Err(errors::VOL_AUTH_KEY_NOT_MATCH);
            }
            let mut undeleted = Volume {
                status: VolumeStatus::NORMAL,
                forbidden: false,
                auth_key: String::new(),
                delete_exec_time: Time::ZERO,
                deletion_remaining_secs: None,
                ..(*volume).clone()
            };
            let moment = master.moment_of(state);
            note_reopening(&moment.view(&master.live().reports), &volume, &mut undeleted);
            txn.put(undeleted);
            Ok(())
        })
        .await
}

/// Takes volumes whose deletion delay has passed from their users, so that they can be deleted.
/// For the others it records now and then how much of the delay is left.
pub(crate) async fn release_due_deletions(master: &Master) {
    let (state, now, wall) = (master.state(), master.env.now(), master.env.wall().secs());
    let delay = state.settings.deletion_delay_hours().saturating_mul(SECS_PER_HOUR);
    master
        .live()
        .delays
        .0
        .retain(|id, _| state.volumes.get(id).is_some_and(|volume| volume.waits_for_deletion()));
    for volume in state.volumes.values().filter(|volume| volume.waits_for_deletion()) {
        let since = *master.live().delays.0.entry(volume.id).or_insert(now);
        let Some(step) = deletion_step(volume, wall, delay, now.since(since)) else { continue };
        let done = master.commit_record("delayed deletion", |txn| {
            let volume = txn.volume(volume.id).filter(|volume| volume.waits_for_deletion())?;
            if let DeletionStep::Remember(left) = step {
                return Some(Volume { deletion_remaining_secs: Some(left), ..(*volume).clone() });
            }
            users::drop_volume_if_used(txn, &volume.name);
            Some(Volume { forbidden: false, deletion_remaining_secs: None, ..(*volume).clone() })
        });
        match done.await {
            Ok(()) => drop(master.live().delays.0.insert(volume.id, now)),
            Err(why) => {
                tracing::warn!(volume = volume.id.0, %why, "progress of a delayed deletion not recorded: will retry")
            }
        }
    }
}

//! Directory quotas: limits on the files and bytes below directories.

use crate::features::quotas::rules::{Clash, clash};
use crate::master::Master;
use crate::master::volumes::usage_limits::record_limits;
use crate::model::{Counter, Key, Quota, QuotaPath};
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;

/// The limits of a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaMaximum {
    pub files: u64,
    pub bytes: u64,
}

/// Puts directories of a volume under a new quota and returns its id.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`]; code 1 when the volume has quotas switched off or too many, or a
/// directory is under one already.
pub async fn create(
    master: &Master,
    actor: &str,
    volume: &str,
    paths: Vec<QuotaPath>,
    maximum: QuotaMaximum,
) -> Result<u32, ApiError> {
    let now = master.env.wall().secs();
    master
        .commit(actor, |state, txn| {
            let record = txn.volume_by_name(volume).ok_or(errors::VOL_NOT_EXISTS)?;
            if !record.enable_quota {
                return Err(switched_off(volume));
            }
            let most = master.config.quotas_per_volume_max;
            if state.quotas_of_volume(record.id).count() as u64 >= most {
                let text = format!("the number of quota has reached the upper limit {most}");
                return Err(ApiError::internal(text)
                    .more("the limit is maxQuotaNumPerVol in the master configuration"));
            }
            for quota in state.quotas_of_volume(record.id) {
                if let Some(found) = clash(&quota.paths, &paths) {
                    return Err(ApiError::internal(match found {
                        Clash::Same(path) => {
                            format!("path [{path}] is the same as quotaId [{}]", quota.quota_id)
                        }
                        Clash::Nested(path, other) => {
                            format!("Nested directories found: {path} and {other}")
                        }
                    }));
                }
            }
            // New quotas move this counter: two at once conflict, and are checked again.
            let id = u32::try_from(txn.alloc(Counter::Quota))
                .map_err(|_| ApiError::internal("quota IDs are exhausted"))?;
            txn.put(Quota {
                volume: record.id,
                vol_name: volume.to_owned(),
                quota_id: id,
                create_time: now,
                paths: paths.clone().into(),
                max_files: maximum.files,
                max_bytes: maximum.bytes,
                ..Quota::default()
            });
            Ok(id)
        })
        .await
}

/// Changes the limits of a quota.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`]; code 1 when the volume has quotas switched off or no such quota.
pub async fn update(
    master: &Master,
    actor: &str,
    volume: &str,
    id: u32,
    maximum: QuotaMaximum,
) -> Result<(), ApiError> {
    change(master, actor, volume, id, |_| Ok(maximum)).await.map(drop)
}

/// The same with limits that follow from the present ones. Returns them.
pub(super) async fn change(
    master: &Master,
    actor: &str,
    volume: &str,
    id: u32,
    wanted: impl Fn(QuotaMaximum) -> Result<QuotaMaximum, ApiError> + Sync,
) -> Result<QuotaMaximum, ApiError> {
    let (volume, maximum) = master
        .commit(actor, |_, txn| {
            let record = txn.volume_by_name(volume).ok_or(errors::VOL_NOT_EXISTS)?;
            if !record.enable_quota {
                return Err(switched_off(volume));
            }
            let quota: Arc<Quota> =
                txn.read(&Key::Quota(record.id, id).to_string()).ok_or_else(no_quota)?;
            let maximum = wanted(QuotaMaximum { files: quota.max_files, bytes: quota.max_bytes })?;
            txn.put(Quota {
                max_files: maximum.files,
                max_bytes: maximum.bytes,
                ..(*quota).clone()
            });
            Ok((record.id, maximum))
        })
        .await?;
    record_limits(master, volume).await.map(|()| maximum)
}

/// Removes a quota.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`]; code 1 when there is no such quota.
pub async fn delete(master: &Master, actor: &str, volume: &str, id: u32) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let record = txn.volume_by_name(volume).ok_or(errors::VOL_NOT_EXISTS)?;
            let key = Key::Quota(record.id, id).to_string();
            txn.read::<Quota>(&key).ok_or_else(no_quota)?;
            txn.delete::<Quota>(&key);
            Ok(())
        })
        .await
}

/// A volume has no quota of that id.
pub fn no_quota() -> ApiError {
    ApiError::internal("quota is not exist.").more("/quota/list lists the volume's quotas")
}

fn switched_off(volume: &str) -> ApiError {
    ApiError::internal(format!("vol {volume} disableQuota."))
        .more("to enable quotas: cfs-master ctl volume set NAME --option enableQuota=true")
}

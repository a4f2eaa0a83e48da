//! Volumes with the field names of v3.5.3's structures.

use super::routes::value;
use crate::api::handlers::look;
use crate::api::routing::request::Ctx;
use crate::model::Volume;
use crate::view::volume::VolStatInfo;
use serde_json::{Value, json};

/// The type `Vol`.
///
/// # Errors
/// The text for the client.
pub fn shown(ctx: &Ctx, record: &Volume) -> Result<Value, String> {
    let (legacy, used) = look(ctx, |cluster| {
        (cluster.rules.legacy_media_type, VolStatInfo::of(cluster, record, false))
    });
    let (mut shown, used) = (value(&record.effective(legacy))?, value(&used)?);
    // In v3.5.3 this member is for a value that clients never report, so it is always 0.
    let interval = std::mem::replace(&mut shown["AccessTimeInterval"], json!(0));
    let more = json!({
        "AccessTimeValidInterval": interval,
        "AuthenticSubItem": {"OSSAccessKey": record.oss_access_key, "OSSSecretKey": record.oss_secret_key},
        "CacheSubItem": {"EbsBlkSize": record.ebs_blk_size},
        "LeaderRetryTimeout": record.leader_retry_time_out,
        "QuotaByClass": shown["QuotaOfClass"],
        "StatByDpMediaType": used["StatByDpMediaType"],
        "StatByStorageClass": used["StatByStorageClass"],
        "StatMigrateStorageClass": used["StatMigrateStorageClass"],
        "VersionMgr": {},
        "VolDeletionSubItem": {
            "DeleteExecTime": shown["DeleteExecTime"],
            "DeleteLockTime": record.delete_lock_time,
            "Forbidden": record.forbidden,
        },
    });
    for (name, value) in more.as_object().into_iter().flatten() {
        shown[name] = value.clone();
    }
    Ok(shown)
}

//! `/vol/update` and the smaller changes of a volume: applies the parameters to the present record
//! and checks the result.
//!
//! Invariant: pure. The caller writes the result in the transaction that read the present record.

use super::shared::{set_attributes, set_transactions, transaction_mask, trash_interval};
use crate::api::routing::params::Params;
use crate::go::number::parse_int;
use crate::limits::GIB;
use crate::model::InPool;
use crate::model::{ClassQuota, StorageClass, Volume, VolumeType};
use crate::plan::volumes::storage_class::{CLASS_NUMBERS, class_name, class_names};
use crate::state::State;
use crate::wire::reply::{ApiError, errors};
use md5::{Digest, Md5};
use std::collections::BTreeSet;

/// Data partitions that a refusal names at most.
const NAMED_PARTITIONS_MAX: usize = 21;

/// The record that a request to update a volume asks for.
///
/// # Errors
/// The text of the first parameter or rule that fails, code 2.
pub fn wanted(p: &Params, state: &State, present: &Volume) -> Result<Volume, ApiError> {
    let mut v = present.clone();
    if let Some(text) = p.optional("description") {
        v.description = text.to_owned();
    }
    if let Some(text) = p.optional("zoneName") {
        v.zone_name = text.to_owned();
    }
    v.cross_zone = p.valid_or("crossZone", v.cross_zone)?;
    v.capacity = p.valid_or("capacity", v.capacity)?;
    v.delete_lock_time = p.valid_or("deleteLockTime", v.delete_lock_time)?;
    v.leader_retry_time_out = p.valid_or("leaderRetryTimeout", v.leader_retry_time_out)?;
    v.enable_posix_acl = p.valid_or("enablePosixAcl", v.enable_posix_acl)?;
    v.enable_transaction =
        transaction_mask(p, v.enable_transaction)?.unwrap_or(v.enable_transaction);
    v.enable_quota = p.valid_or("enableQuota", v.enable_quota)?;
    set_transactions(p, &mut v)?;
    v.tx_op_limit = p.valid_int_or("txOpLimit", v.tx_op_limit)?;
    v.authenticate = p.valid_or("authenticate", v.authenticate)?;
    v.follower_read = p.valid_or("followerRead", v.follower_read)?;
    v.meta_follower_read = p.valid_or("metaFollowerRead", v.meta_follower_read)?;
    v.maximally_read = p.valid_or("maximallyRead", v.maximally_read)?;
    v.direct_read = p.valid_or("directRead", v.direct_read)?;
    v.ignore_tiny_recover = p.valid_or("ignoreTinyRecover", v.ignore_tiny_recover)?;
    v.dp_read_only_when_vol_full =
        p.valid_or("dpReadOnlyWhenVolFull", v.dp_read_only_when_vol_full)?;
    v.trash_interval = trash_interval(p, v.trash_interval)?;
    v.access_time_interval = p.valid_or("accessTimeValidInterval", v.access_time_interval)?;
    v.enable_persist_access_time =
        p.valid_or("enablePersistAccessTime", v.enable_persist_access_time)?;
    v.enable_auto_meta_repair = p.valid_or("autoDpMetaRepair", v.enable_auto_meta_repair)?;
    v.forbid_write_op_of_proto_ver0 =
        p.valid_or("forbidWriteOpOfProtoVersion0", v.forbid_write_op_of_proto_ver0)?;
    match (p.optional("dpSelectorName"), p.optional("dpSelectorParm")) {
        (Some(name), Some(parm)) => {
            (v.dp_selector_name, v.dp_selector_parm) = (name.to_owned(), parm.to_owned())
        }
        (None, None) => {}
        _ => {
            return Err(ApiError::no_key("dpSelectorName or dpSelectorParm")
                .more("specify both or neither"));
        }
    }
    let class = p.valid_or("volStorageClass", v.vol_storage_class.0).map(StorageClass);
    let class = class.map_err(|_| {
        ApiError::param("failed to extract key: volStorageClass").more(CLASS_NUMBERS)
    })?;
    quota_of_class(p, &mut v)?;
    v.vol_storage_class = changed_class(present, class)?;
    if v.vol_storage_class == StorageClass::BLOBSTORE {
        v.follower_read = true;
    }
    if v.allowed_storage_class.contains(&StorageClass::BLOBSTORE) {
        v.ebs_blk_size = p.valid_int_or("ebsBlkSize", v.ebs_blk_size)?;
    }
    replicas(p, state, present, &mut v)?;
    set_attributes(p, &mut v, false)?;
    v.remote_cache_path = outermost(&v.remote_cache_path);
    if present.forbid_write_op_of_proto_ver0
        && !v.forbid_write_op_of_proto_ver0
        && v.allowed_storage_class.len() > 1
    {
        let why = "the volume has several storage classes, which protocol version 0 clients do not support";
        return Err(ApiError::param("can't update forbidWriteOpOfProtoVer0 to false").more(why));
    }
    Ok(v)
}

/// `quotaClass` with `quotaOfStorageClass`, GB.
fn quota_of_class(p: &Params, v: &mut Volume) -> Result<(), ApiError> {
    let class = StorageClass(p.valid_or("quotaClass", 0)?);
    let named = class != StorageClass::UNSPECIFIED;
    if named && !(class.is_replica() && v.allowed_storage_class.contains(&class)) {
        return Err(ApiError::param(format!(
            "quotaClass is not vaild, only support update replica mode, and need in allowd class, now {}",
            class.0
        ))
        .more(format!("the volume's storage classes are {}", class_names(&v.allowed_storage_class))));
    }
    if named && !p.has("quotaOfStorageClass") {
        return Err(ApiError::param(
            "quotaOfStorageClass can't be emtpy when set capacityClass info. ",
        ));
    }
    let quota = p.legal_u64("quotaOfStorageClass")?;
    if quota > v.capacity {
        return Err(ApiError::param(format!(
            "parseVolUpdateReq: quotaOfClass {quota} can't bigger than capacity {}",
            v.capacity
        )));
    }
    if !named && quota != 0 {
        return Err(ApiError::no_key("quotaClass").more("quotaOfStorageClass needs its class"));
    }
    if named {
        // A class that was added later has no entry until its quota is set.
        match v.quota_of_class.iter_mut().find(|limit| limit.storage_class == class) {
            Some(limit) => limit.quota_gb = quota,
            None => v.quota_of_class.push(ClassQuota { quota_gb: quota, ..ClassQuota::of(class) }),
        }
    }
    Ok(())
}

fn changed_class(present: &Volume, class: StorageClass) -> Result<StorageClass, ApiError> {
    let now = present.vol_storage_class;
    if class == now {
        return Ok(class);
    }
    if now == StorageClass::BLOBSTORE {
        return Err(ApiError::param(
            "volume volStorageClass is StorageClass_BlobStore, not allow to change it",
        ));
    }
    let name = class_name(class);
    if now.is_replica() && !class.is_replica() {
        return Err(ApiError::param(format!(
            "volume volStorageClass is replica, not allow to change to: {name}"
        )));
    }
    if !present.allowed_storage_class.contains(&class) {
        let text = format!("requeset volStorageClass({name}) not in volume's allowedStorageClass");
        return Err(ApiError::param(text).more("add the class with /vol/addAllowedStorageClass"));
    }
    Ok(class)
}

/// `replicaNum`: changed by one at a time, and only after every data partition has the present or the new
/// number.
fn replicas(p: &Params, state: &State, present: &Volume, v: &mut Volume) -> Result<(), ApiError> {
    let now = i64::from(present.dp_replica_num);
    let count = match p.optional("replicaNum") {
        None => now,
        Some(text) => parse_int(text, 8)
            .map_err(|_| ApiError::bad_key("replicaNum").more("it must be a small integer"))?,
    };
    if count != 0 && count != now {
        let is_raised =
            count == now + 1 && (2..=3).contains(&count) && v.vol_type == VolumeType::HOT;
        if count + 1 != now && !is_raised {
            let text = "replicaNum only need be reduced one replica one time";
            return Err(ApiError::param(text).more(format!(
                "replicaNum is currently {now} and can only change by one, up to 3"
            )));
        }
        if v.vol_type != VolumeType::HOT {
            return Err(ApiError::param(format!(
                "vol type({}) replicaNum cann't be changed",
                v.vol_type.0
            )));
        }
        let others: Vec<String> = state
            .data_partitions_of_volume(v.id)
            .filter(|dp| {
                !([now, count].contains(&dp.replica_num.into()) || (is_raised && dp.is_discard))
            })
            .map(|dp| dp.partition_id.to_string())
            .take(NAMED_PARTITIONS_MAX)
            .collect();
        if !others.is_empty() {
            return Err(ApiError::param(format!(
                "vol have dataPartitions[[{}]] with inconsistent dataPartitions cnt to volume's ",
                others.join(" ")
            ))
            .more(format!("wait until each data partition has {now} replicas")));
        }
        let nodes = possible_hosts(state, v);
        if is_raised && nodes < count as usize {
            return Err(ApiError::param(format!(
                "{count} replicas need {count} data nodes, and the volume can use {nodes}"
            ))
            .more("add data nodes first"));
        }
        v.removes_replicas = !is_raised;
    }
    let wrong = if v.vol_type == VolumeType::HOT {
        count == 0 || (count < 3 && !v.follower_read)
    } else {
        (count == 0 && now != 0) || !v.follower_read
    };
    if wrong {
        let to_zero = count == 0 && (v.vol_type == VolumeType::HOT || now != 0);
        let why = if to_zero {
            "replicaNum cannot be set to 0"
        } else {
            "the volume needs followerRead=true"
        };
        return Err(ApiError::param("replica or follower read status error").more(why));
    }
    v.dp_replica_num = u8::try_from(count).map_err(|_| ApiError::bad_key("replicaNum"))?;
    Ok(())
}

/// The data nodes that may ever hold replicas of one partition, by the volume's zones and media. Those
/// that are down count: they may return.
fn possible_hosts(state: &State, volume: &Volume) -> usize {
    let legacy = state.settings.legacy_data_media_type;
    let zones: Vec<&str> = volume.zone_name.split(',').filter(|it| !it.is_empty()).collect();
    let partitions = state.data_partitions_of_volume(volume.id);
    let media: BTreeSet<_> = partitions.map(|it| it.pool(legacy).media()).collect();
    let usable = state.data_nodes.values().filter(|it| {
        !it.to_be_offline
            && (volume.cross_zone || zones.is_empty() || zones.contains(&it.effective_zone_name()))
    });
    let usable: Vec<_> = usable.collect();
    let of_media = |media| usable.iter().filter(|it| it.pool(legacy).media() == media).count();
    media.into_iter().map(of_media).min().unwrap_or(usable.len())
}

/// The paths of a comma list, shortest first, without those inside another one.
fn outermost(list: &str) -> String {
    let mut paths: Vec<&str> = list.split(',').collect();
    paths.sort_by_key(|path| path.len());
    if paths.contains(&"/") {
        return "/".into();
    }
    let mut kept: Vec<&str> = Vec::new();
    for path in paths {
        let inside = |outer: &&str| {
            path.strip_prefix(*outer).is_some_and(|rest| {
                rest.is_empty() || rest.starts_with('/') || outer.ends_with('/')
            })
        };
        if !kept.iter().any(inside) {
            kept.push(path);
        }
    }
    kept.join(",")
}

/// The key of an owner's volumes: the MD5 of its name in hexadecimal digits.
pub fn auth_key(owner: &str) -> String {
    crate::go::text::hex(&Md5::digest(owner.as_bytes()))
}

/// Whether `key` is that of the owner, in either case.
pub fn is_auth_key(key: &str, owner: &str) -> bool {
    key.eq_ignore_ascii_case(&auth_key(owner))
}

/// The refusal of a wrong key. It does not name the owner: the key is made from that name.
pub fn wrong_key(volume: &str, key: &str) -> ApiError {
    let why = if key.is_empty() { "authKey is missing" } else { "authKey is wrong" };
    errors::VOL_AUTH_KEY_NOT_MATCH.more(format!(
        "volume {volume:?} exists, but {why}: it must be the MD5 hash of the owner's name, in hexadecimal"
    ))
}

/// Whether `capacity` GB have room for the `used` bytes and one percent more. 0 would limit nothing.
fn has_room(capacity: u64, used: u64) -> bool {
    capacity > 0 && capacity as f64 * GIB as f64 >= used as f64 * 1.01
}

/// The smallest capacity that a volume with so many bytes can get, GB.
pub fn least_capacity(used: u64) -> u64 {
    let near = (used as f64 * 1.01 / GIB as f64) as u64;
    (near.saturating_sub(1).max(1)..).find(|capacity| has_room(*capacity, used)).unwrap_or(u64::MAX)
}

/// The checks of every change with an `authKey`, in the order of v3.5.3: the volume is not deleted,
/// the key, room for the `used` bytes, the zones. Returns the record with its checked zone.
///
/// # Errors
/// Code 34 for the key; otherwise code 1 with the text of v3.5.3.
pub fn check(
    cluster: &str,
    present: &Volume,
    mut wanted: Volume,
    auth_key: &str,
    used: u64,
    zone: impl FnOnce(&Volume) -> Result<String, ApiError>,
) -> Result<Volume, ApiError> {
    let refused = |why: &ApiError| refused(cluster, &present.name, why);
    if present.is_deleted() {
        let way_out = if present.waits_for_deletion() {
            "; to cancel the deletion: cfs-master ctl volume delete NAME --undo"
        } else {
            ""
        };
        return Err(refused(
            &errors::VOL_NOT_EXISTS
                .more(format!("volume {:?} is being deleted{way_out}", present.name)),
        ));
    }
    if !is_auth_key(auth_key, &present.owner) {
        return Err(wrong_key(&present.name, auth_key));
    }
    if wanted.capacity != present.capacity && !has_room(wanted.capacity, used) {
        let text = format!(
            "capacity[{}] has to be 1 percent larger than the used space[{}]",
            wanted.capacity,
            used / GIB
        );
        return Err(refused(&ApiError::internal(text).more(format!(
            "the volume needs a capacity of at least {} GB",
            least_capacity(used)
        ))));
    }
    wanted.zone_name = zone(&wanted).map_err(|e| refused(&e))?;
    Ok(wanted)
}

/// A refusal of the operation in the words of v3.5.3.
pub fn refused(cluster: &str, name: &str, why: &ApiError) -> ApiError {
    ApiError::internal(format!("action[updateVol], clusterID[{cluster}] name:{name}, err:{why} "))
        .more_of(why)
}

/// The record with one more allowed class.
///
/// # Errors
/// Code 2 with the text of the rule that fails.
pub fn with_class(
    present: &Volume,
    class: StorageClass,
    block_size: u32,
) -> Result<Volume, ApiError> {
    if present.allowed_storage_class.contains(&class) {
        return Err(ApiError::param(format!(
            "storageClass({}) already in vol allowedStorageClass({})",
            class.0,
            crate::go::text::list(present.allowed_storage_class.iter().map(|c| c.0))
        )));
    }
    let mut all = present.allowed_storage_class.clone();
    all.push(class);
    if all.contains(&StorageClass::BLOBSTORE) && all.iter().any(|c| c.is_replica()) {
        return Err(
            ApiError::param("vol not support both replica and blobstore").more(CLASS_NUMBERS)
        );
    }
    if present.vol_storage_class == StorageClass::BLOBSTORE {
        return Err(ApiError::param(
            "volStorageClass is BlobStore, can not add allowedStorageClass",
        ));
    }
    all.sort();
    let mut v = Volume { allowed_storage_class: all, ..present.clone() };
    if class == StorageClass::BLOBSTORE && block_size > 0 {
        v.ebs_blk_size = i64::from(block_size);
    }
    Ok(v)
}

/// Whether a number names a class that can be added.
///
/// # Errors
/// Code 2.
pub fn addable(class: u32) -> Result<StorageClass, ApiError> {
    let class = StorageClass(class);
    if class.is_replica() || class == StorageClass::BLOBSTORE {
        Ok(class)
    } else {
        Err(ApiError::param(format!("invalid storageClass({})", class.0)).more(CLASS_NUMBERS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::VolumeId;
    use crate::model::VolumeStatus;

    #[test]
    fn the_key_of_a_volume_is_the_md5_of_its_owner() {
        assert!(is_auth_key("4ef5ba0c918c537fadba2ada54e3dd68", "owner1"));
        assert!(is_auth_key("4EF5BA0C918C537FADBA2ADA54E3DD68", "owner1"));
        assert!(is_auth_key("4EF5ba0c918c537fadba2ada54e3dd68", "owner1"));
        assert!(!is_auth_key("4ef5ba0c918c537fadba2ada54e3dd69", "owner1"));
        assert!(!is_auth_key("", "owner1"));
    }

    fn changed(present: &Volume, capacity: u64, key: &str, used: u64) -> Result<Volume, ApiError> {
        check("c", present, Volume { capacity, ..present.clone() }, key, used, |volume| {
            Ok(volume.zone_name.clone())
        })
    }

    #[test]
    fn a_refused_capacity_comes_with_the_smallest_that_is_not() {
        const KEY: &str = "4ef5ba0c918c537fadba2ada54e3dd68";
        let present = Volume {
            capacity: 300,
            ..Volume::new(VolumeId(1), "vol1", "owner1", 0, StorageClass::REPLICA_SSD)
        };
        for (used, least) in
            [(0, 1), (1, 1), (GIB, 2), (99 * GIB, 100), (100 * GIB, 101), (100 * GIB + 1, 102)]
        {
            assert_eq!(least_capacity(used), least, "{used}");
            assert!(changed(&present, least, KEY, used).is_ok());
            if least > 1 {
                let refused = changed(&present, least - 1, KEY, used).unwrap_err();
                assert!(
                    refused.text().ends_with(&format!(
                        "]; the volume needs a capacity of at least {least} GB"
                    )),
                    "{}",
                    refused.text()
                );
            }
        }
    }

    #[test]
    fn a_wrong_key_is_told_from_a_missing_one_and_from_a_deleted_volume() {
        let present = Volume::new(VolumeId(1), "vol1", "owner1", 0, StorageClass::REPLICA_SSD);
        let refused = |present: &Volume, key| changed(present, 1, key, 0).unwrap_err();
        for (key, why) in [("x", "is wrong"), ("", "is missing")] {
            let refused = refused(&present, key);
            assert_eq!(refused, errors::VOL_AUTH_KEY_NOT_MATCH);
            let text = refused.text();
            assert!(
                text.contains(&format!("; volume \"vol1\" exists, but authKey {why}: "))
                    && !text.contains("owner1"),
                "{text}"
            );
        }
        let deleted = Volume { status: VolumeStatus::MARK_DELETE, ..present };
        assert!(
            refused(&deleted, "x")
                .text()
                .ends_with("err:vol not exists; volume \"vol1\" is being deleted")
        );
    }

    #[test]
    fn cached_paths_inside_others_are_dropped() {
        assert_eq!(outermost("/x/y,/x,/z,/x"), "/x,/z");
        assert_eq!(outermost("/a,/,/b"), "/");
        assert_eq!(outermost("/ab,/a"), "/a,/ab");
    }
}

//! Which storage classes a volume may use.

use crate::cluster::Cluster;
use crate::model::{MediaType, StorageClass, VolumeType};
use crate::placement::{names, zone_exists, zone_media};
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;

/// `EbsBlkSize` of a volume that may use the blobstore, unless the request gives one, bytes.
const BLOB_BLOCK_SIZE: i64 = 8 << 20;

/// What a request to create a volume says of storage classes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// Zones, separated by commas; empty: the cluster.
    pub zone_name: String,
    /// Unspecified: chosen.
    pub class: StorageClass,
    pub allowed: Vec<StorageClass>,
    pub cross_zone: bool,
    /// Bytes; 0: not said.
    pub blob_block_size: i64,
}

/// What the volume gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Classes {
    pub class: StorageClass,
    /// Ascending.
    pub allowed: Vec<StorageClass>,
    pub volume_type: VolumeType,
    pub blob_block_size: i64,
}

/// The classes that the zones of a list have resources for; an empty list is the whole cluster.
pub fn available(cluster: &Cluster<'_>, zone_name: &str) -> BTreeSet<StorageClass> {
    let has_data_nodes = |zone: &str| {
        cluster
            .state
            .node_sets_of_zone(zone)
            .any(|set| cluster.state.data_nodes_of_set(set.id).next().is_some())
    };
    let class = |zone: &str| -> Option<StorageClass> {
        let media: MediaType = zone_media(cluster, zone);
        (media.is_valid() && has_data_nodes(zone)).then(|| media.storage_class())
    };
    let mut classes: BTreeSet<StorageClass> = if zone_name.is_empty() {
        cluster.state.zone_names().filter_map(class).collect()
    } else {
        names(zone_name).filter_map(class).collect()
    };
    if cluster.rules.has_blobstore {
        classes.insert(StorageClass::BLOBSTORE);
    }
    classes
}

/// `cluster`, or the zones that resources are looked for in; part of the texts.
pub fn scope(zone_name: &str) -> String {
    if zone_name.is_empty() { "cluster".to_owned() } else { format!("assigned zones({zone_name})") }
}

/// Name of a class in texts.
pub fn class_name(class: StorageClass) -> String {
    match class {
        StorageClass::UNSPECIFIED => "Unspecified".to_owned(),
        StorageClass::REPLICA_SSD => "ReplicaSSD".to_owned(),
        StorageClass::REPLICA_HDD => "ReplicaHDD".to_owned(),
        StorageClass::BLOBSTORE => "BlobStore".to_owned(),
        StorageClass(other) => format!("InvalidValue({other})"),
    }
}

/// Names of classes in texts; says so when there is none.
pub fn class_names<'a>(classes: impl IntoIterator<Item = &'a StorageClass>) -> String {
    let names: Vec<String> = classes.into_iter().map(|class| class_name(*class)).collect();
    match names.is_empty() {
        true => "none".to_owned(),
        false => names.join(", "),
    }
}

/// What the numbers of classes in requests mean.
pub const CLASS_NUMBERS: &str = "1 is ReplicaSSD, 2 is ReplicaHDD, 3 is BlobStore";

fn is_valid(class: StorageClass) -> bool {
    class.is_replica() || class == StorageClass::BLOBSTORE
}

/// Every zone of a list exists. A comma too many makes an empty name, which does not.
///
/// # Errors
/// Code 2, `assigned zone name not exist: [a b]`.
pub fn zones_exist(cluster: &Cluster<'_>, zone_name: &str) -> Result<(), ApiError> {
    let zones = zone_name.split(',').filter(|_| !zone_name.is_empty());
    let unknown: Vec<&str> = zones.filter(|zone| !zone_exists(cluster, zone)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let comma = if unknown.contains(&"") { "zoneName contains an extra comma" } else { "" };
    Err(ApiError::param(format!("assigned zone name not exist: [{}]", unknown.join(" ")))
        .more(comma))
}

/// The classes of a new volume.
///
/// # Errors
/// Code 2, the texts of v3.5.3, in its order of checks.
pub fn of_new_volume(cluster: &Cluster<'_>, request: &Request) -> Result<Classes, ApiError> {
    zones_exist(cluster, &request.zone_name)?;
    let available = available(cluster, &request.zone_name);
    let scope = scope(&request.zone_name);
    let has = |class: &StorageClass| available.contains(class);
    let class = match request.class {
        StorageClass::UNSPECIFIED => [StorageClass::REPLICA_SSD, StorageClass::REPLICA_HDD].into_iter().find(has).ok_or_else(|| {
            ApiError::param(format!("volStorageClass not specified and {scope} has no resource to auto choose replca storageClass"))
                .more("no data node with SSD or HDD disks is registered there")
        })?,
        class => class,
    };
    if !is_valid(class) {
        return Err(
            ApiError::param(format!("invalid volStorageClass: {}", class.0)).more(CLASS_NUMBERS)
        );
    }
    let lacking = |text: String| {
        ApiError::param(text)
            .more(format!("available storage classes: {}", class_names(&available)))
    };
    if !has(&class) {
        return Err(lacking(format!(
            "{scope} has no resoure to support volStorageClass({})",
            class_name(class)
        )));
    }
    let mut allowed = request.allowed.clone();
    let mut blob_block_size = request.blob_block_size;
    if !allowed.is_empty() {
        let all = || allowed.iter().copied().chain([class]);
        if all().any(StorageClass::is_replica)
            && all().any(|class| class == StorageClass::BLOBSTORE)
        {
            return Err(
                ApiError::param("vol not support both replica and blobstore").more(CLASS_NUMBERS)
            );
        }
        for (at, class) in allowed.iter().enumerate() {
            if !is_valid(*class) {
                return Err(ApiError::param(format!(
                    "allowedStorageClass index({at}) invalid value({})",
                    class.0
                ))
                .more(CLASS_NUMBERS));
            }
            if !has(class) {
                return Err(lacking(format!(
                    "{scope} has no resoure to support allowedStorageClass({})",
                    class_name(*class)
                )));
            }
        }
    }
    if !allowed.contains(&class) {
        allowed.push(class);
    }
    allowed.sort();
    if allowed.contains(&StorageClass::BLOBSTORE) && blob_block_size == 0 {
        blob_block_size = BLOB_BLOCK_SIZE;
    }
    if allowed.iter().filter(|class| class.is_replica()).collect::<BTreeSet<_>>().len() > 1 {
        if !request.cross_zone {
            return Err(ApiError::param(
                "more than one replica storageClass in request allowedStorageClass, but crossZone is false",
            ));
        }
        if cluster.rules.fault_domain {
            return Err(ApiError::param(
                "cluster.FaultDomain is true, can not create vol with req.allowedStorageClass has multi replica storageClass",
            ));
        }
    }
    let volume_type =
        if class == StorageClass::BLOBSTORE { VolumeType::COLD } else { VolumeType::HOT };
    Ok(Classes { class, allowed, volume_type, blob_block_size })
}

#[cfg(test)]
mod tests;

//! Finds the features of CubeFS 3.6 in a store that this master cannot honour.

use crate::model::cubefs::pools::{self, DEFAULT_REGION, MEMORY_STORE};
use serde_json::Value;
use std::collections::BTreeSet;

const POOLS: &str = "custom storage pools";
const REGIONS: &str = "regions";
const ROCKSDB: &str = "metadata in RocksDB";
const LEARNERS: &str = "learners";
const TAGS: &str = "tags";
const TOPOLOGIES: &str = "flash topologies";

/// The kinds of records that have fields for these features.
const KINDS: [&str; 7] = ["#c#", "#zone#", "#dn#", "#mn#", "#vol#", "#dp#", "#mp#"];

/// The features that one record uses.
pub(super) fn used_by(key: &str, value: &[u8]) -> BTreeSet<&'static str> {
    let text = std::str::from_utf8(value).unwrap_or_default();
    let record = || serde_json::from_str::<Value>(text).unwrap_or_default();
    // Spares parsing a million partitions of v3.5.3 twice.
    if key.starts_with("#dp#") && !text.contains("PoolId") && !text.contains("\"tag\"") {
        BTreeSet::new()
    } else if key.starts_with("#sp#") || key.starts_with("storagePool") {
        let id = key.rsplit(['#', '_']).next().and_then(|it| it.parse().ok());
        id.and_then(pools::name).is_none().then_some(POOLS).into_iter().collect()
    } else if key.starts_with("#ft#") {
        // Go masters create these two by themselves.
        let is_custom = !matches!(record()["Name"].as_str(), Some("default" | "idle"));
        is_custom.then_some(TOPOLOGIES).into_iter().collect()
    } else if KINDS.iter().any(|it| key.starts_with(it)) {
        let record = record();
        let objects = record["Peers"].as_array().into_iter().flatten().chain([&record]);
        objects
            .filter_map(Value::as_object)
            .flatten()
            .filter_map(|(name, field)| feature(name, field, &record))
            .collect()
    } else {
        BTreeSet::new()
    }
}

fn feature(name: &str, field: &Value, record: &Value) -> Option<&'static str> {
    let is_region = |it: &Value| is_set(it) && it != DEFAULT_REGION;
    let is_custom = |id: u64| {
        pools::name(id).is_none() || (is_set(&record["MediaType"]) && record["MediaType"] != id)
    };
    let (feature, is_used) = match name {
        "PoolId" | "DefaultPoolId" | "AllowedPools" => {
            (POOLS, pools::ids(field).into_iter().any(is_custom))
        }
        "Region" | "DefaultRegion" | "DefaultMetaRegion" => (REGIONS, is_region(field)),
        "AllowedRegions" => (REGIONS, field.as_array()?.iter().any(is_region)),
        "StoreMode" | "DefaultStoreMode" | "DefaultVolStoreMode" => {
            (ROCKSDB, is_set(field) && field != MEMORY_STORE)
        }
        "type" | "LearnerDstAddr" | "RecoverLearners" | "EnableMpDecommissionByLearner" => {
            (LEARNERS, is_set(field))
        }
        "MpPolicy" => (LEARNERS, is_set(field)),
        "tag" | "Tag" | "DpTag" | "MpTag" | "DefaultDpTag" | "DefaultMpTag" => {
            (TAGS, is_set(field) && field != "null")
        }
        _ => return None,
    };
    is_used.then_some(feature)
}

/// It differs from Go's zero value.
fn is_set(field: &Value) -> bool {
    match field {
        Value::Array(all) => !all.is_empty(),
        Value::Object(all) => !all.is_empty(),
        _ => !(field.is_null() || field == false || field == 0 || field == ""),
    }
}

//! The default storage pools of CubeFS 3.6. A pool's ID is its storage class, so none is stored.
//!
//! A volume record of 3.6 has its own fields for classes, quotas and one renamed flag. They count until this master
//! writes the record, and an export brings them up to date.

use super::codes::{MediaType, StorageClass};
use super::volume::{ClassQuota, Volume};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

/// The pools with the IDs 1 to 3.
pub const NAMES: [&str; 3] = ["defaultSSDPool", "defaultHDDPool", "defaultECPool"];
/// The only region of meta nodes.
pub const DEFAULT_REGION: &str = "default";
/// The only store mode of meta partitions: in memory.
pub const MEMORY_STORE: u8 = 1;

/// `EnableAutoMetaRepair` in v3.5.3.
const RENAMED: &str = "EnableAutoDpMetaRepair";

/// Without a class it is the SSD pool.
pub fn of_class(class: StorageClass) -> u8 {
    match class.0 {
        id @ 2..=3 => id as u8,
        _ => 1,
    }
}

pub fn of_media(media: MediaType) -> u8 {
    of_class(media.storage_class())
}

/// `None`: it is no default pool.
pub fn name(id: u64) -> Option<&'static str> {
    NAMES.get(usize::try_from(id.checked_sub(1)?).ok()?).copied()
}

/// The pools that a stored field names. Go writes a list of them as base64.
pub fn ids(field: &Value) -> Vec<u64> {
    match field {
        Value::String(text) => {
            BASE64_STANDARD.decode(text).unwrap_or_default().into_iter().map(u64::from).collect()
        }
        Value::Array(all) => all.iter().filter_map(Value::as_u64).collect(),
        _ => field.as_u64().filter(|it| *it != 0).into_iter().collect(),
    }
}

fn classes(field: &Value) -> impl Iterator<Item = StorageClass> + use<> {
    ids(field).into_iter().filter(|id| name(*id).is_some()).map(|id| StorageClass(id as u32))
}

impl Volume {
    /// Applies the fields of 3.6 if the `stored` record was last written by it.
    pub(crate) fn read_3_6(mut self, stored: &str) -> Self {
        let repairs = self.extra.get(RENAMED).as_bool();
        let Some(repairs) = repairs.filter(|_| !stored.contains(r#""EnableAutoMetaRepair":"#))
        else {
            return self;
        };
        self.enable_auto_meta_repair = repairs;
        self.vol_storage_class =
            classes(self.extra.get("DefaultPoolId")).next().unwrap_or(self.vol_storage_class);
        for class in
            classes(self.extra.get("AllowedPools")).chain(classes(self.extra.get("DefaultPoolId")))
        {
            if !self.allowed_storage_class.contains(&class) {
                self.allowed_storage_class.push(class);
            }
        }
        for quota in self.extra.get("QuotaOfPool").as_array().into_iter().flatten() {
            if let Some((class, quota_gb)) =
                classes(&quota["PoolId"]).next().zip(quota["QuotaGB"].as_u64())
            {
                self.quota_of_class.retain(|it| it.storage_class != class);
                self.quota_of_class.push(ClassQuota { quota_gb, ..ClassQuota::of(class) });
            }
        }
        self
    }

    /// The record for Go masters of both releases; `None` if 3.6 never wrote it.
    pub fn for_3_6(mut self) -> Option<Self> {
        if self.extra.get(RENAMED).is_null() {
            return None;
        }
        self.extra.keep(RENAMED.into(), self.enable_auto_meta_repair.into());
        // Without these fields, 3.6 derives them. Custom pools, which older releases imported, stay as they are.
        let pools = ["DefaultPoolId", "AllowedPools"].map(|it| ids(self.extra.get(it))).concat();
        if !pools.is_empty()
            && pools
                .into_iter()
                .chain([self.vol_storage_class.0.into()])
                .all(|id| name(id).is_some())
        {
            let allowed: Vec<u8> =
                self.allowed_storage_class.iter().copied().map(of_class).collect();
            let quota = |it: &ClassQuota| json!({"PoolId": of_class(it.storage_class), "StorageClass": it.storage_class, "QuotaGB": it.quota_gb});
            self.extra.keep("DefaultPoolId".into(), of_class(self.vol_storage_class).into());
            self.extra.keep("AllowedPools".into(), BASE64_STANDARD.encode(allowed).into());
            self.extra.keep("QuotaOfPool".into(), self.quota_of_class.iter().map(quota).collect());
        }
        Some(self)
    }
}

//! Storage pools as the programs of CubeFS 3.6 read them.

use crate::go::List;
use crate::model::cubefs::pools;
use crate::model::{MediaType, StorageClass};
use crate::wire::report::StatOfStorageClass;
use serde::{Deserialize, Serialize};

/// The entry in a volume's `pools`. Times and status are left out: 3.6 has them as text in some commits and as numbers
/// in others, and one wrong type stops every mount.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Pool {
    pub id: u8,
    pub name: &'static str,
    pub storage_class: u8,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ec_addr: String,
}

impl Pool {
    pub fn of(class: StorageClass, blobstore_addr: &str) -> Self {
        let id = pools::of_class(class);
        let ec_addr = if class == StorageClass::BLOBSTORE { blobstore_addr } else { "" };
        Self {
            id,
            name: pools::name(id.into()).unwrap_or_default(),
            storage_class: id,
            ec_addr: ec_addr.into(),
        }
    }
}

/// The reply of `/admin/pool/get`. Times are Unix seconds.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PoolInfo {
    #[serde(flatten)]
    pub pool: Pool,
    pub create_time: i64,
    pub update_time: i64,
    /// 1: available.
    pub status: u8,
}

/// The pool of a data node or zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct InPool {
    pub pool_id: u8,
    pub pool_name: &'static str,
}

impl InPool {
    pub fn of(media: MediaType) -> Self {
        let Pool { id, name, .. } = Pool::of(media.storage_class(), "");
        Self { pool_id: id, pool_name: name }
    }
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct PoolStat {
    pub pool_id: u8,
    #[serde(flatten)]
    pub stat: StatOfStorageClass,
}

/// The same statistics by pool.
pub fn stats(by_class: &[StatOfStorageClass]) -> List<PoolStat> {
    let known = by_class.iter().filter(|it| pools::name(it.storage_class.into()).is_some());
    known.map(|it| PoolStat { pool_id: it.storage_class as u8, stat: *it }).collect()
}

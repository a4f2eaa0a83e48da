//! Nodes and clients of CubeFS 3.6, modelled on its source; no real one was available. As in Go, a missing field is zero,
//! and one of the wrong type or range spoils the whole reply.

use super::fleet::{Fleet, Kind};
use super::http;
use crate::env::Env;
use crate::go::{List, json};
use crate::wire::opcode::Opcode;
use ::http::Method;
use bytes::Bytes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

pub(super) const USER_AGENT: (&str, &str) = ("User-Agent", "cubefs-sdk/v3.6.0 (commit fake)");
const BLOBSTORE: u8 = 3;

/// Some commits have times and status as numbers, others as text.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[allow(dead_code, reason = "fields are declared for their types")]
struct Pool<T: Default> {
    id: u8,
    name: String,
    storage_class: u8,
    c_id: i64,
    ec_addr: String,
    create_time: T,
    update_time: T,
    status: T,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[allow(dead_code, reason = "fields are declared for their types")]
struct Volume<T: Default> {
    default_pool_id: u8,
    #[serde(rename = "pools")]
    pools: BTreeMap<String, Pool<T>>,
    dp_cnt_by_pool_id: BTreeMap<String, i64>,
    rw_dp_cnt_by_pool_id: BTreeMap<String, i64>,
    quota_of_pool: List<InPool>,
    default_store_mode: u8,
    default_region: String,
    allowed_regions: List<String>,
}

/// A data partition, or statistics.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct InPool {
    pool_id: u8,
    media_type: u32,
}

/// The new fields of the other replies that a mount reads.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Fields {
    follower_read_lease_time: u64,
    default_pool_id: u8,
    default_meta_region: String,
    region: String,
    data_partitions: List<InPool>,
    stat_by_class: List<InPool>,
    stat_by_pool: List<InPool>,
}

#[derive(Deserialize)]
struct Envelope {
    code: i64,
    data: Box<RawValue>,
}

fn decoded<T: DeserializeOwned>(data: &str) -> Result<T, String> {
    json::from_str(data).map_err(|why| format!("cannot unmarshal a reply: {why}"))
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| otherwise.to_owned())
}

fn volume(data: &str) -> Result<Volume<i64>, String> {
    let it: Volume<i64> = decoded::<Volume<String>>(data).and_then(|_| decoded(data))?;
    let mut keys =
        it.pools.keys().chain(it.dp_cnt_by_pool_id.keys()).chain(it.rw_dp_cnt_by_pool_id.keys());
    require(keys.all(|it| it.parse::<u8>().is_ok()), "cannot unmarshal a pool ID")?;
    require(it.default_pool_id > 0, "inodes get pool 0, and cannot be decoded")?;
    require(
        it.pools.contains_key(&it.default_pool_id.to_string()),
        "the volume lacks its default pool",
    )?;
    Ok(it)
}

pub(super) fn check_task(opcode: Opcode, request: &Value) -> Result<(), String> {
    match opcode {
        Opcode::CREATE_META_PARTITION => require(request["StoreMode"] == 1, "no valid store mode"),
        Opcode::DATA_NODE_HEARTBEAT => {
            let limits =
                ["QosIopsReadLimit", "QosIopsWriteLimit", "QosFlowReadLimit", "QosFlowWriteLimit"];
            let mut set = limits.iter().filter_map(|it| request[it].as_u64()).filter(|it| *it > 0);
            let texts = || {
                request["DiskQosConfig"]
                    .as_object()
                    .into_iter()
                    .flat_map(|it| it.values())
                    .filter_map(Value::as_str)
            };
            require(
                set.all(|limit| texts().any(|it| it.parse() == Ok(limit))),
                "a disk limit is not in DiskQosConfig",
            )
        }
        _ => Ok(()),
    }
}

impl Fleet {
    /// The node runs 3.6 from now on. It names its rack, if any, when it next starts.
    pub fn upgrade(&self, addr: &str, rack: &str) {
        if let Some(node) = self.lock().node(addr) {
            node.upgraded = Some(rack.to_owned());
            node.said.clear();
        }
    }

    /// All nodes run v3.5.3 from now on, whatever the seed has drawn.
    pub fn downgrade_all(&self) {
        for node in &mut self.lock().nodes {
            node.upgraded = None;
            node.said.clear();
        }
    }

    pub fn is_upgraded(&self, addr: &str) -> bool {
        self.lock().node(addr).is_some_and(|node| node.upgraded.is_some())
    }

    pub(super) fn further_registration(&self, addr: &str) -> String {
        let query = self.lock().node(addr).and_then(|node| {
            let place = if node.view.kind == Kind::Data {
                ("poolId", node.media)
            } else {
                ("region", "default")
            };
            Some(format!("&{}", http::query(&[("rack", node.upgraded.as_ref()?), place])))
        });
        query.unwrap_or_default()
    }

    /// A meta node asks for the volume of a partition that it starts. Returns the code of the reply.
    pub(super) async fn load_volume(&self, env: &Env, addr: &str, target: &str) -> Option<i64> {
        let reply: Envelope = self.ask(env, addr, Method::GET, target, Bytes::new()).await.ok()?;
        if let (0, Err(why)) = (reply.code, volume(reply.data.get())) {
            self.breach(addr, format!("a meta partition does not start: {why}"));
        }
        Some(reply.code)
    }

    /// Mounts a volume as a 3.6 client, and prepares a write.
    ///
    /// # Errors
    /// How the client fails.
    pub async fn mount_with_3_6(&self, env: &Env, name: &str) -> Result<(), String> {
        let get = |path: &'static str| async move {
            let data = self.get(env, "client", &format!("{path}?name={name}&version=1")).await;
            data.map(|it| it.to_string()).map_err(|why| format!("{path}: {why:?}"))
        };
        let cluster: Fields = decoded(&get("/admin/getIp").await?)?;
        require(cluster.follower_read_lease_time >= 2, "the lease time is out of range")?;
        let volume = volume(&get("/admin/getVol").await?)?;
        let stat: Fields = decoded(&get("/client/volStat").await?)?;
        require(
            stat.default_pool_id == volume.default_pool_id,
            "client and meta node use different pools",
        )?;
        let meta: Vec<Fields> = decoded(&get("/client/metaPartitions").await?)?;
        let is_near = |it: &Fields| {
            it.region == stat.default_meta_region && volume.allowed_regions.contains(&it.region)
        };
        require(meta.iter().all(is_near), "a meta partition is outside the default region")?;
        let pools: Vec<Pool<i64>> = decoded(&get("/admin/pool/list").await?)?;
        let pool = pools
            .iter()
            .find(|it| it.id == stat.default_pool_id && it.status == 1)
            .ok_or("nil pointer dereference: no pool")?;
        if pool.storage_class == BLOBSTORE {
            return require(!pool.ec_addr.is_empty(), "the pool has no blob store");
        }
        let data: Fields = decoded(&get("/client/partitions").await?)?;
        require(data.stat_by_pool.len() == data.stat_by_class.len(), "quotas are not enforced")?;
        let mut usable = data.data_partitions.iter().filter(|it| it.pool_id == pool.id).peekable();
        require(usable.peek().is_some(), "no writable data partition")?;
        require(
            usable.all(|it| it.media_type == u32::from(pool.storage_class)),
            "writes go to the wrong medium",
        )
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_volume_without_pools_or_with_either_type_of_time_is_rejected() {
        let with = |more: &str| {
            super::volume(&format!(r#"{{"DefaultPoolId":1,"pools":{{"1":{{"id":1{more}}}}}}}"#))
                .is_ok()
        };
        assert_eq!(
            ["", r#","createTime":1"#, r#","createTime":"1""#, r#","storageClass":256"#].map(with),
            [true, false, false, false]
        );
        assert!(super::volume("{}").is_err());
    }
}

//! Placement by a new leader, by configuration keys, by storage class, and after a change of zone.

use cfs_master::model::Duty;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{EMPTY_VOLUME as PLACED, Kind, Mishap};
use cfs_sim::run::operations::desk::{CHECKED_WITHIN, Desk, REPORTED_WITHIN, read_only};
use cfs_sim::run::operations::{AUTH_KEY, Judged};
use serde_json::json;
use std::collections::BTreeSet;

/// A new leader that no node has reported to goes by the records, and creates nothing by itself.
pub async fn place_unheard(desk: &mut Desk) -> Judged {
    let barred = [Kind::Meta, Kind::Data].map(|kind| (kind, desk.nodes(kind).remove(0).addr));
    for (kind, addr) in &barred {
        desk.order(&(read_only(*kind, addr) + "true")).await?;
    }
    for opcode in [Opcode::DATA_NODE_HEARTBEAT, Opcode::META_NODE_HEARTBEAT] {
        desk.fleet().mishap(None, opcode.0, Mishap::LoseReport, u32::MAX);
    }
    desk.fail_over();
    desk.pass(REPORTED_WITHIN / 2).await?;
    desk.create(PLACED, &format!("dpCount=6&{}", desk.zones(false))).await?;
    desk.fleet().heal();
    for (kind, addr) in &barred {
        let mut hosts = desk.holders(*kind, PLACED).into_values().flatten();
        desk.expect(hosts.all(|it| it != *addr), format!("{addr} gets no replica"))?;
        desk.order(&(read_only(*kind, addr) + "false")).await?;
    }
    desk.pass(CHECKED_WITHIN).await?;
    desk.expect(desk.holders(Kind::Data, PLACED).len() == 6, "a new leader adds no partition")?;
    desk.delete(PLACED).await
}

/// With `singleNodeMode`, meta partitions have one replica. A volume in the blob store has no data partitions,
/// and its clients are told where that is.
pub async fn place_by_keys(desk: &mut Desk) -> Judged {
    const STORE: &str = "10.0.5.1:8500";
    let is_single = desk.stream.chance(500) && !desk.is_set("faultDomain");
    let prefix = *desk.stream.pick(&["bStore", "ebs"]);
    let keys = json!({"singleNodeMode": is_single, format!("{prefix}Addr"): STORE, format!("{prefix}ServicePath"): "access"});
    desk.reconfigure(&keys).await?;
    desk.shows_now("/admin/getIp", STORE, |it| {
        it["EbsAddr"] == STORE && it["ServicePath"] == "access"
    })
    .await?;
    desk.create(PLACED, &format!("volStorageClass=3&deleteLockTime=2&{}", desk.zones(false)))
        .await?;
    desk.shows_now(&format!("/admin/getVol?name={PLACED}"), "the lock", |it| {
        it["DeleteLockTime"] == 2
    })
    .await?;
    desk.mounts(PLACED).await?;
    let counts = [Kind::Meta, Kind::Data]
        .map(|kind| desk.holders(kind, PLACED).values().map(Vec::len).max());
    let wanted = [Some(if is_single { 1 } else { 3 }), None];
    desk.expect(
        counts == wanted,
        format!("meta and data replicas are {wanted:?}, not {counts:?}"),
    )?;
    desk.delete(PLACED).await?;
    desk.reconfigure(&json!({})).await
}

/// A volume gets partitions on hard disks once it may use them, and no partition mixes media.
pub async fn tier(desk: &mut Desk) -> Judged {
    const VOLUME: &str = "tiered";
    let on_hdd = |it: &Desk| -> BTreeSet<usize> {
        let count = |hosts: Vec<String>| {
            hosts.iter().filter(|host| it.fleet().zone_of(host) == "hdd").count()
        };
        it.holders(Kind::Data, VOLUME).into_values().map(count).collect()
    };
    desk.create(VOLUME, "dpCount=3&crossZone=true&volStorageClass=1").await?;
    desk.expect(on_hdd(desk) == [0].into(), "an SSD volume uses no hard disk")?;
    let of_owner = format!("name={VOLUME}&authKey={AUTH_KEY}");
    desk.order(&format!("/vol/addAllowedStorageClass?{of_owner}&allowedStorageClass=2&force=true"))
        .await?;
    desk.until("both media have whole partitions", |it| on_hdd(it) == [0, 3].into()).await?;
    desk.mounts(VOLUME).await?;
    let rule = json!({"ID": "cold", "Status": "Enabled", "Transition": [{"Days": 30, "StorageClass": "HDD"}]});
    desk.post("/s3/setLifecycle", json!({"VolName": VOLUME, "Rules": [rule]})).await?;
    desk.health_has("LC_NODE_DOWN", 1).await?;
    desk.delete(VOLUME).await
}

pub async fn change_zone(desk: &mut Desk) -> Judged {
    const VOLUME: &str = "rezoned";
    desk.pilot("set?wait=1m").await?;
    desk.create(VOLUME, "dpCount=3&zoneName=z1").await?;
    desk.order(&format!("/vol/update?name={VOLUME}&authKey={AUTH_KEY}&zoneName=z2")).await?;
    desk.let_work(Duty::Placement, |it| {
        let mut hosts = [Kind::Data, Kind::Meta]
            .into_iter()
            .flat_map(|kind| it.holders(kind, VOLUME).into_values().flatten());
        hosts.all(|host| it.fleet().zone_of(&host) == "z2")
    })
    .await?;
    desk.is_complete(VOLUME)?;
    desk.delete(VOLUME).await
}

//! Clients are sent to exactly the flash nodes of active groups.

use cfs_sim::nodes::Helper;
use cfs_sim::run::operations::desk::Desk;
use cfs_sim::run::operations::{Judged, VOLUME};
use serde_json::{Value, json};
use std::net::IpAddr;

pub async fn cache(desk: &mut Desk) -> Judged {
    let (world, fleet) = (desk.cluster.world().clone(), desk.cluster.fleet().clone());
    let ip = IpAddr::from([10, 0, 7, world.names().len() as u8]);
    let addr = format!("{ip}:18510");
    let own = addr.clone();
    world.boot(world.add_host(&addr, ip), move |env| fleet.help(env, Helper::Flash, own));
    desk.shows(&format!("/flashNode/get?addr={addr}"), "an active node", |it| {
        it["IsActive"] == true
    })
    .await?;
    let id = desk.order("/flashGroup/create?weight=1").await?["ID"].take();
    desk.order("/flashGroup/turn?enable=true").await?;
    desk.order(&format!("/flashGroup/addFlashNode?id={id}&addr={addr}")).await?;
    serves_clients(desk, &addr, false).await?;
    desk.order(&format!("/flashGroup/set?id={id}&enable=true")).await?;
    serves_clients(desk, &addr, true).await?;
    let task = json!({"Action": "warmup", "VolName": VOLUME, "ManualTaskConfig": {"Prefix": format!("{id}/")}});
    desk.post("/flashNode/createFlashManualTask", task).await?;
    desk.order(&format!("/flashGroup/removeFlashNode?id={id}&addr={addr}")).await?;
    serves_clients(desk, &addr, false).await?;
    desk.health_has("FLASH_GROUP_DOWN", 1).await?;
    desk.order(&format!("/flashGroup/remove?id={id}")).await.map(drop)
}

async fn serves_clients(desk: &mut Desk, addr: &str, serves: bool) -> Judged {
    let is_right = |view: &Value| view.to_string().contains(addr) == serves;
    desk.shows("/client/flashGroups", format!("{addr}: {serves}"), is_right).await
}

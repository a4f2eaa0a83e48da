//! O7: clients are sent to exactly the flash nodes of active groups.

use super::desk::Desk;
use super::{Judged, VOLUME};
use crate::nodes::Helper;
use serde_json::{json, Value};
use std::net::IpAddr;

impl Desk {
    pub(super) async fn cache(&mut self) -> Judged {
        let (world, fleet) = (self.cluster.world().clone(), self.cluster.fleet().clone());
        let ip = IpAddr::from([10, 0, 7, world.names().len() as u8]);
        let addr = format!("{ip}:18510");
        let own = addr.clone();
        world.boot(world.add_host(&addr, ip), move |env| fleet.help(env, Helper::Flash, own));
        self.shows(&format!("/flashNode/get?addr={addr}"), "an active node", |it| {
            it["IsActive"] == true
        })
        .await?;
        let id = self.order("/flashGroup/create?weight=1").await?["ID"].take();
        self.order("/flashGroup/turn?enable=true").await?;
        self.order(&format!("/flashGroup/addFlashNode?id={id}&addr={addr}")).await?;
        self.serves_clients(&addr, false).await?;
        self.order(&format!("/flashGroup/set?id={id}&enable=true")).await?;
        self.serves_clients(&addr, true).await?;
        let task = json!({"Action": "warmup", "VolName": VOLUME, "ManualTaskConfig": {"Prefix": format!("{id}/")}});
        self.post("/flashNode/createFlashManualTask", task).await?;
        self.order(&format!("/flashGroup/removeFlashNode?id={id}&addr={addr}")).await?;
        self.serves_clients(&addr, false).await?;
        self.health_has("FLASH_GROUP_DOWN", 1).await?;
        self.order(&format!("/flashGroup/remove?id={id}")).await.map(drop)
    }

    async fn serves_clients(&mut self, addr: &str, serves: bool) -> Judged {
        let is_right = |view: &Value| view.to_string().contains(addr) == serves;
        self.shows("/client/flashGroups", format!("{addr}: {serves}"), is_right).await
    }
}

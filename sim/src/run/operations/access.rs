//! O6: under `enforce` a caller may do exactly what its role allows, by address or by an unexpired token.
//! A browser needs a token above `reader`. Under `warn` nothing is denied, and the caller is listed.

use super::desk::Desk;
use super::{Judged, VOLUME};
use crate::checks::model::Role::{self, *};
use cfs_master::env::Env;
use cfs_master::wire::reply::code::NO_PERMISSION;
use std::net::IpAddr;

/// A harmless request for each role.
const PROBES: [(Role, &str); 10] = [
    (Anyone, "/admin/getIp"),
    (Reader, "/vol/list"),
    (Reader, "/admin/aclOp?name=main&op=0"),
    (Owner, "/admin/aclOp?name=main&op=2&ip=10.9.9.9"),
    (Node, "/user/akInfo?ak=0123456789abcdef"),
    (Owner, "/vol/forbidden?name=main&forbidden=false"),
    (Object, "/vol/forbidden?name=other&forbidden=false"),
    (Object, "/admin/createVol"),
    (Operator, "/right/list?format=json"),
    (Admin, "/user/list"),
];
const BROWSERS: [(&str, &str); 3] =
    [("User-Agent", "Mozilla/5.0"), ("Origin", "http://page"), ("Accept-Language", "en")];
const HOUR_NANOS: i64 = 3_600_000_000_000;

impl Desk {
    pub(super) async fn protect(&mut self) -> Judged {
        let world = self.cluster.world().clone();
        let net = world.names().len() as u8;
        let stranger = self.stranger().await;
        let browser = *self.stream.pick(&BROWSERS);
        self.change("/right/grant?address=10.0.9.0/24&role=admin").await?;
        self.change("/protection/set?mode=warn").await?;
        self.acts_as(&stranger, &[], Admin).await?;
        let ip = format!("192.168.{net}.130");
        let cure = format!("ctl grant --address {ip} --role admin");
        self.shows_now("/protection?format=json", &cure, |it| it.to_string().contains(&cure))
            .await?;
        self.change("/protection/set?mode=enforce").await?;
        for _ in 0..super::desk::RACES {
            let ranges = ["10.0.9.0/24", "10.0.9.0/25"];
            for range in ranges {
                self.change(&format!("/right/grant?address={range}&role=admin")).await?;
            }
            // The last admin stays.
            self.one_wins(
                ranges.map(|it| (format!("/right/revoke?address={it}&format=json"), String::new())),
            )
            .await?;
        }
        for role in [Reader, Node, Owner, Object, Operator, Admin] {
            let granted =
                format!("role={}&volume={}", role.word(), if role == Owner { VOLUME } else { "" });
            for (first, role) in [(0, Anyone), (128, role)] {
                let range = format!("address=192.168.{net}.{first}/25");
                self.change(&format!("/right/grant?{range}&{granted}")).await?;
                self.acts_as(&stranger, &[], role).await?;
                self.acts_as(&stranger, &[browser], if role == Anyone { role } else { Reader })
                    .await?;
                self.change(&format!("/right/revoke?{range}")).await?;
            }
            let secret = self.change(&format!("/right/grant?token=guest&days=1&{granted}")).await?;
            let (right, wrong) = (format!("Bearer {secret}"), format!("Bearer {secret}0"));
            self.acts_as(&stranger, &[("Authorization", &wrong)], Anyone).await?;
            for (hours, role) in [(23, role), (25, Anyone)] {
                self.set_clocks_ahead(hours);
                self.acts_as(&stranger, &[("Authorization", &right), browser], role).await?;
                self.set_clocks_ahead(-hours);
            }
            self.change("/right/revoke?token=guest").await?;
            self.acts_as(&stranger, &[("Authorization", &right)], Anyone).await?;
        }
        // Registered nodes need no grant.
        self.shows_now(super::truth::HEALTH, "no node down", |it| {
            !it.to_string().contains("NODE_DOWN")
        })
        .await?;
        for (is_off, role) in [(true, Admin), (false, Anyone)] {
            self.reconfigure(&serde_json::json!({"protectionOff": is_off})).await?;
            self.acts_as(&stranger, &[], role).await?;
        }
        self.change("/protection/set?mode=off").await?;
        self.acts_as(&stranger, &[], Admin).await
    }

    /// A new host without a role.
    pub(super) async fn stranger(&self) -> Env {
        let world = self.cluster.world();
        let ip = IpAddr::from([192, 168, world.names().len() as u8, 130]);
        world.enter(world.add_host("stranger", ip)).await
    }

    /// Makes a change, and gives the followers time to apply it. Returns the text of the reply.
    pub(super) async fn change(&mut self, target: &str) -> Judged<String> {
        let data = self.order(&format!("{target}&format=json")).await?;
        self.pass(1).await?;
        Ok(data.as_str().unwrap_or_default().to_owned())
    }

    fn set_clocks_ahead(&self, hours: i64) {
        for host in self.cluster.masters() {
            self.cluster.world().clock(*host).jump(hours * HOUR_NANOS);
        }
    }

    pub(super) async fn acts_as(
        &mut self,
        env: &Env,
        headers: &[(&str, &str)],
        role: Role,
    ) -> Judged {
        for (needed, target) in PROBES {
            let reply = self.send(env, headers, target, String::new()).await;
            let is_right = (reply["code"] != NO_PERMISSION) == role.includes(needed);
            self.expect(
                is_right,
                format!("a caller with {headers:?} is {role:?} at {target}: {reply}"),
            )?;
        }
        Ok(())
    }
}

//! O6 with TLS: the manual's rolling restarts keep the masters together, only a certificate of the right CA and
//! name has its role, and a port for TLS serves no plaintext.

use super::Judged;
use super::desk::Desk;
use crate::checks::model::Role;
use crate::http;
use crate::run::faults::crash_point::{HTTP_PORT, TLS_PORT};
use crate::run::setup::certificates::Authority;
use crate::run::setup::cluster::master_ip;
use ::http::Method;
use cfs_master::env::{Env, tls};
use serde_json::json;
use std::time::Duration;

impl Desk {
    pub(super) async fn encrypt(&mut self) -> Judged {
        let (ours, foreign) = (Authority::default(), Authority::default());
        let files = ours.keys_of_masters(self.options.masters);
        let keys = |between: &str, only: bool| {
            let mut keys = json!({"tlsListen": TLS_PORT, "tlsMasters": between, "tlsOnly": only});
            files.iter().for_each(|(key, path)| keys[key] = path.clone());
            keys
        };
        for between in ["off", "on", "only"] {
            self.reconfigure(&keys(between, false)).await?;
            self.change("/right/grant?address=10.0.9.0/24&role=admin").await?;
        }
        let plain = self.stranger().await;
        let [anna, bert, forged] =
            [(&ours, "anna"), (&ours, "bert"), (&foreign, "anna")].map(|(by, name)| {
                let own = by.issue(name, Vec::new());
                tls::client(&plain, &ours.ca(), Some((&own.certificate, &own.key)))
                    .expect("valid files")
            });
        let role = *self.stream.pick(&[Role::Reader, Role::Object, Role::Operator, Role::Admin]);
        self.change(&format!("/right/grant?certificate=anna&role={}", role.word())).await?;
        self.change("/protection/set?mode=enforce").await?;
        self.acts_as(&anna, &[], role).await?;
        self.acts_as(&bert, &[], Role::Anyone).await?;
        self.change("/right/revoke?certificate=anna").await?;
        self.acts_as(&anna, &[], Role::Anyone).await?;
        self.change("/protection/set?mode=off").await?;
        for only in [true, false] {
            self.reconfigure(&keys("on", only)).await?;
            for port in [HTTP_PORT, TLS_PORT] {
                self.serves(port, ("TLS", &bert), true).await?;
                self.serves(port, ("a foreign certificate", &forged), false).await?;
                self.serves(port, ("plaintext", &plain), port == HTTP_PORT && !only).await?;
            }
        }
        self.reconfigure(&keys("off", false)).await?;
        self.reconfigure(&json!({})).await
    }

    async fn serves(&mut self, port: u16, (how, env): (&str, &Env), serves: bool) -> Judged {
        let server = format!("{}:{port}", master_ip(self.any_master()));
        let by = env.now() + Duration::from_secs(10);
        let answer = http::call(env, &server, Method::GET, "/vol/list", "".into(), by, by).await;
        let has_served = answer.is_ok_and(|it| it.status.is_success());
        self.expect(has_served == serves, format!("{server} serves {how}: {serves}"))
    }
}

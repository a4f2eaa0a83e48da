//! Hazards for whole volumes.

use crate::nodes::Kind;
use crate::run::operations::desk::{CAPACITY, Desk, REPORTED_WITHIN, creation};
use crate::run::operations::{AUTH_KEY, Judged, VOLUME};

/// A mount asks for its meta partitions this often, seconds.
const MOUNT_REFRESHES_EVERY: u64 = 300;

impl Desk {
    /// A volume with files is deleted or forbidden by mistake.
    pub(super) async fn delete_and_undo(&mut self) -> Judged {
        let first = self.holders(Kind::Meta, VOLUME).into_keys().min().unwrap_or_default();
        self.fleet().add_names(first, 1, 0);
        let target = match self.stream.chance(700) {
            true => format!("/vol/delete?name={VOLUME}&authKey={AUTH_KEY}&delete="),
            false => format!("/vol/forbidden?name={VOLUME}&forbidden="),
        };
        self.order(&format!("{target}true")).await?;
        let pause = self.stream.range(REPORTED_WITHIN, 120);
        self.pass(pause).await?;
        self.order(&format!("{target}false")).await?;
        self.pass(2 * REPORTED_WITHIN).await?;
        let refuses =
            self.nodes(Kind::Data).iter().any(|it| self.fleet().forbids(&it.addr, VOLUME));
        self.expect(!refuses, "every data node serves the volume again")
    }

    /// An empty volume is deleted and created again. It may have a forgotten mount.
    pub(super) async fn reuse_name(&mut self) -> Judged {
        const NAME: &str = "again";
        let params = format!("dpCount=3&{}", self.zones(false));
        self.create(NAME, &params).await?;
        self.pass(REPORTED_WITHIN).await?;
        let role = *self.stream.pick(&["Client", "Client", "Server"]);
        let (env, stat) = (self.env.clone(), format!("/client/volStat?name={NAME}&role={role}"));
        self.send(&env, &[("User-Agent", "cubefs-sdk/v3.5.3")], &stat, String::new()).await;
        self.order(&format!("/vol/delete?name={NAME}&authKey={AUTH_KEY}")).await?;
        if role == "Client" {
            let pause = self.stream.range(30, MOUNT_REFRESHES_EVERY);
            self.pass(pause).await?;
            self.is_refused(&creation(NAME, &params)).await?;
            self.pass(MOUNT_REFRESHES_EVERY + 60 - pause).await?;
        }
        self.pass(3 * REPORTED_WITHIN).await?;
        self.create(NAME, &params).await?;
        self.pass(REPORTED_WITHIN).await?;
        self.delete(NAME).await
    }

    /// A new leader has heard no data node.
    pub(super) async fn shrink_unreported(&mut self) -> Judged {
        let nodes = Vec::from_iter(self.nodes(Kind::Data).into_iter().map(|it| it.addr));
        nodes.iter().for_each(|addr| self.stop(addr));
        self.fail_over();
        self.pass(REPORTED_WITHIN).await?;
        self.has_one_leader().await?;
        let capacity = self.stream.range(1, CAPACITY - 1);
        let route = *self.stream.pick(&["shrink", "update"]);
        self.is_refused(&format!(
            "/vol/{route}?name={VOLUME}&authKey={AUTH_KEY}&capacity={capacity}"
        ))
        .await?;
        self.start_again(&nodes).await
    }
}

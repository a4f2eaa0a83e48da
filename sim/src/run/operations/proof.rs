//! O2: what real nodes do to their data gets no intact replica replaced, and no client reads a damaged one.

use super::desk::{Desk, CHECKED_WITHIN, REPORTED_WITHIN};
use super::scrubs::EXTENT;
use super::Judged;
use crate::nodes::{Damage, Kind, Write};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Counter, PartitionKind};
use serde_json::{json, Value};

const OWN: &str = "proven";
/// Restarts that are further apart belong to different outages.
const OUTAGE_ENDS_AFTER: u64 = 120;

impl Desk {
    /// Creates a volume. Returns a data partition of it that has small files, and its hosts.
    pub(super) async fn own_partition(
        &mut self,
        volume: &str,
        replicas: u8,
    ) -> Judged<(u64, Vec<String>)> {
        self.create(volume, &format!("dpCount=3&replicaNum={replicas}&{}", self.zones(false)))
            .await?;
        self.pass(REPORTED_WITHIN).await?;
        let id =
            self.holders(Kind::Data, volume).into_keys().find(|id| id % 3 != 0).unwrap_or_default();
        Ok((id, self.hosts_of(id)))
    }

    pub(super) fn hosts_of(&self, id: u64) -> Vec<String> {
        self.state().data_partitions[&PartitionId(id)].hosts.to_vec()
    }

    pub(super) fn write(&mut self, id: u64, hosts: &[String], write: Write) -> bool {
        let draw = self.stream.below(u64::MAX);
        self.fleet().write(self.env.wall().0, id, hosts, write, draw)
    }

    /// One or two hosts lose an acknowledged overwrite with their power. Nobody orders a scrub.
    pub(super) async fn lose_power(&mut self) -> Judged {
        let (id, mut hosts) = self.own_partition(OWN, 3).await?;
        // Overwrites of other volumes reach the disks meanwhile.
        let writer = self.writer.take();
        self.pass(OUTAGE_ENDS_AFTER).await?;
        self.pilot("set?duty=heal&mode=on").await?;
        let count = *self.stream.pick(&[1, 2, 2]);
        hosts.rotate_left(self.stream.below(3) as usize);
        self.write(id, &hosts, Write::Overwrite);
        for host in &hosts[..count] {
            self.stop(host);
            self.fleet().lose_power(host, self.env.wall().0);
        }
        for host in &hosts[..count] {
            let away = *self.stream.pick(&[1, 1, 40]);
            self.pass(away).await?;
            self.start(host);
        }
        self.pass(REPORTED_WITHIN).await?;
        if self.stream.chance(500) {
            self.scrub_with(&format!("id={id}&deep=true&repair=true")).await?;
        }
        if count == 1 {
            let is_healed =
                |it: &Self| !it.hosts_of(id).contains(&hosts[0]) && it.state().moves.is_empty();
            self.until("the replica that lost the overwrite is replaced", is_healed).await?;
            self.is_complete(OWN)?;
        } else {
            let is_found = |it: &Self| it.state().damage.contains_key(&PartitionId(id));
            self.until("the difference is found", is_found).await?;
            self.fail_over();
            self.pass(OUTAGE_ENDS_AFTER).await?;
            self.scrub_with(&format!("id={id}&deep=true&repair=true")).await?;
            self.nothing_starts("while the only right replica is outvoted").await?;
            // After a short `wait`, `heal` has copied it to replace a host that was away.
            let is_copy = |it: &String| !hosts.contains(it) && self.fleet().is_intact(it, id);
            let has_copy = self.hosts_of(id).iter().any(is_copy);
            self.stop(&hosts[2]);
            self.pass(CHECKED_WITHIN).await?;
            self.pilot(&format!("approve?node={}", hosts[2])).await?;
            self.pass(OUTAGE_ENDS_AFTER).await?;
            let stays = self.hosts_of(id).contains(&hosts[2])
                && !self.state().moves.contains_key(&(PartitionKind::Data, PartitionId(id)));
            self.expect(
                stays || has_copy,
                "the only right replica stays although its node is lost",
            )?;
            self.start(&hosts[2]);
            self.moves_end().await?;
            self.health_has("REPLICAS_DIFFER", 1).await?;
        }
        self.pilot("set?duty=heal&mode=advise").await?;
        self.delete(OWN).await?;
        self.writer = writer;
        Ok(())
    }

    /// Files are deleted while a host is away, so the deletions reach only one replica.
    pub(super) async fn half_delete(&mut self) -> Judged {
        let (id, hosts) = self.own_partition(OWN, 3).await?;
        self.pilot("set?duty=heal&mode=on").await?;
        let moves = self.state().counter(Counter::Move);
        self.write(id, &hosts, Write::Append);
        self.stop(&hosts[2]);
        self.write(id, &hosts, Write::Delete);
        self.fleet().delete_small_file(id, &hosts);
        self.pass(REPORTED_WITHIN).await?;
        self.start(&hosts[2]);
        for _ in 0..4 {
            self.pass(REPORTED_WITHIN).await?;
            let findings = self.scrub_with(&format!("id={id}&deep=true")).await?;
            self.expect(
                findings == json!([]),
                format!("deleted data raises no alarm: {findings}"),
            )?;
        }
        self.pass(CHECKED_WITHIN).await?;
        self.expect(self.state().counter(Counter::Move) == moves, "nothing is replaced")?;
        self.pilot("set?duty=heal&mode=advise").await?;
        self.delete(OWN).await
    }

    /// Clients read from followers, one of which has rotted. Its extent has not been opened for long.
    pub(super) async fn hide_damage(&mut self) -> Judged {
        let replicas = if self.is_set("faultDomain") { 3 } else { *self.stream.pick(&[2, 3]) };
        let (id, hosts) = self.own_partition(OWN, replicas).await?;
        self.pass(OUTAGE_ENDS_AFTER).await?;
        let bad = self.stream.pick(&hosts).clone();
        self.fleet().damage(&bad, id, EXTENT, Damage::Rot(7));
        self.scrub_with(&format!("id={id}&deep=true")).await?;
        self.health_has("REPLICA_DAMAGED", 1).await?;
        self.pass(REPORTED_WITHIN).await?;
        let view = self.order(&format!("/client/partitions?name={OWN}")).await?;
        let mut all = view["DataPartitions"].as_array().into_iter().flatten();
        let view = all.find(|it| it["PartitionID"] == id).cloned().unwrap_or_default();
        let told = view["Hosts"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let told: Vec<String> = told.map(str::to_owned).collect();
        let wrong = told.iter().find(|host| self.fleet().serves_wrong_bytes(host, id));
        self.expect(
            wrong.is_none() && view["LeaderAddr"] != json!(bad) && told.len() + 1 == hosts.len(),
            format!("clients are sent to every replica but that on {bad}: {view}"),
        )?;
        let is_appended = self.write(id, &told, Write::Append);
        self.expect(!is_appended, "no append passes the hidden replica")?;
        self.delete(OWN).await
    }
}

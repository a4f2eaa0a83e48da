//! O11: a new replica counts for nothing until it has every write. Clients are not sent to it, `ok-to-stop`
//! does not rely on it, and what it loses in a power failure is noticed.

use super::desk::Desk;
use super::{Judged, VOLUME};
use crate::checks::Violation;
use crate::nodes::Kind;
use cfs_master::ids::PartitionId;
use cfs_master::model::{PartitionKind, Phase};
use serde_json::Value;

impl Desk {
    pub(super) async fn watch_a_move(&mut self) -> Judged {
        let all = Vec::from_iter(self.holders(Kind::Data, VOLUME));
        let (id, hosts) = self.stream.pick(&all).clone();
        let (from, asked) = (self.stream.pick(&hosts).clone(), self.stream.pick(&hosts).clone());
        let mut loses_power = self.stream.chance(500);
        // Without overwrites, a copy may be trusted without a comparison.
        let writer = self.writer.take_if(|_| loses_power);
        self.order(&format!("/dataPartition/decommission?id={id}&addr={from}")).await?;
        let (since, missed) = (self.now(), Violation::new(self.invariant, "the move ends"));
        loop {
            self.persist(since, &missed, 1).await?;
            let key = (PartitionKind::Data, PartitionId(id));
            let Some(mv) = self.state().moves.get(&key).cloned() else { break };
            if mv.phase == Phase::Waiting {
                continue;
            }
            let target = &mv.to.addr;
            self.clients_see_whole_replicas(id).await?;
            self.stop_leaves_a_quorum(id, &asked).await?;
            let copies = |it: &Self| it.state().moves.get(&key).map(|it| it.phase);
            if loses_power
                && copies(self) == Some(Phase::Repairing)
                && self.fleet().bytes_on_disk(target, id) > 0
            {
                loses_power = false;
                self.stop(target);
                self.fleet().lose_unsynced(target, id);
                self.start(target);
            }
        }
        self.moves_end().await?;
        self.writer = self.writer.take().or(writer);
        let now = self.holders(Kind::Data, VOLUME).remove(&id).unwrap_or_default();
        self.expect(
            now.len() == hosts.len() && !now.contains(&from),
            format!("partition {id} has left {from}: {now:?}"),
        )?;
        self.is_complete(VOLUME)
    }

    async fn clients_see_whole_replicas(&mut self, id: u64) -> Judged {
        let view = self.ask(&format!("/client/partitions?name={VOLUME}")).await;
        let all = view["data"]["DataPartitions"].as_array().into_iter().flatten();
        let hosts =
            all.filter(|it| it["PartitionID"] == id).filter_map(|it| it["Hosts"].as_array());
        let lacking =
            hosts.flatten().filter_map(Value::as_str).find(|host| self.lacks_data(host, id));
        // The old replica misses appends once it has left, and views are some seconds old.
        let is_host = |host: &&str| self.state().data_partitions[&PartitionId(id)].has_host(host);
        let lacking = lacking.filter(is_host);
        self.expect(
            lacking.is_none(),
            format!("no client is sent to {lacking:?} for partition {id}"),
        )
    }

    async fn stop_leaves_a_quorum(&mut self, id: u64, addr: &str) -> Judged {
        let verdict = self.order(&format!("/okToStop?addr={addr}&format=json")).await?;
        let hosts = self.state().data_partitions[&PartitionId(id)].hosts.to_vec();
        let left = hosts.iter().filter(|it| *it != addr && !self.lacks_data(it, id)).count();
        self.expect(
            verdict["Ok"] == false || !hosts.iter().any(|it| it == addr) || left * 2 > hosts.len(),
            format!("{addr} must not stop: {left} of {hosts:?} are left with partition {id}"),
        )
    }

    fn lacks_data(&self, host: &str, id: u64) -> bool {
        self.fleet().is_complete(host, id) == Some(false)
    }
}

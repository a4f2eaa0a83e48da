//! O11: a new replica counts for nothing until it has every write. Clients are not sent to it, and
//! `ok-to-stop` does not rely on it.

use super::Judged;
use super::desk::Desk;
use cfs_master::ids::PartitionId;
use cfs_master::model::PartitionKind;
use serde_json::Value;

/// The leader rebuilds a changed view within this time.
const VIEW_AGE_SECS: i64 = 6;

impl Desk {
    pub(super) async fn clients_see_whole_replicas(&mut self, volume: &str, id: u64) -> Judged {
        let view = self.ask(&format!("/client/partitions?name={volume}")).await;
        let all = view["data"]["DataPartitions"].as_array().into_iter().flatten();
        let hosts =
            all.filter(|it| it["PartitionID"] == id).filter_map(|it| it["Hosts"].as_array());
        let lacking =
            hosts.flatten().filter_map(Value::as_str).find(|host| self.lacks_data(host, id));
        // The old replica misses appends once it has left, and views are some seconds old.
        // If its node is added again at once, the churn checks that it serves no stale bytes.
        let (state, wall) = (self.state(), self.env.wall().secs());
        let has_just_left = |host: &str| {
            let mut past = state.past_moves.values().filter(|it| wall - it.ended <= VIEW_AGE_SECS);
            past.any(|it| it.partition.0 == id && it.last.from == host)
        };
        let dp = &state.data_partitions[&PartitionId(id)];
        let lacking = lacking.filter(|host| dp.has_host(host) && !has_just_left(host));
        self.expect(
            lacking.is_none(),
            format!("no client is sent to {lacking:?} for partition {id}"),
        )
    }

    pub(super) async fn stop_leaves_a_quorum(&mut self, id: u64, addr: &str) -> Judged {
        let key = (PartitionKind::Data, PartitionId(id));
        let before = self.state().moves.get(&key).cloned();
        let verdict =
            self.order(&format!("/okToStop?keepWritable=false&addr={addr}&format=json")).await?;
        // The verdict may be about other hosts: a move that restarts removes its target and adds it again.
        if self.state().moves.get(&key) != before.as_ref() {
            return Ok(());
        }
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

//! A day's work on a cluster.

use super::{SEC, Scene};
use crate::checks::copies::counted;
use crate::nodes::Write;
use cfs_master::model::PartitionKind;
use futures::future::select;
use std::pin::pin;

/// Few names, so that they are used again.
pub const VOLUMES: [&str; 3] = ["vol1", "vol2", "vol3"];
pub const OWNER: &str = "alice";
/// MD5 of the owner's name.
const AUTH_KEY: &str = "6384e2b2184bcbf58eccf10ca7a6563c";

impl Scene {
    pub(super) async fn create(&self, volume: &str) -> bool {
        let target = format!(
            "/admin/createVol?name={volume}&owner={OWNER}&capacity=100&dpCount=3&mpCount=2"
        );
        self.ask(&target).await["code"] == 0
    }

    /// Clients write to every data partition that takes it.
    pub(super) async fn write(&mut self) {
        let state = self.state().await;
        for id in state.data_partitions.keys() {
            let hosts = counted(&state, (PartitionKind::Data, *id));
            for write in [Write::Append, Write::Overwrite] {
                self.cluster.fleet().write(
                    self.env.wall().0,
                    id.0,
                    &hosts,
                    write,
                    self.stream.next_u64(),
                );
            }
        }
    }

    /// Works until a random commit, which is usually one of several that a request or a move needs.
    pub(super) async fn work_until_a_commit(&mut self) {
        let last = self.state().await.applied.0 + self.stream.range(1, 20);
        let (cluster, until) = (self.cluster.clone(), self.now() + SEC * 20);
        let commit = async {
            while cluster.world().now() < until
                && cluster.ready_leader().is_none_or(|it| it.1.applied.0 < last)
            {
                cluster.world().sleep(SEC / 500).await;
            }
        };
        let work = async {
            loop {
                self.work().await;
                self.pause(SEC * 2).await;
            }
        };
        select(pin!(commit), pin!(work)).await;
    }

    /// One thing that operators do. It may be refused, or still be under way afterwards.
    pub(super) async fn work(&mut self) {
        let (state, volume) = (self.state().await, *self.stream.pick(&VOLUMES));
        let delete = format!("/vol/delete?name={volume}&authKey={AUTH_KEY}");
        let Some(record) = state.volume_by_name(volume) else {
            self.create(volume).await;
            return self.write().await;
        };
        let number = self.stream.next_u64() as usize;
        let data: Vec<_> = state
            .data_partitions_of_volume(record.id)
            .map(|it| (it.partition_id, it.hosts.to_vec()))
            .collect();
        let meta: Vec<_> = state
            .meta_partitions_of_volume(record.id)
            .map(|it| (it.partition_id, it.hosts.to_vec()))
            .collect();
        let target = match self.stream.below(9) {
            _ if record.is_deleted() => format!("{delete}&delete=false"),
            0 | 1 => delete,
            2 | 3 => format!("/dataPartition/create?name={volume}&count=3&force=true"),
            4 => format!("/metaPartition/create?name={volume}&count=1"),
            8 => {
                let Some((_, hosts)) = data.first() else { return };
                format!(
                    "/disk/decommission?addr={}&disk=/disk1&count=2&diskDisable=false",
                    self.stream.pick(hosts)
                )
            }
            kind => {
                let (route, all) =
                    if kind == 5 { ("metaPartition", meta) } else { ("dataPartition", data) };
                let Some((id, hosts)) = all.get(number % all.len().max(1)) else { return };
                format!("/{route}/decommission?id={id}&addr={}", self.stream.pick(hosts))
            }
        };
        self.ask(&target).await;
        // A move of a data replica begins by then.
        if target.contains("/decommission") && !target.starts_with("/meta") {
            self.sleep(SEC * 5).await;
        }
        self.write().await;
    }
}

//! Raft leaders serve reads and overwrites. They leave an avoided device, and its share returns when it has recovered.

use crate::model::own::slow::Device;
use crate::model::{PartitionKey, PartitionKind, QuietKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::maintenance::quiet;
use crate::plan::cluster::partition::{Partition, leader, live_hosts};
use crate::plan::cluster::records::record_of;
use std::collections::BTreeMap;
use std::time::Duration;

/// Transfers in one round, away and back. Each is an election, which clients notice.
const AWAY_MAX: usize = 32;
const BACK_MAX: usize = 4;
/// The new leader has been reported by then.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// A partition and its next leader.
pub type Transfer = (PartitionKey, String);

#[derive(Default)]
pub struct Leaders {
    asked: BTreeMap<PartitionKey, Duration>,
    /// As of the last round.
    avoided: Vec<Device>,
    returning: Vec<Transfer>,
}

impl Leaders {
    pub fn next(&mut self, cluster: &Cluster<'_>) -> Vec<Transfer> {
        let marks = cluster.reports.slow();
        for device in std::mem::replace(&mut self.avoided, marks.avoided().cloned().collect()) {
            if !self.avoided.contains(&device) {
                let all = on(cluster, &device)
                    .filter_map(|key| Some((key, group(cluster, key)?.1.len())));
                let share = all.enumerate().filter(|(at, (_, hosts))| at % hosts == 0);
                self.returning.extend(share.map(|(_, (key, _))| (key, device.node.clone())));
            }
        }
        self.returning.retain(|it| !marks.avoids_node(&it.1));
        self.asked.retain(|_, at| cluster.now < *at + RETRY_AFTER);
        if (self.avoided.is_empty() && self.returning.is_empty()) || is_held(cluster) {
            return Vec::new();
        }
        let led =
            marks.avoided().flat_map(|device| on(cluster, device).map(move |key| (device, key)));
        let away = led.filter(|it| !self.asked.contains_key(&it.1)).filter_map(|(device, key)| {
            let (_, mut hosts) = group(cluster, key).filter(|it| it.0 == device.node)?;
            hosts.retain(|host| !marks.current().any(|it| it.device.node == *host));
            Some((key, pick(key, &hosts)?.to_owned()))
        });
        let back = self.returning.drain(self.returning.len().saturating_sub(BACK_MAX)..);
        let back = back.filter(|(key, to)| {
            group(cluster, *key).is_some_and(|it| it.0 != *to && it.1.contains(&to.as_str()))
        });
        let all: Vec<Transfer> = away.take(AWAY_MAX).chain(back).collect();
        self.asked.extend(all.iter().map(|it| (it.0, cluster.now)));
        all
    }
}

/// An operator may be about to stop the node that would get the leaders.
fn is_held(cluster: &Cluster<'_>) -> bool {
    let record = record_of(cluster.state);
    record.hold.is_some()
        || record.healing.is_restart_planned(cluster.wall_secs)
        || quiet(cluster).any(|it| it.kind != QuietKind::Code)
}

/// Spreads partitions evenly over their hosts.
fn pick<'a>(key: PartitionKey, hosts: &[&'a str]) -> Option<&'a str> {
    hosts.get(key.1.0 as usize % hosts.len().max(1)).copied()
}

fn on<'a>(
    cluster: &Cluster<'a>,
    device: &'a Device,
) -> impl Iterator<Item = PartitionKey> + use<'a> {
    let (state, node) = (cluster.state, device.node.as_str());
    let data =
        state.data_partitions_on(node).filter(move |it| device.covers(node, it.disk_on(node)));
    data.map(|it| (PartitionKind::Data, it.partition_id))
        .chain(state.meta_partitions_on(node).map(|it| (PartitionKind::Meta, it.partition_id)))
}

/// The leader and the hosts of a partition that can afford an election, and on which no move or scrub is at work.
fn group<'a>(cluster: &Cluster<'a>, key: PartitionKey) -> Option<(String, Vec<&'a str>)> {
    fn whole<'a>(
        cluster: &Cluster<'_>,
        partition: &'a impl Partition,
    ) -> Option<(String, Vec<&'a str>)> {
        let hosts = Some(live_hosts(cluster, partition))
            .filter(|it| it.len() == partition.hosts().len())?;
        Some((leader(cluster, partition)?.to_string(), hosts))
    }
    let state = cluster.state;
    match key {
        _ if state.moves.contains_key(&key) => None,
        (PartitionKind::Data, id) if state.damage.contains_key(&id) => None,
        (PartitionKind::Data, id) => whole(cluster, &**state.data_partitions.get(&id)?),
        (PartitionKind::Meta, id) => whole(cluster, &**state.meta_partitions.get(&id)?),
    }
}

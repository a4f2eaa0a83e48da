//! Raft leaders that should leave a node before it restarts: elections would stop many writes.

use crate::ids::PartitionId;
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::partition::{Partition, leader, live_hosts};
use crate::plan::cluster::reports::NodeKey;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Leaders come back to a node when it has worked for so long.
const BACK_AFTER: Duration = Duration::from_mins(5);
/// A node that has not loaded its partitions by then is no longer waited for.
const RESTARTS_WITHIN: Duration = Duration::from_mins(30);
/// So many come back in each round: clients of these partitions wait for a moment.
const BACK_PER_ROUND: usize = 4;

/// Nodes from which leaders were moved, and what they led.
#[derive(Debug, Default)]
pub struct Relieved {
    nodes: BTreeMap<String, Relief>,
    /// When each was last prepared for a restart.
    prepared: BTreeMap<String, Duration>,
}

#[derive(Debug)]
struct Relief {
    led: Vec<PartitionKey>,
    /// When the leaders were moved, or the node was silent last.
    since: Duration,
}

impl Relieved {
    /// Leaders are being moved off a node.
    pub fn note(&mut self, addr: &str, led: &[Transfer], now: Duration) {
        self.prepared.retain(|_, at| now < *at + RESTARTS_WITHIN);
        self.prepared.insert(addr.to_owned(), now);
        let relief =
            self.nodes.entry(addr.to_owned()).or_insert(Relief { led: Vec::new(), since: now });
        relief.since = now;
        relief.led.extend(led.iter().map(|one| (one.kind, one.id)));
    }

    pub(crate) fn is_prepared(&self, addr: &str) -> bool {
        self.prepared.contains_key(addr)
    }

    /// The nodes that have lately been prepared for a restart, or have started.
    pub fn restarting(&self, cluster: &Cluster<'_>) -> BTreeSet<NodeKey> {
        let is_recent = |at: &Duration| cluster.now < *at + RESTARTS_WITHIN;
        let started = |node: &NodeKey| cluster.reports.newcomers.starts.get(node).map(|it| &it.at);
        let nodes = cluster.nodes().map(|(kind, addr, _)| (kind, addr.to_owned()));
        nodes
            .filter(|node| {
                self.prepared.get(&node.1).into_iter().chain(started(node)).any(is_recent)
            })
            .collect()
    }

    /// The next ones that should lead again on their old nodes.
    pub fn due(&mut self, cluster: &Cluster<'_>) -> Vec<(PartitionKey, String)> {
        let mut due = Vec::new();
        for (addr, relief) in &mut self.nodes {
            let kinds = [PartitionKind::Data, PartitionKind::Meta];
            let lives = |kind| cluster.reports.liveness(kind, addr, cluster.now);
            if !kinds.into_iter().any(|kind| lives(kind) == Liveness::Active)
                || cluster.reports.slow().avoids_node(addr)
            {
                relief.since = cluster.now;
            }
            if cluster.now >= relief.since + BACK_AFTER {
                let next = relief.led.len().saturating_sub(BACK_PER_ROUND);
                due.extend(relief.led.drain(next..).map(|of| (of, addr.clone())));
            }
        }
        self.nodes.retain(|_, relief| !relief.led.is_empty());
        due
    }
}

/// The replica on `to` is asked to lead its raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    pub kind: PartitionKind,
    pub id: PartitionId,
    /// `None`: no other replica lives.
    pub to: Option<String>,
}

/// The partitions that `addr` leads, each with another host that could.
pub fn led_by(cluster: &Cluster<'_>, addr: &str) -> Vec<Transfer> {
    let data = cluster.state.data_partitions_on(addr).filter_map(|dp| look(cluster, &**dp, addr));
    let meta = cluster.state.meta_partitions_on(addr).filter_map(|mp| look(cluster, &**mp, addr));
    data.chain(meta).collect()
}

fn look<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> Option<Transfer> {
    leader(cluster, partition).filter(|leader| **leader == *addr)?;
    let mut others = live_hosts(cluster, partition);
    others.retain(|host| {
        *host != addr
            && crate::plan::integrity::copies::is_complete(
                cluster.state,
                (P::KIND, partition.id()),
                host,
            )
    });
    // Those of one node set spread over all of its other nodes.
    let at = partition.id().0 as usize % others.len().max(1);
    let to = others.get(at).map(|host| (*host).to_owned());
    Some(Transfer { kind: P::KIND, id: partition.id(), to })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{World, data_addr};

    #[test]
    fn a_live_host_follows_each_leader() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partitions = [1, 2].map(|id| world.data_partition(&volume, id));
        world.hear_data_partitions(&partitions.each_ref());
        let to = |node| {
            let transfers = led_by(&world.view(), &data_addr(1, node));
            transfers.into_iter().filter_map(|it| it.to).collect::<Vec<_>>()
        };
        assert_eq!(to(1), [data_addr(1, 3), data_addr(1, 2)]);
        assert_eq!(to(2), [""; 0]);
    }

    #[test]
    fn leaders_come_back_when_the_node_has_worked_for_a_while() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partitions: Vec<_> = (1..=6).map(|id| world.data_partition(&volume, id)).collect();
        let partitions: Vec<_> = partitions.iter().collect();
        world.hear_data_partitions(&partitions);
        let (node, mut relieved) = (data_addr(1, 1), Relieved::default());
        relieved.note(&node, &led_by(&world.view(), &node), world.now);
        // It is silent for a while, and comes back.
        world.pass(200);
        assert_eq!(relieved.due(&world.view()), []);
        for (secs, leaders) in [(290, 0), (20, 4), (5, 2), (5, 0)] {
            world.pass(secs);
            world.hear_data_partitions(&partitions);
            let due = relieved.due(&world.view());
            assert!(due.len() == leaders && due.iter().all(|(_, to)| *to == node), "{due:?}");
        }
    }
}

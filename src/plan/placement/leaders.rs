//! Spreads the leaders of meta partitions over nodes (`/metaPartition/balanceLeader`).

use crate::cluster::Cluster;
use crate::cluster::partition::leader;
use crate::ids::PartitionId;
use std::collections::{BTreeMap, BTreeSet};

/// The replica on `to` is to become leader of the partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    pub partition: PartitionId,
    pub to: String,
}

/// Moves leaders off those of `nodes` that have more than the average. Other nodes count as having
/// none, so they may get some.
pub fn spread(cluster: &Cluster<'_>, nodes: &BTreeSet<String>) -> Vec<Transfer> {
    let mut led: BTreeMap<&str, Vec<PartitionId>> =
        nodes.iter().map(|addr| (addr.as_str(), Vec::new())).collect();
    for partition in cluster.state.meta_partitions.values() {
        if let Some(addr) = leader(cluster, &**partition)
            && let Some(list) = led.get_mut(&*addr)
        {
            list.push(partition.partition_id);
        }
    }
    let total: usize = led.values().map(Vec::len).sum();
    let average = total / nodes.len().max(1);
    let mut counts: BTreeMap<&str, usize> =
        led.iter().map(|(addr, list)| (*addr, list.len())).collect();
    let mut busiest: Vec<&str> = led.keys().copied().collect();
    busiest.sort_by_key(|addr| std::cmp::Reverse(counts[addr]));

    let mut transfers = Vec::new();
    for addr in busiest {
        for id in &led[addr] {
            let own = counts[addr];
            if own <= average {
                break;
            }
            let Some(partition) = cluster.state.meta_partitions.get(id) else { continue };
            let has_room =
                |host: &&String| counts.get(host.as_str()).copied().unwrap_or(0) + 1 < own;
            if let Some(to) =
                partition.hosts.iter().rev().filter(|host| *host != addr).find(has_room)
            {
                transfers.push(Transfer { partition: *id, to: to.clone() });
                counts.insert(addr, own - 1);
                if let Some(count) = counts.get_mut(to.as_str()) {
                    *count += 1;
                }
            }
        }
    }
    transfers
}

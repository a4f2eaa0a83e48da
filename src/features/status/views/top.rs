//! The busiest volumes, data partitions and disks.

use crate::ids::PartitionId;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::Rate;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Operations per second, summed over all replicas. A read or write has at most 128 KiB.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Busy {
    /// A volume's name, a partition's ID or a disk's path.
    pub name: String,
    /// A partition's volume, or a disk's node.
    pub of: String,
    pub reads: f64,
    pub writes: f64,
    /// Creations, deletions, copies and scrubs.
    pub others: f64,
    /// Of a disk.
    pub busy_percent: f64,
}

impl Busy {
    fn count(&mut self, rate: &Rate<'_>) {
        *match rate.operation {
            "Read" => &mut self.reads,
            "Write" => &mut self.writes,
            _ => &mut self.others,
        } += rate.per_sec;
    }

    fn all(&self) -> f64 {
        self.reads + self.writes + self.others
    }
}

/// The reply of `/status/top`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Top {
    pub volumes: Vec<Busy>,
    pub partitions: Vec<Busy>,
    pub disks: Vec<Busy>,
}

impl Top {
    pub(crate) fn of(cluster: &Cluster<'_>, count: usize) -> Self {
        let [mut volumes, mut partitions, mut disks]: [BTreeMap<(&str, &str), Busy>; 3] =
            Default::default();
        for node in cluster.state.data_nodes.values() {
            let (report, liveness) = cluster.heard_data_node(&node.addr);
            if !liveness.is_active() {
                continue;
            }
            for it in report.disk_stats.iter() {
                disks.entry((&it.disk_path, &node.addr)).or_default().busy_percent = it.io_util;
            }
            for it in report.disk_rates().unwrap_or_default() {
                disks.entry((it.name, &node.addr)).or_default().count(&it);
            }
            for it in report.partition_rates().unwrap_or_default() {
                let id = it.name.split('_').nth(1).unwrap_or_default();
                let Some(dp) = id
                    .parse()
                    .ok()
                    .and_then(|id| cluster.state.data_partitions.get(&PartitionId(id)))
                else {
                    continue;
                };
                partitions.entry((id, &dp.vol_name)).or_default().count(&it);
                volumes.entry((&dp.vol_name, "")).or_default().count(&it);
            }
        }
        let [volumes, partitions, disks] = [volumes, partitions, disks].map(|all| {
            let mut all =
                Vec::from_iter(all.into_iter().filter(|(_, it)| it.all() + it.busy_percent > 0.0));
            all.sort_by(|(_, a), (_, b)| {
                b.busy_percent.total_cmp(&a.busy_percent).then(b.all().total_cmp(&a.all()))
            });
            all.into_iter()
                .take(count)
                .map(|((name, of), it)| Busy { name: name.into(), of: of.into(), ..it })
                .collect()
        });
        Self { volumes, partitions, disks }
    }
}

//! Asks the planner whether the replicas of a machine would find targets.

use super::layout::Layout;
use super::planner::Planner;
use super::targets::NO_HISTORY;
use crate::cluster::Cluster;
use crate::cluster::records::record_of;
use crate::model::{Autopilot, Duty, PartitionKey, PartitionKind};
use crate::placement::eligibility::Site;
use crate::state::State;

/// How many replicas of the `lost` nodes `heal` could not put on the `targets`. It examines at most `limit`.
pub fn stranded(
    cluster: &Cluster<'_>,
    lost: &[&Site<'_>],
    targets: &[&Site<'_>],
    limit: usize,
) -> usize {
    let mut record = Autopilot::clone(&record_of(cluster.state));
    (record.settings.node_copies, record.settings.disk_copies) = (u32::MAX, u32::MAX);
    let mut layout = Layout::of(*cluster, &record, &NO_HISTORY);
    let targets = Vec::from_iter(targets.iter().filter_map(|it| layout.position(it.kind, it.addr)));
    for nodes in layout.racks.values_mut() {
        nodes.retain(|it| targets.contains(it));
    }
    layout.racks.retain(|_, nodes| !nodes.is_empty());
    let mut planner = Planner::new(layout, record, &NO_HISTORY, 0);
    let replicas =
        lost.iter().flat_map(|node| keys_on(cluster.state, node).map(move |it| (it, node)));
    replicas.take(limit).filter(|(key, node)| planner.replace(*key, node) == Some(false)).count()
}

fn keys_on<'a>(state: &'a State, node: &'a Site<'_>) -> impl Iterator<Item = PartitionKey> + 'a {
    let data = state.data_partitions_on(node.addr).map(|it| (PartitionKind::Data, it.partition_id));
    let meta = state.meta_partitions_on(node.addr).map(|it| (PartitionKind::Meta, it.partition_id));
    data.chain(meta).filter(|it| it.0 == node.kind)
}

impl Planner<'_> {
    /// Takes room for a new replica. False: there is none. `None`: the replica needs none, or has its own move.
    fn replace(&mut self, key: PartitionKey, lost: &Site<'_>) -> Option<bool> {
        let part = self.layout.part(key).filter(|_| !self.is_moving(key))?;
        let from = part.on(self.layout.position(lost.kind, lost.addr)?)?;
        let Ok(Some((_, (to, disk)))) = self.target(Duty::Heal, &part, &[Some(from)]) else {
            return Some(false);
        };
        self.count_copy(&part, None, (to, Some(disk)), part.size);
        Some(true)
    }
}

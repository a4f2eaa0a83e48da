//! Data nodes that are about to restart, and data partitions that are about to move. Clients are told to write elsewhere.

use super::Reports;
use super::arrivals::CLIENTS_KNOW_AFTER;
use crate::ids::{PartitionId, VolumeId};
use crate::model::DataPartition;
use crate::state::State;
use imbl::OrdMap;
use std::collections::BTreeSet;
use std::time::Duration;

/// A client drops at most a third of its partitions in one refresh, and half may move together. So it needs two.
const DROPPED_AFTER: Duration = CLIENTS_KNOW_AFTER.saturating_add(Duration::from_secs(60));
/// A node that does not restart is offered again after this time.
const NODE_FOR: Duration = Duration::from_mins(5);
/// The same for a partition whose move does not begin. One that has begun is read-only by then.
const PARTITION_FOR: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
struct Withdrawal {
    since: Duration,
    until: Duration,
}

impl Withdrawal {
    fn renew(old: Option<&Self>, now: Duration, time: Duration) -> Self {
        Self { since: old.map_or(now, |it| it.since), until: now + time }
    }
}

/// Times are monotonic. A clone costs nothing.
#[derive(Clone, Debug, Default)]
pub struct Withdrawals {
    nodes: OrdMap<String, Withdrawal>,
    partitions: OrdMap<PartitionId, Withdrawal>,
    /// When an operator last marked a node or a partition as read-only.
    marked_at: Duration,
}

impl Withdrawals {
    pub fn add_node(&mut self, addr: &str, now: Duration) {
        self.nodes.insert(addr.to_owned(), Withdrawal::renew(self.nodes.get(addr), now, NODE_FOR));
    }

    pub fn add_partition(&mut self, id: PartitionId, now: Duration) {
        self.partitions.insert(id, Withdrawal::renew(self.partitions.get(&id), now, PARTITION_FOR));
    }

    pub fn note_mark(&mut self, now: Duration) {
        self.marked_at = now;
    }

    pub(super) fn remove_node(&mut self, addr: &str) {
        self.nodes.remove(addr);
    }

    pub fn has_nodes(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub fn has_node(&self, addr: &str) -> bool {
        self.nodes.contains_key(addr)
    }

    pub fn has_host_of(&self, dp: &DataPartition) -> bool {
        self.has_nodes() && dp.hosts.iter().any(|it| self.has_node(it))
    }

    pub fn has_partition(&self, id: PartitionId) -> bool {
        self.partitions.contains_key(&id)
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = &PartitionId> {
        self.partitions.keys()
    }

    /// The node is withdrawn, and not all clients know that yet.
    pub fn is_news(&self, addr: &str, now: Duration) -> bool {
        self.nodes.get(addr).is_some_and(|it| now < it.since + CLIENTS_KNOW_AFTER)
    }

    /// The time until no client chooses the partition, if it is withdrawn from now on.
    pub(crate) fn chosen_for(&self, id: PartitionId, now: Duration) -> Duration {
        (self.partitions.get(&id).map_or(now, |it| it.since) + DROPPED_AFTER).saturating_sub(now)
    }
}

impl Reports {
    /// Clients may still choose a partition that an operator has made read-only, also under an earlier leader.
    pub(crate) fn are_marks_news(&self, now: Duration) -> bool {
        now < self.withdrawals.marked_at.max(self.since()) + DROPPED_AFTER
    }

    /// Returns the volumes whose views change.
    pub fn expire_withdrawals(&mut self, state: &State, now: Duration) -> BTreeSet<VolumeId> {
        let Withdrawals { nodes, partitions, .. } = self.withdrawals.clone();
        let mut volumes = BTreeSet::new();
        for (addr, _) in nodes.iter().filter(|(_, it)| it.until <= now) {
            self.withdrawals.remove_node(addr);
            self.offer_again(addr, now);
            volumes.extend(state.data_partitions_on(addr).map(|it| it.vol_id));
        }
        for (id, _) in partitions.iter().filter(|(_, it)| it.until <= now) {
            self.withdrawals.partitions.remove(id);
            self.offer_partition_again(*id, now);
            volumes.extend(state.data_partitions.get(id).map(|it| it.vol_id));
        }
        volumes
    }

    /// Clients are no longer steered away from this node.
    pub fn offer_again(&mut self, addr: &str, now: Duration) {
        self.arrivals.returned(addr, now, self.arrivals.is_loading(addr));
    }

    /// Clients are no longer steered away from this partition.
    pub fn offer_partition_again(&mut self, id: PartitionId, now: Duration) {
        self.arrivals.offered_again(id, now);
    }
}

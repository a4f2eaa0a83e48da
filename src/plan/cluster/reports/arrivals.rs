//! When data nodes came back and data partitions were created. Clients learn of both with a delay.

use crate::ids::PartitionId;
use crate::model::DataPartition;
use imbl::OrdMap;
use std::time::Duration;

/// Clients refresh their partitions once a minute. The rest is for elections, reports and followers' views.
pub(crate) const CLIENTS_KNOW_AFTER: Duration = Duration::from_secs(80);

#[derive(Clone, Copy, Debug)]
struct Return {
    at: Duration,
    /// It has not reported all its replicas yet.
    is_loading: bool,
}

#[derive(Clone, Copy, Debug)]
struct Offer {
    at: Duration,
    created_at: Option<Duration>,
}

/// Times are monotonic. A clone costs nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Arrivals {
    nodes: OrdMap<String, Return>,
    partitions: OrdMap<PartitionId, Offer>,
}

impl Arrivals {
    pub(super) fn created(&mut self, id: PartitionId, now: Duration) {
        self.offered_again(id, now);
        self.partitions.insert(id, Offer { at: now, created_at: Some(now) });
    }

    pub(super) fn offered_again(&mut self, id: PartitionId, now: Duration) {
        while let Some(&(old, _)) =
            self.partitions.get_min().filter(|it| it.1.at + CLIENTS_KNOW_AFTER < now)
        {
            self.partitions.remove(&old);
        }
        self.partitions.insert(id, Offer { at: now, created_at: self.created_at(id) });
    }

    pub(super) fn returned(&mut self, addr: &str, at: Duration, is_loading: bool) {
        self.nodes.insert(addr.to_owned(), Return { at, is_loading });
    }

    pub(super) fn is_new(&self, id: PartitionId, now: Duration) -> bool {
        self.partitions.get(&id).is_some_and(|it| now < it.at + CLIENTS_KNOW_AFTER)
    }

    /// Known for as long as some clients may not have the partition in their view.
    pub fn created_at(&self, id: PartitionId) -> Option<Duration> {
        self.partitions.get(&id)?.created_at
    }

    pub(super) fn is_loading(&self, addr: &str) -> bool {
        self.nodes.get(addr).is_some_and(|it| it.is_loading)
    }

    /// When the partition was created or a host came back, whichever is later.
    pub fn last(&self, dp: &DataPartition) -> Option<Duration> {
        let returns = dp.hosts.iter().filter_map(|it| self.nodes.get(it)).map(|it| it.at);
        returns.chain(self.partitions.get(&dp.partition_id).map(|it| it.at)).max()
    }
}

//! What the storage nodes reported to this leader. It is not replicated: a new leader collects it
//! again from heartbeats.
//!
//! [`apply_data_heartbeat`] and [`apply_meta_heartbeat`] store a heartbeat and return what follows
//! from it as [`Change`]s. Reports are kept as sent: `plan::volumes::data_partition` and
//! `plan::volumes::meta_partition` work out what they mean for a partition.
//!
//! Invariant: no clock. `now` is monotonic time since an origin of this process.

mod activity;
pub(crate) mod arrivals;
mod change;
mod data;
mod data_partition;
mod disks;
pub(crate) mod lag;
mod meta;
mod meta_partition;
mod newcomers;
mod node;
mod partition;
mod peers;
mod repeats;
mod reserved;
#[cfg(test)]
mod tests;
mod used;
mod withdrawals;

pub use activity::Rate;
pub use change::{Change, Correction};
pub use data::apply_data_heartbeat;
pub use data_partition::{DataContents, DataPartitionReports, DataReplica, DataTimes};
pub use meta::{apply_meta_heartbeat, apply_meta_heartbeat_sent_at};
pub use meta_partition::{MetaContents, MetaPartitionReports, MetaReplica, MetaUsage};
pub use newcomers::{Newcomers, NodeKey, Start, Visitor};
pub use node::{DataNodeReport, MetaNodeReport};
pub use partition::{PartitionReports, Replica};
pub use peers::LocalPeers;
pub use repeats::Repeats;

use super::liveness::Liveness;
use crate::cluster::stuck::Probed;
use crate::ids::{PartitionId, VolumeId};
use crate::limits::{NODE_TIMEOUT, silent_node_avoided_for};
use crate::model::own::slow::Marks;
use crate::model::{MediaType, PartitionKind};
use crate::state::ByText;
use crate::wire::release::Release;
use imbl::{OrdMap, OrdSet};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The sum of reported numbers, which may be anything: it stops at the largest value.
pub fn sum(told: impl IntoIterator<Item = u64>) -> u64 {
    told.into_iter().fold(0, u64::saturating_add)
}

/// All reports to this leader, and what the master keeps in memory only about nodes and zones. A
/// clone costs nothing, and what changes while it is held is copied: who reads much takes one.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    /// When this master became leader.
    since: Duration,
    /// How long after that the last node is asked for its first report.
    last_asked: Duration,
    data_nodes: ByText<Arc<DataNodeReport>>,
    meta_nodes: ByText<Arc<MetaNodeReport>>,
    data_partitions: OrdMap<PartitionId, Arc<DataPartitionReports>>,
    meta_partitions: OrdMap<PartitionId, Arc<MetaPartitionReports>>,
    /// Bytes in the data partitions of each volume, by the medium in their records.
    used: OrdMap<(VolumeId, MediaType), u128>,
    /// Zones that are closed or full.
    zones_unavailable: OrdSet<String>,
    /// When a node last did not answer a request to create a partition.
    unanswered: OrdMap<String, Duration>,
    /// Disk paths, each kept once.
    texts: OrdSet<Arc<str>>,
    pub newcomers: Newcomers,
    pub(crate) arrivals: arrivals::Arrivals,
    pub withdrawals: withdrawals::Withdrawals,
    pub lag: lag::Lag,
    pub probed: Probed,
    /// Partitions that have passed no probe since most of their hosts restarted.
    pub unprobed: usize,
    silent: Arc<Silent>,
    slow: Arc<Marks>,
    flapping: Arc<BTreeMap<String, usize>>,
    old_nodes: Arc<BTreeMap<String, Release>>,
}

/// What is known of nodes whose reports are late, by address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Silent {
    /// Until when a master was silent, monotonic; the maximum while one still is.
    pub master_until: Option<Duration>,
    /// They accept heartbeats, and their reports may hang on a silent master.
    pub awaited: BTreeSet<String>,
    /// One of these has never reported to this leader.
    pub is_first_report_due: bool,
    /// They accept connections, and do not respond.
    pub frozen: BTreeSet<String>,
}

impl Reports {
    /// No reports yet; this master became leader at `since`.
    pub fn new(since: Duration) -> Self {
        Self { since, ..Self::default() }
    }

    /// The same where the last node is asked for its first report so much later.
    pub fn asked_within(self, last_asked: Duration) -> Self {
        Self { last_asked, ..self }
    }

    /// How long after the beginning the last node is asked.
    pub fn last_asked(&self) -> Duration {
        self.last_asked
    }

    /// This leader is new, and trusts the records about nodes that have not reported yet.
    pub fn presumes(&self, now: Duration) -> bool {
        self.age(self.lag.clock(now)) < self.last_asked + NODE_TIMEOUT
            || self.silent.is_first_report_due
    }

    /// If this is false, no node's liveness is [`Liveness::Unknown`].
    pub(crate) fn may_await_nodes(&self, now: Duration) -> bool {
        self.presumes(now) || !self.silent.awaited.is_empty()
    }

    pub fn silent(&self) -> &Silent {
        &self.silent
    }

    pub fn set_silent(&mut self, silent: Silent) {
        self.silent = Arc::new(silent);
    }

    pub fn slow(&self) -> &Marks {
        &self.slow
    }

    pub fn set_slow(&mut self, marks: Marks) {
        self.slow = Arc::new(marks);
    }

    /// The nodes that keep going down, each with its outages in the last hour.
    pub fn flapping(&self) -> &BTreeMap<String, usize> {
        &self.flapping
    }

    pub fn set_flapping(&mut self, nodes: BTreeMap<String, usize>) {
        self.flapping = Arc::new(nodes);
    }

    /// The nodes that lack some [capability](crate::cluster::capability).
    pub fn old_nodes(&self) -> &BTreeMap<String, Release> {
        &self.old_nodes
    }

    pub fn set_release(&mut self, addr: &str, release: Release) {
        if self.old_nodes.get(addr).copied().unwrap_or_default() != release {
            let nodes = Arc::make_mut(&mut self.old_nodes);
            nodes.insert(addr.to_owned(), release);
            nodes.retain(|_, it| *it < Release::default());
        }
    }

    /// When this master became leader.
    pub fn since(&self) -> Duration {
        self.since
    }

    /// For how long this master has been leader.
    pub fn age(&self, now: Duration) -> Duration {
        now.saturating_sub(self.since)
    }

    // ---- nodes

    /// The report about a data node.
    pub fn data_node(&self, addr: &str) -> Option<&DataNodeReport> {
        self.data_nodes.get(addr).map(|node| &**node)
    }

    /// The same report to change; it is created if missing.
    pub fn data_node_mut(&mut self, addr: &str) -> &mut DataNodeReport {
        node_mut(&mut self.data_nodes, addr)
    }

    /// The report about a meta node.
    pub fn meta_node(&self, addr: &str) -> Option<&MetaNodeReport> {
        self.meta_nodes.get(addr).map(|node| &**node)
    }

    /// The same report to change; it is created if missing.
    pub fn meta_node_mut(&mut self, addr: &str) -> &mut MetaNodeReport {
        node_mut(&mut self.meta_nodes, addr)
    }

    /// The node did not answer a request to create a partition.
    pub fn creation_unanswered(&mut self, addr: &str, now: Duration) {
        self.unanswered.insert(addr.to_owned(), now);
    }

    /// True for [`silent_node_avoided_for`] after that.
    pub fn leaves_creations_unanswered(&self, addr: &str, now: Duration) -> bool {
        self.unanswered
            .get(addr)
            .is_some_and(|at| now.saturating_sub(*at) < silent_node_avoided_for())
    }

    /// A data node registered under this leader: it counts as inactive until its first heartbeat.
    pub fn data_node_registered(&mut self, addr: &str, wall_secs: i64) {
        let node = self.data_node_mut(addr);
        node.fresh = true;
        node.heard_wall_secs = wall_secs;
    }

    /// A data node shows that it lives, and reports nothing.
    pub fn data_node_lives(&mut self, addr: &str, now: Duration) {
        if let Some(node) = self.data_nodes.get_mut(addr) {
            Arc::make_mut(node).lived_at = Some(now);
        }
    }

    /// A meta node registered under this leader.
    pub fn meta_node_registered(&mut self, addr: &str) {
        let node = self.meta_node_mut(addr);
        node.fresh = true;
        node.unloaded_strays.extend_from_slice(&node.strays);
        node.unloaded_strays.sort_by_key(|it| it.partition_id);
        node.unloaded_strays.dedup_by_key(|it| it.partition_id);
    }

    /// The record of a data node is gone.
    pub fn forget_data_node(&mut self, addr: &str) {
        self.data_nodes.remove(addr);
        self.set_release(addr, Release::default());
        self.newcomers.starts.remove(&(PartitionKind::Data, addr.to_owned()));
    }

    /// The record of a meta node is gone.
    pub fn forget_meta_node(&mut self, addr: &str) {
        self.meta_nodes.remove(addr);
        self.set_release(addr, Release::default());
        self.newcomers.starts.remove(&(PartitionKind::Meta, addr.to_owned()));
    }

    /// Liveness of a data node.
    pub fn data_liveness(&self, addr: &str, now: Duration) -> Liveness {
        self.liveness(PartitionKind::Data, addr, now)
    }

    /// Liveness of a meta node.
    pub fn meta_liveness(&self, addr: &str, now: Duration) -> Liveness {
        self.liveness(PartitionKind::Meta, addr, now)
    }

    /// Liveness of a node that has replicas of this kind.
    pub fn liveness(&self, kind: PartitionKind, addr: &str, now: Duration) -> Liveness {
        self.heard(kind, addr, now).1
    }

    /// The same, with when the node reported last.
    pub fn heard(
        &self,
        kind: PartitionKind,
        addr: &str,
        now: Duration,
    ) -> (Option<Duration>, Liveness) {
        let node = match kind {
            PartitionKind::Data => {
                self.data_nodes.get(addr).map(|node| (node.heard_at, node.lived_at, node.fresh))
            }
            PartitionKind::Meta => {
                self.meta_nodes.get(addr).map(|node| (node.heard_at, None, node.fresh))
            }
        };
        let (heard, lived, fresh) = node.unwrap_or_default();
        let now = self.lag.clock(now);
        match Liveness::of(heard.max(lived), fresh, self.since + self.last_asked, now) {
            Liveness::Inactive if self.silent.awaited.contains(addr) => (heard, Liveness::Unknown),
            Liveness::Inactive if heard.is_some() && self.lag.excuses(addr, now) => {
                (heard, Liveness::Active)
            }
            liveness => (heard, liveness),
        }
    }

    /// The node counts as up only because this leader is late.
    pub fn is_outdated(&self, kind: PartitionKind, addr: &str, now: Duration) -> bool {
        let (heard, liveness) = self.heard(kind, addr, now);
        let lived = self.data_node(addr).and_then(|it| it.lived_at);
        liveness.is_active() && heard.max(lived).is_some_and(|at| now > at + NODE_TIMEOUT)
    }

    /// Reserves `bytes` on a data node. Its heartbeats replace the value after 18 s.
    pub fn reserve(&mut self, addr: &str, bytes: u64, now: Duration) {
        let node = self.data_node_mut(addr);
        node.available = node.available.saturating_sub(bytes);
        node.available_at = Some(now);
    }

    // ---- zones

    /// Whether a zone is set unavailable.
    pub fn zone_unavailable(&self, zone: &str) -> bool {
        self.zones_unavailable.contains(zone)
    }

    /// Sets the status of a zone.
    pub fn set_zone_unavailable(&mut self, zone: &str, unavailable: bool) {
        if unavailable {
            self.zones_unavailable.insert(zone.to_owned());
        } else {
            self.zones_unavailable.remove(zone);
        }
    }

    // ---- partitions

    /// The reports about the replicas of a data partition.
    pub fn data_partition(&self, id: PartitionId) -> Option<&DataPartitionReports> {
        self.data_partitions.get(&id).map(|partition| &**partition)
    }

    /// The same report to change; it is created if missing.
    pub fn data_partition_mut(&mut self, id: PartitionId) -> &mut DataPartitionReports {
        Arc::make_mut(self.data_partitions.entry(id).or_default())
    }

    /// The reports about the replicas of a meta partition.
    pub fn meta_partition(&self, id: PartitionId) -> Option<&MetaPartitionReports> {
        self.meta_partitions.get(&id).map(|partition| &**partition)
    }

    /// The same report to change; it is created if missing.
    pub fn meta_partition_mut(&mut self, id: PartitionId) -> &mut MetaPartitionReports {
        Arc::make_mut(self.meta_partitions.entry(id).or_default())
    }

    /// The record of a meta partition is gone.
    pub fn forget_meta_partition(&mut self, id: PartitionId) {
        self.meta_partitions.remove(&id);
    }

    /// A data partition was just created on `replicas`, pairs of host and disk path: it counts as
    /// read-write until it is reported.
    pub fn assume_data_partition_created(
        &mut self,
        id: PartitionId,
        replicas: &[(&str, &str)],
        now: Duration,
    ) {
        for (host, disk) in replicas {
            self.assume_data_replica_created(id, host, disk, now);
        }
        self.data_partition_mut(id).created_at = Some(now);
        self.arrivals.created(id, now);
    }

    /// A replica was just added on `host`.
    pub fn assume_data_replica_created(
        &mut self,
        id: PartitionId,
        host: &str,
        disk: &str,
        now: Duration,
    ) {
        let addr = self.data_node_addr(host);
        let disk = self.text(disk);
        let partition = self.data_partition_mut(id);
        partition.remove_replica(host);
        partition.add(Replica::created(addr, DataContents::created(disk), now));
    }

    /// A meta partition was just created on `hosts`.
    pub fn assume_meta_partition_created(
        &mut self,
        id: PartitionId,
        hosts: &[&str],
        start: u64,
        end: u64,
        now: Duration,
    ) {
        for host in hosts {
            self.assume_meta_replica_created(id, host, start, end, now);
        }
        self.meta_partition_mut(id).created_at = Some(now);
    }

    /// A replica was just added on `host`.
    pub fn assume_meta_replica_created(
        &mut self,
        id: PartitionId,
        host: &str,
        start: u64,
        end: u64,
        now: Duration,
    ) {
        let addr = self.meta_node_addr(host);
        let partition = self.meta_partition_mut(id);
        partition.remove_replica(host);
        let contents = MetaContents { start, end, ..MetaContents::default() };
        partition.add(Replica::created(addr, contents, now));
    }

    /// A data node still has its replica of a partition. False: nothing is known of that.
    fn is_heard(&mut self, id: PartitionId, addr: &str, now: Duration) -> bool {
        let partition = self.data_partitions.get_mut(&id).map(Arc::make_mut);
        let replica = partition.and_then(|partition| partition.replica_mut(addr));
        replica.map(|replica| replica.read_at = now).is_some()
    }

    // ---- interning

    /// The one copy of a data node's address.
    fn data_node_addr(&mut self, addr: &str) -> Arc<str> {
        node_key(&mut self.data_nodes, addr)
    }

    /// The one copy of a meta node's address.
    fn meta_node_addr(&mut self, addr: &str) -> Arc<str> {
        node_key(&mut self.meta_nodes, addr)
    }

    /// The one copy of a disk path.
    fn text(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.texts.get(text) {
            return known.clone();
        }
        let new: Arc<str> = text.into();
        self.texts.insert(new.clone());
        new
    }
}

fn node_mut<'a, T: Clone + Default>(nodes: &'a mut ByText<Arc<T>>, addr: &str) -> &'a mut T {
    let key = node_key(nodes, addr);
    Arc::make_mut(nodes.entry(key).or_default())
}

fn node_key<T: Default>(nodes: &mut ByText<Arc<T>>, addr: &str) -> Arc<str> {
    if let Some((key, _)) = nodes.get_key_value(addr) {
        return key.clone();
    }
    let key: Arc<str> = addr.into();
    nodes.insert(key.clone(), Arc::default());
    key
}

//! Reports of replicas that say what they said in the last heartbeat. They need not be read again,
//! and their replicas are not touched: each has a link to the last heartbeat of its node.

use super::Reports;
use super::data::lacks_ports;
use crate::cluster::Cluster;
use crate::cluster::changed::changes;
use crate::ids::PartitionId;
use crate::mutants::mutant;
use crate::state::DataPartitions;
use crate::wire::report::{Fingerprint, PostedHeartbeat, Unread};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What a node has in common with its replicas that are still there.
#[derive(Clone, Debug, Default)]
pub(super) struct Link(Arc<Linked>);

#[derive(Debug, Default)]
struct Linked {
    /// When the node last sent a heartbeat, nanoseconds.
    at: AtomicU64,
    /// How many replicas have given up their link.
    cut: AtomicU64,
}

impl Link {
    pub fn at(&self) -> Duration {
        Duration::from_nanos(self.0.at.load(Ordering::Relaxed))
    }

    pub fn set(&self, now: Duration) {
        self.0.at.store(u64::try_from(now.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// The replica is gone, or the master has changed what it knows of it.
    pub fn cut(self) {
        self.0.cut.fetch_add(1, Ordering::Relaxed);
    }

    fn cuts(&self) -> u64 {
        self.0.cut.load(Ordering::Relaxed)
    }
}

/// The last report of a replica.
pub(super) type Told = (PartitionId, Fingerprint);

/// What a data node said in its last heartbeat. A copy costs little.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastReports {
    pub(super) link: Link,
    /// Sorted by partition.
    told: Arc<Vec<Told>>,
    /// The records of the node's partitions then.
    records: DataPartitions,
    /// The links that had been cut by then.
    cuts: u64,
    /// A record lacked raft ports.
    lacks_ports: bool,
}

/// The reports of a heartbeat, those that were read and those that were not.
#[derive(Clone, Debug, Default)]
pub struct Repeats {
    /// Those that say the same as before.
    same: Vec<Told>,
    /// The others, in the order of their reports; none if they are not known.
    pub(super) read: Vec<Fingerprint>,
    /// What they were compared with.
    last: LastReports,
}

impl Repeats {
    /// Takes the reports out of a heartbeat that are the same as the last ones of its node. `None` for
    /// one that another program wrote.
    pub fn of<'a>(
        cluster: &Cluster<'_>,
        heartbeat: PostedHeartbeat<'a>,
    ) -> Option<(Unread<'a>, Self)> {
        let (addr, mut last) = (heartbeat.node, cluster.data_node(heartbeat.node).last.clone());
        let mut heartbeat = heartbeat.reports(|partition| last.told(partition))?;
        let changed = last.follow(cluster, addr);
        let (mut same, mut read) = (Vec::with_capacity(heartbeat.reports.len()), Vec::new());
        heartbeat.reports.retain(|report| {
            let (id, text) = (report.partition, report.text);
            let is_same = last.told(id) == Some(text)
                && !changed.contains(&id)
                && last.is_linked(cluster.reports, id, addr);
            match is_same {
                true => same.push((id, text)),
                false => read.push(text),
            }
            !is_same
        });
        Some((heartbeat, Self { same, read, last }))
    }

    /// Takes in the reports that say the same, with those that were read. Returns the partitions.
    pub(super) fn take(
        self,
        reports: &mut Reports,
        addr: &Arc<str>,
        read: Vec<Told>,
        now: Duration,
    ) -> Vec<PartitionId> {
        let (mut told, mut known) = (read, Vec::with_capacity(self.same.len()));
        told.reserve_exact(self.same.len());
        // Another heartbeat of the node may have been taken in meanwhile.
        let is_next = Arc::ptr_eq(&self.last.told, &reports.data_node_mut(addr).last.told);
        for (partition, text) in self.same {
            if is_next && self.last.is_linked(reports, partition, addr) {
                told.push((partition, text));
            } else if !reports.is_heard(partition, addr, now) {
                continue;
            }
            known.push(partition);
        }
        told.sort_unstable_by_key(|(partition, _)| *partition);
        let last = &mut reports.data_node_mut(addr).last;
        let (link, cuts) = (last.link.clone(), last.link.cuts());
        *last = LastReports { link, cuts, told: Arc::new(told), ..self.last };
        known
    }
}

impl LastReports {
    fn told(&self, partition: PartitionId) -> Option<Fingerprint> {
        let at = self.told.binary_search_by_key(&partition, |(partition, _)| *partition).ok()?;
        Some(self.told[at].1)
    }

    /// Takes the present records. Returns the partitions whose reports must be compared with them.
    fn follow(&mut self, cluster: &Cluster<'_>, addr: &str) -> BTreeSet<PartitionId> {
        let records = cluster.state.data_partitions_by_id_on(addr);
        let mut changed = BTreeSet::new();
        for record in changes(self.records.diff(&records)) {
            self.lacks_ports |= record.peers.iter().any(lacks_ports);
            changed.insert(record.partition_id);
        }
        if mutant!("a repeated report is not compared again") {
            changed.clear();
        }
        if self.lacks_ports && cluster.rules.different_ports {
            let lacking = records.values().filter(|record| record.peers.iter().any(lacks_ports));
            let lacking: Vec<_> = lacking.map(|record| record.partition_id).collect();
            self.lacks_ports = !lacking.is_empty();
            changed.extend(lacking);
        }
        self.records = records;
        changed
    }

    fn is_linked(&self, reports: &Reports, partition: PartitionId, addr: &str) -> bool {
        let replica = || reports.data_partition(partition)?.replica(addr);
        self.link.cuts() == self.cuts || replica().is_some_and(|replica| replica.link.is_some())
    }
}

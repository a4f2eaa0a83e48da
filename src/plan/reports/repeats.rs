//! Reports of replicas that say what they said in the last heartbeat. They need not be read again,
//! and their replicas are not touched: each has a link to the last heartbeat of its node.

use super::data::lacks_ports;
use super::Reports;
use crate::ids::PartitionId;
use crate::model::DataPartition;
use crate::mutants::mutant;
use crate::plan::cluster::Moment;
use crate::wire::report::{Fingerprint, PostedHeartbeat, Unread, UnreadReport};
use imbl::OrdMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// When a node last sent a heartbeat, for all its replicas that are still there.
#[derive(Clone, Debug, Default)]
pub(super) struct LastHeartbeat(Arc<AtomicU64>);

impl LastHeartbeat {
    pub fn at(&self) -> Duration {
        Duration::from_nanos(self.0.load(Ordering::Relaxed))
    }

    pub fn set(&self, now: Duration) {
        self.0.store(u64::try_from(now.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

/// Joins a replica, which holds it, to what its node said of it. Gone with the replica, and when the
/// master has changed what it knows of the replica.
pub(super) type Link = Arc<LastHeartbeat>;

/// The last report of a replica, and the record that it was compared with.
#[derive(Clone, Debug)]
pub(super) struct Told {
    pub partition: PartitionId,
    pub text: Fingerprint,
    pub record: Arc<DataPartition>,
    pub link: Weak<LastHeartbeat>,
}

impl Told {
    fn is_linked(&self) -> bool {
        self.link.strong_count() > 0
    }
}

type Records = OrdMap<PartitionId, Arc<DataPartition>>;

/// What a data node said in its last heartbeat. A copy costs little.
#[derive(Clone, Debug, Default)]
pub struct LastReports {
    pub(super) heartbeat: LastHeartbeat,
    /// Sorted by partition.
    told: Arc<Vec<Told>>,
    /// The records then.
    records: Records,
}

/// The reports of a heartbeat, those that were read and those that were not.
#[derive(Clone, Debug, Default)]
pub struct Repeats {
    /// Those that say the same as before.
    same: Vec<Told>,
    /// The others, in the order of their reports; none if they are not known.
    pub(super) read: Vec<Fingerprint>,
    records: Records,
}

impl Repeats {
    /// Takes the reports out of a heartbeat that are the same as the last ones of its node. `None` for
    /// one that another program wrote.
    pub fn of<'a>(
        moment: &Moment,
        last: &LastReports,
        heartbeat: PostedHeartbeat<'a>,
    ) -> Option<(Unread<'a>, Self)> {
        let mut heartbeat =
            heartbeat.reports(|partition| last.told(partition).map(|told| told.text))?;
        let records = &moment.state.data_partitions;
        let mut found = Self { records: records.clone(), ..Self::default() };
        let unchanged = last.records.ptr_eq(records);
        heartbeat.reports.retain(|report| {
            let same = last.same(report, moment, unchanged);
            match same {
                Some(told) => found.same.push(told.clone()),
                None => found.read.push(report.text),
            }
            same.is_none()
        });
        Some((heartbeat, found))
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
        for same in self.same {
            let partition = same.partition;
            if same.is_linked() {
                told.push(same);
            } else if !reports.is_heard(partition, addr, now) {
                continue;
            }
            known.push(partition);
        }
        told.sort_unstable_by_key(|told| told.partition);
        let last = &mut reports.data_node_mut(addr).last;
        (last.told, last.records) = (Arc::new(told), self.records);
        known
    }
}

impl Reports {
    /// What a data node said in its last heartbeat.
    pub fn last_of(&self, addr: &str) -> LastReports {
        self.data_node(addr).map(|node| node.last.clone()).unwrap_or_default()
    }
}

impl LastReports {
    fn told(&self, partition: PartitionId) -> Option<&Told> {
        let at = self.told.binary_search_by_key(&partition, |told| told.partition).ok()?;
        Some(&self.told[at])
    }

    /// What was said before, if this report says the same of the same record.
    fn same(&self, report: &UnreadReport, moment: &Moment, unchanged: bool) -> Option<&Told> {
        let told = self.told(report.partition)?;
        let is_of_this_record = unchanged
            || moment
                .state
                .data_partitions
                .get(&report.partition)
                .is_some_and(|record| Arc::ptr_eq(&told.record, record))
            || mutant!("a repeated report is not compared again");
        let wants_ports =
            || moment.rules.different_ports && told.record.peers.iter().any(lacks_ports);
        let is_same =
            told.text == report.text && is_of_this_record && told.is_linked() && !wants_ports();
        is_same.then_some(told)
    }
}

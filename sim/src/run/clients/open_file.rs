//! How a mount of v3.5.3 overwrites and reads a file that it has written. Both retry, but only on the hosts that it knows.

use super::selector::Partition;
use crate::nodes::{Fleet, Kind};

/// For how many seconds each is retried.
const OVERWRITE_SECS_MAX: u64 = 600;
const READ_SECS_MAX: u64 = 20;

/// An operation that is repeated once a second.
#[derive(Default)]
struct Operation {
    hosts: Vec<String>,
    failed_secs: u64,
    /// Only the first refresh reaches an operation in flight.
    is_refreshed: bool,
}

impl Operation {
    /// Returns for how long it has failed.
    fn retry(&mut self, known: &[String], works: impl Fn(&[String]) -> bool) -> u64 {
        if self.failed_secs == 0 {
            *self = Self { hosts: known.to_vec(), ..Self::default() };
        }
        self.failed_secs = if works(&self.hosts) { 0 } else { self.failed_secs + 1 };
        self.failed_secs
    }
}

pub struct OpenFile {
    partition: Partition,
    overwrite: Operation,
    read: Operation,
}

impl OpenFile {
    pub fn new(partition: Partition) -> Self {
        Self { partition, overwrite: Operation::default(), read: Operation::default() }
    }

    pub fn refresh(&mut self, view: &[Partition]) {
        let Some(new) = view.iter().find(|it| it.id == self.partition.id) else { return };
        self.partition = new.clone();
        for it in [&mut self.overwrite, &mut self.read].into_iter().filter(|it| !it.is_refreshed) {
            it.hosts.clone_from(&new.hosts);
            it.is_refreshed = true;
        }
    }

    /// A second's work. An error is the operation that has run out of retries.
    pub fn work(&mut self, fleet: &Fleet, reads_followers: bool) -> Result<(), String> {
        let Partition { id, hosts, .. } = &self.partition;
        let leader = fleet.leader_of(Kind::Data, *id);
        let has_leader = |hosts: &[String]| leader.as_ref().is_some_and(|it| hosts.contains(it));
        let is_readable = |hosts: &[String]| {
            let needed = if reads_followers { 1 } else { hosts.len() / 2 + 1 };
            has_leader(hosts)
                || hosts.chunks(1).filter(|it| fleet.takes_extent(*id, it)).count() >= needed
        };
        if self.overwrite.retry(hosts, has_leader) > OVERWRITE_SECS_MAX {
            Err(format!("an overwrite in partition {id} fails"))
        } else if self.read.retry(hosts, is_readable) > READ_SECS_MAX {
            Err(format!("a read in partition {id} fails"))
        } else {
            Ok(())
        }
    }
}

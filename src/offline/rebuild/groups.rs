//! The raft groups of partitions, as their replicas report them.

use crate::ids::PartitionId;
use crate::wire::report::ReplicaReport;
use std::collections::{BTreeMap, BTreeSet};

/// One group.
pub struct Group<'a, R> {
    /// The leader's report. Without a leader: that of a replica with whose members most agree.
    pub best: &'a R,
    /// Reports by the address of their node.
    pub replicas: BTreeMap<&'a str, &'a R>,
}

impl<R: ReplicaReport> Group<'_, R> {
    /// Why it may not be as `best` says.
    pub fn doubt(&self) -> Option<String> {
        let (told, members) = (self.replicas.len(), self.best.members().len());
        (!self.best.leads())
            .then(|| format!("has no raft leader: {told} of {members} replicas responded"))
    }
}

/// Finds the groups in the reports of all nodes.
pub fn groups<'a, R: ReplicaReport>(
    reports: impl Iterator<Item = (&'a str, &'a R)>,
) -> BTreeMap<PartitionId, Group<'a, R>> {
    let mut found: BTreeMap<PartitionId, BTreeMap<&str, &R>> = BTreeMap::new();
    for (addr, report) in reports.filter(|(_, report)| !report.members().is_empty()) {
        found.entry(report.id()).or_default().insert(addr, report);
    }
    let addrs = |report: &R| -> BTreeSet<String> {
        report.members().iter().map(|peer| peer.addr.clone()).collect()
    };
    let group = |(id, replicas): (PartitionId, BTreeMap<&'a str, &'a R>)| {
        let agree =
            |report: &R| replicas.values().filter(|other| addrs(other) == addrs(report)).count();
        let best = replicas.values().max_by_key(|report| (report.leads(), agree(report)));
        let best = *best?;
        Some((id, Group { best, replicas }))
    };
    found.into_iter().filter_map(group).collect()
}

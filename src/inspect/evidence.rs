//! Makes one consistent picture of a cluster that changes while it is read.
//!
//! The reports lie between two catalogs. A report is held against a record only if both catalogs agree on that record.
//! A new replica is taken to exist, and a partition whose hosts have changed counts as being moved.

use super::Catalog;
use super::nodes::Nodes;
use super::sandbox::LONG;
use crate::go::Time;
use crate::ids::{PartitionId, VolumeId};
use crate::limits::NODE_TIMEOUT;
use crate::model::{
    Actor, DataPartition, Move, PartitionKey, PartitionKind, Phase, ReplicaDisk, Task,
};
use crate::plan::cluster::Moment;
use crate::plan::cluster::partition::Partition;
use crate::plan::cluster::reports::{Repeats, Reports, apply_data_heartbeat, apply_meta_heartbeat};
use crate::wire::report::DataPartitionReport;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) struct Evidence<'a> {
    pub before: &'a Catalog,
    pub nodes: Nodes,
    pub after: &'a Catalog,
}

impl Evidence<'_> {
    /// The records, with the disks that the nodes report.
    pub fn data_partitions(&self) -> impl Iterator<Item = DataPartition> + use<> {
        let mut all = self.after.data.clone();
        for node in &self.nodes.data {
            for report in &node.report.partition_reports {
                if let Some(dp) =
                    all.get_mut(&report.partition_id).filter(|it| it.has_host(&node.record.addr))
                {
                    let mut disks = dp.replicas.to_vec();
                    disks.push(ReplicaDisk::new(&node.record.addr, &report.disk_path));
                    disks.sort_by(|a, b| a.addr.cmp(&b.addr));
                    dp.replicas = disks.into();
                }
            }
        }
        all.into_values()
    }

    /// With these, `fsck` and the scrubber skip a partition, and its newest replica does not count as a copy.
    pub fn moves(&self, wall_secs: i64) -> Vec<Move> {
        let Self { before, after, .. } = self;
        let data = after.data.values().filter(|it| it.is_recover || has_changed(&before.data, *it));
        let meta = after.meta.values().filter(|it| it.is_recover || has_changed(&before.meta, *it));
        let data = data.map(|it| moving(it, it.vol_id, wall_secs));
        data.chain(meta.map(|it| moving(it, it.vol_id, wall_secs))).collect()
    }

    /// Stores the reports. Those of live nodes stay valid until they are replaced.
    pub fn report(self, moment: &Moment, reports: &mut Reports) {
        let Self { before, after, nodes } = self;
        let down = nodes.data.iter().filter_map(|it| it.down_since.map(|_| it.record.addr.clone()));
        let down = Vec::from_iter(down.chain(
            nodes.meta.iter().filter_map(|it| it.down_since.map(|_| it.record.addr.clone())),
        ));
        // Reports of different times could name two leaders, or none. But a Go master names a dead leader for minutes.
        let leads = |key: PartitionKey, addr: &String| {
            let mut named = [after, before].into_iter().filter_map(|it| it.leaders.get(&key));
            named.find(|it| !it.is_empty() && !down.contains(it)).map(|it| it == addr)
        };
        for dp in after.data.values() {
            let new = Vec::from_iter(new_hosts(&before.data, dp).map(|it| (it, "")));
            if !new.is_empty() {
                reports.assume_data_partition_created(dp.partition_id, &new, moment.now + LONG);
            }
        }
        for mp in after.meta.values() {
            let new = Vec::from_iter(new_hosts(&before.meta, mp));
            if !new.is_empty() {
                reports.assume_meta_partition_created(
                    mp.partition_id,
                    &new,
                    mp.start,
                    mp.end,
                    moment.now + LONG,
                );
            }
        }
        for mut node in nodes.data {
            let (Some(at), addr) = (dated(moment, node.down_since), &node.record.addr) else {
                continue;
            };
            let replicas = &mut node.report.partition_reports;
            *replicas = std::mem::take(replicas)
                .into_iter()
                .filter(|it| is_settled([before, after], addr, it))
                .collect();
            replicas.iter_mut().for_each(|it| {
                it.is_leader =
                    leads((PartitionKind::Data, it.partition_id), addr).unwrap_or(it.is_leader)
            });
            apply_data_heartbeat(&at, reports, addr, node.report, Repeats::default());
        }
        for mut node in nodes.meta {
            let (Some(at), addr) = (dated(moment, node.down_since), &node.record.addr) else {
                continue;
            };
            let replicas = &mut node.report.meta_partition_reports;
            *replicas = std::mem::take(replicas)
                .into_iter()
                .filter(|it| after.meta.get(&it.partition_id).is_some_and(|mp| mp.has_host(addr)))
                .collect();
            replicas.iter_mut().for_each(|it| {
                it.is_leader =
                    leads((PartitionKind::Meta, it.partition_id), addr).unwrap_or(it.is_leader)
            });
            apply_meta_heartbeat(&at, reports, addr, node.report);
        }
    }
}

/// The moment at which a node's report is taken in. `None`: it has sent none to this leader.
fn dated(moment: &Moment, down_since: Option<Time>) -> Option<Moment> {
    let (now, wall_secs) = match down_since {
        None => (moment.now + LONG, moment.wall_secs),
        Some(at) => {
            let age = (moment.wall_secs - at.unix_secs()).max(NODE_TIMEOUT.as_secs() as i64 + 1);
            (moment.now.checked_sub(Duration::from_secs(age.unsigned_abs()))?, at.unix_secs())
        }
    };
    Some(Moment { state: moment.state.clone(), rules: moment.rules.clone(), now, wall_secs })
}

/// No creation, move or deletion explains the report. If it has no record, it is a true orphan.
fn is_settled([before, after]: [&Catalog; 2], addr: &str, report: &DataPartitionReport) -> bool {
    let id = report.partition_id;
    match (before.data.get(&id), after.data.get(&id)) {
        (Some(old), Some(new)) if old.has_host(addr) || new.has_host(addr) => {
            old.has_host(addr) && new.has_host(addr)
        }
        (Some(old), Some(new)) => old.hosts == new.hosts && !old.is_recover && !new.is_recover,
        (None, None) => {
            id <= before.cluster.last_data_partition
                && [before, after].iter().all(|it| !it.purged.contains(&report.vol_name))
        }
        _ => false,
    }
}

fn has_changed<P: Partition>(before: &BTreeMap<PartitionId, P>, now: &P) -> bool {
    before.get(&now.id()).is_some_and(|it| it.hosts() != now.hosts())
}

fn new_hosts<'a, P: Partition>(
    before: &'a BTreeMap<PartitionId, P>,
    now: &'a P,
) -> impl Iterator<Item = &'a str> {
    let old = before.get(&now.id());
    now.hosts()
        .iter()
        .map(String::as_str)
        .filter(move |host| !old.is_some_and(|it| it.has_host(host)))
}

/// A Go master appends the new host.
fn moving<P: Partition>(partition: &P, volume: VolumeId, wall_secs: i64) -> Move {
    let has_target = partition.hosts().len() >= usize::from(partition.replica_num());
    Move {
        kind: P::KIND,
        partition: partition.id(),
        number: 2 * partition.id().0 + u64::from(P::KIND == PartitionKind::Meta),
        volume,
        task: Task::Add,
        phase: Phase::Repairing,
        to: partition.peers().last().filter(|_| has_target).cloned().unwrap_or_default(),
        actor: Actor::task("the cluster's own masters"),
        asked: wall_secs,
        since: wall_secs,
        ..Move::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_counts_only_if_both_catalogs_agree_about_its_replica() {
        let report = DataPartitionReport {
            partition_id: PartitionId(5),
            vol_name: "v".into(),
            ..Default::default()
        };
        let catalog = |hosts: &str| {
            let mut it = Catalog::default();
            it.cluster.last_data_partition = PartitionId(if hosts == "unborn" { 4 } else { 5 });
            it.purged.extend((hosts == "purged").then(|| "v".to_owned()));
            if hosts.len() == 3 {
                let hosts = hosts.chars().map(String::from).collect();
                it.data.insert(report.partition_id, DataPartition { hosts, ..Default::default() });
            }
            it
        };
        for (before, after, counts) in [
            ("abc", "abc", true),
            ("abc", "abd", true),
            ("bcd", "bcd", true),
            ("", "", true),
            ("abc", "bcd", false),
            ("bcd", "bca", false),
            ("", "abc", false),
            ("abc", "", false),
            ("unborn", "", false),
            ("purged", "", false),
        ] {
            assert_eq!(
                is_settled([&catalog(before), &catalog(after)], "a", &report),
                counts,
                "{before} {after}"
            );
        }
    }
}

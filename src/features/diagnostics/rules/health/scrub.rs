//! What the scrubber has found, and what it has not looked at.

use super::{Cases, Severity, Symptom};
use crate::model::FindingKind;
use crate::model::own::overdue::Cause;
use crate::plan::cluster::Cluster;
use crate::plan::copies::describe;
use crate::plan::meta_partition::overrun;
use crate::plan::{meta_scrub, overdue};
use std::time::Duration;

/// A scrub that has been due for longer is named.
const OVERDUE_AFTER: Duration = Duration::from_secs(3_600);

pub(super) fn problems(cluster: &Cluster<'_>) -> [Option<Symptom>; 7] {
    let age = |since: i64| {
        Duration::from_secs(
            u64::try_from(cluster.wall_secs.saturating_sub(since)).unwrap_or_default(),
        )
    };
    let [mut certain, mut unclear, mut absent, mut overdue] = [(); 4].map(|()| Cases::default());
    for (id, damage) in &cluster.state.damage {
        for finding in &damage.findings {
            let cases = match (finding.certain, finding.kind) {
                (true, _) => &mut certain,
                (_, FindingKind::Differs) => &mut unclear,
                (_, FindingKind::Missing) => &mut absent,
            };
            cases.add(format!("partition {id}: {}", describe(finding)), Some(age(damage.since)));
        }
    }
    for (id, due) in overdue::waiting(cluster.state) {
        if age(due.since) > OVERDUE_AFTER && due.cause != Cause::Copied {
            let why = if due.cause == Cause::Skipped { "skipped" } else { "a host has restarted" };
            overdue.add(format!("partition {id}: {why}"), Some(age(due.since)));
        }
    }
    let mut corrupt = Cases::default();
    for (id, it) in cluster.state.scrubber().corrupt.iter() {
        corrupt.add(format!("partition {id}: {it}"), Some(age(it.since)));
    }
    let mut meta = Cases::default();
    let scrubbed = meta_scrub::findings(cluster.state, &cluster.state.scrubber().meta, None);
    let mut overruns = Cases::default();
    for (id, mp) in &cluster.state.meta_partitions {
        let finding = scrubbed.iter().find(|it| it.partition == *id);
        if let Some(it) = &mp.divergence {
            let wrong = match &it.deviating[..] {
                [] => "it is unclear which is correct".to_owned(),
                hosts => format!("wrong: {}", hosts.join(", ")),
            };
            meta.add(format!("meta partition {id}: {}; {wrong}", it.text), Some(age(it.since)));
        } else if let Some(it) = finding {
            meta.add(format!("meta partition {id}: {}", it.text), Some(age(it.since)));
        }
        if let Some(inode) = overrun(cluster.reports, mp) {
            let text = format!("meta partition {id}: inode {inode} is beyond its end {}", mp.end);
            overruns.add(text, None);
        }
    }
    [
        corrupt.problem(
            "DATA_CORRUPT",
            Severity::Error,
            "extents that may have no correct replica",
            "list their files with cfs-master ctl files --findings, then restore or delete those",
        ),
        meta.problem(
            "META_REPLICAS_DIFFER",
            Severity::Error,
            "meta partitions whose replicas differ",
            "the heal duty replaces a replica that is known to be wrong; otherwise remove the wrong one with --force. Then scrub again (docs/operating/scrub.md)",
        ),
        overruns.problem(
            "META_RANGE_OVERRUN",
            Severity::Error,
            "meta partitions that have given out inodes of the next partition",
            "files with those inode numbers may show another file's contents: restore them (docs/operating/scrub.md)",
        ),
        certain.problem(
            "REPLICA_DAMAGED",
            Severity::Error,
            "extents with a damaged replica",
            "replace the replicas: cfs-master ctl scrub --repair. Until then their partitions take no appends or deletions",
        ),
        unclear.problem(
            "REPLICAS_DIFFER",
            Severity::Error,
            "extents whose replicas differ, with no way to tell which is correct",
            "they are not repaired automatically: identify the correct replica, remove the others and add new ones (docs/operating/scrub.md)",
        ),
        absent.problem(
            "EXTENTS_ABSENT",
            Severity::Warning,
            "extents of which a replica has lacked bytes for over an hour",
            "either a deletion is stuck or the replica has lost them; see docs/operating/scrub.md",
        ),
        overdue.problem(
            "SCRUB_OVERDUE",
            Severity::Warning,
            "data partitions whose scrub is overdue",
            "the master keeps retrying. A scrub needs all replicas up; after a large outage, raise its rate: cfs-master ctl scrub --scrub-mib N",
        ),
    ]
}

//! What the scrubber has found, and what it has not looked at.

use super::{Case, Cases, Severity, Symptom};
use crate::model::FindingKind;
use crate::model::PartitionKind::{Data, Meta};
use crate::model::own::overdue::Cause;
use crate::plan::cluster::Cluster;
use crate::plan::integrity::copies::describe;
use crate::plan::integrity::{meta_scrub, overdue};
use crate::plan::volumes::meta_partition::overrun;
use crate::view::health_code::Code;
use std::time::Duration;

/// A scrub that has been due for longer is named.
const OVERDUE_AFTER: Duration = Duration::from_hours(1);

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
            cases.add(Case::finding((Data, *id), describe(finding)).aged(age(damage.since)));
        }
    }
    for (id, due) in overdue::waiting(cluster.state) {
        if age(due.since) > OVERDUE_AFTER && due.cause != Cause::Copied {
            let why = if due.cause == Cause::Skipped { "skipped" } else { "a host has restarted" };
            overdue.add(Case::finding((Data, id), why).aged(age(due.since)));
        }
    }
    let mut corrupt = Cases::default();
    for (id, it) in cluster.state.scrubber().corrupt.iter() {
        corrupt.add(Case::finding((Data, id), it).aged(age(it.since)));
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
            meta.add(
                Case::finding((Meta, *id), format!("{}; {wrong}", it.text)).aged(age(it.since)),
            );
        } else if let Some(it) = finding {
            meta.add(Case::finding((Meta, *id), &it.text).aged(age(it.since)));
        }
        if let Some(inode) = overrun(cluster.reports, mp) {
            let text = format!("inode {inode} is beyond its end {}", mp.end);
            overruns.add(Case::finding((Meta, *id), text));
        }
    }
    [
        corrupt.problem(
            Code::DataCorrupt,
            Severity::Error,
            "extents that may have no correct replica",
            "list their files with cfs-master ctl files --findings, then restore or delete those",
        ),
        meta.problem(
            Code::MetaReplicasDiffer,
            Severity::Error,
            "meta partitions whose replicas differ",
            "the heal duty replaces a replica that is known to be wrong; otherwise remove the wrong one with --force. Then scrub again (docs/operating/scrub.md)",
        ),
        overruns.problem(
            Code::MetaRangeOverrun,
            Severity::Error,
            "meta partitions that have given out inodes of the next partition",
            "files with those inode numbers may show another file's contents: restore them (docs/operating/scrub.md)",
        ),
        certain.problem(
            Code::ReplicaDamaged,
            Severity::Error,
            "extents with a damaged replica",
            "replace the replicas: cfs-master ctl scrub --repair. Until then their partitions take no appends or deletions",
        ),
        unclear.problem(
            Code::ReplicasDiffer,
            Severity::Error,
            "extents whose replicas differ, with no way to tell which is correct",
            "they are not repaired automatically: identify the correct replica, remove the others and add new ones (docs/operating/scrub.md)",
        ),
        absent.problem(
            Code::ExtentsAbsent,
            Severity::Warning,
            "extents of which a replica has lacked bytes for over an hour",
            "either a deletion is stuck or the replica has lost them; see docs/operating/scrub.md",
        ),
        overdue.problem(
            Code::ScrubOverdue,
            Severity::Warning,
            "data partitions whose scrub is overdue",
            "the master keeps retrying. A scrub needs all replicas up; after a large outage, raise its rate: cfs-master ctl scrub --scrub-mib N",
        ),
    ]
}

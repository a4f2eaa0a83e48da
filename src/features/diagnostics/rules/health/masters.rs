//! What is wrong with the masters themselves.

use super::{Case, Cases, Known, Masters, Severity, Symptom};
use crate::features::diagnostics::rules::age;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::safeguards::Disk;
use crate::view::health_code::Code;
use crate::view::units::size;
use std::collections::BTreeMap;

/// A certificate is named so many seconds before it expires.
const CERTIFICATE_NOTICE_SECS: i64 = 14 * 86_400;

pub(super) fn problems(others: &Masters) -> [Option<Symptom>; 3] {
    let clocks =
        others.clocks.iter().map(|(addr, by)| Case::master(addr).with(format!(" by {by:+} s")));
    [
        Cases::of(others.silent.iter().map(Case::master)).problem(
            Code::MasterDown,
            Severity::Warning,
            "masters that the leader cannot reach",
            "start them, or replace them",
        ),
        Cases::of(clocks).problem(
            Code::MasterClock,
            Severity::Warning,
            "masters whose clock differs from the leader's",
            "synchronize the clocks of all masters, for example with NTP",
        ),
        Cases::of(others.old.iter().map(|(addr, why)| Case::master(addr).with(format!(" {why}"))))
            .problem(
                Code::MasterVersion,
                Severity::Warning,
                "masters that are older than the group or block its upgrade",
                "upgrade and start them, or remove them",
            ),
    ]
}

/// Backups, certificates and cluster names.
pub(super) fn safeguards(cluster: &Cluster<'_>, known: &Known) -> [Option<Symptom>; 4] {
    let [mut backups, mut expiring, mut expired, mut names] =
        std::array::from_fn(|_| Cases::default());
    let since = |at: i64| age(cluster.wall_secs.abs_diff(at));
    for (addr, own) in &known.safeguards {
        if let Some(it) = own.backups.as_ref().filter(|it| it.is_overdue || !it.error.is_empty()) {
            let last = it.last.map_or("has no backup".to_owned(), |at| {
                format!("was last backed up {} ago", since(at))
            });
            let error =
                if it.error.is_empty() { String::new() } else { format!(" ({})", it.error) };
            backups.add(Case::master(addr).with(format!(" {last}{error}")));
        }
        match own.certificate_ends {
            Some(end) if end <= cluster.wall_secs => {
                expired.add(Case::master(addr).with(format!(" {} ago", since(end))))
            }
            Some(end) if end - cluster.wall_secs <= CERTIFICATE_NOTICE_SECS => {
                expiring.add(Case::master(addr).with(format!(" in {}", since(end))))
            }
            _ => {}
        }
        own.other_name.iter().for_each(|name| {
            names.add(Case::master(addr).with(format!(" has metadata of cluster {name:?}")))
        });
    }
    let renew = "replace the tlsCert and tlsKey files, or the tlsCa file: the master reloads them automatically";
    [
        backups.problem(
            Code::BackupOld,
            Severity::Warning,
            "masters whose backups fail or are overdue",
            "fix their backupDir; until then, back up manually: cfs-master backup FILE",
        ),
        expired.problem(
            Code::CertificateExpired,
            Severity::Error,
            "masters whose certificate has expired",
            renew,
        ),
        expiring.problem(
            Code::CertificateExpires,
            Severity::Warning,
            "masters whose certificate expires soon",
            renew,
        ),
        names.problem(
            Code::ClusterName,
            Severity::Warning,
            "masters whose clusterName does not match their stored metadata",
            "correct clusterName in their configuration, and restart them",
        ),
    ]
}

pub(crate) fn not_joined(addrs: &[String]) -> Option<Symptom> {
    Cases::of(addrs.iter().map(Case::master)).problem(
        Code::MasterNotJoined,
        Severity::Warning,
        "masters that run with empty directories and are not members",
        "remove them if cfs-master ctl master list has them, then add them: cfs-master ctl master add ID ADDR",
    )
}

pub(crate) fn master_disks(disks: &BTreeMap<String, Disk>) -> Option<Symptom> {
    let low = disks.iter().filter(|(_, it)| it.is_low());
    Cases::of(low.map(|(addr, it)| {
        Case::master(addr).with(format!(" {} ({} free)", it.path, size(it.free)))
    }))
    .problem(
        Code::MasterDiskFull,
        Severity::Warning,
        "masters whose disk is nearly full",
        "free space there, but delete nothing in walDir or storeDir (docs/operating/full.md)",
    )
}

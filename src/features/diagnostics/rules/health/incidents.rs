//! Groups problems by their cause. A problem that no cause explains is an incident of its own.

mod loss;
mod outages;
mod replicas;
mod room;
#[cfg(test)]
mod tests;
mod unsteady;

use super::cases::{Case, Symptom};
use super::{Severity, cold_start};
use crate::plan::autopilot::Status;
use crate::plan::autopilot::forecast::Forecast;
use crate::plan::cluster::Cluster;
use crate::plan::volumes::findings::Found;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::masters::MasterView;
use crate::wire::reply::printable;
use cfs_master_base::quorum::Quorum;

/// Things that a sentence names.
const NAMED_MAX: usize = 4;
/// Incidents of one code. The last one has all remaining cases.
const APART_MAX: usize = 3;

/// What incidents are told from, besides the symptoms.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub cluster: Cluster<'a>,
    pub found: &'a Found,
    pub autopilot: &'a Status,
    /// Empty while there is none.
    pub forecast: &'a Forecast,
    pub masters: &'a [MasterView],
}

struct Triage<'a> {
    cx: Context<'a>,
    symptoms: Vec<Symptom>,
    incidents: Vec<Incident>,
}

/// The worst first.
pub(crate) fn of(cx: Context<'_>, symptoms: Vec<Symptom>) -> Vec<Incident> {
    let mut it = Triage { cx, symptoms, incidents: Vec::new() };
    it.plain(Code::MasterStandby, |code, _| {
        cold_start::is_effect(code) || code == Code::ClusterStarting
    });
    // The records may name hosts that partitions have left, so their losses are not known to be real.
    it.plain(Code::Restored, |code, _| code.is_of_partitions() || code == Code::VolumeNoWrites);
    if it.cases(Code::ClusterStarting).next().is_some() {
        it.plain(Code::ClusterStarting, |code, _| {
            cold_start::is_effect(code) || code.is_of_autopilot()
        });
    }
    let outsiders = it.subjects(Code::MasterNotJoined);
    it.plain(Code::MasterNotJoined, |code, case| {
        code == Code::MasterDown && outsiders.iter().any(|it| it == case.owner())
    });
    it.nodes_down();
    it.broken_disks();
    it.lost_replicas();
    it.stuck_replicas();
    it.findings();
    it.room();
    it.masters_down();
    it.slow();
    it.flapping();
    it.symptoms.iter_mut().for_each(|it| it.cases.retain(|case| !case.is_explained));
    for code in Vec::from_iter(it.symptoms.iter().map(|it| it.code)) {
        it.plain(code, |_, _| false);
    }
    it.incidents.sort_by_key(|it| it.severity != Severity::Error.word());
    it.incidents
}

/// A command line, quoted for a shell.
fn ctl<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    format!("cfs-master ctl {}", shlex::try_join(words).unwrap_or_default())
}

/// `one` if there is one, otherwise `more`.
fn agree<'a>(number: usize, one: &'a str, more: &'a str) -> &'a str {
    if number == 1 { one } else { more }
}

fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map(|it| it.to_ascii_uppercase()).into_iter().chain(chars).collect()
}

impl Triage<'_> {
    /// Those that no incident explains yet.
    fn cases(&self, code: Code) -> impl Iterator<Item = &Case> {
        self.symptoms
            .iter()
            .filter(move |it| it.code == code)
            .flat_map(|it| &it.cases)
            .filter(|it| !it.is_explained)
    }

    fn subjects(&self, code: Code) -> Vec<String> {
        self.cases(code).map(|it| it.subject.to_string()).collect()
    }

    fn names(&self, code: Code) -> Vec<String> {
        self.cases(code).map(|it| it.name(&self.cx.cluster)).collect()
    }

    /// Adds an incident. It explains all cases of its code, and those for which `explains` holds.
    fn add(&mut self, code: Code, mut incident: Incident, explains: impl Fn(Code, &Case) -> bool) {
        let mut severity = Severity::Warning;
        for symptom in &mut self.symptoms {
            let explained = symptom
                .cases
                .iter_mut()
                .filter(|it| symptom.code == code || explains(symptom.code, it));
            if explained.map(|it| it.is_explained = true).count() > 0 {
                severity = severity.min(symptom.severity);
                incident.symptoms.extend((symptom.code != code).then(|| symptom.code.to_string()));
            }
        }
        for text in
            [&mut incident.cause, &mut incident.effect, &mut incident.next, &mut incident.action]
        {
            *text = printable(&capitalized(text));
        }
        incident.nodes.dedup();
        incident.nodes.truncate(NAMED_MAX);
        let command = incident.command.replace(char::is_control, "?");
        self.incidents.push(Incident {
            code: code.to_string(),
            severity: severity.word().into(),
            command,
            ..incident
        });
    }

    /// Tells a problem in its own words.
    fn plain(&mut self, code: Code, explains: impl Fn(Code, &Case) -> bool) {
        let Some(symptom) = self.symptoms.iter().find(|it| it.code == code && !it.cases.is_empty())
        else {
            return;
        };
        let it = symptom.problem(&self.cx.cluster);
        let more = (it.count > NAMED_MAX).then(|| format!(" and {} more", it.count - NAMED_MAX));
        let incident = Incident {
            cause: format!(
                "{}: {}{}",
                it.what,
                it.names[..it.count.min(NAMED_MAX)].join(", "),
                more.unwrap_or_default()
            ),
            effect: effect_of(code).into(),
            action: it.help,
            ..Incident::default()
        };
        self.add(code, incident, explains);
    }

    fn margin_of_masters(&self) -> String {
        let voters = self.cx.masters.iter().filter(|it| it.votes);
        let quorum = Quorum::new(voters.clone().filter(|it| it.active).count(), voters.count());
        format!("The masters lose their quorum with {} more down", quorum.spare().unwrap_or(0) + 1)
    }

    fn masters_down(&mut self) {
        let down = self.subjects(Code::MasterDown);
        if down.is_empty() {
            return;
        }
        let incident = Incident {
            cause: format!(
                "{} {} cannot be reached",
                agree(down.len(), "master", "masters"),
                down.join(", ")
            ),
            effect: format!("none on clients. {}", self.margin_of_masters()),
            next: "a master catches up when it is back. It is not replaced automatically".into(),
            action: "start it. If its store is lost, replace it (docs/operating/masters.md)".into(),
            ..Incident::default()
        };
        self.add(Code::MasterDown, incident, |code, it| {
            code == Code::MasterVersion && down.iter().any(|addr| addr == it.owner())
        });
    }
}

/// Empty where the problem's own words say it.
fn effect_of(code: Code) -> &'static str {
    match code {
        Code::PartitionNoMajority | Code::PartitionNoLeader | Code::PartitionNoWrites => {
            "reads and writes of their files stall"
        }
        Code::VolumeNoWrites | Code::VolumeFull => "clients cannot write new data",
        Code::MasterDiskFull => "none on clients so far. A master exits when its disk is full",
        Code::PartitionShort | Code::VolumeZones | Code::ZoneNames => {
            "fewer failures are tolerated than intended"
        }
        Code::ClusterStarting => {
            "reads and writes can stall or fail in partitions that are not loaded yet"
        }
        Code::PowerLoss => "files that were written in that time may have old bytes, or be missing",
        Code::ProbesPending => "after a power cut, overwrites may be acknowledged and dropped",
        Code::NewLeader => "unknown until the nodes have reported",
        Code::LeaderOverloaded => "clients keep their partitions, and learn of changes late",
        Code::MasterNotJoined => "they do not vote, and clients use the other masters",
        Code::VolumeOldClient => "what these clients write is lost, although fsync succeeds",
        Code::DataCorrupt => "reads of these extents may return wrong bytes",
        Code::MetaReplicasDiffer => "files may vanish or change while the wrong replica leads",
        Code::MetaRangeOverrun => "files with these inode numbers may be unreadable or mixed up",
        Code::FlashNodeDown | Code::FlashGroupDown => "more reads miss the cache",
        Code::LcNodeDown => "files neither expire nor change their storage class",
        Code::CertificateExpired => "clients that verify it cannot connect",
        Code::Restored => {
            "running mounts keep working; volumes that have changed since the backup cannot be mounted"
        }
        Code::ReplicaUnrecorded
        | Code::MasterStandby
        | Code::NodeWrongId
        | Code::NodeFrozen
        | Code::MoveWaits => "",
        _ => "none on clients so far",
    }
}

//! Where to read about a problem, and the command to run first. No such command changes anything.

use super::{Problem, Subject};
use crate::model::PartitionKind;
use crate::view::health_code::Code;
use crate::wire::reply::printable;
use serde::Serialize;

/// What a name in a problem refers to, in the words of `ctl why`. Empty if it has no page of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Page {
    kind: &'static str,
    name: String,
}

impl Page {
    fn of(subject: &Subject) -> Self {
        let (kind, name) = match subject {
            Subject::Node(node) | Subject::Disk { node, .. } => ("node", printable(node)),
            Subject::Partition((PartitionKind::Data, id)) => ("data-partition", id.to_string()),
            Subject::Partition((PartitionKind::Meta, id)) => ("meta-partition", id.to_string()),
            Subject::Volume(name) => ("volume", printable(name)),
            Subject::Move(number) => ("move", number.to_string()),
            Subject::Master(_) | Subject::Duty(_) | Subject::Other(_) => return Self::default(),
        };
        Self { kind, name }
    }
}

impl Problem {
    /// One for each name.
    pub(crate) fn pages(&self) -> Vec<Page> {
        self.subjects.iter().map(Page::of).collect()
    }

    /// For its first subject, quoted for a shell.
    pub(crate) fn command(&self) -> String {
        use Code::*;
        let Page { kind, name } = self.subjects.first().map(Page::of).unwrap_or_default();
        let disk = match self.subjects.first() {
            Some(Subject::Disk { path, .. }) => printable(path),
            _ => String::new(),
        };
        let words: &[&str] = match self.code {
            PartitionShort | ReplicaStuck => &["partition", "list", "--degraded"],
            DiskBroken => &["disk", "drain", &name, &disk, "--dry-run"],
            DiskFull | DiskSlow => &["disk", "list", &name],
            ReplicaLost => &["recover", &name],
            ProbesPending => &["status"],
            Restored | ReplicaUnrecorded => &["adopt"],
            PowerLoss | ReplicaDamaged | ReplicasDiffer | ScrubOverdue | ExtentsAbsent
            | MetaReplicasDiffer | MetaRangeOverrun | DataCorrupt => &["scrub", "--status"],
            NodeHeld => &["admit"],
            AutopilotAdvice => &["autopilot", "plan"],
            AutopilotHeld | AutopilotBlocked => &["autopilot"],
            ClusterStarting | FlashNodeDown | FlashGroupDown | LcNodeDown | NewLeader => {
                &["node", "list"]
            }
            MasterDown | MasterClock | MasterVersion | MasterStandby | MasterNotJoined
            | MasterDiskFull | LeaderOverloaded | BackupOld | CertificateExpires
            | CertificateExpired | ClusterName => &["master", "list"],
            ZoneNames => &["zone", "list"],
            PartitionNoMajority | PartitionNoLeader | PartitionNoWrites | MoveWaits | NodeDown
            | NodeFull | NodeClock | NodeWrongId | NodeFrozen | NodeSlow | NodeFlapping
            | NodeVersion | NodeOutOfMemory | VolumeNoWrites | VolumeFull | VolumeNearlyFull
            | VolumeZones | VolumeOldClient => &["why", kind, &name],
        };
        // Names are printable, so they have no NUL.
        format!("cfs-master ctl {}", shlex::try_join(words.iter().copied()).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Case, Cases, Severity};
    use super::*;
    use crate::ids::{PartitionId, VolumeId};

    fn command(code: Code, case: Case) -> Vec<String> {
        let problem = Cases::of([case]).problem(code, Severity::Error, "", "").unwrap();
        let problem = problem.problem(&crate::plan::world::World::new().view());
        shlex::split(&problem.command()).unwrap().split_off(2)
    }

    #[test]
    fn a_name_stays_one_word_of_the_command() {
        for code in Code::ALL {
            assert!(!command(*code, Case::disk("h:1", "/d")).contains(&String::new()), "{code}");
        }
        let partition = Case::partition((PartitionKind::Meta, PartitionId(7)), VolumeId(1));
        assert_eq!(command(Code::PartitionNoLeader, partition), ["why", "meta-partition", "7"]);
        assert_eq!(command(Code::VolumeFull, Case::volume("a b")), ["why", "volume", "a b"]);
        let disk = "/a b'; $(reboot)";
        assert_eq!(
            command(Code::DiskBroken, Case::disk("h:1", disk)),
            ["disk", "drain", "h:1", disk, "--dry-run"]
        );
    }
}

//! Every step of a master at which it may lose power, by name: before and after each sync, send,
//! apply and snapshot step.

use crate::world::HostId;
use crate::world::probe::{Place, Point};
use cfs_master::verifier;
use serde::{Deserialize, Serialize};

/// Directories and ports of a master as the simulation configures it.
pub const LOG_DIR: &str = "/cfs/wal";
pub const STATE_DIR: &str = "/cfs/store";
pub const RAFT_PORT: u16 = 5902;
pub const HTTP_PORT: u16 = 17010;
pub const TLS_PORT: u16 = 17443;

macro_rules! crash_points {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A step.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum CrashPoint {
            $($(#[$doc])* $name,)*
        }

        /// All of them.
        pub const ALL: &[CrashPoint] = &[$(CrashPoint::$name),*];
    };
}

crash_points! {
    BeforeLogOpens,
    AfterLogOpens,
    BeforeLogWrite,
    BeforeLogSync,
    AfterLogSync,
    BeforeStateOpens,
    AfterStateOpens,
    BeforeApply,
    AfterApply,
    BeforeStateSync,
    AfterStateSync,
    /// The state is about to be read for a snapshot.
    BeforeSnapshot,
    BeforeInstall,
    AfterInstall,
    BeforeRaftSend,
    AfterRaftSend,
    BeforeReply,
    AfterReply,
    /// A task to a storage node.
    BeforeTask,
    AfterTask,
}

use self::CrashPoint::*;

impl CrashPoint {
    /// The crash point that a step of the world means for a master.
    pub fn of(point: Point, place: Place<'_>) -> Option<Self> {
        match place {
            Place::Store(dir) if dir.as_os_str() == LOG_DIR => of_log(point),
            Place::Store(dir) if dir.as_os_str() == STATE_DIR => of_state(point),
            Place::Store(_) => None,
            Place::Port(port) | Place::Reads(port) => match (port, point) {
                (RAFT_PORT, Point::SendBegin) => Some(BeforeRaftSend),
                (RAFT_PORT, Point::SendEnd) => Some(AfterRaftSend),
                (HTTP_PORT | TLS_PORT, Point::SendBegin) => Some(BeforeReply),
                (HTTP_PORT | TLS_PORT, Point::SendEnd) => Some(AfterReply),
                (_, Point::SendBegin) => Some(BeforeTask),
                (_, Point::SendEnd) => Some(AfterTask),
                _ => None,
            },
        }
    }

    /// The name in reports and scenarios.
    pub fn name(self) -> String {
        serde_json::to_value(self)
            .ok()
            .and_then(|value| value.as_str().map(str::to_owned))
            .expect("a unit variant is a text")
    }

    /// The step occurs only while a master starts.
    pub fn is_of_start(self) -> bool {
        matches!(self, BeforeLogOpens | AfterLogOpens | BeforeStateOpens | AfterStateOpens)
    }

    /// The step occurs only while a snapshot replaces log and state.
    pub fn is_of_install(self) -> bool {
        matches!(self, BeforeInstall | AfterInstall)
    }

    /// The step occurs only while a snapshot is made or installed.
    pub fn is_of_snapshot(self) -> bool {
        self.is_of_install() || matches!(self, BeforeSnapshot | BeforeStateSync | AfterStateSync)
    }
}

fn of_log(point: Point) -> Option<CrashPoint> {
    match point {
        Point::OpenBegin => Some(BeforeLogOpens),
        Point::OpenEnd => Some(AfterLogOpens),
        Point::WriteBegin => Some(BeforeLogWrite),
        Point::SyncBegin => Some(BeforeLogSync),
        Point::SyncEnd => Some(AfterLogSync),
        _ => None,
    }
}

fn of_state(point: Point) -> Option<CrashPoint> {
    match point {
        Point::OpenBegin => Some(BeforeStateOpens),
        Point::OpenEnd => Some(AfterStateOpens),
        Point::WriteBegin => Some(BeforeApply),
        Point::WriteEnd => Some(AfterApply),
        Point::SyncBegin => Some(BeforeStateSync),
        Point::SyncEnd => Some(AfterStateSync),
        Point::View => Some(BeforeSnapshot),
        Point::InstallBegin => Some(BeforeInstall),
        Point::InstallEnd => Some(AfterInstall),
        Point::SendBegin | Point::SendEnd => None,
    }
}

/// A master is at a crash point.
#[derive(Clone, Copy)]
pub struct Step {
    pub master: usize,
    pub point: CrashPoint,
    pub sends_task: bool,
}

impl Step {
    pub fn of(masters: &[HostId], host: HostId, point: Point, place: Place<'_>) -> Option<Self> {
        let master = masters.iter().position(|it| *it == host)?;
        let point = CrashPoint::of(point, place)?;
        // Followers compare replicas too. A read is no task, and a verifier only reads.
        let reads = matches!(place, Place::Reads(_) | Place::Port(verifier::PORT_DEFAULT));
        let sends_task = point == CrashPoint::BeforeTask && !reads;
        Some(Self { master, point, sends_task })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_point_has_a_name_of_its_own() {
        let names: BTreeSet<String> = ALL.iter().map(|point| point.name()).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(names.contains("before-log-sync"));
    }
}

//! Records that v3.5.3 has no form for, under keys that it does not read (prefix `~`).

mod actor;
pub mod autopilot;
pub mod backups;
pub mod corrupt;
pub mod move_details;
pub mod moves;
pub mod overdue;
pub mod protection;
pub(crate) mod scrub;
pub mod scrubs;
pub mod slow;
pub mod unlisted;
pub(crate) mod version;

pub use actor::Actor;

use super::key::PartitionKind;
use super::record::{is_unset, record};
use crate::ids::{PartitionId, Term, VolumeId};
use std::collections::BTreeSet;

record! {
    /// `~create#<kind>#<id>`: nodes are being asked to create a partition that has no record yet.
    /// The next leader completes it or deletes what the nodes may hold.
    pub struct CreateIntent at Key::CreateIntent keyed(kind: PartitionKind, id: PartitionId) {
        volume: VolumeId = "volume";
        hosts: Vec<String> = "hosts";
        /// The leader's term in which it was decided.
        term: Term = "term";
        /// Unix seconds.
        created: i64 = "created";
    }
}

record! {
    /// `~create#vol#<id>`: a volume that is not complete yet. The next leader marks it deleted.
    pub struct VolumeIntent at Key::VolumeIntent keyed(volume: VolumeId) {
        name: String = "name";
        /// The leader's term in which it was decided.
        term: Term = "term";
        /// Unix seconds.
        created: i64 = "created";
    }
}

record! {
    /// `~evict#<addr>`: a flash node has left its group, and its cache is to be emptied.
    pub struct FlashEviction at Key::FlashEviction keyed(addr: String) {
        /// Unix seconds.
        asked: i64 = "asked";
    }
}

record! {
    /// `~gone#<kind>#<id>`: a partition, or replicas of one, that nodes may still hold and have to
    /// delete.
    pub struct Tombstone at Key::Tombstone keyed(kind: PartitionKind, id: PartitionId) {
        volume: VolumeId = "volume";
        /// Nodes that have not confirmed yet.
        hosts: Vec<String> = "hosts";
        /// Delete even what a node thinks is in use.
        force: bool = "force";
    }
}

record! {
    /// `~restored`: the records come from a backup, and nodes have gone on since. As long as it is
    /// there, the leader moves, repairs and deletes nothing.
    pub struct Restored at Key::Restored {
        /// When the backup was made, unix seconds; 0 when that is not known.
        made: i64 = "made";
        /// The last ids that the backup knew.
        last_data_partition: u64 = "lastDataPartition";
        last_meta_partition: u64 = "lastMetaPartition";
    }
}

record! {
    /// `~restored#survey`: the records came from a backup once, so nodes may hold replicas that they lack.
    pub struct Survey at Key::Survey {
        /// Addresses of the nodes that are known to hold none.
        surveyed: BTreeSet<String> = "surveyed";
        /// The adoption has given up something, and not all nodes have been surveyed since.
        has_gaps: bool = "hasGaps";
    }
}

record! {
    /// `~admit#<addr>`: a node with this address may register, although unknown nodes are held.
    pub struct Admission at Key::Admission keyed(addr: String) {
        /// Unix seconds.
        at: i64 = "at";
    }
}

record! {
    /// `~imported`: the cluster was taken over from Go masters, and keeps their defaults.
    pub struct Imported at Key::Imported {
        /// Unix seconds.
        at: i64 = "at";
    }
}

/// Other masters may still command the nodes. It is part of the autopilot's record, because [`Restored`] ends with the
/// adoption, and [`Imported`] selects the Go master's defaults.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Handover {
    /// No node has shown yet that it responds to these masters.
    pub is_unconfirmed: bool,
    /// Where the cluster's Go masters were, as `host:port`.
    pub go_masters: Vec<String>,
}

/// What an operator need not be told of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuietKind {
    /// A problem, by its code.
    #[default]
    Code,
    /// A storage node in maintenance, by its address.
    Node,
    /// A zone in maintenance.
    Zone,
}

impl QuietKind {
    pub const ALL: [Self; 3] = [Self::Code, Self::Node, Self::Zone];

    /// As keys have it.
    pub fn text(self) -> &'static str {
        match self {
            Self::Code => "code",
            Self::Node => "node",
            Self::Zone => "zone",
        }
    }
}

record! {
    /// `~quiet#<kind>#<name>`: what operators know of, and need not be told for a while.
    pub struct Silence at Key::Quiet keyed(kind: QuietKind, name: String) {
        /// Unix seconds, as the next one.
        since: i64 = "since";
        until: i64 = "until";
        reason: String = "reason";
        /// Address of the caller.
        by: String = "by";
        /// Of a node or a master, with or without maintenance.
        stop: Option<ApprovedStop> = "stop", unless Option::is_none;
        /// Of a code.
        muted: Muted = "muted", unless is_unset;
    }
}

/// The cases that a mute hides.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct Muted {
    /// `None`: every case.
    pub count: Option<usize>,
    pub hashes: BTreeSet<u32>,
}

impl Silence {
    pub fn is_over(&self, wall_secs: i64) -> bool {
        self.until.max(self.stop.as_ref().map_or(0, |it| it.until)) <= wall_secs
    }
}

/// Until it ends, or the process has restarted, other stops are judged as if this one had happened.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct ApprovedStop {
    /// Unix seconds.
    pub until: i64,
    pub by: String,
    /// What told the process from its successor, if the leader knew.
    pub instance: Option<String>,
}

record! {
    /// `~changed#<number>`: a setting of the cluster was changed.
    pub struct SettingChange at Key::SettingChange keyed(number: u64) {
        /// Its name in the cluster record.
        setting: String = "setting";
        /// As JSON; "" when the record had none.
        before: String = "before";
        after: String = "after";
        /// Unix seconds.
        at: i64 = "at";
        /// The route that changed it.
        route: String = "route";
        /// Address of the caller.
        by: String = "by";
    }
}

//! The scrubber's records: its settings, its runs, and what it has found.

use crate::ids::{PartitionId, VolumeId};
use crate::record::{is_unset, record};
use crate::{
    Backups, Corrupt, Fence, MetaScrubs, Overdue, PowerLoss, Reading, Starts, Unlisted, Window,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How often replicas are compared, and how fast they may be read for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct ScrubSettings {
    /// From the start of one scheduled scrub to the next; 0: none is scheduled.
    pub interval_hours: u64,
    pub deep_interval_hours: u64,
    /// MiB/s that the scrubber reads in total.
    pub scrub_mib: u64,
    /// MiB/s that the verification of moves reads in total.
    pub verify_mib: u64,
    /// MiB/s that both together read from one disk.
    pub disk_mib: u64,
}

impl Default for ScrubSettings {
    fn default() -> Self {
        Self {
            interval_hours: 24,
            deep_interval_hours: 0,
            scrub_mib: 100,
            verify_mib: 600,
            disk_mib: 150,
        }
    }
}

/// One pass over the data partitions of the cluster, of a volume, or over one of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct ScrubRun {
    pub number: u64,
    pub volume: Option<VolumeId>,
    pub partition: Option<PartitionId>,
    /// It reads all bytes.
    pub deep: bool,
    /// It has replicas replaced that are certainly damaged.
    pub repair: bool,
    pub scheduled: bool,
    /// The partition and the extent at which it goes on.
    pub next: (PartitionId, u64),
    /// Partitions: at its start, compared so far, and left out.
    pub total: u64,
    pub compared: u64,
    pub skipped: u64,
    /// The last partition that was left out, and why.
    pub last_skip: String,
    pub bytes_read: u64,
    /// Unix seconds.
    pub started: i64,
    pub ended: Option<i64>,
    /// An operator ended it.
    pub stopped: bool,
}

record! {
    /// `~integrity`.
    pub struct Scrub at Key::Scrub {
        settings: ScrubSettings = "settings";
        /// Those under way and the last ones that have ended, oldest first.
        runs: Vec<ScrubRun> = "runs";
        last_number: u64 = "last-number";
        /// Unix seconds at which the last scheduled runs started.
        scheduled: i64 = "scheduled";
        deep_scheduled: i64 = "deep-scheduled";
        /// An operator has set the interval of deep scrubs.
        is_deep_chosen: bool = "is-deep-chosen", unless std::ops::Not::not;
        reading: Reading = "reading", unless is_unset;
        /// By the number of a run in progress.
        windows: BTreeMap<u64, Window> = "windows", unless is_unset;
        meta: MetaScrubs = "meta", unless is_unset;
        overdue: Overdue = "overdue", unless is_unset;
        starts: Starts = "starts", unless is_unset;
        power_loss: PowerLoss = "power-loss", unless is_unset;
        corrupt: Corrupt = "corrupt", unless is_unset;
        backups: Backups = "backups", unless is_unset;
        /// When the last restore of the masters ended, unix seconds.
        restored_at: Option<i64> = "restored-at", unless is_unset;
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// The extent is absent, or ends too early.
    Missing,
    /// It has other bytes.
    #[default]
    Differs,
}

/// The replicas of a partition disagree on an extent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Finding {
    pub extent: u64,
    /// The first byte in question.
    pub offset: u64,
    pub kind: FindingKind,
    /// The hosts that deviate; all hosts if there is no majority.
    pub nodes: Vec<String>,
    /// It is certain that their replicas are the damaged ones.
    pub certain: bool,
    /// If not: the hosts that have probably lost the write with their power. Clients are not told of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub suspects: Vec<String>,
}

record! {
    /// `~damage#<partition>`: the replicas of a data partition differ.
    pub struct Damage at Key::Damage keyed(partition: PartitionId) {
        findings: Vec<Finding> = "findings";
        /// Unix seconds of the first finding.
        since: i64 = "since";
        /// Hosts whose replicas an operator has asked to replace, and whose moves have not started.
        repairs: Vec<String> = "repairs";
        /// Its certain findings have a proof. A migration sees to that, and 1.0.0 checks it.
        is_proven: bool = "proven", unless is_unset;
        unlisted: Unlisted = "unlisted", unless is_unset;
        fence: Fence = "fence", unless is_unset;
    }
}

impl Damage {
    /// The replica on this node is damaged for certain.
    pub fn condemns(&self, addr: &str) -> bool {
        self.findings.iter().any(|it| it.certain && it.nodes.iter().any(|node| node == addr))
    }

    /// The node has lost its replica.
    pub fn forget(&mut self, addr: &str) {
        for finding in &mut self.findings {
            finding.nodes.retain(|node| node != addr);
            finding.suspects.retain(|node| node != addr);
        }
        self.findings.retain(|finding| !finding.nodes.is_empty());
        self.repairs.retain(|node| node != addr);
    }
}

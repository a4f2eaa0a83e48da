//! How the scrubber reads, and how far it has got.

use crate::ids::PartitionId;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How masters read replicas to compare them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Reading {
    /// MiB/s that one master reads. The default leaves a third of 1 Gbit/s to raft and reports.
    pub master_mib: u64,
    /// MiB/s that a scrub reads from one disk through a verifier.
    pub scrub_disk_mib: u64,
    /// The `prof` port of meta nodes; 0: their contents are not compared.
    pub meta_http_port: u16,
    /// 0: verifiers are not used.
    pub verifier_port: u16,
    pub verifier_key: String,
}

impl Default for Reading {
    fn default() -> Self {
        let (meta_http_port, verifier_port, verifier_key) = Default::default();
        Self { master_mib: 80, scrub_disk_mib: 15, meta_http_port, verifier_port, verifier_key }
    }
}

/// The data partitions that a run has begun.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Window {
    /// In order, each with the extent at which it goes on.
    pub open: Vec<(PartitionId, u64)>,
    /// All other partitions below this one are done.
    pub end: PartitionId,
}

impl Window {
    /// Everything before it is done.
    pub fn position(&self) -> (PartitionId, u64) {
        self.open.first().copied().unwrap_or((self.end, 0))
    }

    /// `None`: the partition is done, or skipped.
    pub fn advance(&mut self, id: PartitionId, extent: Option<u64>) {
        match (self.open.binary_search_by_key(&id, |it| it.0), extent) {
            (Ok(at), Some(extent)) => self.open[at].1 = extent,
            (Ok(at), None) => drop(self.open.remove(at)),
            (Err(_), _) => {}
        }
    }
}

/// The scrubs of meta partitions, and what they have found.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MetaScrubs {
    /// By the number of the run.
    pub runs: BTreeMap<u64, MetaRun>,
    pub findings: Vec<MetaFinding>,
}

/// A run turns to meta partitions after its data partitions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct MetaRun {
    pub next: PartitionId,
    pub compared: u64,
    pub skipped: u64,
    pub last_skip: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetaFinding {
    #[serde(rename = "PartitionID")]
    pub partition: PartitionId,
    pub text: String,
    /// Unix seconds.
    pub since: i64,
}

/// What tells the scrubber that data nodes have restarted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Starts {
    /// When the process of each data node started, by its own clock. 0: it has not reported yet.
    pub times: BTreeMap<String, i64>,
    /// The nodes that have restarted just now, and those that were down meanwhile.
    pub recent: BTreeSet<String>,
    pub down: BTreeSet<String>,
    /// When the processes in `times` last ran for certain, unix seconds; earlier for those in `silent`.
    pub checked: Option<i64>,
    pub silent: BTreeMap<String, Option<i64>>,
}

/// A power cut that probes have found traces of. Cuts within a day of each other count as one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct PowerLoss {
    /// Earlier writes were on disk, unix seconds. `None`: unknown.
    pub since: Option<i64>,
    /// Later overwrites were not skipped.
    pub until: i64,
    /// The data partitions whose raft logs have lost entries, as far as they have room.
    pub partitions: RangeSet<u64>,
    pub meta_partitions: RangeSet<u64>,
}

//! What is lost and what is left, as text for people and as JSON.

use super::rules::{Broken, may_be_forced};
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::state::State;
use crate::wire::reply::{ApiError, printable, quoted};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Partitions of each group that the text names.
const NAMED_MAX: usize = 20;

/// The reply of `/recover`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RecoveryView {
    /// Nothing is left to do for the masters.
    pub ok: bool,
    /// Data partitions of which a replica is left.
    pub usable: Vec<String>,
    /// Data partitions that work and get further replicas.
    pub incomplete: usize,
    /// Data partitions without any replica.
    pub lost: Vec<String>,
    /// Meta partitions that can go on with the replicas that are left.
    pub usable_meta: Vec<String>,
    /// Other meta partitions without a majority.
    pub meta: Vec<String>,
    /// Partitions that work, and whose replica a running node has lost.
    pub missing: Vec<String>,
    /// What blocks the recovery of each partition.
    pub waits: Vec<String>,
}

impl RecoveryView {
    pub fn of(cluster: &Cluster<'_>, broken: &[Broken], incomplete: usize) -> Self {
        let state = cluster.state;
        let mut view = Self { incomplete, ..Self::default() };
        for broken in broken {
            let volume = state.volumes.get(&broken.volume).map_or("", |volume| &volume.name);
            let mut line = format!("{} of volume {}", broken.of.1, quoted(volume));
            if !broken.left.is_empty() {
                let _ = write!(line, ", on {}", broken.left.join(", "));
            }
            let group = match (broken.of.0, broken.left.is_empty()) {
                (PartitionKind::Meta, true) => &mut view.meta,
                (PartitionKind::Meta, false) => match may_be_forced(cluster, broken) {
                    Ok(()) => &mut view.usable_meta,
                    Err(why) => {
                        let _ = write!(line, ": {}", why.text());
                        &mut view.meta
                    }
                },
                (PartitionKind::Data, true) => &mut view.lost,
                (PartitionKind::Data, false) => &mut view.usable,
            };
            group.push(line);
        }
        view.ok = view.usable.is_empty() && view.usable_meta.is_empty() && incomplete == 0;
        view
    }

    /// Adds the replicas that running nodes have lost, and why steps have failed.
    pub fn add(
        &mut self,
        state: &State,
        missing: &[Broken],
        incomplete_meta: usize,
        failed: &BTreeMap<PartitionKey, ApiError>,
    ) {
        let line = |it: &Broken| {
            let volume = state.volumes.get(&it.volume).map_or("", |volume| &volume.name);
            format!(
                "{} {} of volume {}, lost on {}",
                it.of.0.text(),
                it.of.1,
                quoted(volume),
                it.lost.join(", ")
            )
        };
        self.missing = missing.iter().map(line).collect();
        self.incomplete += incomplete_meta;
        self.ok &= missing.is_empty() && incomplete_meta == 0;
        let why = |((kind, id), why): (&PartitionKey, &ApiError)| {
            format!("{} {id}: {}", kind.text(), printable(&why.text()))
        };
        self.waits = failed.iter().filter(|_| !self.ok).map(why).collect();
    }

    pub fn text(&self) -> String {
        let mut text = match self.ok {
            true if self.lost.is_empty() && self.meta.is_empty() => "OK: no partition is awaiting recovery from these nodes\n".to_owned(),
            true => "nothing to do: the partitions below cannot be recovered, and no other one is awaiting recovery from these nodes\n".to_owned(),
            false => "not done: with --yes, each partition continues on its surviving replicas. Writes that only the lost nodes had are lost\n".to_owned(),
        };
        for (title, lines) in [
            ("data partitions to recover from surviving replicas", &self.usable),
            ("data partitions with no surviving replica", &self.lost),
            ("meta partitions to recover from surviving replicas", &self.usable_meta),
            (
                "meta partitions without quorum (start one of their nodes with its old directories)",
                &self.meta,
            ),
            ("lost replicas to rebuild from their peers", &self.missing),
            ("blocked partitions", &self.waits),
        ] {
            if !lines.is_empty() {
                let _ = writeln!(text, "{title}: {}", lines.len());
                lines.iter().take(NAMED_MAX).for_each(|line| text += &format!("  {line}\n"));
            }
        }
        if self.incomplete > 0 {
            let _ = writeln!(text, "partitions being re-replicated: {}", self.incomplete);
        }
        text
    }
}

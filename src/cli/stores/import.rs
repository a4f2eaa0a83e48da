//! `cfs-master import`.

use super::source::{found, full};
use super::target::{Target, are_empty};
use crate::cli::preflight::refuse_superseded;
use cfs_master::config::Config;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::env::{Batch, View};
use cfs_master::model::{Imported, Record};
use cfs_master::offline::import::Findings;
use clap::Args;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub struct Import {
    /// The storeDir of the stopped master. It is not modified.
    #[arg(long, value_name = "STORE_DIR")]
    from: PathBuf,
    #[command(flatten)]
    to: Target,
    /// Dry run: verify and summarize the store without importing it.
    #[arg(long)]
    check: bool,
}

impl Import {
    /// The configuration file of the new master.
    pub fn config(&self) -> &Path {
        &self.to.config
    }

    /// `cfs-master import`.
    pub async fn run(&self, config: &Config) -> Result<(), String> {
        if !self.check {
            are_empty(config)?;
        }
        refuse_superseded(&self.from)?;
        let source = StoppedStore::open(&self.from).map_err(|why| why.to_string())?;
        let from = full(&self.from);
        let findings = examine(&source, config, &from)?;
        if self.check {
            return Ok(());
        }
        // Only cfs-masters keep notes about their group.
        let imported = (findings.left_out == 0).then(imported).unwrap_or_default();
        self.to.fill(config, &source, &from, &findings, imported).await?;
        println!(
            "Start all masters once each has an imported or empty storeDir. The one with the highest applied index bootstraps the raft group, and the others copy its state."
        );
        Ok(())
    }
}

/// Reads all records, prints what they are, and refuses those of unsupported features.
pub(super) fn examine(source: &dyn View, config: &Config, from: &str) -> Result<Findings, String> {
    let findings = found(source, &config.cluster_name, from)?;
    // A cluster that already runs on cfs-master must stay able to move its store.
    if !findings.unsupported.is_empty() && findings.left_out == 0 {
        let features: Vec<&str> = findings.unsupported.into_keys().collect();
        return Err(format!(
            "{from} uses features of CubeFS 3.6 that cfs-master does not support: {}",
            features.join(", ")
        ));
    }
    Ok(findings)
}

/// The record of a store that comes from a Go master.
pub(super) fn imported() -> Batch {
    let (record, mut batch) =
        (Imported { at: production().wall().secs(), ..Imported::default() }, Batch::default());
    batch.put(record.key(), record.encode());
    batch
}

//! The empty directories of a new master, which a command fills.

use super::owner::Place;
use crate::cli::client::plain_address;
use cfs_master::config::Config;
use cfs_master::env::tokio::production;
use cfs_master::env::{Batch, View};
use cfs_master::ids::Index;
use cfs_master::offline::import::{self, Findings};
use clap::Args;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(super) const NEXT: &str = "Start this master, and the others with empty directories. Then reconcile the metadata with the nodes: cfs-master ctl adopt";

/// A fresh file system has this directory.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

#[derive(Args)]
pub(super) struct Target {
    /// Configuration file of the new master.
    #[arg(short = 'c', long, value_name = "FILE")]
    pub(super) config: PathBuf,
    /// Copy unreadable records unchanged instead of failing.
    #[arg(long)]
    keep_unreadable: bool,
    /// Where the cluster's Go masters are or were. No task is sent to a node while one of them has a leader.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', value_parser = plain_address)]
    go_masters: Vec<String>,
}

impl Target {
    pub(super) async fn fill(
        &self,
        config: &Config,
        source: &dyn View,
        from: &str,
        findings: &Findings,
        mut added: Batch,
    ) -> Result<(), String> {
        if !findings.unreadable.is_empty() && !self.keep_unreadable {
            return Err("nothing imported: some records are unreadable; use --keep-unreadable to import them unchanged".into());
        }
        import::stand_by(source, self.go_masters.clone(), &mut added)
            .map_err(|why| why.to_string())?;
        fill(config, source, from, findings.applied, added).await
    }
}

/// Copies records into the empty storeDir.
pub(super) async fn fill(
    config: &Config,
    source: &dyn View,
    from: &str,
    applied: Index,
    added: Batch,
) -> Result<(), String> {
    let place = Place::of(&config.store_dir);
    let target = production().storage.open(&config.store_dir).await;
    let target = target.map_err(|why| why.to_string())?;
    let copied =
        import::copy_with(source, &*target, from, added).await.map_err(|why| why.to_string())?;
    drop(target);
    place.hand_over()?;
    println!(
        "{}: {copied} pairs written and verified, at applied index {applied}",
        config.store_dir.display()
    );
    Ok(())
}

/// The directories of a new master.
pub(super) fn are_empty(config: &Config) -> Result<(), String> {
    is_empty("storeDir", &config.store_dir)?;
    is_empty("walDir", &config.wal_dir)
}

/// A directory that is not there is empty.
pub(super) fn is_empty(key: &str, dir: &Path) -> Result<(), String> {
    let is_fresh = |entry: std::io::Result<fs::DirEntry>| {
        entry.is_ok_and(|it| it.file_name() == LOST_AND_FOUND)
    };
    let why = match fs::read_dir(dir).map(|mut entries| entries.all(is_fresh)) {
        Ok(true) => return Ok(()),
        Ok(false) => "is not empty. Specify a new directory, or empty this one".into(),
        Err(why) if why.kind() == ErrorKind::NotFound => return Ok(()),
        Err(why) => why.to_string(),
    };
    Err(format!("{key} {} {why}", dir.display()))
}

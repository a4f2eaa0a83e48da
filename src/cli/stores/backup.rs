//! `cfs-master backup` and `cfs-master check`.

use super::owner::Place;
use super::schedule::write_whole;
use super::source::{Source, found, full};
use crate::cli::client::ClientOptions;
use cfs_master::limits::SNAPSHOT_BYTES_MAX;
use cfs_master::state::Backup;
use clap::Args;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::Duration;
use time::OffsetDateTime;

/// A backup of a million partitions takes a minute.
const BACKUP_WITHIN: Duration = Duration::from_mins(10);

/// A backup that is dated earlier has the records of a master that is cut off.
const STALE_SECS: i64 = 120;

const STALE: &str =
    "this master has no leader, or its clock is behind: the backup may be out of date";

#[derive(Args)]
pub struct BackUp {
    #[command(flatten)]
    client: ClientOptions,
    /// Output file. It contains the secret keys of all users.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl BackUp {
    /// `cfs-master backup`.
    pub async fn run(&self) -> Result<(), String> {
        let response = self.client.get("/backup", SNAPSHOT_BYTES_MAX, BACKUP_WITHIN).await?;
        let (status, file) = (response.status(), response.into_body());
        let backup = Backup::read(&file).map_err(|_| {
            let said = String::from_utf8_lossy(&file[..file.len().min(500)]).into_owned();
            format!(
                "{} returned {status} without a valid backup: {}",
                self.client.addr(),
                said.trim_end()
            )
        })?;
        let name = self.file.display();
        let is_stale = backup.made == 0
            || OffsetDateTime::now_utc().unix_timestamp() - backup.made > STALE_SECS;
        if is_stale && self.file.exists() {
            return Err(format!("{STALE}. {name} was not replaced: name a new file"));
        }
        let place = Place::of(&self.file);
        write_whole(&self.file, &file).map_err(|why| format!("{name}: {why}"))?;
        place.hand_over()?;
        if is_stale {
            eprintln!("warning: {STALE}");
        }
        println!("{name}: {} records of cluster {}", backup.pairs.len() - 1, backup.cluster);
        Ok(())
    }
}

/// `cfs-master check`: summarizes a backup or the storeDir of a stopped master.
pub fn check(path: &Path) -> Result<(), String> {
    let source = Source::open(path)?;
    let from = full(path);
    let first = source.records.scan(Bound::Included(b"#c#"), b"#c$", 1);
    let first = first.map_err(|why| why.to_string())?.pop();
    let cluster = first.map(|(key, _)| String::from_utf8_lossy(&key[3..]).into_owned());
    let cluster = cluster.unwrap_or_default();
    let made = OffsetDateTime::from_unix_timestamp(source.made).ok().filter(|_| source.made > 0);
    let made = made.map(|made| format!(", created {made}")).unwrap_or_default();
    println!("cluster {cluster:?}{made}");
    let findings = found(&*source.records, &cluster, &from)?;
    match findings.unreadable.len() {
        0 => Ok(()),
        some => Err(format!("{from}: {some} records are unreadable")),
    }
}

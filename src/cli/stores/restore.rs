//! `cfs-master restore`.

use super::source::{Source, found, full};
use super::target::{NEXT, Target, are_empty};
use cfs_master::config::Config;
use cfs_master::env::tokio::production;
use cfs_master::master::access::rights::random_secret;
use cfs_master::offline::restore;
use clap::Args;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

#[derive(Args)]
pub struct Restore {
    /// Backup file, or the storeDir of a stopped master. It is not modified.
    #[arg(long, value_name = "BACKUP")]
    from: PathBuf,
    #[command(flatten)]
    to: Target,
}

impl Restore {
    /// The configuration file of the new master.
    pub fn config(&self) -> &Path {
        &self.to.config
    }

    /// `cfs-master restore`.
    pub async fn run(&self, config: &Config) -> Result<(), String> {
        are_empty(config)?;
        let source = Source::open(&self.from)?;
        let records = restore::restored(&*source.records, source.made);
        let (mut records, from) = (records.map_err(|why| why.to_string())?, full(&self.from));
        let now = OffsetDateTime::now_utc().unix_timestamp();
        restore::stagger_ids(&mut records, now);
        let token = restore::add_admin(&mut records, &random_secret(&production()), now);
        let findings = found(&records, &config.cluster_name, &from)?;
        self.to.fill(config, &records, &from, &findings, Default::default()).await?;
        println!("The backup's tokens are void: some may have been withdrawn since.");
        if let Some(token) = token {
            println!("This is the new admin token. It is shown only now: {token}");
        }
        println!("{NEXT}");
        Ok(())
    }
}

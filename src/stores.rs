//! Commands on stores and backups.

mod backups;
mod owner;

pub use backups::back_up_regularly;

use crate::asking::Asking;
use backups::write_whole;
use cfs_master::api::client::Client;
use cfs_master::config::Config;
use cfs_master::env::rocks::{write_portable, StoppedStore};
use cfs_master::env::tokio::production;
use cfs_master::env::{Batch, Durability, View};
use cfs_master::ids::Index;
use cfs_master::import::{self, Findings};
use cfs_master::limits::SNAPSHOT_BYTES_MAX;
use cfs_master::model::{
    Imported, Key, MediaType, Mode, PartitionKind, Protection, Record, Survey,
};
use cfs_master::rebuild::census::{self, NodeKey};
use cfs_master::rebuild::records::{self, Given};
use cfs_master::restore;
use cfs_master::state::Backup;
use clap::Args;
use owner::Place;
use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::Duration;
use time::OffsetDateTime;

/// A backup of a million partitions takes a minute.
const BACKUP_WITHIN: Duration = Duration::from_secs(600);
/// Storage nodes answer within this time when a cluster is rebuilt.
const NODES_ANSWER_WITHIN: Duration = Duration::from_secs(30);
const MASTER_ANSWERS_WITHIN: Duration = Duration::from_secs(3);
/// A backup that is dated earlier has the records of a master that is cut off.
const STALE_SECS: i64 = 120;
const MASTER_BYTES_MAX: usize = 64 << 10;
const ALL_ADDRESSES: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
const NEXT: &str = "Start this master, and the others with empty directories. Then reconcile the metadata with the nodes: cfs-master ctl adopt";
/// A fresh file system has this directory.
const LOST_AND_FOUND: &str = "lost+found";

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

#[derive(Args)]
pub struct Restore {
    /// Backup file, or the storeDir of a stopped master. It is not modified.
    #[arg(long, value_name = "BACKUP")]
    from: PathBuf,
    #[command(flatten)]
    to: Target,
}

#[derive(Args)]
pub struct Rebuild {
    /// A data node of the cluster (repeatable). Nodes that share partitions with it are discovered
    /// automatically.
    #[arg(long, value_name = "HOST:PORT", required = true)]
    data_node: Vec<String>,
    /// A meta node of the cluster (repeatable).
    #[arg(long, value_name = "HOST:PORT", required = true)]
    meta_node: Vec<String>,
    /// Set the owner of a volume (repeatable). The default is a user named after the volume.
    #[arg(long, value_name = "VOLUME=USER")]
    owner: Vec<String>,
    /// Configuration file of the new master.
    #[arg(short = 'c', long, value_name = "FILE")]
    config: PathBuf,
    /// Write the rebuilt metadata to storeDir. The default is a dry run.
    #[arg(long)]
    yes: bool,
    /// Write it even if some nodes are unreachable. Their replicas can be adopted when they start.
    #[arg(long, requires = "yes")]
    force: bool,
}

#[derive(Args)]
pub struct Export {
    /// Backup file, or the storeDir of a stopped master. It is not modified.
    #[arg(long, value_name = "BACKUP")]
    from: PathBuf,
    /// Output directory. Each Go master needs a copy of it as its storeDir, and an empty walDir.
    #[arg(long, value_name = "STORE_DIR")]
    to_go: PathBuf,
    /// Export even if the metadata may be out of date, as in a backup or an unfinished restore.
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct Target {
    /// Configuration file of the new master.
    #[arg(short = 'c', long, value_name = "FILE")]
    config: PathBuf,
    /// Copy unreadable records unchanged instead of failing.
    #[arg(long)]
    keep_unreadable: bool,
}

#[derive(Args)]
pub struct BackUp {
    #[command(flatten)]
    asking: Asking,
    /// Output file. It contains the secret keys of all users.
    #[arg(value_name = "FILE")]
    file: PathBuf,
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
        let source = StoppedStore::open(&self.from).map_err(|why| why.to_string())?;
        let from = full(&self.from);
        let findings = found(&source, &config.cluster_name, &from)?;
        if self.check {
            return Ok(());
        }
        // Only cfs-masters keep notes about their group.
        let imported = (findings.left_out == 0)
            .then(|| Imported { at: production().wall().secs(), ..Imported::default() });
        self.to.fill(config, &source, &from, &findings, imported).await?;
        println!("Start all masters once each has an imported or empty storeDir. The one with the highest applied index bootstraps the raft group, and the others copy its state.");
        Ok(())
    }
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
        restore::stagger_node_ids(&mut records, OffsetDateTime::now_utc().unix_timestamp());
        let findings = found(&records, &config.cluster_name, &from)?;
        self.to.fill(config, &records, &from, &findings, None).await?;
        println!("{NEXT}");
        Ok(())
    }
}

impl Rebuild {
    /// The configuration file of the new master.
    pub fn config(&self) -> &Path {
        &self.config
    }

    /// `cfs-master rebuild`.
    pub async fn run(&self, config: &Config) -> Result<(), String> {
        are_empty(config)?;
        let owner = |said: &String| {
            let (volume, owner) = said.split_once('=')?;
            Some((volume.to_owned(), owner.to_owned()))
        };
        let owners: Option<BTreeMap<String, String>> = self.owner.iter().map(owner).collect();
        let owners = owners.ok_or("--owner takes VOLUME=USER")?;
        let of = |kind, nodes: &[String]| -> Vec<NodeKey> {
            nodes.iter().map(|addr| (kind, addr.clone())).collect()
        };
        let (data, meta) =
            (of(PartitionKind::Data, &self.data_node), of(PartitionKind::Meta, &self.meta_node));
        let nodes = data.into_iter().chain(meta).collect();
        let env = production();
        for addr in config.peers.values().filter(|addr| **addr != config.own_addr()) {
            let by = env.now() + MASTER_ANSWERS_WITHIN;
            let client = Client::new(env.clone(), 0);
            if client.get(addr, "/admin/getIp", MASTER_BYTES_MAX, by).await.is_ok() {
                return Err(format!(
                    "a master is running at {addr}: use its metadata instead of rebuilding"
                ));
            }
        }
        let listen = SocketAddr::new(config.bind_addr().unwrap_or(ALL_ADDRESSES), config.listen);
        println!("querying the nodes: this takes up to {} seconds", NODES_ANSWER_WITHIN.as_secs());
        let census = census::take(&env, (listen, config.own_addr()), nodes, NODES_ANSWER_WITHIN);
        let census = census.await.map_err(|why| format!("{listen}: {why}"))?;
        let media = MediaType(config.legacy_data_media_type).or_legacy(MediaType::SSD);
        let (now, cluster) = (env.wall().secs(), config.cluster_name.as_str());
        let given =
            Given { cluster, media, node_set_cap: config.node_set_cap, owners: &owners, now };
        let rebuilt = records::records(&census, &given);
        print!("{}", rebuilt.text(&census, media));
        if !self.yes {
            println!("dry run: nothing written; rerun with --yes");
            return Ok(());
        }
        if !census.silent.is_empty() && !self.force {
            return Err(format!(
                "nothing written: {} nodes are unreachable. Check their addresses. A node that is down cannot start without a master: \
                add --force, start the masters and then the node, and run cfs-master ctl adopt",
                census.silent.len()
            ));
        }
        let mut records = restore::restored(&rebuilt.pairs, now).map_err(|why| why.to_string())?;
        restore::stagger_node_ids(&mut records, now);
        fill(config, &records, "the storage nodes", Index(1), None).await?;
        println!("{NEXT}");
        Ok(())
    }
}

impl Export {
    /// `cfs-master export`.
    pub fn run(&self) -> Result<(), String> {
        is_empty("--to-go", &self.to_go)?;
        let source = Source::open(&self.from)?;
        let under_way = source.records.scan(Bound::Included(b"~move#"), b"~move$", usize::MAX);
        let under_way = under_way.map_err(|why| why.to_string())?.len();
        let stored = |key: Key| {
            source.records.get(key.to_string().as_bytes()).map_err(|why| why.to_string())
        };
        let survey = stored(Key::Survey)?.and_then(|it| Survey::decode(&Key::Survey, &it).ok());
        let is_behind = !self.from.is_dir()
            || stored(Key::Restored)?.is_some()
            || survey.is_some_and(|it| it.has_gaps);
        if is_behind && !self.force {
            return Err("this metadata may be out of date. Go masters cannot adopt newer replicas: nodes set them aside at their \
                next start and delete them after 7 days. Export the storeDir of a stopped master instead, after restore and \
                adopt if necessary, or use --force to export anyway".to_owned());
        }
        let protection =
            stored(Key::Protection)?.and_then(|it| Protection::decode(&Key::Protection, &it).ok());
        let mut records = restore::for_go(&*source.records).map_err(|why| why.to_string())?;
        if is_behind {
            restore::leave_ids_out(&mut records);
        }
        let (count, place) = (records.len() - 1, Place::of(&self.to_go));
        write_portable(&self.to_go, records).map_err(|why| why.to_string())?;
        place.hand_over()?;
        println!("{}: {count} records for the Go masters", self.to_go.display());
        if let Some(mode) = protection.map(|it| it.mode()).filter(|mode| *mode != Mode::Off) {
            println!("warning: access control ({}), roles and tokens are not exported: the Go masters will not enforce them", mode.text());
        }
        if under_way > 0 {
            println!("{under_way} replica moves were in progress: request them again");
        }
        Ok(())
    }
}

impl Target {
    async fn fill(
        &self,
        config: &Config,
        source: &dyn View,
        from: &str,
        findings: &Findings,
        imported: Option<Imported>,
    ) -> Result<(), String> {
        if !findings.unreadable.is_empty() && !self.keep_unreadable {
            return Err("nothing imported: some records are unreadable; use --keep-unreadable to import them unchanged".into());
        }
        fill(config, source, from, findings.applied, imported).await
    }
}

/// Copies records into the empty storeDir.
async fn fill(
    config: &Config,
    source: &dyn View,
    from: &str,
    applied: Index,
    imported: Option<Imported>,
) -> Result<(), String> {
    let place = Place::of(&config.store_dir);
    let target = production().storage.open(&config.store_dir).await;
    let target = target.map_err(|why| why.to_string())?;
    let copied = import::copy(source, &*target, from).await.map_err(|why| why.to_string())?;
    if let Some(imported) = imported {
        let mut batch = Batch::default();
        batch.put(imported.key(), imported.encode());
        target.write(batch, Durability::Synced).await.map_err(|why| why.to_string())?;
    }
    drop(target);
    place.hand_over()?;
    println!(
        "{}: {copied} pairs written and verified, at applied index {applied}",
        config.store_dir.display()
    );
    Ok(())
}

impl BackUp {
    /// `cfs-master backup`.
    pub async fn run(&self) -> Result<(), String> {
        let (status, file) = self.asking.get("/backup", SNAPSHOT_BYTES_MAX, BACKUP_WITHIN).await?;
        let backup = Backup::read(&file).map_err(|_| {
            let said = String::from_utf8_lossy(&file[..file.len().min(500)]).into_owned();
            format!(
                "{} returned {status} without a valid backup: {}",
                self.asking.addr,
                said.trim_end()
            )
        })?;
        let name = self.file.display();
        let place = Place::of(&self.file);
        write_whole(&self.file, &file).map_err(|why| format!("{name}: {why}"))?;
        place.hand_over()?;
        if backup.made == 0 || OffsetDateTime::now_utc().unix_timestamp() - backup.made > STALE_SECS
        {
            eprintln!("warning: this master has no leader, or its clock is behind: the backup may be out of date");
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

/// A backup or a store.
struct Source {
    records: Box<dyn View>,
    /// Unix seconds; 0 when that is not known.
    made: i64,
}

impl Source {
    fn open(path: &Path) -> Result<Self, String> {
        let name = path.display();
        if path.is_dir() {
            let store = StoppedStore::open(path).map_err(|why| why.to_string())?;
            return Ok(Self { records: Box::new(store), made: 0 });
        }
        let file = fs::read(path).map_err(|why| format!("{name}: {why}"))?;
        let backup = Backup::read(&file).map_err(|why| format!("{name}: {why}"))?;
        Ok(Self { records: Box::new(backup.pairs), made: backup.made })
    }
}

/// Reads all records, and prints what they are.
fn found(source: &dyn View, cluster: &str, from: &str) -> Result<Findings, String> {
    let findings = import::examine(source, cluster).map_err(|why| format!("{from}: {why}"))?;
    print!("{from}: {findings}");
    Ok(findings)
}

fn full(path: &Path) -> String {
    path.canonicalize().unwrap_or_else(|_| path.to_owned()).display().to_string()
}

/// The directories of a new master.
fn are_empty(config: &Config) -> Result<(), String> {
    is_empty("storeDir", &config.store_dir)?;
    is_empty("walDir", &config.wal_dir)
}

/// A directory that is not there is empty.
fn is_empty(key: &str, dir: &Path) -> Result<(), String> {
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

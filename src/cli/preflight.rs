//! Checks for what would keep a master with a valid configuration from starting on this machine.

use cfs_master::config::{Complaint, Config};
use cfs_master::env::View;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::start;
use rustix::fs::{Access, access};
use std::fs;
use std::net::UdpSocket;
use std::ops::Bound;
use std::path::Path;

/// RocksDB writes its options into the directory. Only cfs-master has this one.
const OWN_OPTION: &str = "keep_log_file_num=4\n";
const IMPORT: &str = "belongs to a Go master, which could no longer read it if it were opened. Run cfs-master takeover, \
    or configure new directories and run cfs-master import (docs/operating/takeover.md)";

/// A file in storeDir: the Go store that is being imported has not been retired yet.
pub const TAKING_OVER: &str = "takeover.unfinished";
/// A file in storeDir, with the records that the Go masters get back.
pub const ROLLED_BACK: &str = "rollback.staged";

/// Refuses a store that Go masters may have outdated.
pub fn refuse_superseded(dir: &Path) -> Result<(), String> {
    let marks = [
        (TAKING_OVER, "has an unfinished takeover"),
        (ROLLED_BACK, "was given back to the Go masters"),
    ];
    match marks.iter().find(|it| dir.join(it.0).exists()) {
        Some((_, what)) => {
            Err(format!("storeDir {} {what}: run cfs-master takeover", dir.display()))
        }
        None => Ok(()),
    }
}

/// Refuses the directories of a Go master, and reads them only.
pub fn refuse_go_directories(config: &Config) -> Result<(), (&'static str, String)> {
    if is_foreign_store(&config.store_dir) {
        return Err(("storeDir", format!("{} {IMPORT}", config.store_dir.display())));
    }
    // It has one directory for each raft group.
    let has_go_log = entries(&config.wal_dir).any(|it| it.join("META").is_file());
    if has_go_log && !config.wal_dir.join("CURRENT").exists() {
        return Err(("walDir", format!("{} {IMPORT}", config.wal_dir.display())));
    }
    Ok(())
}

fn entries(dir: &Path) -> impl Iterator<Item = std::path::PathBuf> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn is_foreign_store(dir: &Path) -> bool {
    let is_options = |path: &Path| {
        path.file_name().is_some_and(|it| it.to_string_lossy().starts_with("OPTIONS-"))
    };
    let mut options = entries(dir)
        .filter(|it| is_options(it))
        .filter_map(|it| fs::read_to_string(it).ok())
        .peekable();
    let has_options = options.peek().is_some();
    if !dir.join("CURRENT").exists() || options.any(|text| text.contains(OWN_OPTION)) {
        return false;
    }
    // The options may be missing in a copy, or after a crash in the first start.
    let Ok(store) = StoppedStore::open(dir) else { return has_options };
    let has = |from: &[u8], to: &[u8]| {
        store.scan(Bound::Included(from), to, 1).is_ok_and(|it| !it.is_empty())
    };
    !has(b"~", b"\x7f") && has(b"#", b"~")
}

/// Errors and warnings.
pub async fn complaints(config: &Config) -> Vec<Complaint> {
    let (mut found, log_dir) = (Vec::new(), super::config_file::log_dir(config));
    let mut add = |stops: bool, key: &str, text: String| {
        found.push(Complaint { line: None, stops, key: key.to_owned(), text })
    };
    if let Err((key, why)) = refuse_go_directories(config) {
        add(true, key, why);
    }
    let backups = config.backups.as_ref().map(|it| it.dir.as_path());
    let dirs = [
        ("storeDir", Some(&*config.store_dir)),
        ("walDir", Some(&*config.wal_dir)),
        ("logDir", log_dir.as_deref()),
        ("backupDir", backups),
    ];
    for (key, dir) in dirs {
        dir.and_then(why_unusable).into_iter().for_each(|why| add(key != "backupDir", key, why));
    }
    if config.store_dir.components().eq(config.wal_dir.components()) {
        add(true, "walDir", "must not be the same directory as storeDir".to_owned());
    }
    let https = config.tls.as_ref().and_then(|tls| tls.listen);
    let ports = [
        ("replicaPort", Some(config.replica_port)),
        ("listen", Some(config.listen)),
        ("tlsListen", https),
        ("prof", config.prof),
        ("exporterPort", config.exporter_port),
    ];
    for (at, (key, port)) in
        ports.iter().enumerate().filter(|(_, (_, port))| port.is_some_and(|port| port > 0))
    {
        if let Some((other, _)) = ports[..at].iter().find(|(_, other)| other == port) {
            add(
                !["prof", "exporterPort"].contains(key),
                key,
                format!("must not be the same port as {other}"),
            );
        }
    }
    let own = config.host.clone().or(config.ip.map(|ip| ip.to_string())).filter(|_| config.bind_ip);
    if let Some((Err(why), own)) = own.map(|own| (UdpSocket::bind((own.as_str(), 0)), own)) {
        add(true, "ip", format!("bindIp is true, but this machine cannot listen on {own}: {why}"));
    }
    match start::secure(production(), config) {
        Err(why) => add(true, "", why.to_string()),
        Ok(env) if env.network.certificate_ends().is_some_and(|end| end <= env.wall().secs()) => {
            add(
                false,
                "tlsCert",
                "the certificate or its CA certificate has expired: clients will reject it"
                    .to_owned(),
            );
        }
        Ok(_) => {}
    }
    found
}

/// Why this user cannot make the directory, or write in it.
pub fn why_unusable(dir: &Path) -> Option<String> {
    let full = std::path::absolute(dir).ok()?;
    let there = full.ancestors().find(|it| it.exists())?;
    if !there.is_dir() {
        return Some(format!("{} is not a directory", there.display()));
    }
    let why = access(there, Access::WRITE_OK | Access::EXEC_OK).err()?;
    Some(format!("the current user cannot write to {}: {why}", there.display()))
}

//! The two configurations of a machine: the Go master's, and the one derived from it.

use super::directories::{at, is_retired, write_atomically};
use crate::cli::config_file::{keys, parse, read_text};
use crate::cli::stores::owner::Place;
use cfs_master::config::Config;
use cfs_master::env::private::make_entries_private;
use serde_json::json;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The end of the name of a derived directory.
const OWN: &str = "cfs-master";

pub(super) struct Site {
    pub go: Config,
    pub new: Config,
    pub new_file: PathBuf,
    pub new_text: String,
    pub ready_port: u16,
}

impl Site {
    pub fn read(
        go_file: &Path,
        new_file: PathBuf,
        ready_port: Option<u16>,
    ) -> Result<Self, String> {
        let text = read_text(go_file)?;
        let (go, _) =
            Config::parse(&go_file.display().to_string(), &text).map_err(|why| why.to_string())?;
        let new_text = if new_file.exists() { read_text(&new_file)? } else { derive(&text, &go)? };
        let (new, name) = (parse(&new_file, &new_text)?, new_file.display());
        if (go.id, &go.cluster_name, go.listen) != (new.id, &new.cluster_name, new.listen) {
            return Err(format!("{name} must have the Go master's id, clusterName and listen"));
        }
        let real = |dir: &PathBuf| dir.canonicalize().unwrap_or_else(|_| dir.clone());
        let old = [&go.store_dir, &go.wal_dir].map(real);
        if [&new.store_dir, &new.wal_dir].map(real).iter().any(|it| old.contains(it)) {
            return Err(format!("{name} must have other directories than the Go master"));
        }
        let ready_port =
            ready_port.unwrap_or(go.heartbeat_port.max(go.replica_port).saturating_add(1));
        Ok(Self { go, new, new_file, new_text, ready_port })
    }

    pub fn write_config(&self) -> Result<(), String> {
        if self.new_file.exists() {
            return Ok(());
        }
        let place = Place::of(&self.new_file);
        write_atomically(&self.new_file, self.new_text.as_bytes())?;
        println!("Wrote {}.", self.new_file.display());
        place.hand_over()
    }

    /// The HTTP addresses of the other masters.
    pub fn others(&self) -> impl Iterator<Item = &String> {
        self.go.peers.iter().filter(|(id, _)| **id != self.go.id).map(|(_, addr)| addr)
    }
}

fn derive(text: &str, go: &Config) -> Result<String, String> {
    let mut keys = keys(text).ok_or("the configuration is not plain JSON")?;
    keys["storeDir"] = json!(on_disk_of(&go.store_dir)?);
    keys["walDir"] = json!(on_disk_of(&go.wal_dir)?);
    Ok(format!("{keys:#}\n"))
}

/// A directory beside this one, or inside if this one is a mount point.
fn on_disk_of(dir: &Path) -> Result<String, String> {
    let dir = dir.canonicalize().map_err(at(dir)).map_err(|why| {
        format!("{why}: run this on the Go master's machine, in its working directory")
    })?;
    let device = |it: &Path| fs::metadata(it).map(|it| it.dev()).ok();
    let separator = if dir.parent().and_then(device) == device(&dir) { '.' } else { '/' };
    Ok(format!("{}{separator}{OWN}", dir.display()))
}

/// The Go master's directory from which [`on_disk_of`] has derived this one.
fn derived_from(dir: &Path) -> Option<&Path> {
    dir.to_str()?.strip_suffix(OWN)?.strip_suffix(['.', '/']).map(Path::new)
}

/// The store and the raft log of a retired Go master have all keys of that time.
pub fn close_retired_directories(config: &Config) {
    if derived_from(&config.store_dir).is_some_and(|it| is_retired(it) == Ok(true)) {
        let retired = [&config.store_dir, &config.wal_dir].map(|it| derived_from(it));
        retired.into_iter().flatten().for_each(make_entries_private);
    }
}

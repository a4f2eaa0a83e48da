//! Reads a master's configuration file.

use cfs_master::config::Config;
use cfs_master::env::saved;
use serde_json::Value;
use std::path::{Path, PathBuf};

pub fn read_text(file: &Path) -> Result<String, String> {
    let name = file.display();
    let bytes = std::fs::read(file).map_err(|e| format!("{name}: {e}"))?;
    saved::text(&bytes)
        .ok_or_else(|| format!("{name}: expected UTF-8 text: convert the file to UTF-8"))
}

/// Warnings go to standard error at once, since the log is not there yet.
pub fn parse(file: &Path, text: &str) -> Result<Config, String> {
    let name = file.display().to_string();
    let (config, warnings) = Config::parse(&name, text).map_err(|e| e.to_string())?;
    for warning in warnings {
        eprintln!("cfs-master: {name}: {warning}");
    }
    Ok(config)
}

/// The file's object, including the keys that [`Config`] lacks. As in v3.5.3, text after it is ignored.
pub fn keys(text: &str) -> Option<Value> {
    serde_json::Deserializer::from_str(text.trim_start_matches('\u{feff}')).into_iter().next()?.ok()
}

/// v3.5.3 takes a relative log directory as relative to the executable.
pub fn log_dir(config: &Config) -> Option<PathBuf> {
    let home = std::env::current_exe().ok().and_then(|exe| exe.parent().map(Path::to_owned));
    Some(home.unwrap_or_default().join(config.log_dir.as_ref()?))
}

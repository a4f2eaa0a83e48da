//! Keeps a master's events in a file, so that they survive a stop of all masters.

use super::stores::write_whole;
use cfs_master::features::status::{export_events, import_events};
use cfs_master::master::Master;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// In `walDir`, so that it goes with the raft log whose terms it names.
const NAME: &str = "events.json";
const SAVED_EVERY: Duration = Duration::from_secs(2);
const TERM_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Loads the file, and then saves each change as long as the master runs. A failure only loses events.
pub async fn keep(master: Arc<Master>) {
    let path = Path::new(&master.config.wal_dir).join(NAME);
    // The file is checked against the term of the raft log.
    while master.raft().role().term.0 == 0 {
        master.env.sleep(TERM_POLL_INTERVAL).await;
    }
    let loaded = std::fs::read(&path).and_then(|json| Ok(import_events(&master, &json)?));
    if let Some(why) = loaded.err().filter(|it| it.kind() != ErrorKind::NotFound) {
        tracing::warn!("earlier events are lost: {}: {why}", path.display());
    }
    let mut saved = Default::default();
    loop {
        master.env.sleep(SAVED_EVERY).await;
        let Some(json) = export_events(&master, &mut saved) else { continue };
        let path = path.clone();
        let written = tokio::task::spawn_blocking(move || write_whole(&path, &json)).await;
        if let Err(why) = written.unwrap_or_else(|why| Err(io::Error::other(why))) {
            tracing::info!(%why, "failed to save events: will retry with the next one");
        }
    }
}

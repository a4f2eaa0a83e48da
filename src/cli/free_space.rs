//! Measures the free space of a master's disks, for `health`.

use cfs_master::master::Master;
use cfs_master::plan::cluster::safeguards::Disk;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const MEASURED_EVERY: Duration = Duration::from_secs(5);

/// Runs as long as the master does.
pub async fn measure_regularly(master: Arc<Master>) {
    loop {
        let dirs = [master.config.wal_dir.clone(), master.config.store_dir.clone()];
        // A hung disk must not block a thread of the runtime.
        let fullest = tokio::task::spawn_blocking(move || {
            let disks = dirs.iter().filter_map(|dir| measure(Path::new(dir)));
            disks.min_by_key(|it| (!it.is_low(), it.free))
        });
        master.note_disk(fullest.await.ok().flatten());
        master.env.sleep(MEASURED_EVERY).await;
    }
}

pub fn measure(dir: &Path) -> Option<Disk> {
    let it = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(it.f_frsize);
    let path = dir.display().to_string();
    Some(Disk { path, free: bytes(it.f_bavail), total: bytes(it.f_blocks) })
}

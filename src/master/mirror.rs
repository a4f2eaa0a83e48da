//! A master that only mirrors a cluster of other masters, for `cfs-master inspect`. It runs no leader tasks.

use crate::env::Mono;
use crate::view::masters::MasterView;
use parking_lot::Mutex;
use tokio::sync::RwLock;

#[derive(Default)]
pub(crate) struct Mirror {
    /// The masters of the cluster.
    pub masters: Mutex<Vec<MasterView>>,
    /// Locked for writing during an update, so that no request sees new records with old reports.
    pub freshness: RwLock<Freshness>,
}

#[derive(Default)]
pub(crate) struct Freshness {
    /// No live node's report is older.
    pub as_of: Mono,
    /// Why the last refresh has failed.
    pub failure: Option<String>,
}

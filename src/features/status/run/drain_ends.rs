//! The forecast from which drains get their time left.

use crate::master::rehearsal::{self, drain_ends, open_drains, DrainEnds, Drained};
use crate::master::Master;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) type Cache = rehearsal::Cache<BTreeSet<Drained>, DrainEnds>;

/// `None`: no drain runs, or the forecast is not ready.
pub(crate) async fn get(master: &Arc<Master>) -> Option<Arc<DrainEnds>> {
    let open = open_drains(&master.state());
    if open.is_empty() {
        master.live().features.drain_ends.clear();
        return None;
    }
    Cache::get(master, |it| &mut it.features.drain_ends, open, drain_ends).await
}

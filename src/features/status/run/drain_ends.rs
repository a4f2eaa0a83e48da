//! The forecast from which drains get their time left.

use crate::master::Master;
use crate::master::rehearsal::{self, drain_ends, open_drains};
use crate::plan::autopilot::forecast::{DrainEnds, Drained};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The rehearsal of a larger cluster would be truncated, so it is not started.
const PARTITIONS_MAX: usize = 50_000;

pub(crate) type Cache = rehearsal::Cache<BTreeSet<Drained>, DrainEnds>;

/// `None`: no drain runs, the cluster is large, or the forecast is not ready.
pub(crate) async fn get(master: &Arc<Master>) -> Option<Arc<DrainEnds>> {
    let state = master.state();
    let open = open_drains(&state);
    if open.is_empty() || state.data_partitions.len() > PARTITIONS_MAX {
        master.live().features.drain_ends.clear();
        return None;
    }
    Cache::get(master, |it| &mut it.features.drain_ends, open, drain_ends).await
}

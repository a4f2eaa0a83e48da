//! Rehearses the drains that run now, to tell when each ends.

use super::forecast::{STEPS_MAX, has_stalled};
use super::{Engine, Snapshot};
use crate::model::DecommissionStatus as Status;
use crate::plan::autopilot::forecast::{DrainEnds, Drained};
use crate::plan::cluster::meta_drains;
use crate::plan::moves::drain::is_in_progress;
use crate::state::State;
use std::collections::BTreeSet;
use std::time::Duration;

/// Those that are running or queued.
pub(crate) fn open_drains(state: &State) -> BTreeSet<Drained> {
    let open = statuses(state).filter(|it| is_in_progress(it.1));
    open.map(|it| it.0).collect()
}

fn statuses(state: &State) -> impl Iterator<Item = (Drained, Status)> + '_ {
    let whole = |addr: &str| (addr.to_owned(), String::new());
    let nodes = state.data_nodes.values().filter(|it| it.decommission_status != Status::INITIAL);
    let nodes = nodes.map(move |it| (whole(&it.addr), it.decommission_status));
    let disks = state.decommission_disks.values();
    let disks =
        disks.map(|it| ((it.src_addr.clone(), it.disk_path.clone()), it.decommission_status));
    let meta = meta_drains::goals(state).into_iter().map(move |addr| {
        let is_empty = state.meta_partition_count_on(addr) == 0;
        (whole(addr), if is_empty { Status::SUCCESS } else { Status::RUNNING })
    });
    nodes.chain(disks).chain(meta)
}

/// It is truncated once it `is_late`.
pub(crate) fn drain_ends(snapshot: Snapshot, is_late: &dyn Fn() -> bool) -> DrainEnds {
    let mut engine = Engine::new(snapshot, 0);
    let (mut open, mut ends) = (open_drains(&engine.state), DrainEnds::new());
    for _ in (0..STEPS_MAX).take_while(|_| !is_late()) {
        if open.is_empty() || has_stalled(&engine) {
            ends.extend(open.into_iter().map(|it| (it, None)));
            break;
        }
        engine.step(Duration::MAX);
        for (drained, status) in statuses(&engine.state) {
            if status == Status::SUCCESS && open.remove(&drained) {
                ends.insert(drained, Some(engine.moment().wall_secs));
            }
        }
    }
    ends
}

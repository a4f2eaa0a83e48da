//! The further steps of drains in a rehearsal. A drained node stays in the cluster.

use super::engine::Engine;
use crate::model::{DecommissionDisk, DecommissionStatus};
use crate::plan::cluster::meta_drains;
use crate::plan::moves::disks::{Tally, is_stuck, leavers, to_start};
use crate::plan::moves::drain::{disk, node};
use crate::state::State;

impl Engine {
    pub(super) fn advance_drains(&mut self) {
        let state = self.state.clone();
        for addr in meta_drains::goals(&state) {
            self.commit(|it, txn| it.drain_meta_node(txn, addr));
        }
        let has_node = state
            .data_nodes
            .values()
            .any(|it| it.decommission_status != DecommissionStatus::INITIAL);
        if has_node || !state.decommission_disks.is_empty() {
            self.advance_data_drains(&state);
        }
    }

    fn advance_data_drains(&mut self, state: &State) {
        let (tally, wall) = (Tally::of(state), self.moment().wall_secs);
        for it in state.data_nodes.values() {
            match node::next(state, &tally, it, false) {
                Some(node::Step::Start) => {
                    _ = self.commit(|_, txn| node::start(txn, &it.addr, wall))
                }
                Some(node::Step::Finish(status)) => {
                    self.commit(|_, txn| node::finish(txn, it, status, wall))
                }
                Some(node::Step::Remove) | None => {}
            }
        }
        for it in state.decommission_disks.values() {
            match disk::next(state, &tally, it, wall) {
                Some(disk::Step::SetStatus(status)) => {
                    self.commit(|_, txn| disk::set_status(txn, it, status, wall))
                }
                Some(disk::Step::RetrySkipped) => self.commit(|requests, txn| {
                    let queued = requests.drain_disk(txn, it, &disk::skipped(state, it));
                    disk::set_skipped(txn, it, &queued.skipped);
                }),
                Some(disk::Step::Forget) | None => {}
            }
        }
        let state = self.state.clone();
        let holds_slot = |it: &DecommissionDisk| !is_stuck(&state, it);
        for key in to_start(&state, state.settings.disk_limit(), holds_slot) {
            let it = &state.decommission_disks[&key];
            let ids = leavers(&state, it);
            let queued = self.commit(|requests, txn| requests.drain_disk(txn, it, &ids));
            self.commit(|_, txn| disk::start(txn, it, ids.len(), &queued.skipped, wall));
        }
    }
}

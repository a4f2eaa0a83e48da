//! Tells the space that a data node reserves for incoming replicas from the space in use.
//!
//! The node reports their sum. A reservation is a jump that no disk could write between two reports, while a move
//! targets the node. Views subtract it; decisions do not, because the node really refuses to use that space.

use super::{DataNodeReport, sum};
use crate::limits::GIB;
use crate::model::Phase;
use crate::state::State;
use crate::wire::report::{DataNodeHeartbeatResponse, DiskStat};
use std::collections::BTreeMap;

/// Partitions are larger than this.
const JUMP_MIN: u64 = 9 * GIB;

/// Bytes by disk path. The node's own sum lags behind those of its disks, and has the empty path.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reserved(BTreeMap<String, u64>);

impl DataNodeReport {
    /// Called before `next` replaces this report.
    pub(super) fn follow_reservations(
        &mut self,
        state: &State,
        addr: &str,
        next: &DataNodeHeartbeatResponse,
    ) {
        let disks = next.disk_stats.iter().filter_map(|new| {
            let old = self.disk_stats.iter().find(|it| it.disk_path == new.disk_path)?;
            Some((new.disk_path.as_str(), old.used, new.used))
        });
        let whole =
            (self.heard_at.is_some() && self.total > 0).then_some(("", self.used, next.used));
        let jumps = disks.chain(whole).filter(|it| it.1.abs_diff(it.2) >= JUMP_MIN);
        for (path, old, new) in jumps {
            let bytes = self.reserved.0.entry(path.to_owned()).or_default();
            *bytes = bytes.saturating_add(new).saturating_sub(old);
        }
        if !self.reserved.0.is_empty() {
            let incoming =
                state.moves.values().filter(|it| it.to.addr == addr && it.phase != Phase::Waiting);
            let most =
                sum(incoming
                    .filter_map(|it| Some(state.volumes.get(&it.volume)?.data_partition_size)));
            self.reserved.0.values_mut().for_each(|bytes| *bytes = most.min(*bytes));
            self.reserved.0.retain(|_, bytes| *bytes >= JUMP_MIN);
        }
    }

    pub fn reserved_bytes(&self) -> u64 {
        self.reserved.0.get("").copied().unwrap_or_default()
    }

    /// Bytes in use, and in total. The node raises its total to the reservations of a disk that is too small for them.
    pub fn net_space(&self) -> (u64, u64) {
        let disks = sum(self.disk_stats.iter().map(|it| it.total));
        let is_raised = self.reserved_bytes() > 0 && (1..self.total).contains(&disks);
        (
            self.used.saturating_sub(self.reserved_bytes()),
            if is_raised { disks } else { self.total },
        )
    }

    pub fn net_used_of(&self, disk: &DiskStat) -> u64 {
        disk.used.saturating_sub(self.reserved.0.get(&disk.disk_path).copied().unwrap_or_default())
    }

    /// It is full, and not only because of reservations.
    pub fn is_filled(&self) -> bool {
        self.total > 0
            && self.reserved.0.is_empty()
            && crate::cluster::usable::data_node_is_full(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Move;
    use crate::world::{World, data_addr, data_heartbeat};

    #[test]
    fn a_jump_is_a_reservation_only_while_a_move_targets_the_node() {
        let (mut world, addr) = (World::one_zone(3), data_addr(1, 1));
        let shown = |world: &mut World, used| {
            world.hear_data(&addr, data_heartbeat(1000, used, &[]));
            world.view().data_node(&addr).net_space().0 / GIB
        };
        assert_eq!(shown(&mut world, 300), 300);
        let mut mv = Move { volume: world.volume(1).id, phase: Phase::Priming, ..Move::default() };
        mv.to.addr.clone_from(&addr);
        world.put(mv);
        assert_eq!([420, 422, 303, 600].map(|used| shown(&mut world, used)), [300, 302, 303, 480]);
    }
}

//! A replica copies the length that it lacks from another one. A piece is read from the source, is
//! in flight for a while, and then lands on whatever the replica has by then.

use super::extent::{PAGE, is_tiny};
use super::fleet::{Fleet, State};
use super::harm::{Cause, Harm};
use super::replica::{LISTED_AFTER, Replica};
use crate::env::Env;
use crate::wire::request::RepairExtentsRequest;
use std::ops::Range;
use std::time::Duration;

/// How long a piece is in flight, where new replicas take time.
const IN_FLIGHT_FOR: Duration = Duration::from_millis(700);

/// Bytes, or a hole.
struct Piece {
    extent: u64,
    range: Range<u64>,
    data: Option<Vec<u8>>,
    /// The pages that a fault has hit on the source.
    harmed: Vec<u64>,
}

impl Replica {
    fn refuses(&self, piece: &Piece) -> bool {
        self.locked.contains(&piece.extent) || self.deleted.contains(&piece.extent)
    }
}

impl State {
    /// The next piece that `to` lacks of an extent, below `end`.
    fn fetch(&mut self, from: &str, to: &str, pid: u64, extent: u64, end: u64) -> Option<Piece> {
        let offset = self.replica(to, pid)?.0.extent(extent)?.size;
        self.node(from).filter(|node| node.is_reachable())?;
        let (now, pages) = (self.now, if self.varies { 8 } else { 1 });
        self.replica(from, pid).filter(|_| offset < end)?.0.touch(extent, false, now);
        let source = self.replica(from, pid)?.0.extent(extent)?;
        let (range, is_data) = match is_tiny(extent) {
            true => source.run_at(offset, PAGE),
            false => (offset..end.min(offset + pages * PAGE), true),
        };
        let data = if is_data { Some(source.read(range.clone())?.to_vec()) } else { None };
        let harmed =
            source.harmed.keys().copied().filter(|it| range.contains(&(it * PAGE))).collect();
        (!range.is_empty()).then_some(Piece { extent, range, data, harmed })
    }

    /// `None`: the replica refuses it.
    fn land(&mut self, to: &str, pid: u64, mut piece: Piece) -> Option<()> {
        let now = self.now;
        let (replica, _) = self.replica(to, pid)?;
        if replica.refuses(&piece) {
            return None;
        }
        if let Some(data) = &mut piece.data {
            if replica.defect.take_if(|it| *it == Harm::WrongCopy).is_some() {
                data[0] ^= 1;
                piece.harmed.push(piece.range.start / PAGE);
                replica.was_damaged = true;
            }
            replica.will_write(piece.extent, piece.range.start, data.len(), now);
        }
        let extent = replica.extent(piece.extent)?;
        match piece.data {
            Some(data) => extent.append(piece.extent, piece.range.start, &data, now),
            None => extent.append_hole(piece.range).then_some(())?,
        }
        extent.harmed.extend(piece.harmed.into_iter().map(|page| (page, Cause::Inherited)));
        Some(())
    }

    /// The repair that the first host orders by its timer. It takes no time, so a slow node is left out.
    pub(crate) fn copy_all(&mut self, from: &str, to: &str, pid: u64) {
        if self.node(to).is_some_and(|node| node.page_takes.is_some()) {
            return;
        }
        let is_up = self.node(from).is_some_and(|node| node.view.up);
        let now = self.now;
        let Some((source, _)) = self.replica(from, pid).filter(|_| is_up) else { return };
        // An extent that keeps growing is never listed, so it is never repaired.
        let listed = source
            .extents
            .iter()
            .filter(|(id, it)| is_tiny(**id) || it.appended + LISTED_AFTER < now);
        let sizes: Vec<(u64, u64)> = listed.map(|(id, it)| (*id, it.size)).collect();
        for (extent, end) in sizes {
            if let Some((replica, _)) = self.replica(to, pid) {
                replica.extents.entry(extent).or_default();
            }
            while self
                .fetch(from, to, pid, extent, end)
                .and_then(|it| self.land(to, pid, it))
                .is_some()
            {}
        }
    }
}

impl Fleet {
    /// Each piece of a copy that the node is ordered to make takes this long.
    pub fn copy_slowly(&self, addr: &str, page_takes: Option<Duration>) {
        self.lock().node(addr).into_iter().for_each(|node| node.page_takes = page_takes);
    }

    /// The bytes that a replica has fetched on a master's order, repeated ones too.
    pub fn bytes_copied(&self, addr: &str, pid: u64) -> u64 {
        self.lock().replica(addr, pid).map_or(0, |(replica, _)| replica.copied)
    }

    /// `OpNotifyReplicasToRepair`. Its answer is OK whatever was copied. It continues after the connection
    /// has closed, and beside other orders.
    pub(super) async fn copy(&self, env: &Env, to: &str, pid: u64, order: RepairExtentsRequest) {
        let opened = {
            let mut state = self.lock();
            let replica = state.replica(to, pid).map(|(replica, _)| replica);
            let Some(replica) = replica.filter(|it| !(it.is_new && it.is_paused)) else { return };
            for extent in &order.extents_to_be_created {
                replica.extents.entry(extent.id).or_default();
            }
            replica.opened
        };
        for extent in &order.extents_to_be_repaired {
            loop {
                let piece = self.lock().fetch(&extent.source, to, pid, extent.id, extent.size);
                let Some(piece) = piece else { break };
                let slow = self.lock().node(to).and_then(|node| node.page_takes);
                if let Some(time) = slow.or(self.options.repairs.then_some(IN_FLIGHT_FOR)) {
                    env.sleep(time).await;
                }
                let mut state = self.lock();
                state.now = env.wall().0;
                state.advance(pid);
                let replica = state.replica(to, pid).map(|(replica, _)| replica);
                let Some(replica) = replica.filter(|it| it.opened == opened) else { return };
                if let Some(data) = piece.data.as_ref().filter(|_| !replica.refuses(&piece)) {
                    replica.copied += data.len() as u64;
                }
                if state.land(to, pid, piece).is_none() {
                    break;
                }
            }
        }
    }
}

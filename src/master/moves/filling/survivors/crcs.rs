//! Waits for the CRCs that nodes compute in the background.

use super::super::extents::{Listing, listed_extents};
use super::{Survey, Target, bytes};
use crate::limits;
use crate::master::replicas::replica::on;
use crate::mutants::mutant;
use crate::plan::moves::settling::CRC_AFTER;
use crate::plan::waits::Reason;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::time::Duration;

/// Between two listings while a copy gets its CRCs. Without progress for the second time, the rest is read.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
const STALLED_AFTER: Duration = Duration::from_mins(15);
/// A node needs 100 ms for each CRC. Where so many extents fit into what is read at once, reading is far faster.
const SMALL_EXTENTS: u64 = 2_048;
/// A listing can fall into a node's pass over its disk. The next one then saves most of the reading.
const LESS_WHILE_ARRIVING: u64 = 64;
/// A read clears the CRC of an extent until its node's next pass over the disk. Under overwrites it may never return.
const RESTORED_WITHIN: Duration = Duration::from_mins(3);
const RESTORED_WITHIN_IF_BUSY: Duration = Duration::from_secs(70);
const RESTORED_POLL_INTERVAL: Duration = Duration::from_secs(10);

impl Survey<'_> {
    /// The leaving replica has a CRC of the extent, and so has a second old one. Any single replica may have
    /// been the source, and its CRC would prove a copy of stale bytes.
    fn has_old_crcs(&self, id: u64) -> bool {
        let holders = self.listings.iter().filter(|it| it.bytes(id) > 0);
        let with_crc = holders.clone().filter(|it| it.crc(id) != 0).count();
        let leaving = self.leaving().map(|at| &self.listings[at]).filter(|it| it.bytes(id) > 0);
        let enough = if mutant!("one old CRC proves a copy") { 1 } else { 2 };
        leaving.is_none_or(|it| it.crc(id) != 0) && with_crc >= holders.count().clamp(1, enough)
    }

    /// Strikes the extents that CRCs prove, until the rest is worth reading.
    pub(super) async fn await_crcs(&mut self, open: &mut Vec<Extent>) -> Result<(), ApiError> {
        let Target { master, mv, .. } = self.target;
        let (mut new, mut least, mut progressed_at) =
            (Listing::default(), u64::MAX, master.env.now());
        loop {
            let doubtful = self.doubtful();
            let counts = |id: u64| !Extent::SHARED.contains(&id) && !doubtful.contains(&id);
            let has_crcs = |id: u64| new.crc(id) != 0 && self.has_old_crcs(id);
            let is_proven = |id: &u64| {
                counts(*id)
                    && has_crcs(*id)
                    && (self.matches(*id, new.crc(*id)) || mutant!("any CRC proves a copy"))
            };
            let proven = Vec::from_iter(open.iter().map(|it| it.id).filter(is_proven));
            self.target.remember(|it| it.proven.extend(proven));
            self.retain_unproven(open);
            let awaited =
                Vec::from_iter(open.iter().filter(|it| counts(it.id) && !has_crcs(it.id)).cloned());
            let bytes = bytes(&awaited);
            let are_arriving = bytes < least && least < u64::MAX;
            if bytes < least {
                least = bytes;
                progressed_at = master.env.now();
            }
            let has_turn =
                !self.needs_turn(&awaited) || master.comparisons.long.available_permits() > 0;
            let worth_reading =
                limits::read_at_once_bytes() * (awaited.len() as u64 / SMALL_EXTENTS).max(1);
            let worth_reading = worth_reading / if are_arriving { LESS_WHILE_ARRIVING } else { 1 };
            if (bytes <= worth_reading && has_turn)
                || self.target.remember(|it| it.has_awaited_crcs)
                || master.env.now().since(progressed_at) > STALLED_AFTER
            {
                self.target.remember(|it| it.has_awaited_crcs = true);
                return Ok(());
            }
            self.target.note_wait(Reason::Crcs { bytes });
            master.env.sleep(POLL_INTERVAL).await;
            new =
                listed_extents(master, &mv.to.addr, mv.partition).await.map_err(on(&mv.to.addr))?;
            if new.extents.values().any(|it| it.crc != 0) {
                self.listings = self.target.replicas().listings(&self.hosts).await?;
            }
            self.target.note_progress(Reason::Crcs { bytes });
        }
    }

    /// The copy has cleared the CRCs on its source, and only they can tell which replica has rotted.
    pub(super) async fn await_old_crcs(
        &mut self,
        open: &[Extent],
        is_idle: bool,
    ) -> Result<(), ApiError> {
        let patience = if is_idle { RESTORED_WITHIN } else { RESTORED_WITHIN_IF_BUSY };
        let env = &self.target.master.env;
        let (until, aged) = (env.now() + patience, env.wall().secs() - CRC_AFTER.as_secs() as i64);
        let is_cleared = |listing: &Listing| {
            let mut normal = open.iter().filter(|it| !Extent::SHARED.contains(&it.id));
            normal.any(|it| {
                listing.crc(it.id) == 0 && listing.modified(it.id).is_some_and(|at| at < aged)
            })
        };
        while self.listings.iter().any(is_cleared) && env.now() < until {
            self.target.note_wait(Reason::Crcs { bytes: bytes(open) });
            env.sleep(RESTORED_POLL_INTERVAL).await;
            self.listings = self.target.replicas().listings(&self.hosts).await?;
        }
        Ok(())
    }
}

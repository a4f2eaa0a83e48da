//! Compares the bytes of data replicas, for the verification of moves and for the scrubber.
//!
//! The leader cuts the work into scans and hands them to the masters in turn, within the limits of
//! `pace.rs`. A scan reads each replica once and names the blocks that differ. Under writes most of
//! these are no real differences, so the leader reads them again (`confirm.rs`).

mod confirm;
mod pace;
mod scan;

pub use confirm::Difference;
pub use pace::Use;

use crate::env::Mono;
use crate::limits;
use crate::master::replica::Replicas;
use crate::master::Master;
use crate::model::FindingKind;
use crate::wire::reply::ApiError;
use bytes::Bytes;
use parking_lot::Mutex;
use scan::{Scan, Scanned};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Scans that a master runs for the leader at a time.
const SCANS_MAX: usize = 4;
/// The leader does a scan itself when another master has not answered by then.
const SCAN_TIMEOUT: Duration = Duration::from_secs(20);

/// Differences that one comparison returns at most.
const DIFFERENCES_MAX: usize = 1_024;

/// A range of an extent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub extent: u64,
    pub range: Range<u64>,
}

/// What all comparisons of a leader share.
#[derive(Default)]
pub struct Comparisons {
    pace: Mutex<pace::Pace>,
    /// Counts the scans, to find whose turn it is.
    turn: AtomicUsize,
}

#[derive(Debug, Default)]
pub struct Compared {
    pub bytes_read: u64,
    /// For each extent those at holes, and the first other one.
    pub differences: Vec<Difference>,
}

/// Extents whose files are gone from these hosts, which have not deleted them.
pub(crate) type Vanished = BTreeSet<(u64, String)>;

impl Replicas<'_> {
    /// Waits until the limits allow reading these replicas. Returns the time.
    pub(crate) async fn await_turn(&self, hosts: &[String], of: Use) -> Mono {
        let (master, disks) = (self.master, disks(*self, hosts));
        loop {
            let free_at = master.comparisons.pace.lock().free_at(of, &disks);
            if free_at <= master.env.now() {
                return master.env.now();
            }
            master.env.clock.sleep_until(free_at).await;
        }
    }

    /// Counts bytes that were read from these replicas against the limits.
    pub(crate) fn charge(&self, hosts: &[String], of: Use, bytes: u64, began: Mono) {
        let settings = self.master.state().scrub.as_ref().map(|it| it.settings).unwrap_or_default();
        let disks = disks(*self, hosts);
        self.master.comparisons.pace.lock().charge(&settings, of, &disks, bytes, began);
    }
}

/// Compares these spans of the replicas on `hosts`.
///
/// # Errors
/// A replica cannot be read, or does not follow the raft log.
pub(crate) async fn compare(
    replicas: Replicas<'_>,
    hosts: &[String],
    spans: &[Span],
    of: Use,
) -> Result<(Compared, Vanished), ApiError> {
    let Replicas { master, id } = replicas;
    let (mut compared, mut decided) = (Compared::default(), BTreeSet::new());
    let (mut vanished, mut with_hole) = (Vanished::new(), BTreeSet::new());
    for mut spans in scans(spans) {
        spans.retain(|span| !decided.contains(&span.extent));
        let began = replicas.await_turn(hosts, of).await;
        let scanned =
            hand_out(master, Scan { partition: id, hosts: hosts.to_vec(), spans }).await?;
        replicas.charge(hosts, of, scanned.bytes_read, began);
        vanished.extend(scanned.vanished);
        compared.bytes_read += scanned.bytes_read;
        for suspect in &scanned.suspects {
            if decided.contains(&suspect.extent) || compared.differences.len() >= DIFFERENCES_MAX {
                continue;
            }
            for found in
                confirm::confirm(replicas, hosts, suspect, &mut compared.bytes_read).await?
            {
                let is_last = found.kind == FindingKind::Missing || found.holes.is_empty();
                // Deleted pages must not use up the limit, and hide damage from a scrub.
                if is_last
                    || of == Use::Move
                    || with_hole.insert((found.extent, found.holes.clone()))
                {
                    compared.differences.push(found);
                }
                if is_last {
                    decided.insert(suspect.extent);
                    break;
                }
            }
        }
    }
    Ok((compared, vanished))
}

/// The CRC of a normal extent as its node stores it, from the bytes that it has now.
///
/// # Errors
/// It cannot be read.
pub(crate) async fn crc_of(
    replicas: Replicas<'_>,
    host: &str,
    extent: u64,
    size: u64,
) -> Result<u32, ApiError> {
    let (env, hosts) = (replicas.master.env.clone(), [host.to_owned()]);
    let (id, began) = (replicas.id, replicas.await_turn(&hosts, Use::Scrub).await);
    replicas.charge(&hosts, Use::Scrub, size, began);
    let crc = async move { scan::crc_of(&env, id, &hosts, extent, size).await };
    replicas.master.env.apart("scan", crc).await
}

/// Cuts spans into those of single scans.
fn scans(spans: &[Span]) -> Vec<Vec<Span>> {
    let (mut scans, mut room): (Vec<Vec<Span>>, u64) = (Vec::new(), 0);
    for Span { extent, range } in spans {
        for start in range.clone().step_by(limits::SCAN_BYTES_MAX as usize) {
            let len = (range.end - start).min(limits::SCAN_BYTES_MAX);
            if len > room || scans.last().is_some_and(|scan| scan.len() == limits::SCAN_SPANS_MAX) {
                scans.push(Vec::new());
                room = limits::SCAN_BYTES_MAX;
            }
            room -= len;
            scans
                .last_mut()
                .expect("just pushed")
                .push(Span { extent: *extent, range: start..start + len });
        }
    }
    scans
}

fn disks(Replicas { master, id }: Replicas<'_>, hosts: &[String]) -> Vec<String> {
    let state = master.state();
    let disk = |host: &String| state.data_partitions.get(&id).and_then(|dp| dp.disk_on(host));
    hosts.iter().map(|host| format!("{host}{}", disk(host).unwrap_or_default())).collect()
}

/// Lets the next master do a scan. What another one cannot do, the leader does itself.
async fn hand_out(master: &Master, scan: Scan) -> Result<Scanned, ApiError> {
    let status = master.raft().status();
    let is_up = |id, member: &crate::raft::MemberStatus| {
        id == status.id || member.progress.is_some_and(|it| it.active)
    };
    let up: Vec<_> = status.members.iter().filter(|(id, member)| is_up(**id, member)).collect();
    let turn = master.comparisons.turn.fetch_add(1, Ordering::Relaxed) % up.len().max(1);
    if let Some((_, other)) = up.get(turn).filter(|(id, _)| **id != status.id) {
        let errand = serde_json::to_vec(&scan).expect("numbers and texts");
        let deadline = master.env.now() + SCAN_TIMEOUT;
        let answer = master.raft().send_errand(&other.member.addr, errand.into(), deadline).await;
        match answer.and_then(|answer| Ok(serde_json::from_slice(&answer)?)) {
            Ok(scanned) => return Ok(scanned),
            Err(why) => {
                tracing::debug!(master = other.member.addr, %why, "failed to delegate a replica scan to another master")
            }
        }
    }
    scan.run_apart(&master.env).await
}

/// Does scans for the leader. It reads only hosts that its own records name.
pub(crate) fn scanner(
    master: &Arc<Master>,
) -> impl Fn(Bytes) -> crate::env::BoxFuture<'static, Option<Bytes>> {
    let (weak, places) = (Arc::downgrade(master), Arc::new(Semaphore::new(SCANS_MAX)));
    move |errand: Bytes| {
        let (weak, places) = (weak.clone(), places.clone());
        Box::pin(async move {
            let _place = places.try_acquire().ok()?;
            let scan: Scan = serde_json::from_slice(&errand).ok().filter(Scan::is_within_limits)?;
            let env = weak.upgrade().and_then(|master| {
                let dp = master.state().data_partitions.get(&scan.partition)?.clone();
                let are_hosts = scan.hosts.iter().all(|host| dp.has_host(host));
                (are_hosts && scan.hosts.len() <= dp.hosts.len()).then(|| master.env.clone())
            })?;
            serde_json::to_vec(&scan.run_apart(&env).await.ok()?).ok().map(Bytes::from)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_cover_each_byte_once_within_their_limits() {
        let large = Span { extent: 1_025, range: 0..2 * limits::SCAN_BYTES_MAX + 5 };
        let small = (0..300).map(|n| Span { extent: 2_000 + n, range: 0..1 });
        let cut = scans(&[large].into_iter().chain(small).collect::<Vec<_>>());
        assert_eq!(cut.iter().map(Vec::len).collect::<Vec<_>>(), [1, 1, 256, 45]);
        assert_eq!(cut[2][0].range, 2 * limits::SCAN_BYTES_MAX..2 * limits::SCAN_BYTES_MAX + 5);
        let scan = |spans: &Vec<Span>| Scan { spans: spans.clone(), ..Scan::default() };
        assert!(cut.iter().all(|spans| scan(spans).is_within_limits()));
        assert!(!scan(&cut.concat()).is_within_limits());
    }
}

//! Compares the bytes of data replicas, for the verification of moves and for the scrubber.
//!
//! The leader cuts the work into scans. Verifiers strike what is equal (`verifiers.rs`), and the masters
//! take turns with the rest, within the limits of `pace.rs`.
//! A scan reads each replica once and names the blocks that differ. Under writes most of
//! these are no real differences, so the leader reads them again (`confirm.rs`).

mod confirm;
mod pace;
mod scan;
mod verifiers;

pub use confirm::Difference;
pub(crate) use pace::Charges;
pub use pace::Use;
pub(crate) use verifiers::ping_verifiers;

use crate::limits;
use crate::master::Master;
use crate::master::replicas::replica::Replicas;
use crate::model::FindingKind;
use crate::plan::integrity::bandwidth::Pace;
use crate::verifier::BLOCK;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use bytes::Bytes;
use parking_lot::Mutex;
use scan::{Scan, Scanned};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Scans that a master runs at a time.
const SCANS_MAX: usize = 4;
/// Long comparisons of moves that the masters read at a time.
const LONG_MAX: usize = 8;
/// The leader does a scan itself when another master has not answered by then.
const SCAN_TIMEOUT: Duration = Duration::from_secs(20);

/// Differences that a comparison with [`Holes::Each`] returns at most.
const DIFFERENCES_MAX: usize = 1_024;

/// A range of an extent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub extent: u64,
    pub range: Range<u64>,
}

impl Span {
    pub(crate) fn all_of(extent: &Extent) -> impl Iterator<Item = Self> + use<> {
        let id = extent.id;
        extent.ranges().map(move |range| Self { extent: id, range })
    }
}

/// What all comparisons of a leader share.
pub struct Comparisons {
    pace: Mutex<Pace<pace::Limit>>,
    /// Counts the scans, to find whose turn it is.
    turn: AtomicUsize,
    own_scans: Semaphore,
    pub(crate) long: Semaphore,
    /// MiB/s for each disk while the scrubber reads many partitions at a time; otherwise 0.
    pub(crate) wide_mib: AtomicU64,
    verifiers: Mutex<BTreeMap<String, verifiers::Standing>>,
}

impl Default for Comparisons {
    fn default() -> Self {
        let (pace, turn, wide_mib, verifiers) = Default::default();
        Self {
            pace,
            turn,
            own_scans: Semaphore::new(SCANS_MAX),
            long: Semaphore::new(LONG_MAX),
            wide_mib,
            verifiers,
        }
    }
}

#[derive(Debug, Default)]
pub struct Compared {
    pub bytes_read: u64,
    /// For each extent those at holes, and the first other one.
    pub differences: Vec<Difference>,
}

/// Extents whose files are gone from these hosts, which have not deleted them.
pub(crate) type Vanished = BTreeSet<(u64, String)>;

/// What a comparison has learned besides differences.
#[derive(Default)]
pub(crate) struct Read {
    pub vanished: Vanished,
    /// The CRCs of the first host's blocks, by extent and offset.
    crcs: BTreeMap<(u64, u64), u32>,
}

impl Read {
    /// The CRC that a node would compute of a normal extent. `None`: not all of it was read, or a verifier
    /// of an earlier release has read it.
    pub fn crc_of(&self, extent: &Extent) -> Option<u32> {
        let mut crc = crc32fast::Hasher::new();
        for offset in (0..extent.size).step_by(BLOCK) {
            crc.update(&self.crcs.get(&(extent.id, offset))?.to_be_bytes());
        }
        (extent.bytes() == extent.size).then(|| crc.finalize())
    }
}

/// Which of the pages that only some hosts have deleted a comparison returns.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Holes {
    Each,
    /// One for each extent and grouping of the hosts.
    First,
}

/// Compares these spans of the replicas on `hosts`.
///
/// # Errors
/// A replica cannot be read, or does not follow the raft log.
pub(crate) async fn compare(
    replicas: Replicas<'_>,
    hosts: &[String],
    spans: &[Span],
    (of, holes): (Use, Holes),
) -> Result<(Compared, Read), ApiError> {
    let (mut compared, mut decided) = (Compared::default(), BTreeSet::new());
    let (mut all, mut with_hole) = (Read::default(), BTreeSet::new());
    for mut spans in scans(spans) {
        spans.retain(|span| !decided.contains(&span.extent));
        let scan = Scan { partition: replicas.id, hosts: hosts.to_vec(), spans };
        let mut scanned = verifiers::narrow(replicas, &scan, of).await?;
        for spans in scans(&std::mem::take(&mut scanned.suspects)) {
            let read = hand_out(replicas, Scan { spans, ..scan.clone() }, of).await?;
            scanned.bytes_read += read.bytes_read;
            scanned.suspects.extend(read.suspects);
            scanned.vanished.extend(read.vanished);
            scanned.crcs.extend(read.crcs);
        }
        all.vanished.extend(scanned.vanished);
        all.crcs.extend(scanned.crcs);
        compared.bytes_read += scanned.bytes_read;
        for suspect in &scanned.suspects {
            if decided.contains(&suspect.extent)
                || (compared.differences.len() >= DIFFERENCES_MAX && holes == Holes::Each)
            {
                continue;
            }
            for found in
                confirm::confirm(replicas, hosts, suspect, &mut compared.bytes_read).await?
            {
                let is_last = found.kind == FindingKind::Missing || found.holes.is_empty();
                if is_last
                    || holes == Holes::Each
                    || with_hole.insert((found.extent, found.holes.clone(), found.groups.clone()))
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
    Ok((compared, all))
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
    let id = replicas.id;
    replicas.await_turn(&hosts, Use::Scrub, size).await;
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

/// Lets the next master do a scan. What another one cannot do, the leader does itself.
async fn hand_out(replicas: Replicas<'_>, scan: Scan, of: Use) -> Result<Scanned, ApiError> {
    let master = replicas.master;
    let mut charges = Charges::new(master, scan.bytes());
    charges.await_disks(&replicas.disks(&scan.hosts)).await;
    let status = master.raft().status();
    let others = status
        .members
        .iter()
        .filter(|(id, it)| **id != status.id && it.progress.is_some_and(|it| it.active));
    let mut up = Vec::from_iter(others.map(|it| *it.0).chain([status.id]));
    let turn = master.comparisons.turn.fetch_add(1, Ordering::Relaxed) % up.len();
    up.rotate_left(turn);
    let reader = charges.await_master(of, &up).await;
    if let Some(other) = status.members.get(&reader).filter(|_| reader != status.id) {
        let errand = serde_json::to_vec(&scan).expect("numbers and texts");
        let deadline = master.env.now() + SCAN_TIMEOUT;
        let answer = master.raft().send_errand(&other.member.addr, errand.into(), deadline).await;
        match answer.and_then(|answer| Ok(serde_json::from_slice::<Scanned>(&answer)?)) {
            Ok(scanned) => {
                charges.settle(scanned.bytes_read);
                return Ok(scanned);
            }
            Err(why) => {
                tracing::debug!(master = other.member.addr, %why, "failed to delegate a replica scan to another master")
            }
        }
        charges.await_link(&[status.id]).await;
    }
    let _place = master.comparisons.own_scans.acquire().await;
    scan.run_apart(&master.env).await.inspect(|it| charges.settle(it.bytes_read))
}

/// Does scans for the leader. It reads only hosts that its own records name.
pub(crate) fn scanner(
    master: &Arc<Master>,
) -> impl Fn(Bytes) -> crate::env::BoxFuture<'static, Option<Bytes>> + use<> {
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

//! The extents of a data replica. A data node does not list extents written in the last minute, but
//! counts their bytes. They are found by halving the ranges of numbers in which bytes are missing.

use crate::go::{self, List};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::nodes::CallError;
use crate::plan::cluster::reports::sum;
use crate::plan::integrity::overdue;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::request::Extent;
use bytes::Bytes;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// Questions about the extents of one replica.
pub const EXTENT_QUESTIONS_MAX: usize = 4_096;

const LISTINGS_MAX: u32 = 5;
/// The extent type that asks for those that are not shared.
pub(crate) const NORMAL: u8 = 1;

/// Extents numbered above `after`, up to `last`. Each number comes with the bytes of all up to it.
struct Range {
    after: (u64, u64),
    last: (u64, u64),
}

/// The extents of a replica, with its node as their source.
#[derive(Clone, Default)]
pub(crate) struct Listing {
    pub extents: BTreeMap<u64, Extent>,
    /// Unix seconds of each listed extent's last append. After a crash the node takes the file's time, which
    /// overwrites change too.
    modified: BTreeMap<u64, i64>,
    /// It has the extents of the last minute too.
    pub is_complete: bool,
}

impl Listing {
    /// `None`: it lacks the extent.
    pub fn modified(&self, id: u64) -> Option<i64> {
        self.extents.get(&id).map(|_| self.modified.get(&id).copied().unwrap_or(i64::MAX))
    }

    /// 0: none.
    pub fn crc(&self, id: u64) -> u32 {
        self.extents.get(&id).map_or(0, |it| it.crc)
    }

    pub fn bytes(&self, id: u64) -> u64 {
        self.extents.get(&id).map_or(0, Extent::bytes)
    }
}

/// An extent as its node lists it.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Watermark {
    pub file_id: u64,
    pub size: u64,
    snap_size: u64,
    mod_time: i64,
    #[serde(rename = "Crc")]
    pub crc: u32,
    /// The applied index at which the CRC was computed.
    #[serde(rename = "applyID")]
    pub stamp: Option<u64>,
}

/// The extents of these replicas that a restart may have damaged.
pub(crate) fn at_risk(listings: &[Listing], since: i64) -> BTreeSet<u64> {
    let ids = BTreeSet::from_iter(listings.iter().flat_map(|it| it.extents.keys().copied()));
    let describe = |id| {
        let modified = listings.iter().filter_map(|it| it.modified(id)).max()?;
        Some((id, modified, listings.iter().map(|it| it.bytes(id)).max()?))
    };
    overdue::at_risk(ids.into_iter().filter_map(describe), since)
}

/// All extents of a replica that takes no appends.
pub(crate) async fn extents(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<Vec<Extent>, CallError> {
    for _ in 0..LISTINGS_MAX {
        let listing = list(master, host, id).await?;
        if listing.is_complete {
            return Ok(listing.extents.into_values().collect());
        }
    }
    Err(unclear(host, "extents were written or deleted during every listing attempt"))
}

/// Sums from different moments cannot be subtracted. So if the replica changes meanwhile, the extents of the last
/// minute are left out.
pub(crate) async fn list(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<Listing, CallError> {
    let listed = listed_extents(master, host, id).await?;
    Ok(match with_unlisted(master, host, id, listed.extents.clone()).await? {
        Some(extents) => Listing { extents, is_complete: true, ..listed },
        None => listed,
    })
}

/// `None`: the replica has changed meanwhile.
async fn with_unlisted(
    master: &Master,
    host: &str,
    id: PartitionId,
    mut extents: BTreeMap<u64, Extent>,
) -> Result<Option<BTreeMap<u64, Extent>>, CallError> {
    let all = last_extent(master, host, id).await?;
    let mut ranges = vec![Range { after: (0, 0), last: all }];
    let mut questions = 0;
    while let Some(Range { after, last }) = ranges.pop() {
        if last.0 <= after.0 {
            continue;
        }
        let listed = sum(extents.range(after.0 + 1..=last.0).map(|(_, extent)| extent.bytes()));
        let Some(missing) = last.1.checked_sub(after.1.saturating_add(listed)) else {
            return Ok(None);
        };
        if missing == 0 {
            continue;
        }
        if last.0 - after.0 == 1 {
            if Extent::SHARED.contains(&last.0) {
                // It has grown since it was listed.
                let empty = Extent { id: last.0, source: host.to_owned(), ..Extent::default() };
                extents.entry(last.0).or_insert(empty).size += missing;
                continue;
            }
            let missing = missing + extents.get(&last.0).map_or(0, Extent::bytes);
            let extent = Extent {
                id: last.0,
                size: missing,
                snapshot_end: Extent::SIZE_MAX,
                source: host.to_owned(),
                ..Extent::default()
            };
            extents.insert(last.0, extent);
            continue;
        }
        questions += 1;
        if questions > EXTENT_QUESTIONS_MAX {
            return Ok(None);
        }
        let number = after.0 + (last.0 - after.0) / 2;
        let middle = (number, bytes_up_to(master, host, id, number).await?);
        ranges.extend([Range { after, last: middle }, Range { after: middle, last }]);
    }
    let is_unchanged = questions == 0 || last_extent(master, host, id).await?.1 == all.1;
    Ok(is_unchanged.then_some(extents))
}

pub(crate) async fn listed_extents(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<Listing, CallError> {
    let shared: Vec<u64> = Extent::SHARED.collect();
    let shared = go::json::to_vec(&shared).expect("numbers");
    let mut all = Listing::default();
    for asked in [(NORMAL, Bytes::new()), (0, shared.into())] {
        for it in listing(master, host, id, asked).await? {
            let Watermark { file_id: id, size, snap_size: snapshot_end, crc, .. } = it;
            if size > 0 || snapshot_end > Extent::SIZE_MAX {
                all.extents
                    .insert(id, Extent { id, size, snapshot_end, crc, source: host.to_owned() });
                all.modified.insert(id, it.mod_time);
            }
        }
    }
    Ok(all)
}

pub(super) async fn listing(
    master: &Master,
    host: &str,
    id: PartitionId,
    (extent_type, body): (u8, Bytes),
) -> Result<Vec<Watermark>, CallError> {
    let mut request = Packet::request(Opcode::GET_ALL_WATERMARKS, 0, id, body);
    request.header.extent_type = extent_type;
    let reply = master.call_plain(host, request).await?;
    go::json::from_slice(&reply).map(List::into_vec).map_err(|why| unclear(host, &why.to_string()))
}

/// The highest number of an extent, and the bytes of all.
pub(crate) async fn last_extent(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<(u64, u64), CallError> {
    let request =
        Packet::request(Opcode::GET_MAX_EXTENT_ID_AND_PARTITION_SIZE, 0, id, Bytes::new());
    two_numbers(host, &master.call_plain(host, request).await?)
}

/// The bytes of the extents up to this number.
pub(crate) async fn bytes_up_to(
    master: &Master,
    host: &str,
    id: PartitionId,
    number: u64,
) -> Result<u64, CallError> {
    let mut request = Packet::request(Opcode::GET_PARTITION_SIZE, 0, id, Bytes::new());
    request.header.extent_id = number;
    // A second number follows from v3.4.0 on.
    let reply = master.call_plain(host, request).await?;
    let bytes =
        reply.first_chunk().ok_or_else(|| unclear(host, "expected a number in the response"))?;
    Ok(u64::from_be_bytes(*bytes))
}

fn two_numbers(host: &str, reply: &[u8]) -> Result<(u64, u64), CallError> {
    match (reply.first_chunk(), reply.get(8..).and_then(|rest| rest.first_chunk())) {
        (Some(one), Some(other)) => Ok((u64::from_be_bytes(*one), u64::from_be_bytes(*other))),
        _ => Err(unclear(host, "expected two numbers in the response")),
    }
}

fn unclear(host: &str, why: &str) -> CallError {
    CallError::Unknown { reason: format!("extents of {host}: {why}") }
}

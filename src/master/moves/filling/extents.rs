//! The extents of a data replica. A data node does not list extents written in the last minute, but
//! counts their bytes. They are found by halving the ranges of numbers in which bytes are missing.

use crate::go::{self, List};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::nodes::CallError;
use crate::plan::reports::sum;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::request::Extent;
use bytes::Bytes;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Questions about the extents of one replica.
pub const EXTENT_QUESTIONS_MAX: usize = 4_096;

const LISTINGS_MAX: u32 = 5;
/// The extent type that asks for those that are not shared.
pub(super) const NORMAL: u8 = 1;

/// Extents numbered above `after`, up to `last`. Each number comes with the bytes of all up to it.
struct Range {
    after: (u64, u64),
    last: (u64, u64),
}

/// All extents of a replica, with its node as their source.
pub(crate) async fn extents(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<Vec<Extent>, CallError> {
    for _ in 0..LISTINGS_MAX {
        if let Some(extents) = list_once(master, host, id).await? {
            return Ok(extents);
        }
    }
    Err(unclear(host, "extents were deleted during every listing attempt"))
}

/// `None`: one was deleted meanwhile.
async fn list_once(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<Option<Vec<Extent>>, CallError> {
    let mut extents = listed_extents(master, host, id).await?;
    let mut ranges = vec![Range { after: (0, 0), last: last_extent(master, host, id).await? }];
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
                extents.entry(last.0).and_modify(|extent| extent.size += missing);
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
            return Err(unclear(host, "too many new extents"));
        }
        let number = after.0 + (last.0 - after.0) / 2;
        let middle = (number, bytes_up_to(master, host, id, number).await?);
        ranges.extend([Range { after, last: middle }, Range { after: middle, last }]);
    }
    Ok(Some(extents.into_values().collect()))
}

async fn listed_extents(
    master: &Master,
    host: &str,
    id: PartitionId,
) -> Result<BTreeMap<u64, Extent>, CallError> {
    let shared: Vec<u64> = Extent::SHARED.collect();
    let shared = go::json::to_vec(&shared).expect("numbers");
    let mut extents = BTreeMap::new();
    for asked in [(NORMAL, Bytes::new()), (0, shared.into())] {
        for extent in listing::<Extent>(master, host, id, asked).await? {
            extents.insert(extent.id, Extent { source: host.to_owned(), ..extent });
        }
    }
    Ok(extents)
}

pub(super) async fn listing<T: DeserializeOwned + Default>(
    master: &Master,
    host: &str,
    id: PartitionId,
    (extent_type, body): (u8, Bytes),
) -> Result<Vec<T>, CallError> {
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

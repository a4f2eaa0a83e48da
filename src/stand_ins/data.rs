//! The packets by which clients and other nodes read and write a data replica.

use super::deletions::{BEYOND_END, is_beyond_end};
use super::extent::{Extent, FILE_BYTES_MAX, is_tiny};
use super::fleet::{Breach, Kind, State};
use super::replica::{Entry, LISTED_AFTER, SECOND};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::request::Extent as Listed;
use crate::wire::result_code::ResultCode;
use bytes::Bytes;
use serde::Serialize;
use serde_json::Value;

/// A read is answered in pieces of this size, bytes.
const BLOCK: u64 = 128 << 10;

pub(super) type Refusal = (ResultCode, &'static str);
type Replies = Result<Vec<Packet>, Refusal>;
type Handler = fn(&mut State, &str, &Packet, &Value) -> Replies;

pub(super) const NO_PARTITION: Refusal = (ResultCode::TRY_OTHER_ADDR, "data partition not exists");
const NO_EXTENT: Refusal = (ResultCode::NOT_EXIST_ERR, "extent does not exist");
/// The response to a read of any extent that the node does not list.
const DELETED: Refusal = (ResultCode::NOT_EXIST_ERR, "extent has been deleted");
const MISMATCH: Refusal = (ResultCode::ARG_MISMATCH_ERR, "parameter mismatch error");
const UNDER_REPAIR: Refusal = (ResultCode::DP_DECOMMISSION_REPAIR_ERR, "partition is repairing");

/// The replies to a packet; `None`: it is not about a replica's contents.
pub fn answer(state: &mut State, addr: &str, packet: &Packet, body: &Value) -> Option<Vec<Packet>> {
    let handler: Handler = match packet.header.opcode {
        Opcode::GET_APPLIED_ID
        | Opcode::GET_ALL_WATERMARKS
        | Opcode::GET_PARTITION_SIZE
        | Opcode::GET_MAX_EXTENT_ID_AND_PARTITION_SIZE => describe,
        Opcode::STREAM_FOLLOWER_READ | Opcode::EXTENT_REPAIR_READ => read,
        Opcode::TINY_EXTENT_REPAIR_READ => read_with_holes,
        Opcode::CREATE_EXTENT | Opcode::WRITE | Opcode::SYNC_WRITE => append,
        Opcode::RANDOM_WRITE | Opcode::SYNC_RANDOM_WRITE => overwrite,
        Opcode::MARK_DELETE | Opcode::BATCH_DELETE_EXTENT => delete,
        Opcode::BATCH_LOCK_NORMAL_EXTENT => lock,
        _ => return None,
    };
    let pid = packet.header.partition_id.0;
    let is_there = state.node(addr).is_some_and(|node| !node.is_loading);
    let mut followers = str::from_utf8(&packet.arg).unwrap_or_default().split('/');
    let is_cut_off =
        packet.header.remaining_followers > 0 && followers.any(|it| state.unforwarded.contains(it));
    let replies = match is_there && state.replica(addr, pid).is_some() {
        true if is_cut_off => Err((ResultCode::INTRA_GROUP_NET_ERR, "connection refused")),
        true => {
            state.advance(pid);
            handler(state, addr, packet, body)
        }
        false => Err(NO_PARTITION),
    };
    Some(replies.unwrap_or_else(|why| vec![refusal(packet, why)]))
}

/// It repeats the argument of the request.
fn refusal(packet: &Packet, (code, text): Refusal) -> Packet {
    let mut reply = packet.reply(code, text.into());
    reply.arg = packet.arg.clone();
    reply.header.arg_len = packet.header.arg_len;
    reply
}

fn ok(packet: &Packet, data: impl Into<Bytes>) -> Replies {
    Ok(vec![packet.reply(ResultCode::OK, data.into())])
}

/// An extent in a listing.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Watermark {
    deleted: bool,
    #[serde(rename = "Crc")]
    crc: u32,
    file_id: u64,
    size: u64,
    mod_time: i64,
    snap_size: u64,
    snap_pre_alloc_size: u64,
    #[serde(rename = "applyID")]
    stamp: u64,
}

fn list(packet: &Packet, extents: impl Iterator<Item = Watermark>) -> Replies {
    ok(packet, serde_json::to_vec(&Vec::from_iter(extents)).expect("numbers"))
}

fn describe(state: &mut State, addr: &str, packet: &Packet, body: &Value) -> Replies {
    let (header, now) = (&packet.header, state.now);
    let (replica, _) = state.replica(addr, header.partition_id.0).ok_or(NO_PARTITION)?;
    let numbers =
        |numbers: &[u64]| numbers.iter().flat_map(|n| n.to_be_bytes()).collect::<Vec<_>>();
    let all = replica.bytes_up_to(u64::MAX);
    let used = replica.extents.values().map(Extent::bytes_on_disk).sum();
    let last = replica.extents.keys().copied().fold(*Listed::SHARED.end(), u64::max);
    let listed = |id: u64, extent: &Extent| {
        let kept = replica.crcs.get(&id).copied().unwrap_or_default();
        let has_crc = !is_tiny(id) && kept.is_known(extent, now);
        let crc = if has_crc { extent.stored_crc() } else { 0 };
        let modified = if is_tiny(id) { extent.modified_at_start } else { extent.appended };
        Watermark {
            deleted: false,
            crc,
            file_id: id,
            size: extent.size,
            mod_time: modified / SECOND,
            snap_size: Listed::SIZE_MAX,
            snap_pre_alloc_size: 0,
            stamp: if has_crc { kept.stamp } else { 0 },
        }
    };
    match header.opcode {
        Opcode::GET_APPLIED_ID => ok(packet, numbers(&[replica.applied])),
        Opcode::GET_PARTITION_SIZE => {
            ok(packet, numbers(&[replica.bytes_up_to(header.extent_id), used]))
        }
        Opcode::GET_MAX_EXTENT_ID_AND_PARTITION_SIZE => ok(packet, numbers(&[last, all])),
        _ if header.extent_type & 1 == 1 => {
            let normal = replica.extents.iter().filter(|(id, _)| !is_tiny(**id));
            let old = normal.filter(|(_, extent)| extent.appended + LISTED_AFTER < now);
            list(packet, old.map(|(id, extent)| listed(*id, extent)))
        }
        _ => {
            let asked = body.as_array().into_iter().flatten().filter_map(Value::as_u64);
            let (tiny, empty) = (asked.filter(|id| is_tiny(*id)), Extent::default());
            let tiny = tiny.map(|id| listed(id, replica.extents.get(&id).unwrap_or(&empty)));
            list(packet, tiny)
        }
    }
}

fn piece(packet: &Packet, offset: u64, data: &[u8]) -> Packet {
    let mut reply = packet.reply(ResultCode::OK, Bytes::copy_from_slice(data));
    (reply.header.extent_offset, reply.header.crc) = (offset as i64, crc32fast::hash(data));
    reply
}

fn read(state: &mut State, addr: &str, packet: &Packet, _: &Value) -> Replies {
    let (header, now, is_old) = (&packet.header, state.now, state.is_old(addr));
    let (replica, part) = state.replica(addr, header.partition_id.0).ok_or(NO_PARTITION)?;
    if replica.fails_since.is_some() {
        return Err((ResultCode::INTRA_GROUP_NET_ERR, "read: input/output error"));
    }
    if replica.vanished.remove(&header.extent_id) {
        replica.extents.remove(&header.extent_id);
        return Err((NO_EXTENT.0, "restore from file: extent does not exist"));
    }
    replica.touch(header.extent_id, false, now);
    let was_closed = replica.closed.remove(&header.extent_id);
    let extent = replica.extent(header.extent_id).ok_or(DELETED)?;
    if was_closed {
        extent.reopen(header.extent_id);
    }
    let start = header.extent_offset as u64;

    let beyond = match part.is_recovering && !is_old {
        true => (ResultCode::DP_REPAIR_ERR, "data partition is repairing"),
        false => (ResultCode::INTRA_GROUP_NET_ERR, "EOF"),
    };
    // Such a read ignores the end of the file.
    let pads = is_tiny(header.extent_id) && header.opcode == Opcode::EXTENT_REPAIR_READ;
    let end = start.saturating_add(u64::from(header.size).min(2 * FILE_BYTES_MAX));
    let mut replies = Vec::new();
    for at in (start..end).step_by(BLOCK as usize) {
        let (len, rest) =
            (BLOCK.min(end - at) as usize, extent.file.get(at as usize..).unwrap_or_default());
        let is_outside = !is_tiny(header.extent_id) && at > extent.size;
        if is_outside || (rest.len() < len && !pads) {
            let mut error = refusal(packet, if is_outside { MISMATCH } else { beyond });
            error.header.extent_offset = at as i64;
            replies.push(error);
            break;
        }
        let mut data = rest[..len.min(rest.len())].to_vec();
        data.resize(len, 0);
        let mut reply = piece(packet, at, &data);
        reply.header.extent_type |= 1;
        replies.push(reply);
    }
    Ok(replies)
}

/// Nothing is answered beyond the end of the file.
fn read_with_holes(state: &mut State, addr: &str, packet: &Packet, _: &Value) -> Replies {
    let header = &packet.header;
    let (replica, _) = state.replica(addr, header.partition_id.0).ok_or(NO_PARTITION)?;
    let extent = replica
        .extent(header.extent_id)
        .filter(|_| is_tiny(header.extent_id))
        .ok_or((ResultCode::INTRA_GROUP_NET_ERR, "not a tiny extent"))?;
    let start = header.extent_offset as u64;
    let end = start.saturating_add(header.size.into()).min(extent.file.len() as u64);
    let (mut offset, mut replies) = (start, Vec::new());
    while offset < end {
        let (run, is_data) = extent.run_at(offset, BLOCK);
        let data = extent.read(run.clone()).filter(|_| is_data).unwrap_or_default();
        let (mark, hole) = if is_data { (0, 0) } else { (b'E', run.end - run.start) };
        let mut reply = piece(packet, offset, data);
        reply.arg =
            [&[mark][..], &hole.to_be_bytes(), &(end - start).to_be_bytes()].concat().into();
        reply.header.arg_len = reply.arg.len() as u32;
        replies.push(reply);
        offset = run.end;
    }
    Ok(replies)
}

/// The node that got the packet, and those that it is to be passed on to.
fn hosts(addr: &str, packet: &Packet) -> Vec<String> {
    let followers = String::from_utf8_lossy(&packet.arg);
    [addr]
        .into_iter()
        .chain(followers.split('/'))
        .filter(|it| !it.is_empty())
        .map(str::to_owned)
        .collect()
}

fn append(state: &mut State, addr: &str, packet: &Packet, _: &Value) -> Replies {
    let (header, hosts) = (&packet.header, hosts(addr, packet));
    let pid = header.partition_id.0;
    let (mut id, mut offset) = (header.extent_id, header.extent_offset as u64);
    let (replica, _) = state.replica(addr, pid).ok_or(NO_PARTITION)?;
    let creates = header.opcode == Opcode::CREATE_EXTENT;
    // The first host chooses the place.
    if header.remaining_followers > 0 && creates {
        id = replica.next_number();
    } else if header.remaining_followers > 0 && header.extent_type & 1 == 0 {
        (id, offset) = (1, replica.extents.get(&1).map_or(0, |extent| extent.size));
    }
    match creates {
        true => state.create_extent(&hosts, pid, id)?,
        false => state.append(&hosts, pid, id, offset, &packet.data)?,
    }
    let mut reply = packet.reply(ResultCode::OK, Bytes::new());
    (reply.header.extent_id, reply.header.extent_offset) = (id, offset as i64);
    Ok(vec![reply])
}

fn overwrite(state: &mut State, addr: &str, packet: &Packet, _: &Value) -> Replies {
    let header = &packet.header;
    let (pid, offset) = (header.partition_id.0, header.extent_offset as u64);
    if offset.saturating_add(header.size.into()) > FILE_BYTES_MAX {
        return Err(MISMATCH);
    }
    let node = state.node(addr).ok_or(NO_PARTITION)?;
    if node.view.parts.get(&pid).is_some_and(|it| node.forbidden.contains(&it.vol)) {
        return Err((ResultCode::INTRA_GROUP_NET_ERR, "the data partition is forbidden"));
    }
    if !state.leads(addr, pid) {
        return Err((ResultCode::TRY_OTHER_ADDR, "raft is not the leader"));
    } else if !state.takes_overwrites(addr, pid) {
        return Ok(Vec::new());
    }
    let data = packet.data.to_vec();
    state.append_entry(pid, Entry::Overwrite { extent: header.extent_id, offset, data });
    ok(packet, "")
}

fn delete(state: &mut State, addr: &str, packet: &Packet, body: &Value) -> Replies {
    let (header, hosts) = (&packet.header, hosts(addr, packet));
    let is_batch = header.opcode == Opcode::BATCH_DELETE_EXTENT;
    let keys = body.as_array().map_or(std::slice::from_ref(body), Vec::as_slice);
    for key in keys {
        let number = |name: &str| key[name].as_u64().unwrap_or_default();
        let id = if is_batch { number("ExtentId") } else { header.extent_id };
        let place = (id, number("ExtentOffset"), number("Size"));
        let pid = header.partition_id.0;
        let is_own = is_beyond_end(&state.replica(addr, pid).ok_or(NO_PARTITION)?.0.extents, place);
        let deleted = state.delete(&hosts, pid, place, is_batch);
        // A retry is up to the sender.
        state.group(pid).unfinished.retain(|(it, _)| *it != place);
        match deleted {
            Err((code, text)) if code == BEYOND_END.0 && !is_own => {
                return Ok(vec![packet.reply(code, text.into())]);
            }
            deleted => deleted?,
        }
    }
    ok(packet, "")
}

fn lock(state: &mut State, addr: &str, packet: &Packet, body: &Value) -> Replies {
    let (replica, _) = state.replica(addr, packet.header.partition_id.0).ok_or(NO_PARTITION)?;
    let keys = body["Eks"].as_array().into_iter().flatten().filter(|_| body["Flag"] == 2);
    replica.locked.extend(keys.filter_map(|key| key["ExtentId"].as_u64()));
    ok(packet, "")
}

impl State {
    /// The node leads the raft group of the data partition.
    pub fn leads(&self, addr: &str, pid: u64) -> bool {
        let mut nodes = self.nodes.iter().filter(|node| node.view.kind == Kind::Data);
        nodes.any(|node| node.view.addr == addr && self.is_leader(node, pid))
    }

    /// Appends and deletions go to each host that the sender knows, not through raft.
    pub(super) fn takes_appends(
        &mut self,
        hosts: &[String],
        pid: u64,
        minds_flag: bool,
    ) -> Result<(), Refusal> {
        hosts.iter().try_for_each(|host| {
            self.node(host).filter(|node| node.is_reachable()).ok_or(NO_PARTITION)?;
            let (_, part) = self.replica(host, pid).ok_or(NO_PARTITION)?;
            if minds_flag && part.is_repairing {
                return Err(UNDER_REPAIR);
            }
            Ok(())
        })
    }

    pub(crate) fn create_extent(
        &mut self,
        hosts: &[String],
        pid: u64,
        id: u64,
    ) -> Result<(), Refusal> {
        self.takes_appends(hosts, pid, false)?;
        let now = self.now;
        for host in hosts {
            let (replica, _) = self.replica(host, pid).ok_or(NO_PARTITION)?;
            if is_tiny(id) || replica.extents.contains_key(&id) {
                return Err((ResultCode::INTRA_GROUP_NET_ERR, "extent already exists"));
            }
            replica.extents.entry(id).or_default().appended = now;
        }
        Ok(())
    }

    pub fn append(
        &mut self,
        hosts: &[String],
        pid: u64,
        id: u64,
        offset: u64,
        data: &[u8],
    ) -> Result<(), Refusal> {
        self.takes_appends(hosts, pid, true)?;
        for host in hosts {
            let (replica, _) = self.replica(host, pid).ok_or(NO_PARTITION)?;
            let size = replica.extent(id).ok_or(NO_EXTENT)?.size;
            if size != offset || offset + data.len() as u64 > FILE_BYTES_MAX {
                return Err(MISMATCH);
            }
        }
        let now = self.now;
        for host in hosts {
            let extent = self.replica(host, pid).and_then(|(replica, _)| replica.extent(id));
            extent.ok_or(NO_EXTENT)?.append(id, offset, data, now);
        }
        if !is_tiny(id) && self.group(pid).numbers.remove(&id) {
            let what =
                format!("a file of partition {pid} gets the number of the deleted extent {id}");
            self.breaches.push(Breach { node: hosts[0].clone(), what });
        }
        self.group(pid).acknowledged.entry(id).or_default().append(id, offset, data, now);
        Ok(())
    }
}

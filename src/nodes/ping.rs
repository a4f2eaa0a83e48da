//! The request whose response time is measured. Nodes have no ping, so it reads a replica's applied index from memory.

use crate::ids::PartitionId;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;

/// Nodes ignore the header's kernel offset here. It tells a ping from a move's request, in captures and for fake nodes.
const MARK: u64 = u64::from_be_bytes(*b"\0\0\0\0ping");

pub(crate) fn request(is_meta: bool, partition: PartitionId) -> Packet {
    let (opcode, body) = match is_meta {
        true => (Opcode::META_GET_APPLIED_ID, format!(r#"{{"pid":{partition}}}"#)),
        false => (Opcode::GET_APPLIED_ID, String::new()),
    };
    let mut packet = Packet::request(opcode, 0, partition, body.into());
    packet.header.kernel_offset = MARK;
    packet
}

pub(crate) fn is_ping(packet: &Packet) -> bool {
    packet.header.kernel_offset == MARK
}

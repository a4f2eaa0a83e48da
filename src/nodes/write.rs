//! The packet of a client's overwrite.

use crate::ids::PartitionId;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{FLAG_PROTO_VERSION, Packet};
use crate::wire::request::Extent;
use bytes::Bytes;

/// It goes through raft, so all hosts but the leader refuse it.
pub fn overwrite(id: PartitionId, extent: u64, offset: u64, bytes: Bytes) -> Packet {
    let crc = crc32fast::hash(&bytes);
    let mut request = Packet::request(Opcode::SYNC_RANDOM_WRITE, 0, id, bytes);
    let header = &mut request.header;
    header.extent_type = u8::from(!Extent::SHARED.contains(&extent)) | FLAG_PROTO_VERSION;
    (header.extent_id, header.extent_offset, header.crc) = (extent, offset as i64, crc);
    request
}

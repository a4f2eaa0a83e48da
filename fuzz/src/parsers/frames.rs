//! Frames between masters.

use cfs_master::raft::frame::{Frame, FrameHeader};
use cfs_master::raft::message::is_sound;

fn decode(bytes: &[u8]) -> Option<Frame> {
    let (header, body) = bytes.split_first_chunk()?;
    FrameHeader::decode(header).ok()?.finish(body).ok()
}

/// The kind of a frame, then its body. It reads back the same, and no changed byte goes unnoticed.
pub fn raft_frame(input: &[u8]) {
    let Some((kind, body)) = input.split_first() else { return };
    let start = [*b"cfsr", [1, *kind, 0, 0], (body.len() as u32).to_be_bytes()].concat();
    let checksum = crc32fast::hash(&[&start, body].concat());
    let Some(frame) = decode(&[&start[..], &checksum.to_be_bytes(), body].concat()) else { return };
    if let Frame::Message(envelope) = &frame
        && let Some(message) = envelope.message.as_ref().filter(|_| is_sound(envelope))
    {
        let mut entries = message.entries.iter().zip(message.index + 1..);
        assert!(entries.all(|(it, index)| it.index == index), "raft-rs would panic");
    }
    let mut written = Vec::new();
    frame.encode(&mut written);
    assert_eq!(decode(&written), Some(frame));
    let damaged = checksum as usize % written.len();
    written[damaged] ^= 1;
    assert_eq!(decode(&written), None);
}

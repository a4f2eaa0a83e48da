//! Tells a torn last write in RocksDB's write-ahead log from damage before it.
//!
//! The log has blocks of 32 KiB. A write is one record, or a first fragment and further ones. Each has a
//! header: masked CRC-32C of type and payload (4 bytes), length (2), type (1).

use std::fs;
use std::path::Path;

const BLOCK: usize = 32 << 10;
const HEADER: usize = 7;
/// The types of the records that begin a write.
const BEGINS: [u8; 2] = [1, 2];

/// The type and the end of an intact record at this offset.
fn record_at(log: &[u8], at: usize) -> Option<(u8, usize)> {
    let [a, b, c, d, low, high, kind] = *log.get(at..)?.first_chunk()?;
    let end = at + HEADER + usize::from(u16::from_le_bytes([low, high]));
    let fits = (1..=4).contains(&kind) && end <= (at / BLOCK + 1) * BLOCK;
    let crc = crc32c::crc32c(log.get(at + HEADER - 1..end).filter(|_| fits)?);
    let masked = crc.rotate_right(15).wrapping_add(0xa282_ead8);
    (masked == u32::from_le_bytes([a, b, c, d])).then_some((kind, end))
}

fn first_damage(log: &[u8]) -> Option<usize> {
    let mut at = 0;
    while at < log.len() {
        at = match BLOCK - at % BLOCK {
            padding @ ..HEADER => at + padding,
            _ => match record_at(log, at) {
                Some((_, end)) => end,
                None => return Some(at),
            },
        };
    }
    None
}

/// The logs in this directory are intact but for the end of the newest, where no later write follows.
pub(super) fn has_torn_tail(dir: &Path) -> bool {
    let files = fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    let mut files: Vec<_> =
        files.filter(|it| it.extension().is_some_and(|it| it == "log")).collect();
    files.sort_by_key(|it| (it.as_os_str().len(), it.clone()));
    let Ok(mut logs) = files.iter().map(fs::read).collect::<Result<Vec<_>, _>>() else {
        return false;
    };
    logs.retain(|log| !log.is_empty());
    let Some(newest) = logs.pop() else { return false };
    let begins_write = |at| record_at(&newest, at).is_some_and(|(kind, _)| BEGINS.contains(&kind));
    logs.iter().all(|log| first_damage(log).is_none())
        && first_damage(&newest).is_some_and(|at| !(at..newest.len()).any(begins_write))
}

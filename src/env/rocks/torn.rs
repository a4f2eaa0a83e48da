//! Judges damage in RocksDB's logs before RocksDB does: a torn last write, and records that would hang it.
//!
//! The log has blocks of 32 KiB. A write is one record, or a first fragment and further ones. Each has a
//! header: masked CRC-32C of type and payload (4 bytes), length (2), type (1).

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

const BLOCK: usize = 32 << 10;
const HEADER: usize = 7;
/// The types of the records that begin a write.
const BEGINS: [u8; 2] = [1, 2];

/// The types of the records of a log file that is reused. No master writes them.
const RECYCLED: [u8; 6] = [5, 6, 7, 8, 11, 131];
/// No record has this type.
const INVALID: u8 = 127;

/// The type and the end of an intact record at this offset.
fn record_at(log: &[u8], at: usize) -> Option<(u8, usize)> {
    let [a, b, c, d, low, high, kind] = *log.get(at..)?.first_chunk()?;
    let end = at + HEADER + usize::from(u16::from_le_bytes([low, high]));
    let fits = (1..=4).contains(&kind) && end <= (at / BLOCK + 1) * BLOCK;
    let crc = crc32c::crc32c(log.get(at + HEADER - 1..end).filter(|_| fits)?);
    let masked = crc.rotate_right(15).wrapping_add(0xa282_ead8);
    (masked == u32::from_le_bytes([a, b, c, d])).then_some((kind, end))
}

fn damage_from(log: &[u8], mut at: usize) -> Option<usize> {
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

/// The write-ahead logs, the oldest first.
fn logs_in(dir: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    let mut logs = Vec::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "log")));
    logs.sort_by_key(|it| (it.as_os_str().len(), it.clone()));
    logs
}

/// Where damage has made a record's type one of [`RECYCLED`]. RocksDB 11.8 reads such a record again and again,
/// forever (its issue 13333). After any other damage it continues with the next block.
fn recycled_types(file: &Path) -> Vec<usize> {
    let log = fs::read(file).unwrap_or_default();
    let next = |at: &usize| damage_from(&log, (at / BLOCK + 1) * BLOCK);
    let types = std::iter::successors(damage_from(&log, 0), next).map(|at| at + HEADER - 1);
    types.filter(|at| log.get(*at).is_some_and(|kind| RECYCLED.contains(kind))).collect()
}

/// A log or the manifest that RocksDB would never finish reading.
pub(super) fn endless_file(dir: &Path) -> Option<PathBuf> {
    let manifest = fs::read_to_string(dir.join("CURRENT")).map(|name| dir.join(name.trim_end()));
    logs_in(dir).into_iter().chain(manifest).find(|file| !recycled_types(file).is_empty())
}

/// Turns such damage in the write-ahead logs into ordinary damage, for a recovery that may drop what follows it.
/// Cutting the file would hide the damage, and a later log would then be replayed over the gap.
pub(super) fn invalidate_recycled(dir: &Path) -> io::Result<()> {
    for log in logs_in(dir) {
        for at in recycled_types(&log) {
            fs::File::options().write(true).open(&log)?.write_all_at(&[INVALID], at as u64)?;
        }
    }
    Ok(())
}

/// The logs in this directory are intact but for the end of the newest, where no later write follows.
pub(super) fn has_torn_tail(dir: &Path) -> bool {
    let Ok(mut logs) = logs_in(dir).iter().map(fs::read).collect::<Result<Vec<_>, _>>() else {
        return false;
    };
    logs.retain(|log| !log.is_empty());
    let Some(newest) = logs.pop() else { return false };
    let begins_write = |at| record_at(&newest, at).is_some_and(|(kind, _)| BEGINS.contains(&kind));
    logs.iter().all(|log| damage_from(log, 0).is_none())
        && damage_from(&newest, 0).is_some_and(|at| !(at..newest.len()).any(begins_write))
}

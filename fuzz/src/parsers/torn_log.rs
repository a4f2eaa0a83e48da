//! A write-ahead log with known damage, against the verdict that only its last write is torn.

// Its crate builds it only together with RocksDB.
#[allow(dead_code, reason = "only the verdict is fuzzed")]
#[path = "../../../src/env/rocks/torn.rs"]
mod torn;

use std::ops::Range;

const BLOCK: usize = 32 << 10;
const HEADER: usize = 7;

/// Appends a write as RocksDB does. Returns where its fragments are.
fn append(log: &mut Vec<u8>, mut bytes: usize) -> Vec<Range<usize>> {
    let mut fragments = Vec::new();
    while bytes > 0 {
        if BLOCK - log.len() % BLOCK < HEADER {
            log.resize(log.len().next_multiple_of(BLOCK), 0);
        }
        let (start, len) = (log.len(), bytes.min(BLOCK - log.len() % BLOCK - HEADER));
        bytes -= len;
        let mut record = vec![b'x'; 1 + len];
        record[0] = match (fragments.is_empty(), bytes == 0) {
            (true, true) => 1,
            (true, false) => 2,
            (false, false) => 3,
            (false, true) => 4,
        };
        let crc = crc32c::crc32c(&record).rotate_right(15).wrapping_add(0xa282_ead8);
        log.extend([&crc.to_le_bytes()[..], &(len as u16).to_le_bytes(), &record].concat());
        fragments.push(start..log.len());
    }
    fragments
}

/// Five bytes for each write: its size, an offset in it, and the bits that flip there.
pub fn torn_log(input: &[u8]) {
    let (mut log, mut is_damaged, mut goes_on) = (Vec::new(), false, false);
    for &[a, b, c, d, bits] in input.as_chunks().0.iter().take(6) {
        let [size, offset] = [[a, b], [c, d]].map(|it| usize::from(u16::from_le_bytes(it)));
        let fragments = append(&mut log, 1 + size);
        let hit = offset % fragments.len();
        log[fragments[hit].start + offset % fragments[hit].len()] ^= bits;
        goes_on |= is_damaged && (bits == 0 || hit > 0);
        is_damaged |= bits != 0;
    }
    let dir = tempfile::tempdir().expect("a temporary folder");
    std::fs::write(dir.path().join("9.log"), log).expect("room for a log");
    assert_eq!(torn::has_torn_tail(dir.path()), is_damaged && !goes_on);
    std::fs::write(dir.path().join("10.log"), b"torn").expect("room for a log");
    assert_eq!(torn::has_torn_tail(dir.path()), !is_damaged);
}

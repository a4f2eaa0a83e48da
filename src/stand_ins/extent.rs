//! An extent file of a data node: its bytes, its holes, and the size that the node has recorded.

use crate::wire::request::Extent as Listed;
use std::collections::BTreeSet;
use std::ops::Range;

/// Holes are made of pages, and tiny extents grow by whole ones. Bytes.
pub const PAGE: u64 = 4_096;
/// A stand-in keeps its files in memory: it takes no write beyond this offset.
pub(crate) const FILE_BYTES_MAX: u64 = 16 << 20;
/// A normal extent has a CRC this long after its last append, nanoseconds.
const CRC_AFTER: i64 = 600_000_000_000;

pub(crate) fn is_tiny(id: u64) -> bool {
    Listed::SHARED.contains(&id)
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// An overwrite can make the file longer than `size`.
    pub file: Vec<u8>,
    /// Pages that are no holes.
    pages: BTreeSet<u64>,
    /// Where the next append goes.
    pub size: u64,
    /// Unix nanoseconds of the last append or copy.
    pub appended: i64,
    /// Offsets of bytes that the disk has inverted. The stored CRC does not know of them.
    rotten: BTreeSet<u64>,
}

/// How a node keeps the CRC of a normal extent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Crc {
    /// When the file was last used, unix nanoseconds; `None`: it is not open.
    pub used: Option<i64>,
    /// It is listed as 0 until then.
    pub cleared_until: i64,
    /// The applied index at which it was computed.
    pub stamp: u64,
}

impl Crc {
    pub(super) fn is_known(&self, extent: &Extent, now: i64) -> bool {
        extent.appended + CRC_AFTER < now && self.cleared_until <= now && extent.size > 0
    }
}

impl Extent {
    /// Writes into the file, and leaves `size` as it is.
    pub fn overwrite(&mut self, offset: u64, data: &[u8]) {
        let (start, end) = (offset as usize, offset as usize + data.len());
        self.file.resize(self.file.len().max(end), 0);
        self.file[start..end].copy_from_slice(data);
        self.pages.extend(offset / PAGE..(end as u64).div_ceil(PAGE));
        self.rotten.retain(|at| !(offset..end as u64).contains(at));
    }

    /// An append, or a piece of a copy.
    pub fn append(&mut self, id: u64, offset: u64, data: &[u8], now: i64) {
        self.overwrite(offset, data);
        let end = offset + data.len() as u64;
        self.size = if is_tiny(id) { end.next_multiple_of(PAGE) } else { self.size.max(end) };
        self.appended = now;
    }

    /// Copies a hole. A node refuses one that lies before the end of the file.
    pub(crate) fn append_hole(&mut self, hole: Range<u64>) -> bool {
        let fits = hole.start == self.size && hole.start >= self.file.len() as u64;
        if fits {
            self.file.resize(hole.end as usize, 0);
            self.size = hole.end.next_multiple_of(PAGE);
        }
        fits
    }

    /// Deletes whole pages of a tiny extent.
    pub fn punch(&mut self, offset: u64, len: u64) {
        let end = offset.saturating_add(len).min(self.file.len() as u64).next_multiple_of(PAGE);
        self.pages.retain(|page| !(offset..end).contains(&(page * PAGE)));
        self.file.iter_mut().take(end as usize).skip(offset as usize).for_each(|byte| *byte = 0);
    }

    /// The run of data or of holes that begins at `offset`, `len_max` bytes of data at most.
    pub(crate) fn run_at(&self, offset: u64, len_max: u64) -> (Range<u64>, bool) {
        let is_data = self.pages.contains(&(offset / PAGE));
        let pages = offset / PAGE..(self.file.len() as u64).div_ceil(PAGE);
        let same = pages.take_while(|page| self.pages.contains(page) == is_data).count() as u64;
        let end = (offset / PAGE + same) * PAGE;
        match is_data {
            true => (offset..end.min(self.file.len() as u64).min(offset + len_max), true),
            false => (offset..end, false),
        }
    }

    /// `None`: the file ends before the range does.
    pub fn read(&self, range: Range<u64>) -> Option<&[u8]> {
        self.file.get(usize::try_from(range.start).ok()?..usize::try_from(range.end).ok()?)
    }

    /// The node opens the file again, and takes its length for its size.
    pub(crate) fn reopen(&mut self, id: u64) {
        let len = self.file.len() as u64;
        self.size = if is_tiny(id) { len.next_multiple_of(PAGE) } else { len };
    }

    pub fn bytes_on_disk(&self) -> u64 {
        self.pages.len() as u64 * PAGE
    }

    /// The disk inverts a byte.
    pub(crate) fn rot(&mut self, offset: u64) {
        self.file[offset as usize] ^= 0xFF;
        self.rotten.insert(offset);
    }

    /// The CRC-32 of the CRCs that its blocks had when they were written.
    pub(crate) fn stored_crc(&self) -> u32 {
        let mut written = self.file.clone();
        self.rotten.iter().for_each(|at| written[*at as usize] ^= 0xFF);
        let blocks = written.chunks(128 << 10).flat_map(|it| crc32fast::hash(it).to_be_bytes());
        crc32fast::hash(&blocks.collect::<Vec<_>>())
    }

    /// Has it every byte that `wanted` has outside its holes?
    pub(crate) fn has_all_of(&self, wanted: &Self, from: u64) -> bool {
        wanted.pages.iter().all(|page| {
            let range = from.max(page * PAGE)..(wanted.file.len() as u64).min((page + 1) * PAGE);
            self.read(range.clone()) == wanted.read(range)
        })
    }
}

//! An extent file of a data node: its bytes, its holes, and the size that the node has recorded.

use super::harm::Cause;
use crate::wire::request::Extent as Listed;
use std::collections::{BTreeMap, BTreeSet};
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
    /// The file's time, which overwrites change too. A node reads it only when it starts after a crash.
    pub modified: i64,
    pub modified_at_start: i64,
    /// By page: the bytes that the stored CRC covers, where the file has others. A page stands for a block.
    pub summed: BTreeMap<u64, Vec<u8>>,
    /// An overwrite has repaired such a page.
    pub had_wrong_crc: bool,
    /// The pages that a fault has hit since they were last written.
    pub harmed: BTreeMap<u64, Cause>,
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
        for page in offset / PAGE..(end as u64).div_ceil(PAGE) {
            self.pages.insert(page);
            self.had_wrong_crc |= self.summed.remove(&page).is_some();
            self.harmed.remove(&page);
        }
    }

    /// An append, or a piece of a copy.
    pub fn append(&mut self, id: u64, offset: u64, data: &[u8], now: i64) {
        self.overwrite(offset, data);
        let end = offset + data.len() as u64;
        self.size = if is_tiny(id) { end.next_multiple_of(PAGE) } else { self.size.max(end) };
        self.appended = now;
        self.modified = now;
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

    /// The pages that are no holes.
    pub(super) fn pages(&self) -> impl Iterator<Item = u64> + '_ {
        self.pages.iter().copied()
    }

    /// As much of the page as the file has.
    pub(super) fn page(&self, page: u64) -> &[u8] {
        self.file.chunks(PAGE as usize).nth(page as usize).unwrap_or_default()
    }

    /// The disk inverts a byte.
    pub(crate) fn rot(&mut self, offset: u64) {
        let written = self.page(offset / PAGE).to_vec();
        self.summed.entry(offset / PAGE).or_insert(written);
        self.file[offset as usize] ^= 0xFF;
    }

    /// The CRC-32 of the CRCs that its blocks had when they were written.
    pub(crate) fn stored_crc(&self) -> u32 {
        let mut written = self.file.clone();
        for (page, bytes) in &self.summed {
            written[(page * PAGE) as usize..][..bytes.len()].copy_from_slice(bytes);
        }
        let blocks = written.chunks(128 << 10).flat_map(|it| crc32fast::hash(it).to_be_bytes());
        crc32fast::hash(&blocks.collect::<Vec<_>>())
    }

    /// The pages of `wanted` that it lacks, or has with other bytes.
    pub(super) fn wrong_pages<'a>(&'a self, wanted: &'a Self) -> impl Iterator<Item = u64> + 'a {
        wanted.pages().filter(|page| !self.page(*page).starts_with(wanted.page(*page)))
    }
}

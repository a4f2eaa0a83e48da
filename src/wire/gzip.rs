//! Replies as gzip.

use bytes::Bytes;
use flate2::{Compress, Compression, Crc, FlushCompress};
use std::cell::RefCell;
use std::sync::{Arc, OnceLock};

/// Deflate, with no name and no time (RFC 1952).
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// An empty final block (RFC 1951).
const LAST_BLOCK: [u8; 2] = [3, 0];
/// How far back compressed text may refer (RFC 1951).
pub(crate) const WINDOW_BYTES: usize = 32 << 10;

thread_local! {
    // A new compressor costs more than a small reply.
    static FAST: RefCell<Compress> = Compress::new(Compression::fast(), false).into();
    static THOROUGH: RefCell<Compress> = Compress::new(Compression::new(8), false).into();
}

#[derive(Clone, Copy)]
pub(crate) enum Level {
    /// For a reply that few callers get.
    Fast,
    /// For one that many get.
    Thorough,
}

/// Compressed text that ends at a byte boundary without ending the stream, so more can follow.
#[derive(Debug)]
pub(crate) struct Deflated {
    blocks: Box<[u8]>,
    crc: Crc,
}

impl Deflated {
    pub fn of(text: &[u8], level: Level) -> Self {
        Self::after(&[], text, level)
    }

    /// The result is valid only right after the text `before`.
    pub fn after(before: &[u8], text: &[u8], level: Level) -> Self {
        let compressor = match level {
            Level::Fast => &FAST,
            Level::Thorough => &THOROUGH,
        };
        let (mut blocks, mut crc) = (Vec::new(), Crc::new());
        crc.update(text);
        compressor.with_borrow_mut(|it| {
            it.reset();
            if !before.is_empty() {
                it.set_dictionary(before).expect("it was reset");
            }
            let start = it.total_in();
            // The flush is complete when it leaves room.
            while blocks.len() == blocks.capacity() {
                blocks.reserve(text.len() / 8 + 1_024);
                let rest = &text[(it.total_in() - start) as usize..];
                it.compress_vec(rest, &mut blocks, FlushCompress::Sync).expect("it was reset");
            }
        });
        Self { blocks: blocks.into(), crc }
    }
}

/// One gzip member: not every reader takes several.
pub(crate) fn member<'a>(pieces: impl IntoIterator<Item = &'a Deflated>) -> Bytes {
    let (mut parts, mut crc) = (vec![&HEADER[..]], Crc::new());
    for piece in pieces {
        parts.push(&piece.blocks);
        crc.combine(&piece.crc);
    }
    let (sum, size) = (crc.sum().to_le_bytes(), crc.amount().to_le_bytes());
    parts.extend([&LAST_BLOCK[..], &sum, &size]);
    parts.concat().into()
}

/// A whole reply for many clients. It is compressed on first use; clones share the result.
#[derive(Clone, Debug)]
pub struct Ready {
    pub plain: Bytes,
    gzip: Arc<OnceLock<Bytes>>,
}

impl Ready {
    /// A ready reply from its plain bytes.
    pub fn new(plain: Bytes) -> Self {
        Self { plain, gzip: Arc::default() }
    }

    /// The reply as gzip.
    pub fn gzip(&self) -> Bytes {
        self.gzip_at(Level::Thorough)
    }

    /// The first call decides the level.
    pub(crate) fn gzip_at(&self, level: Level) -> Bytes {
        self.gzip.get_or_init(|| member([&Deflated::of(&self.plain, level)])).clone()
    }
}

/// The bytes as gzip.
pub fn gzip(plain: &[u8]) -> Bytes {
    member([&Deflated::of(plain, Level::Thorough)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use xxhash_rust::xxh3::xxh3_64;

    #[test]
    fn text_of_any_size_and_entropy_is_read_back() {
        // Around 1,150 random bytes, the output just fills its first buffer.
        for size in (1_050..1_200).chain([0, 1, 70_000, 300_000_u64]) {
            for (level, symbols) in
                [Level::Fast, Level::Thorough].into_iter().flat_map(|it| [(it, 3), (it, 256)])
            {
                let text = Vec::from_iter(
                    (0..size).map(|it| (xxh3_64(&it.to_le_bytes()) % symbols) as u8),
                );
                let (piece, mut read) = (Deflated::of(&text, level), Vec::new());
                flate2::read::GzDecoder::new(&*member([&piece, &piece]))
                    .read_to_end(&mut read)
                    .unwrap();
                assert!(read == text.repeat(2), "{size} bytes of {symbols} symbols");
            }
        }
    }
}

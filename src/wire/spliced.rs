//! Large replies that share pieces with their earlier versions. Each piece is compressed once.

use crate::gzip::{Ready, LEVEL};
use bytes::Bytes;
use flate2::write::DeflateEncoder;
use flate2::Crc;
use std::io::Write;
use std::sync::{Arc, OnceLock};

/// A smaller reply is compressed as a whole.
const SPLICED_BYTES_MIN: usize = 64 << 10;
/// Deflate, with no name and no time (RFC 1952).
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// An empty final block (RFC 1951).
const LAST_BLOCK: [u8; 2] = [3, 0];

#[derive(Debug)]
pub struct Piece {
    text: Box<[u8]>,
    deflated: OnceLock<(Box<[u8]>, Crc)>,
}

impl Piece {
    pub fn new(text: impl Into<Box<[u8]>>) -> Arc<Self> {
        Arc::new(Self { text: text.into(), deflated: OnceLock::new() })
    }

    /// A flush ends the blocks at a byte boundary without ending the stream, so others can follow.
    fn deflated(&self) -> &(Box<[u8]>, Crc) {
        self.deflated.get_or_init(|| {
            let (mut encoder, mut crc) = (DeflateEncoder::new(Vec::new(), LEVEL), Crc::new());
            crc.update(&self.text);
            let blocks = encoder.write_all(&self.text).and_then(|()| encoder.flush_finish());
            (blocks.expect("a Vec takes every byte").into(), crc)
        })
    }
}

/// A reply for many clients. Its forms are made on first use; clones share them.
#[derive(Clone, Debug)]
pub enum Prepared {
    Whole(Ready),
    Spliced(Arc<Spliced>),
}

#[derive(Debug, Default)]
pub struct Spliced {
    pieces: Vec<Arc<Piece>>,
    whole: OnceLock<Ready>,
    gzip: OnceLock<Bytes>,
}

impl Spliced {
    fn size(&self) -> usize {
        self.pieces.iter().map(|it| it.text.len()).sum()
    }

    fn concatenate(&self) -> Ready {
        Ready::new(Vec::from_iter(self.pieces.iter().map(|it| &*it.text)).concat().into())
    }

    /// One gzip member: not every reader takes several.
    fn compress(&self) -> Bytes {
        let (mut parts, mut crc) = (vec![&GZIP_HEADER[..]], Crc::new());
        for (blocks, of_piece) in self.pieces.iter().map(|it| it.deflated()) {
            parts.push(blocks);
            crc.combine(of_piece);
        }
        let (sum, size) = (crc.sum().to_le_bytes(), crc.amount().to_le_bytes());
        parts.extend([&LAST_BLOCK[..], &sum, &size]);
        parts.concat().into()
    }
}

impl From<Bytes> for Prepared {
    fn from(plain: Bytes) -> Self {
        Self::Whole(Ready::new(plain))
    }
}

impl Prepared {
    /// The JSON text `frame`, with `items` in its empty list named `key`.
    ///
    /// # Panics
    /// It has no such list.
    pub fn filled(frame: &[u8], key: &str, items: impl IntoIterator<Item = Arc<Piece>>) -> Self {
        let list = format!(r#""{key}":[]"#);
        let at = memchr::memmem::find(frame, list.as_bytes()).expect("the frame has the list");
        let (head, tail) = frame.split_at(at + list.len() - 1);
        let (mut pieces, comma) = (vec![Piece::new(head)], Piece::new(*b","));
        for item in items.into_iter().filter(|it| !it.text.is_empty()) {
            if pieces.len() > 1 {
                pieces.push(comma.clone());
            }
            pieces.push(item);
        }
        pieces.push(Piece::new(tail));
        let spliced = Spliced { pieces, ..Spliced::default() };
        match spliced.size() < SPLICED_BYTES_MIN {
            true => Self::Whole(spliced.concatenate()),
            false => Self::Spliced(spliced.into()),
        }
    }

    /// Bytes before compression.
    pub fn size(&self) -> usize {
        match self {
            Self::Whole(it) => it.plain.len(),
            Self::Spliced(it) => it.size(),
        }
    }

    pub fn whole(&self) -> Ready {
        match self {
            Self::Whole(it) => it.clone(),
            Self::Spliced(it) => it.whole.get_or_init(|| it.concatenate()).clone(),
        }
    }

    pub fn gzip(&self) -> Bytes {
        match self {
            Self::Whole(it) => it.gzip(),
            Self::Spliced(it) => it.gzip.get_or_init(|| it.compress()).clone(),
        }
    }

    /// Both have the same text in the same pieces.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Whole(a), Self::Whole(b)) => a.plain == b.plain,
            (Self::Spliced(a), Self::Spliced(b)) => {
                let mut pairs = a.pieces.iter().zip(&b.pieces);
                a.pieces.len() == b.pieces.len()
                    && pairs.all(|(a, b)| Arc::ptr_eq(a, b) || a.text == b.text)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    fn list(items: &[&str]) -> Prepared {
        let items = items.iter().map(|it| Piece::new(it.as_bytes()));
        Prepared::filled(br#"{"A":"\"B\":[]","B":[],"C":[]}"#, "B", items)
    }

    #[test]
    fn a_reader_of_one_gzip_member_gets_the_whole_text() {
        for count in [1, 100_000_u64] {
            let long = String::from_iter((0..count).map(|it| (it * it).to_string()));
            let reply = list(&["", "1", &long, "", "2", ""]);
            let expected = format!(r#"{{"A":"\"B\":[]","B":[1,{long},2],"C":[]}}"#);
            let mut read = String::new();
            flate2::read::GzDecoder::new(&*reply.gzip()).read_to_string(&mut read).unwrap();
            assert!(read == expected && reply.whole().plain == expected);
            assert_eq!(reply.size(), expected.len());
            assert!(reply.is_same(&list(&["1", &long, "2"])));
            assert!(!reply.is_same(&list(&["1", &long, "3"])));
        }
    }
}

//! Large replies that share pieces with their earlier versions. Each piece is compressed once.

use crate::gzip::{member, Deflated, Level, Ready};
use bytes::Bytes;
use std::sync::{Arc, OnceLock};
use xxhash_rust::xxh3::xxh3_64;

/// A smaller reply is compressed as a whole.
pub const SPLICED_BYTES_MIN: usize = 64 << 10;

#[derive(Debug)]
pub struct Piece {
    text: Box<[u8]>,
    hash: OnceLock<u64>,
    deflated: OnceLock<Deflated>,
}

impl Piece {
    pub fn new(text: impl Into<Box<[u8]>>) -> Arc<Self> {
        Arc::new(Self { text: text.into(), hash: OnceLock::new(), deflated: OnceLock::new() })
    }

    pub fn text(&self) -> &[u8] {
        &self.text
    }

    pub fn hash(&self) -> u64 {
        *self.hash.get_or_init(|| xxh3_64(&self.text))
    }

    fn deflated(&self) -> &Deflated {
        self.deflated.get_or_init(|| Deflated::of(&self.text, Level::Thorough))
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

    fn compress(&self) -> Bytes {
        member(self.pieces.iter().map(|it| it.deflated()))
    }
}

impl From<Bytes> for Prepared {
    fn from(plain: Bytes) -> Self {
        Self::Whole(Ready::new(plain))
    }
}

impl Prepared {
    /// The JSON text `frame`, with items in the empty lists that have these keys.
    ///
    /// # Panics
    /// It has no such lists in this order.
    pub fn filled(mut frame: &[u8], lists: &[(&str, &[Arc<Piece>])]) -> Self {
        let (mut pieces, comma) = (Vec::new(), Piece::new(*b","));
        for (key, items) in lists {
            let list = format!(r#""{key}":[]"#);
            let at = memchr::memmem::find(frame, list.as_bytes()).expect("the frame has the list");
            let (head, tail) = frame.split_at(at + list.len() - 1);
            pieces.push(Piece::new(head));
            let items = items.iter().filter(|it| !it.text.is_empty());
            pieces.extend(items.flat_map(|it| [&comma, it]).skip(1).cloned());
            frame = tail;
        }
        pieces.push(Piece::new(frame));
        Self::of_pieces(pieces)
    }

    pub fn of_pieces(pieces: Vec<Arc<Piece>>) -> Self {
        let spliced = Spliced { pieces, ..Spliced::default() };
        match spliced.size() < SPLICED_BYTES_MIN {
            true => Self::Whole(spliced.concatenate()),
            false => Self::Spliced(spliced.into()),
        }
    }

    /// A whole reply has none.
    pub fn pieces(&self) -> &[Arc<Piece>] {
        match self {
            Self::Whole(_) => &[],
            Self::Spliced(it) => &it.pieces,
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

    /// For a reply that is not kept for long. Its pieces are, if it has any.
    pub fn fast_gzip(&self) -> Bytes {
        match self {
            Self::Whole(it) => it.gzip_at(Level::Fast),
            Self::Spliced(_) => self.gzip(),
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
        let items = Vec::from_iter(items.iter().map(|it| Piece::new(it.as_bytes())));
        Prepared::filled(
            br#"{"A":"\"B\":[]","B":[],"C":[]}"#,
            &[("B", &items), ("C", &[Piece::new(*b"7")])],
        )
    }

    #[test]
    fn a_reader_of_one_gzip_member_gets_the_whole_text() {
        for count in [1, 100_000_u64] {
            let long = String::from_iter((0..count).map(|it| (it * it).to_string()));
            let reply = list(&["", "1", &long, "", "2", ""]);
            let expected = format!(r#"{{"A":"\"B\":[]","B":[1,{long},2],"C":[7]}}"#);
            let mut read = String::new();
            flate2::read::GzDecoder::new(&*reply.gzip()).read_to_string(&mut read).unwrap();
            assert!(read == expected && reply.whole().plain == expected);
            assert_eq!(reply.size(), expected.len());
            assert!(reply.is_same(&list(&["1", &long, "2"])));
            assert!(!reply.is_same(&list(&["1", &long, "3"])));
        }
    }
}

//! Large replies that share pieces with their earlier versions. A piece is compressed again
//! only when the piece before it in its list changes.

use crate::gzip::{Deflated, Level, Ready, WINDOW_BYTES, member};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use xxhash_rust::xxh3::xxh3_64;

/// A smaller reply is compressed as a whole.
pub const SPLICED_BYTES_MIN: usize = 64 << 10;
const COMMA: &[u8] = b",";

#[derive(Debug)]
pub struct Piece {
    text: Box<[u8]>,
    hash: OnceLock<u64>,
    /// With the hash of the piece that it refers to.
    deflated: Mutex<Option<(Option<u64>, Arc<Deflated>)>>,
}

impl Piece {
    pub fn new(text: impl Into<Box<[u8]>>) -> Arc<Self> {
        Arc::new(Self { text: text.into(), hash: OnceLock::new(), deflated: Mutex::default() })
    }

    pub fn text(&self) -> &[u8] {
        &self.text
    }

    pub fn hash(&self) -> u64 {
        *self.hash.get_or_init(|| xxh3_64(&self.text))
    }

    /// Its compressed form after these pieces. Items of a list are alike, so it refers to the previous ones.
    fn deflated(&self, earlier: &[Arc<Self>]) -> Arc<Deflated> {
        let previous = match earlier {
            [.., items, comma] if comma.text() == COMMA => Some(items),
            _ => None,
        };
        let basis = previous.map(|it| it.hash());
        let compress = || {
            let tail = previous.and_then(|it| it.text.rchunks(WINDOW_BYTES - COMMA.len()).next());
            let before = tail.map(|it| [it, COMMA].concat()).unwrap_or_default();
            (basis, Deflated::after(&before, &self.text, Level::Thorough).into())
        };
        let mut kept = self.deflated.lock();
        kept.take_if(|it| it.0 != basis);
        kept.get_or_insert_with(compress).1.clone()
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
        let pieces = self.pieces.iter().enumerate();
        let deflated = Vec::from_iter(pieces.map(|(at, it)| it.deflated(&self.pieces[..at])));
        member(deflated.iter().map(Arc::as_ref))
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
        let (mut pieces, comma) = (Vec::new(), Piece::new(COMMA));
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

    fn unzipped(reply: &Prepared) -> String {
        let mut text = String::new();
        flate2::read::GzDecoder::new(&*reply.gzip()).read_to_string(&mut text).unwrap();
        text
    }

    fn similar_items(first: usize, count: usize) -> Arc<Piece> {
        let item = |id| format!(r#"{{"ID":{id},"Host":"{}"}}"#, xxh3_64(&[id as u8]));
        Piece::new(Vec::from_iter((first..first + count).map(item)).join(",").as_bytes())
    }

    #[test]
    fn shared_pieces_are_read_right_in_any_order() {
        let pieces = [1, 300, 2_000, 2_001].map(|count| similar_items(count, count));
        for order in 0..64 {
            let items = [order % 4, order / 4 % 4, order / 16].map(|at| pieces[at].clone());
            let reply = Prepared::filled(br#"{"A":[]}"#, &[("A", &items)]);
            assert!(reply.whole().plain == unzipped(&reply), "order {order}");
        }
    }

    #[test]
    fn pieces_compress_about_as_well_as_the_whole() {
        let items = Vec::from_iter((0..20).map(|it| similar_items(it * 256, 256)));
        let reply = Prepared::filled(br#"{"A":[]}"#, &[("A", &items)]);
        assert!(reply.gzip().len() < reply.whole().gzip().len() * 11 / 10);
    }

    #[test]
    fn a_reader_of_one_gzip_member_gets_the_whole_text() {
        for count in [1, 100_000_u64] {
            let long = String::from_iter((0..count).map(|it| (it * it).to_string()));
            let reply = list(&["", "1", &long, "", "2", ""]);
            let expected = format!(r#"{{"A":"\"B\":[]","B":[1,{long},2],"C":[7]}}"#);
            assert!(unzipped(&reply) == expected && reply.whole().plain == expected);
            assert_eq!(reply.size(), expected.len());
            assert!(reply.is_same(&list(&["1", &long, "2"])));
            assert!(!reply.is_same(&list(&["1", &long, "3"])));
        }
    }
}

//! The decoder: one pass over a text, into any serde type or into a [`Json`](super::Json). Keys
//! match without regard to case, null leaves a zero, unknown keys are skipped; with
//! `#[serde(default)]` on the type missing keys are zero too. Numbers are exact. What is wrong with
//! the syntax is said in Go's words.
//!
//! Differs from Go where no node or client can tell: a key that comes twice is an error for a
//! derived type.
//!
//! Must not know: which structures there are.

use super::Error;
use super::write::RAW_VALUE;
use crate::text::{quote, text_of};
use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{
    self, Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, Error as _, IgnoredAny,
    IntoDeserializer, MapAccess, SeqAccess, Visitor,
};
use std::borrow::Cow;
use std::iter;
use std::marker::PhantomData;

/// A text that is nested deeper is refused. Go allows 10,000; no known text needs 100.
const DEPTH_MAX: usize = 200;
/// Memory for the items of an untrusted text. Lists grow by doubling, so they take twice that at most.
const ROOM_PER_BYTE: usize = 3;
const ROOM_MIN: usize = 256 << 10;

/// Reads one document. Bytes that are no UTF-8 become U+FFFD, as in Go.
pub fn from_slice<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    Reader::new(bytes).whole(PhantomData)
}

/// The same for a text of any sender. Its lists may take only a few times its length in memory.
pub fn from_untrusted<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    Reader::bounded(bytes).whole(PhantomData)
}

/// Reads one document, from which `T` may borrow.
pub fn from_str<'de, T: Deserialize<'de>>(text: &'de str) -> Result<T, Error> {
    Reader::new(text.as_bytes()).whole(PhantomData)
}

/// Reads one document into what `seed` makes of it, bounded as by [`from_untrusted`].
pub fn seed_from_str<'de, S: DeserializeSeed<'de>>(
    seed: S,
    text: &'de str,
) -> Result<S::Value, Error> {
    Reader::bounded(text.as_bytes()).whole(seed)
}

/// Reads the document at the beginning of a text, as Go's `Decoder` does: what follows it is not
/// looked at. It is bounded as by [`from_untrusted`].
pub fn from_start_of<'de, T: Deserialize<'de>>(text: &'de str) -> Result<T, Error> {
    let mut reader = Reader::bounded(text.as_bytes());
    T::deserialize(&mut reader).map_err(|error| reader.placed(&error))
}

/// The bytes that do not stand for themselves in a string.
static STOPS: [bool; 256] = {
    let mut stops = [false; 256];
    let mut byte = 0;
    while byte < 256 {
        stops[byte] = matches!(byte as u8, b'"' | b'\\' | 0..=0x1F);
        byte += 1;
    }
    stops
};

/// A text and the place that has been reached in it: a deserializer with Go's rules.
pub struct Reader<'de> {
    bytes: &'de [u8],
    /// The same, if all of it is text.
    text: Option<&'de str>,
    at: usize,
    depth: usize,
    /// Bytes that further items of lists and maps may take.
    room: usize,
}

pub(super) const END: &str = "unexpected end of JSON input";

fn ends<T>() -> Result<T, Error> {
    Err(Error::custom(END))
}

fn invalid<T>(c: u8, context: &str) -> Result<T, Error> {
    Err(Error::custom(format_args!("invalid character {} {context}", quoted(c))))
}

/// A byte as Go quotes it in these messages.
fn quoted(c: u8) -> String {
    match c {
        b'\'' => "'\\''".into(),
        b'"' => "'\"'".into(),
        c => format!("'{}'", quote(char::from(c).encode_utf8(&mut [0; 4])).trim_matches('"')),
    }
}

impl<'de> Reader<'de> {
    /// At the beginning of a text.
    pub fn new(bytes: &'de [u8]) -> Self {
        Self { bytes, text: std::str::from_utf8(bytes).ok(), at: 0, depth: 0, room: usize::MAX }
    }

    fn bounded(bytes: &'de [u8]) -> Self {
        Self { room: ROOM_MIN + ROOM_PER_BYTE * bytes.len(), ..Self::new(bytes) }
    }

    /// Takes room for one more item.
    #[inline]
    fn take_room(&mut self, bytes: usize) -> Result<(), Error> {
        let full = || Error::custom("too many items for the length of the text");
        self.room = self.room.checked_sub(bytes).ok_or_else(full)?;
        Ok(())
    }

    fn whole<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<S::Value, Error> {
        let value = seed.deserialize(&mut self);
        value.and_then(|value| self.end().map(|()| value)).map_err(|error| self.placed(&error))
    }

    /// An error with the place that has been reached.
    fn placed(&self, error: &Error) -> Error {
        let before = &self.bytes[..self.at];
        let line = before.split(|byte| *byte == b'\n');
        let column = line.clone().next_back().map_or(0, <[u8]>::len);
        Error::custom(format_args!("{error} at line {} column {column}", line.count()))
    }

    pub(super) fn end(&mut self) -> Result<(), Error> {
        self.next_visible().map_or(Ok(()), |c| invalid(c, "after top-level value"))
    }

    /// The text from `start` to here.
    fn since(&self, start: usize) -> Cow<'de, str> {
        match self.text.and_then(|text| text.get(start..self.at)) {
            Some(text) => Cow::Borrowed(text),
            None => text_of(&self.bytes[start..self.at]),
        }
    }

    #[inline]
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    /// Skips white space and returns the next byte without taking it.
    pub(super) fn next_visible(&mut self) -> Option<u8> {
        while let Some(b' ' | b'\t' | b'\r' | b'\n') = self.peek() {
            self.at += 1;
        }
        self.peek()
    }

    /// The byte that a value begins with.
    pub(super) fn begins(&mut self) -> Result<u8, Error> {
        match self.next_visible() {
            Some(c @ (b'{' | b'[' | b'"' | b't' | b'f' | b'n' | b'-' | b'0'..=b'9')) => Ok(c),
            Some(c) => invalid(c, "looking for beginning of value"),
            None => ends(),
        }
    }

    /// Reads a list or an object, which begins here.
    pub(super) fn inside<T>(
        &mut self,
        keys: &'static [&'static str],
        read: impl FnOnce(&mut Items<'_, 'de>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let is_list = self.peek() == Some(b'[');
        self.at += 1;
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::custom("exceeded max depth"));
        }
        let mut items = Items { reader: self, is_list, first: true, open: true, keys, expected: 0 };
        let value = read(&mut items)?;
        if items.open && items.more()? {
            return Err(Error::custom("more items than are wanted"));
        }
        self.depth -= 1;
        Ok(value)
    }

    /// `true`, `false`, or `None` for `null`.
    pub(super) fn word(&mut self) -> Result<Option<bool>, Error> {
        let (word, value) = match self.peek() {
            Some(b't') => ("true", Some(true)),
            Some(b'f') => ("false", Some(false)),
            _ => ("null", None),
        };
        for wanted in word.bytes() {
            match self.peek() {
                Some(c) if c == wanted => self.at += 1,
                Some(c) => {
                    let expecting = quoted(wanted);
                    return invalid(c, &format!("in literal {word} (expecting {expecting})"));
                }
                None => return ends(),
            }
        }
        Ok(value)
    }

    /// Takes a null, if there is one.
    fn null(&mut self) -> Result<bool, Error> {
        Ok(self.next_visible() == Some(b'n') && self.word()?.is_none())
    }

    fn digits(&mut self, context: &str) -> Result<(), Error> {
        match self.peek() {
            Some(b'0'..=b'9') => {
                while let Some(b'0'..=b'9') = self.peek() {
                    self.at += 1;
                }
                Ok(())
            }
            Some(c) => invalid(c, context),
            None => ends(),
        }
    }

    /// The text of a number.
    pub(super) fn number(&mut self) -> Result<Cow<'de, str>, Error> {
        let start = self.at;
        if self.peek() == Some(b'-') {
            self.at += 1;
        }
        if self.peek() == Some(b'0') {
            self.at += 1;
        } else {
            self.digits("in numeric literal")?;
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.digits("after decimal point in numeric literal")?;
        }
        if let Some(b'e' | b'E') = self.peek() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.peek() {
                self.at += 1;
            }
            self.digits("in exponent of numeric literal")?;
        }
        Ok(self.since(start))
    }

    /// A string, from its opening quote.
    pub(super) fn text(&mut self) -> Result<Cow<'de, str>, Error> {
        let start = self.at + 1;
        let rest = &self.bytes[start..];
        let stops = |byte: &u8| STOPS[usize::from(*byte)];
        self.at = start + rest.iter().position(stops).unwrap_or(rest.len());
        if self.peek() == Some(b'"') {
            let text = self.since(start);
            self.at += 1;
            return Ok(text);
        }
        let mut out = self.bytes[start..self.at].to_vec();
        loop {
            let Some(c) = self.peek() else { return ends() };
            self.at += 1;
            match c {
                b'"' => return Ok(Cow::Owned(text_of(&out).into_owned())),
                b'\\' => {
                    let c = self.escape()?;
                    out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                }
                0..=0x1F => return invalid(c, "in string literal"),
                c => out.push(c),
            }
        }
    }

    fn escape(&mut self) -> Result<char, Error> {
        let Some(c) = self.peek() else { return ends() };
        self.at += 1;
        Ok(match c {
            b'"' | b'\\' | b'/' => char::from(c),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => return self.unicode(),
            c => return invalid(c, "in string escape code"),
        })
    }

    /// `\uXXXX`, two of them for a surrogate pair; half a pair is U+FFFD.
    fn unicode(&mut self) -> Result<char, Error> {
        let first = self.hex()?;
        if (0xD800..0xDC00).contains(&first) && self.bytes[self.at..].starts_with(b"\\u") {
            let back = self.at;
            self.at += 2;
            let second = self.hex()?;
            if (0xDC00..0xE000).contains(&second) {
                return Ok(char::from_u32(0x10000 + ((first - 0xD800) << 10) + (second - 0xDC00))
                    .unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            self.at = back;
        }
        Ok(char::from_u32(first).unwrap_or(char::REPLACEMENT_CHARACTER))
    }

    fn hex(&mut self) -> Result<u32, Error> {
        let mut value = 0;
        for _ in 0..4 {
            let Some(c) = self.peek() else { return ends() };
            let Some(digit) = char::from(c).to_digit(16) else {
                return invalid(c, "in \\u hexadecimal character escape");
            };
            value = value * 16 + digit;
            self.at += 1;
        }
        Ok(value)
    }
}

/// The items of a list, or the members of an object.
pub(super) struct Items<'r, 'de> {
    pub reader: &'r mut Reader<'de>,
    is_list: bool,
    first: bool,
    open: bool,
    /// The keys of a struct, and which of them comes next when they come in order.
    keys: &'static [&'static str],
    expected: usize,
}

impl<'de> Items<'_, 'de> {
    /// Goes to the next item, if there is one.
    pub fn more(&mut self) -> Result<bool, Error> {
        let first = std::mem::replace(&mut self.first, false);
        match (self.reader.next_visible(), self.is_list) {
            (Some(b']'), true) | (Some(b'}'), false) => {
                self.reader.at += 1;
                self.open = false;
                return Ok(false);
            }
            (Some(_), _) if first => {}
            (Some(b','), _) => self.reader.at += 1,
            (Some(c), true) => return invalid(c, "after array element"),
            (Some(c), false) => return invalid(c, "after object key:value pair"),
            (None, _) => return ends(),
        }
        Ok(true)
    }

    /// The key of a member; its value comes next.
    pub fn key(&mut self) -> Result<Cow<'de, str>, Error> {
        if let Some(key) = self.expected_key() {
            return Ok(Cow::Borrowed(key));
        }
        let key = match self.reader.next_visible() {
            Some(b'"') => self.reader.text()?,
            Some(c) => return invalid(c, "looking for beginning of object key string"),
            None => return ends(),
        };
        match self.reader.next_visible() {
            Some(b':') => self.reader.at += 1,
            Some(c) => return invalid(c, "after object key"),
            None => return ends(),
        }
        Ok(self.spelled(&key).map_or(key, Cow::Borrowed))
    }

    /// Takes the struct's next key with its colon, if the text goes on just so, as Go writes it.
    fn expected_key(&mut self) -> Option<&'static str> {
        let (key, bytes) = (*self.keys.get(self.expected)?, self.reader.bytes);
        let rest = bytes[self.reader.at..].strip_prefix(b"\"")?.strip_prefix(key.as_bytes())?;
        self.reader.at = bytes.len() - rest.strip_prefix(b"\":")?.len();
        self.expected += 1;
        Some(key)
    }

    /// The struct's own spelling of a key.
    fn spelled(&mut self, key: &str) -> Option<&'static str> {
        if self.keys.get(self.expected) != Some(&key) {
            let exact = self.keys.iter().position(|known| *known == key);
            self.expected = exact
                .or_else(|| self.keys.iter().position(|known| known.eq_ignore_ascii_case(key)))?;
        }
        self.expected += 1;
        self.keys.get(self.expected - 1).copied()
    }
}

impl<'de> SeqAccess<'de> for &mut Items<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        if !self.more()? {
            return Ok(None);
        }
        self.reader.take_room(size_of::<S::Value>())?;
        seed.deserialize(&mut *self.reader).map(Some)
    }
}

impl<'de> MapAccess<'de> for &mut Items<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        if !self.more()? {
            return Ok(None);
        }
        seed.deserialize(Key(self.key()?)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        if self.keys.is_empty() && size_of::<S::Value>() > 0 {
            self.reader.take_room(size_of::<(String, S::Value)>())?;
        }
        seed.deserialize(&mut *self.reader)
    }
}

/// A key on its way into a type, which may be a number.
struct Key<'de>(Cow<'de, str>);

impl<'de> IntoDeserializer<'de, Error> for Key<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! number_keys {
    ($($visit:ident $kind:ty: $($method:ident)*;)*) => {$($(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            match self.0.parse::<$kind>() {
                Ok(value) => visitor.$visit(value),
                Err(_) => self.deserialize_any(visitor),
            }
        }
    )*)*};
}

impl<'de> Deserializer<'de> for Key<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Cow::Borrowed(key) => visitor.visit_borrowed_str(key),
            Cow::Owned(key) => visitor.visit_string(key),
        }
    }

    number_keys! {
        visit_bool bool: deserialize_bool;
        visit_i64 i64: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64;
        visit_u64 u64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64;
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self.0.into_deserializer())
    }

    serde::forward_to_deserialize_any! {
        i128 u128 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple
        tuple_struct map struct identifier ignored_any
    }
}

/// What null leaves.
macro_rules! zeros {
    ($($visit:ident $zero:expr => $($method:ident)*;)*) => {$($(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            if self.null()? {
                return visitor.$visit($zero);
            }
            self.deserialize_any(visitor)
        }
    )*)*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.begins()? {
            b'{' => self.inside(&[], |members| visitor.visit_map(members)),
            b'[' => self.inside(&[], |items| visitor.visit_seq(items)),
            b'"' => match self.text()? {
                Cow::Borrowed(text) => visitor.visit_borrowed_str(text),
                Cow::Owned(text) => visitor.visit_string(text),
            },
            b't' | b'f' | b'n' => match self.word()? {
                Some(flag) => visitor.visit_bool(flag),
                None => visitor.visit_unit(),
            },
            _ => {
                let text = self.number()?;
                if let Ok(value) = text.parse() {
                    return visitor.visit_u64(value);
                }
                match text.parse() {
                    Ok(value) if value != 0 => return visitor.visit_i64(value),
                    _ => {}
                }
                match text.parse::<f64>() {
                    Ok(value) if value.is_finite() => visitor.visit_f64(value),
                    _ => Err(Error::custom("number out of range")),
                }
            }
        }
    }

    zeros! {
        visit_bool false => deserialize_bool;
        visit_u64 0 => deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_u8
            deserialize_u16 deserialize_u32 deserialize_u64 deserialize_f32 deserialize_f64;
        visit_borrowed_str "" => deserialize_char deserialize_str deserialize_string;
        visit_seq SeqDeserializer::new(iter::empty::<()>()) => deserialize_seq;
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.null()? {
            return visitor.visit_none();
        }
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if name != RAW_VALUE {
            return visitor.visit_newtype_struct(self);
        }
        self.begins()?;
        let start = self.at;
        IgnoredAny::deserialize(&mut *self)?;
        let raw = Key(self.since(start));
        visitor.visit_map(MapDeserializer::new(iter::once((RAW_VALUE, raw))))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.begins()? {
            b'{' => self.inside(keys, |members| visitor.visit_map(members)),
            b'n' => {
                self.word()?;
                visitor.visit_map(MapDeserializer::new(iter::empty::<((), ())>()))
            }
            // serde's derive would take a list for a struct; Go does not.
            b'[' => Err(Error::invalid_type(de::Unexpected::Seq, &visitor)),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.begins()? {
            b'"' => visitor.visit_enum(self.text()?.into_deserializer()),
            b'{' => {
                self.inside(&[], |members| visitor.visit_enum(MapAccessDeserializer::new(members)))
            }
            _ => self.deserialize_any(visitor),
        }
    }

    serde::forward_to_deserialize_any! {
        i128 u128 bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::super::List;
    use super::*;
    use crate::GoTime;
    use serde_json::value::RawValue;
    use std::collections::BTreeMap;

    #[derive(Debug, Default, PartialEq, serde::Deserialize)]
    #[serde(default, rename_all = "PascalCase")]
    struct Disk {
        path: String,
        total: u64,
        status: i32,
        ratio: f64,
        bad: bool,
        peers: List<Disk>,
        counts: BTreeMap<String, u64>,
        since: GoTime,
    }

    #[test]
    fn keys_match_without_regard_to_case_and_order() {
        let disk: Disk = from_str(
            r#"{"STATUS":-1,"unknown":{"a":[1]},"path":"/d","Total":18446744073709551615}"#,
        )
        .unwrap();
        assert_eq!(
            disk,
            Disk { path: "/d".to_owned(), total: u64::MAX, status: -1, ..Disk::default() }
        );
    }

    #[test]
    fn null_leaves_the_zero_value() {
        let text = r#"{"Path":null,"Total":null,"Status":null,"Ratio":null,"Bad":null,"Peers":null,"Counts":null,"Since":null}"#;
        assert_eq!(from_str::<Disk>(text).unwrap(), Disk::default());
        assert_eq!(from_str::<Disk>("null").unwrap(), Disk::default());
        assert_eq!(from_str::<Vec<Disk>>("[null]").unwrap(), [Disk::default()]);
    }

    #[test]
    fn null_and_empty_lists_stay_apart() {
        assert!(from_str::<Disk>(r#"{"Peers":null}"#).unwrap().peers.is_nil());
        assert_eq!(from_str::<Disk>(r#"{"Peers":[]}"#).unwrap().peers, List::EMPTY);
        let nested: Disk = from_str(r#"{"Peers":[{"path":"x"},{"PEERS":[{}]}]}"#).unwrap();
        assert_eq!(nested.peers[0].path, "x");
        assert_eq!(nested.peers[1].peers.len(), 1);
    }

    #[test]
    fn wrong_types_are_errors() {
        for text in [
            r#"{"Total":1.0}"#,
            r#"{"Total":-1}"#,
            r#"{"Total":"1"}"#,
            r#"{"Path":1}"#,
            r#"{"Peers":{}}"#,
            r#"{"Counts":[]}"#,
            r#"[]"#,
            r#"{} {}"#,
            r#"{"Bad":0}"#,
            "",
        ] {
            assert!(from_str::<Disk>(text).is_err(), "{text}");
        }
    }

    #[test]
    fn what_follows_the_first_document_is_left_alone() {
        assert_eq!(from_start_of::<Disk>(r#" {"Path":"/d"} x"#).unwrap().path, "/d");
        assert!(from_start_of::<Disk>("x").is_err());
    }

    #[test]
    fn raw_json_and_number_keys_are_read() {
        let raw: BTreeMap<u64, Box<RawValue>> = from_str(r#"{"10":{ "x" : 1},"9":null}"#).unwrap();
        assert_eq!(raw[&10].get(), r#"{ "x" : 1}"#);
        assert_eq!(raw[&9].get(), "null");
    }

    #[test]
    fn bytes_that_are_no_text_are_replaced() {
        assert_eq!(from_slice::<Disk>(b"{\"Path\":\"/d\xff\"}").unwrap().path, "/d\u{fffd}");
    }

    #[test]
    fn floats_read_back_exactly() {
        for value in [99.99999999998869, 0.39948793197442795, f64::MAX, 5e-324] {
            let text = super::super::to_string(&value).unwrap();
            assert_eq!(from_str::<f64>(&text).unwrap(), value);
        }
        assert_eq!(from_str::<f64>("1").unwrap(), 1.0);
    }
}

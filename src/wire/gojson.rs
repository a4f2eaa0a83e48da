//! The JSON of packets and admin tasks, for programs that use this library: see [`crate::go`].

pub use crate::go::json::{
    Error, List, from_slice, from_start_of, from_str, text_of_f32, text_of_f64, to_string, to_vec,
    uint_keys,
};
pub use crate::go::text::text_of;
pub use crate::go::{GoTime, Time, duration};

use crate::go::json::Reader;
use serde::de::{Deserialize, Deserializer, Error as _, Visitor};
use serde_json::value::RawValue;

/// Makes a deserializer of serde_json, which must read from memory, as lenient as Go's.
pub struct Lenient<D>(pub D);

macro_rules! read_again {
    ($($method:ident($($arg:ident: $kind:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($arg: $kind,)* visitor: V) -> Result<V::Value, D::Error> {
            let text = <&'de RawValue>::deserialize(self.0)?.get();
            Reader::new(text.as_bytes()).$method($($arg,)* visitor).map_err(D::Error::custom)
        }
    )*};
}

type Names = &'static [&'static str];

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Lenient<D> {
    type Error = D::Error;

    read_again! {
        deserialize_any() deserialize_bool() deserialize_char() deserialize_str()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_f32() deserialize_f64() deserialize_string() deserialize_bytes()
        deserialize_byte_buf() deserialize_option() deserialize_unit() deserialize_seq()
        deserialize_map() deserialize_identifier() deserialize_ignored_any()
        deserialize_unit_struct(name: &'static str) deserialize_newtype_struct(name: &'static str)
        deserialize_tuple(len: usize) deserialize_tuple_struct(name: &'static str, len: usize)
        deserialize_struct(name: &'static str, keys: Names)
        deserialize_enum(name: &'static str, variants: Names)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_deserializer_becomes_lenient() {
        let mut json = serde_json::Deserializer::from_str(r#"{"ADDR":"a:1","id":null} "#);
        let peer = crate::peer::Peer::deserialize(Lenient(&mut json)).unwrap();
        assert_eq!((peer.addr.as_str(), peer.id.0), ("a:1", 0));
        assert!(json.end().is_ok());
    }
}

//! What a record is, and the one place that says how its JSON is read and written.
//!
//! The rules are those of Go's encoding/json as v3.5.3 uses it: every field is written, a missing
//! or `null` field keeps its zero value, names match exactly or else without regard to case. Fields
//! of unknown names are kept and written again, so that a newer release's records survive. That
//! holds only for what `record!` declares: a new member of any other type needs a group version.
//!
//! Invariant: no I/O and no rules of the cluster; bytes that do not parse are values.

use super::key::Key;
use crate::go;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::ser::SerializeMap;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// A persisted record: one key, one value.
pub trait Record: Clone + fmt::Debug + PartialEq + Send + Sync + 'static {
    /// Where the record lives.
    fn place(&self) -> Key;

    /// The text of the key.
    fn key(&self) -> String {
        self.place().to_string()
    }

    /// Reads the value found under `key`. Errors: not this kind's form, or it belongs to another
    /// key.
    fn decode(key: &Key, value: &[u8]) -> Result<Self, Unreadable>;

    /// The bytes to store.
    fn encode(&self) -> Vec<u8>;
}

/// A stored value that is not what its key promises.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(pub String);

/// A record whose value is a JSON text.
pub trait JsonRecord:
    Serialize + DeserializeOwned + Clone + fmt::Debug + PartialEq + Send + Sync + 'static
{
    /// Where the record lives.
    fn place(&self) -> Key;

    /// Reads the value.
    fn read(text: &str) -> Result<Self, go::json::Error> {
        go::json::from_str(text)
    }

    /// Takes from the key what the value does not repeat.
    fn adopt(&mut self, _key: &Key) {}
}

impl<T: JsonRecord> Record for T {
    fn place(&self) -> Key {
        JsonRecord::place(self)
    }

    fn decode(key: &Key, value: &[u8]) -> Result<Self, Unreadable> {
        let text = std::str::from_utf8(value).map_err(|error| Unreadable(error.to_string()))?;
        let mut record = T::read(text).map_err(|error| {
            // A wrong syntax has the words of serde_json, by which it is found in logs.
            let syntax = serde_json::from_str::<IgnoredAny>(text).err();
            Unreadable(syntax.unwrap_or(error).to_string())
        })?;
        record.adopt(key);
        belongs(record, key)
    }

    fn encode(&self) -> Vec<u8> {
        go::json::to_vec(self).expect("records have string keys and finite numbers")
    }
}

/// `record`, if it lives at `key`.
pub(super) fn belongs<T: Record>(record: T, key: &Key) -> Result<T, Unreadable> {
    let place = record.place();
    if place == *key {
        Ok(record)
    } else {
        Err(Unreadable(format!("the record says its key is {place}")))
    }
}

/// A decimal number, the form of counters and S3 limits.
pub(super) fn decimal(value: &[u8]) -> Result<u64, Unreadable> {
    let text = std::str::from_utf8(value).map_err(|error| Unreadable(error.to_string()))?;
    text.parse().map_err(|_| Unreadable(format!("not a decimal number: {text:?}")))
}

/// Fields of a record that this release does not know, by name.
#[derive(Clone, Debug, Default, PartialEq)]
#[allow(clippy::box_collection)] // 8 bytes instead of 24 in each of millions of objects
pub struct Extra(Option<Box<BTreeMap<String, Value>>>);

impl Extra {
    /// Keeps a field.
    pub fn keep(&mut self, name: String, value: Value) {
        self.0.get_or_insert_with(Box::default).insert(name, value);
    }

    /// Null if there is no such field.
    pub fn get(&self, name: &str) -> &Value {
        self.0.as_ref().and_then(|fields| fields.get(name)).unwrap_or(&Value::Null)
    }

    /// The fields, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.0.iter().flat_map(|fields| fields.iter())
    }

    pub(super) fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        self.iter().try_for_each(|(name, value)| map.serialize_entry(name, value))
    }
}

/// A field as it is stored.
pub(super) fn text(field: &impl Serialize) -> String {
    go::json::to_string(field).expect("records have string keys and finite numbers")
}

/// A test for `unless`: the field has the value that a missing one has.
pub(super) fn is_unset<T: Default + PartialEq>(field: &T) -> bool {
    *field == T::default()
}

/// `field`, or what it stands for when it is zero or empty.
pub fn set_or<T: Default + PartialEq>(field: T, default: T) -> T {
    if is_unset(&field) { default } else { field }
}

/// Declares a JSON object: `field: Type = "Name";`. `as Form` stores a field in another form
/// (`From<&Type>`, `Into<Type>`), `unless test` leaves it out when `test` holds (Go's omitempty),
/// `or number` is what a 0 stands for, `set by …` makes it an [`Attribute`](super::attribute), and
/// fields `keyed(…)` come from the key.
///
/// `at Key::Kind keyed(…)` makes it a [`JsonRecord`] whose key consists of those fields. With
/// `at Key::Kind(field, …)` the key repeats fields of the value.
macro_rules! record {
    (
        $(#[$meta:meta])*
        pub struct $Name:ident
            $(at Key::$Key:ident $(( $($part:ident),* ))?)?
            $(keyed( $($kfield:ident : $KType:ty),* ))?
        {
            $(
                $(#[$fmeta:meta])* $field:ident : $Type:ty = $name:literal $(as $Form:ty)?
                $(, unless $empty:expr)? $(, or $default:expr)?
                $(, set by $Kind:ident($param:literal $(, $range:expr)?))? ;
            )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct $Name {
            $( $(#[$fmeta])* pub $field: $Type, )*
            $( $( #[doc = "From the key."] pub $kfield: $KType, )* )?
            /// Fields of a newer release.
            pub extra: $crate::record::Extra,
        }

        $crate::record::record!(@place $Name $(at $Key $(($($part),*))?)? $(keyed($($kfield),*))?);

        /// JSON has no NaN. With this, two states compare a record that they share by its address.
        impl Eq for $Name {}

        impl $Name {
            /// What requests set, and replies show, as it is stored.
            pub const ATTRIBUTES: &'static [$crate::attribute::Attribute<Self>] = &[$($(
                $crate::attribute::Attribute {
                    key: $name,
                    param: $param,
                    shown: |record| serde_json::json!(record.$field),
                    place: $crate::attribute::Place::$Kind(|record| &mut record.$field $(, $range)?),
                },
            )?)*];

            /// The fields in which `other` differs: name, text here, text there. One that is not
            /// written is empty.
            #[inline]
            pub fn differences(&self, other: &Self) -> Vec<(&'static str, String, String)> {
                let mut all = Vec::new();
                $( if self.$field != other.$field {
                    let text = |it: &Self| match true $( && !($empty)(&it.$field) )? {
                        true => $crate::record::text($crate::record::record!(@form it.$field $(, $Form)?)),
                        false => String::new(),
                    };
                    all.push(($name, text(self), text(other)));
                } )*
                all
            }

            /// Puts the defaults in place of zeros.
            pub fn fill_in(&mut self) {
                $($( if self.$field == 0 { self.$field = $default; } )?)*
            }
        }

        impl serde::Serialize for $Name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                use serde::ser::SerializeMap as _;
                let mut map = serializer.serialize_map(None)?;
                $(
                    let written = true $( && !($empty)(&self.$field) )?;
                    if written {
                        map.serialize_entry($name, $crate::record::record!(@form self.$field $(, $Form)?))?;
                    }
                )*
                self.extra.write(&mut map)?;
                map.end()
            }
        }

        impl<'de> serde::Deserialize<'de> for $Name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                /// A field by its name.
                #[derive(serde::Deserialize)]
                #[serde(field_identifier)]
                #[allow(non_camel_case_types)]
                enum Field {
                    $( #[serde(rename = $name)] $field, )*
                    Unknown(String),
                }

                struct Fields;
                impl<'de> serde::de::Visitor<'de> for Fields {
                    type Value = $Name;

                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        f.write_str(concat!("the fields of a ", stringify!($Name)))
                    }

                    fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<$Name, A::Error> {
                        let mut record = $Name::default();
                        while let Some(field) = map.next_key()? {
                            match field {
                                // Null leaves the field as it is.
                                $( Field::$field => {
                                    if let Some(value) = map.next_value::<Option<$crate::record::record!(@read $Type $(, $Form)?)>>()? {
                                        record.$field = value.into();
                                    }
                                } )*
                                Field::Unknown(name) => record.extra.keep(name, map.next_value()?),
                            }
                        }
                        Ok(record)
                    }
                }
                deserializer.deserialize_struct(stringify!($Name), &[$($name),*], Fields)
            }
        }
    };
    (@place $Name:ident at $Key:ident keyed($($part:ident),*)) => {
        impl $crate::record::JsonRecord for $Name {
            fn place(&self) -> $crate::Key {
                $crate::Key::$Key($(Clone::clone(&self.$part)),*)
            }

            fn adopt(&mut self, key: &$crate::Key) {
                if let $crate::Key::$Key($($part),*) = key {
                    $( self.$part.clone_from($part); )*
                }
            }
        }
    };
    (@place $Name:ident at $Key:ident $(($($part:ident),*))?) => {
        impl $crate::record::JsonRecord for $Name {
            fn place(&self) -> $crate::Key {
                $crate::Key::$Key $(($(Clone::clone(&self.$part)),*))?
            }
        }
    };
    (@place $Name:ident $(keyed $parts:tt)?) => {};
    (@form $self:ident . $field:ident) => { &$self.$field };
    (@form $self:ident . $field:ident, $Form:ty) => { &<$Form>::from(&$self.$field) };
    (@read $Type:ty) => { $Type };
    (@read $Type:ty, $Form:ty) => { $Form };
}
pub(super) use record;

/// Declares a code: a number with named values, written as the number. Unknown numbers are kept.
macro_rules! codes {
    ($( $(#[$meta:meta])* $Name:ident($Int:ty) { $( $(#[$cmeta:meta])* $CODE:ident = $value:literal, )* } )*) => { $(
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        #[serde(transparent)]
        pub struct $Name(pub $Int);

        impl $Name {
            $( $(#[$cmeta])* pub const $CODE: Self = Self($value); )*
        }
    )* };
}
pub(super) use codes;

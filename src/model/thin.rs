//! A field of a partition that is empty as a rule, or the same in many. It takes 8 bytes instead of
//! 24 in each of millions of records.

use super::interned::Common;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// It is read and changed like a `T`.
#[derive(Clone, Default)]
pub struct Thin<T>(Option<Arc<T>>);

/// What has an empty value.
pub trait Emptiable: Clone + Default + PartialEq + 'static {
    const EMPTY: &'static Self;

    fn kept(self) -> Arc<Self> {
        Arc::new(self)
    }
}

impl Emptiable for String {
    const EMPTY: &'static Self = &Self::new();

    fn kept(self) -> Arc<Self> {
        self.shared()
    }
}

impl<T: Clone + PartialEq + 'static> Emptiable for Vec<T> {
    const EMPTY: &'static Self = &Self::new();
}

impl Emptiable for BTreeMap<String, i64> {
    const EMPTY: &'static Self = &Self::new();
}

impl<T: Emptiable> From<T> for Thin<T> {
    fn from(value: T) -> Self {
        Self((value != *T::EMPTY).then(|| value.kept()))
    }
}

impl From<&str> for Thin<String> {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl<T: Emptiable> Deref for Thin<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_deref().unwrap_or(T::EMPTY)
    }
}

impl<T: Emptiable> DerefMut for Thin<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(self.0.get_or_insert_default())
    }
}

impl<T: Emptiable> PartialEq for Thin<T> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<T: Emptiable> PartialEq<T> for Thin<T> {
    fn eq(&self, other: &T) -> bool {
        **self == *other
    }
}

impl<T: Emptiable + fmt::Debug> fmt::Debug for Thin<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl fmt::Display for Thin<String> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl<T: Emptiable + Serialize> Serialize for Thin<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de, T: Emptiable + Deserialize<'de>> Deserialize<'de> for Thin<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DataPartition;

    #[test]
    fn texts_are_shared_and_change_alone() {
        let (one, mut other) = (Thin::<String>::from("vol"), Thin::<String>::from("vol"));
        assert!(std::ptr::eq(&*one, &*other));
        other.clear();
        assert_eq!((one.as_str(), other), ("vol", Thin::default()));
    }

    /// One byte more, and the allocator takes 384.
    #[test]
    fn a_data_partition_with_its_counts_of_references_takes_320_bytes() {
        assert!(size_of::<DataPartition>() + 16 <= 320, "{}", size_of::<DataPartition>());
    }
}

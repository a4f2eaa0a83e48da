//! The hosts, peers and disks of a partition. A million partitions name the same thousand nodes, so
//! each item is kept once, and a list of three lies in its record.
#![allow(clippy::disallowed_types, reason = "nothing depends on the order of the known items")]

use crate::cubefs::data_partition::ReplicaDisk;
use crate::wire::peer::Peer;
use rustc_hash::FxBuildHasher;
use serde::de::{DeserializeOwned, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;
use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::marker::PhantomData;
use std::ops::Index;
use std::sync::Arc;
use std::{fmt, iter, slice};

/// A short list of items that many lists have.
#[derive(Clone)]
pub struct InternedList<T>(SmallVec<Arc<T>, 3>);

pub type Iter<'a, T> = iter::Map<slice::Iter<'a, Arc<T>>, fn(&Arc<T>) -> &T>;

/// What is kept once by each thread.
pub trait Common: Clone + Eq + Hash {
    fn shared(self) -> Arc<Self>;
}

macro_rules! common {
    ($($Item:ty),*) => {$(
        impl Common for $Item {
            fn shared(self) -> Arc<Self> {
                thread_local!(static KNOWN: RefCell<HashSet<Arc<$Item>, FxBuildHasher>> = RefCell::default());
                KNOWN.with_borrow_mut(|known| share(known, self))
            }
        }
    )*};
}

common!(String, Peer, ReplicaDisk);

/// Items that no list has any more are forgotten before the set grows.
fn share<T: Common>(known: &mut HashSet<Arc<T>, FxBuildHasher>, item: T) -> Arc<T> {
    if let Some(same) = known.get(&item) {
        return same.clone();
    }
    if known.len() == known.capacity() {
        known.retain(|item| Arc::strong_count(item) > 1);
        known.reserve(known.len());
    }
    let item = Arc::new(item);
    known.insert(item.clone());
    item
}

/// Items by their stored text, so that each is parsed once.
#[derive(Default)]
pub(super) struct Parsed<T>(HashMap<Box<str>, Arc<T>, FxBuildHasher>);

impl<T: Common + DeserializeOwned + Default> Parsed<T> {
    const ITEMS_MAX: usize = 1 << 16;

    /// Appends the item with this text.
    pub fn push(
        &mut self,
        list: &mut InternedList<T>,
        text: &str,
        parse: impl FnOnce() -> Option<T>,
    ) -> Option<()> {
        if self.0.len() > Self::ITEMS_MAX {
            self.0.clear();
        }
        list.0.push(match self.0.get(text) {
            Some(item) => item.clone(),
            None => self.0.entry(text.into()).or_insert(parse()?.shared()).clone(),
        });
        Some(())
    }

    /// Reads a compact list of flat objects, from after its `[`. Also returns what follows it. `None`: it has
    /// another form.
    pub fn list<'a>(&mut self, mut text: &'a str) -> Option<(InternedList<T>, &'a str)> {
        let mut list = InternedList::default();
        loop {
            let (json, rest) = text.split_at(text.find('}')? + 1);
            self.push(&mut list, json, || crate::go::json::from_str(json).ok())?;
            match rest.strip_prefix(']') {
                Some(rest) => return Some((list, rest)),
                None => text = rest.strip_prefix(',')?,
            }
        }
    }
}

impl<T> InternedList<T> {
    pub fn iter(&self) -> Iter<'_, T> {
        self.0.iter().map(|item| item)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, at: usize) -> Option<&T> {
        self.iter().nth(at)
    }

    pub fn first(&self) -> Option<&T> {
        self.get(0)
    }

    pub fn last(&self) -> Option<&T> {
        self.iter().next_back()
    }

    pub fn retain(&mut self, mut stays: impl FnMut(&T) -> bool) {
        self.0.retain(|item| stays(item));
    }

    pub fn truncate(&mut self, len: usize) {
        self.0.truncate(len);
    }
}

impl<T: Common> InternedList<T> {
    pub fn contains(&self, item: &T) -> bool {
        self.iter().any(|other| other == item)
    }

    pub fn to_vec(&self) -> Vec<T> {
        self.iter().cloned().collect()
    }

    pub fn push(&mut self, item: T) {
        self.0.push(item.shared());
    }

    /// Any other change.
    pub fn edit(&mut self, change: impl FnOnce(&mut Vec<T>)) {
        let mut items = self.to_vec();
        change(&mut items);
        *self = items.into();
    }
}

impl InternedList<String> {
    pub fn join(&self, between: &str) -> String {
        self.iter().map(String::as_str).collect::<Vec<_>>().join(between)
    }
}

impl<T> Default for InternedList<T> {
    fn default() -> Self {
        Self(SmallVec::new())
    }
}

impl<T> Index<usize> for InternedList<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.0[at]
    }
}

impl<'a, T> IntoIterator for &'a InternedList<T> {
    type Item = &'a T;
    type IntoIter = Iter<'a, T>;

    fn into_iter(self) -> Iter<'a, T> {
        self.iter()
    }
}

impl<T: Common> FromIterator<T> for InternedList<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self(items.into_iter().map(T::shared).collect())
    }
}

impl<T: Common> From<Vec<T>> for InternedList<T> {
    fn from(items: Vec<T>) -> Self {
        items.into_iter().collect()
    }
}

impl<T: Eq> PartialEq for InternedList<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T: Eq> Eq for InternedList<T> {}

impl<T: PartialEq<U>, U> PartialEq<[U]> for InternedList<T> {
    fn eq(&self, other: &[U]) -> bool {
        self.len() == other.len() && self.iter().zip(other).all(|(ours, theirs)| ours == theirs)
    }
}

impl<T: PartialEq<U>, U, const N: usize> PartialEq<[U; N]> for InternedList<T> {
    fn eq(&self, other: &[U; N]) -> bool {
        *self == other[..]
    }
}

impl<T: fmt::Debug> fmt::Debug for InternedList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T: Serialize> Serialize for InternedList<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self)
    }
}

impl<'de, T: Common + Deserialize<'de>> Deserialize<'de> for InternedList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Items<T>(PhantomData<T>);

        impl<'de, T: Common + Deserialize<'de>> Visitor<'de> for Items<T> {
            type Value = InternedList<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a sequence")
            }

            fn visit_seq<A: SeqAccess<'de>>(
                self,
                mut items: A,
            ) -> Result<InternedList<T>, A::Error> {
                iter::from_fn(|| items.next_element().transpose()).collect()
            }
        }
        deserializer.deserialize_seq(Items(PhantomData))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_share_their_items_and_change_alone() {
        let one: InternedList<String> =
            ["a", "b", "c", "d"].map(String::from).into_iter().collect();
        let mut other: InternedList<String> = serde_json::from_str(r#"["b","a"]"#).unwrap();
        assert!(std::ptr::eq(&one[0], &other[1]));
        other.edit(|items| items[1].push('!'));
        assert_eq!((one.join(""), other.join("")), ("abcd".into(), "ba!".into()));
    }

    #[test]
    fn items_that_no_list_has_are_forgotten() {
        let mut known = HashSet::default();
        let kept = share(&mut known, "kept".to_owned());
        (0..10_000).for_each(|n| drop(share(&mut known, n.to_string())));
        assert!(known.capacity() < 100);
        assert!(Arc::ptr_eq(&kept, &share(&mut known, "kept".to_owned())));
    }
}

//! The records of a table that differ between two states.

use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use std::sync::Arc;

/// Records that are in `to` and not, or not so, in `from`.
pub fn written<'a, K: Ord + Clone, V: PartialEq>(
    from: &'a OrdMap<K, Arc<V>>,
    to: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, &'a Arc<V>)> {
    changes(from, to).filter_map(|(key, _, new)| new.map(|new| (key, new)))
}

/// Records that are in `to` and not in `from`.
pub fn new<'a, K: Ord + Clone, V: PartialEq>(
    from: &'a OrdMap<K, Arc<V>>,
    to: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, &'a Arc<V>)> {
    changes(from, to)
        .filter_map(|(key, old, new)| new.filter(|_| old.is_none()).map(|new| (key, new)))
}

/// A record before and after.
pub type Change<'a, K, V> = (&'a K, Option<&'a Arc<V>>, Option<&'a Arc<V>>);

/// Records that were added, removed or written. What both states share is skipped.
pub fn changes<'a, K: Ord + Clone, V: PartialEq>(
    from: &'a OrdMap<K, Arc<V>>,
    to: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = Change<'a, K, V>> {
    from.diff(to).map(|item| match item {
        DiffItem::Add(key, new) => (key, None, Some(new)),
        DiffItem::Update { old, new } => (new.0, Some(old.1), Some(new.1)),
        DiffItem::Remove(key, old) => (key, Some(old), None),
    })
}

//! A persistent map by text, such as the addresses of nodes, for look-ups. Those in a sorted map take
//! several times as long.

use imbl::GenericHashMap;
use imbl::shared_ptr::DefaultSharedPtr;
use rustc_hash::FxBuildHasher;
use std::sync::Arc;

/// The hash has no random part: all runs of a seed are the same.
pub type ByText<T> = GenericHashMap<Arc<str>, T, FxBuildHasher, DefaultSharedPtr>;

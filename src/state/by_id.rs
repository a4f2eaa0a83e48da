//! The partitions of one host or volume. After a load they are sorted only when they are first used: a
//! follower needs few of them, and a leader not all at once.

use crate::ids::PartitionId;
use imbl::OrdMap;
use std::panic::UnwindSafe;
use std::sync::{Arc, LazyLock};

type Map<P> = OrdMap<PartitionId, Arc<P>>;
type Unsorted<P> = LazyLock<Map<P>, Box<dyn FnOnce() -> Map<P> + Send + UnwindSafe>>;

#[derive(Clone, Debug)]
pub(super) enum ById<P> {
    Sorted(Map<P>),
    /// With their number. All copies of the state share the work.
    Loaded(usize, Arc<Unsorted<P>>),
}

impl<P> ById<P> {
    pub fn loaded(len: usize, sort: impl FnOnce() -> Map<P> + Send + UnwindSafe + 'static) -> Self {
        Self::Loaded(len, Arc::new(LazyLock::new(Box::new(sort))))
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Sorted(map) => map.len(),
            Self::Loaded(len, _) => *len,
        }
    }

    pub fn map(&self) -> &Map<P> {
        match self {
            Self::Sorted(map) => map,
            Self::Loaded(_, map) => map,
        }
    }

    pub fn map_mut(&mut self) -> &mut Map<P> {
        match self {
            Self::Sorted(map) => map,
            Self::Loaded(..) => {
                *self = Self::Sorted(self.map().clone());
                self.map_mut()
            }
        }
    }
}

impl<P> Default for ById<P> {
    fn default() -> Self {
        Self::Sorted(Map::new())
    }
}

impl<P: PartialEq> PartialEq for ById<P> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.map() == other.map()
    }
}

//! The nodes among which the replicas of a partition are placed.

use crate::{DataNode, DataPartition, MediaType, MetaNode, MetaPartition, PartitionKind};

/// A replica never moves to a node of another pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pool {
    /// The data nodes with disks of one medium.
    Data(MediaType),
    Meta,
}

impl Default for Pool {
    /// That of the data nodes of a cluster without media types.
    fn default() -> Self {
        Self::Data(MediaType::UNSPECIFIED)
    }
}

impl Pool {
    pub fn kind(self) -> PartitionKind {
        match self {
            Self::Data(_) => PartitionKind::Data,
            Self::Meta => PartitionKind::Meta,
        }
    }

    /// Meta nodes have none.
    pub fn media(self) -> MediaType {
        match self {
            Self::Data(media) => media,
            Self::Meta => MediaType::UNSPECIFIED,
        }
    }
}

/// A node or a partition.
pub trait InPool {
    /// `legacy` is the medium of the records from before media types.
    fn pool(&self, legacy: MediaType) -> Pool;
}

impl InPool for DataNode {
    fn pool(&self, legacy: MediaType) -> Pool {
        Pool::Data(self.media_type.or_legacy(legacy))
    }
}

impl InPool for DataPartition {
    fn pool(&self, legacy: MediaType) -> Pool {
        Pool::Data(self.media_type.or_legacy(legacy))
    }
}

impl InPool for MetaNode {
    fn pool(&self, _: MediaType) -> Pool {
        Pool::Meta
    }
}

impl InPool for MetaPartition {
    fn pool(&self, _: MediaType) -> Pool {
        Pool::Meta
    }
}

impl<T: InPool> InPool for std::sync::Arc<T> {
    fn pool(&self, legacy: MediaType) -> Pool {
        T::pool(self, legacy)
    }
}

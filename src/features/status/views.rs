//! The replies under `/status`. `ctl` reads them into the same types.

mod drains;
pub(super) mod events;
mod group;
mod nodes;
mod partitions;
mod summary;
mod top;
mod volumes;
mod work;
mod zones;

pub use nodes::{DiskRow, NodeDetails, NodeRow};
pub(crate) use partitions::{Order, Selection};
pub use partitions::{PartitionList, PartitionRow, ReplicaRow};
pub use summary::{Capacity, NodeCount, PartitionCount, Summary};
pub use volumes::VolumeRow;
pub(crate) use work::bytes_moved;
pub use work::{Work, WorkState};

pub use {
    events::Event,
    group::{GroupStatus, LastKnown, MasterRow},
    top::{Busy, Top},
    zones::{ClusterStatus, Pool, ZoneRow},
};

/// The words whose condition holds.
fn words<const N: usize>(all: [(bool, &'static str); N]) -> impl Iterator<Item = String> {
    all.into_iter().filter(|(holds, _)| *holds).map(|(_, word)| word.to_owned())
}

/// The first of them, or `otherwise`.
fn first_word<const N: usize>(all: [(bool, &'static str); N], otherwise: &str) -> String {
    words(all).next().unwrap_or_else(|| otherwise.to_owned())
}

//! What the state keeps for every key besides its record: index of the last write, and a hash.

use super::digest;
use crate::ids::{PartitionId, VolumeId};
use crate::model::Key;
use imbl::OrdMap;
use std::sync::Arc;

/// The stamp of one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    pub revision: u64,
    /// Hash of the key with the stored bytes.
    pub pair: u64,
}

impl Stamp {
    fn share(self) -> u64 {
        digest::share(self.pair, self.revision)
    }
}

/// The stamps of all keys. Partitions, of which there are many, are kept by number, the others by
/// their key's text.
#[derive(Clone, Debug, Default)]
pub(super) struct Stamps {
    data_partitions: OrdMap<(VolumeId, PartitionId), Stamp>,
    meta_partitions: OrdMap<(VolumeId, PartitionId), Stamp>,
    /// A change copies a node of the map, and shares its keys.
    others: OrdMap<Arc<[u8]>, Stamp>,
}

fn place(key: &[u8]) -> Option<Key> {
    let partition = key.starts_with(b"#dp#") || key.starts_with(b"#mp#");
    std::str::from_utf8(key).ok().filter(|_| partition).and_then(Key::parse)
}

impl Stamps {
    pub(super) fn get(&self, key: &[u8]) -> Option<Stamp> {
        match place(key) {
            Some(Key::DataPartition(volume, id)) => self.data_partitions.get(&(volume, id)),
            Some(Key::MetaPartition(volume, id)) => self.meta_partitions.get(&(volume, id)),
            _ => self.others.get(key),
        }
        .copied()
    }

    /// Sets the stamp of a key, or removes it (`None`). Returns by how much the digest changes.
    pub(super) fn set(&mut self, key: &[u8], stamp: Option<Stamp>) -> u64 {
        let was = match (place(key), stamp) {
            (Some(Key::DataPartition(volume, id)), Some(stamp)) => {
                self.data_partitions.insert((volume, id), stamp)
            }
            (Some(Key::DataPartition(volume, id)), None) => {
                self.data_partitions.remove(&(volume, id))
            }
            (Some(Key::MetaPartition(volume, id)), Some(stamp)) => {
                self.meta_partitions.insert((volume, id), stamp)
            }
            (Some(Key::MetaPartition(volume, id)), None) => {
                self.meta_partitions.remove(&(volume, id))
            }
            (_, Some(stamp)) => self.others.insert(key.into(), stamp),
            (_, None) => self.others.remove(key),
        };
        let share = |stamp: Option<Stamp>| stamp.map_or(0, Stamp::share);
        share(stamp).wrapping_sub(share(was))
    }

    /// Sets the revision of a key that has a stamp. Returns by how much the digest changes.
    pub(super) fn revise(&mut self, key: &[u8], revision: u64) -> Option<u64> {
        let stamp = match place(key) {
            Some(Key::DataPartition(volume, id)) => self.data_partitions.get_mut(&(volume, id)),
            Some(Key::MetaPartition(volume, id)) => self.meta_partitions.get_mut(&(volume, id)),
            _ => self.others.get_mut(key),
        }?;
        let was = std::mem::replace(stamp, Stamp { revision, ..*stamp });
        Some(stamp.share().wrapping_sub(was.share()))
    }

    /// The digest, from scratch.
    pub(super) fn digest(&self) -> u64 {
        let partitions = self.data_partitions.values().chain(self.meta_partitions.values());
        partitions.chain(self.others.values()).fold(0, |sum, stamp| sum.wrapping_add(stamp.share()))
    }
}

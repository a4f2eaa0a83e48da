//! From stored pairs to a state: at start, and when a snapshot is installed.

use super::apply::decode;
use super::index::Gathered;
use super::stamps::Stamp;
use super::tables::Any;
use super::{State, UnreadableValue, Writes, digest};
use crate::ids::Index;
use crate::model::{Counter, Key, key};

/// A state that cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// Without this value the store cannot be used safely.
    #[error("the value of {key} is damaged: {value:?}")]
    Damaged { key: String, value: String },
}

/// A stored pair with its record. Decoding needs no state, so another thread can do it.
pub struct DecodedPair {
    key: Vec<u8>,
    value: Vec<u8>,
    hash: u64,
    record: Result<Option<(Key, Any)>, String>,
}

impl From<(Vec<u8>, Vec<u8>)> for DecodedPair {
    fn from((key, value): (Vec<u8>, Vec<u8>)) -> Self {
        Self { record: decode(&key, &value), hash: digest::of_pair(&key, &value), key, value }
    }
}

/// Builds a state like [`State::load`], but faster, because nobody reads it before the end.
#[derive(Default)]
pub struct Loader {
    state: State,
    gathered: Gathered,
    /// An ID has come twice. The ordinary rules settle that, and they need the indexes.
    is_indexed: bool,
}

impl Loader {
    /// # Errors
    /// Those of [`State::from_pairs`].
    pub fn load(&mut self, pair: DecodedPair) -> Result<(), LoadError> {
        let (Ok(Some((_, Any::DataPartition(new)))), false) = (&pair.record, self.is_indexed)
        else {
            return self.state.load(pair);
        };
        let table = &mut self.state.contents.data_partitions;
        if let Some(first) = table.insert(new.partition_id, new.clone()) {
            table.insert(new.partition_id, first);
            std::mem::take(&mut self.gathered).fill(&mut self.state.indexes);
            self.is_indexed = true;
            return self.state.load(pair);
        }
        self.gathered.add(new.clone());
        self.state.stamp(&pair.key, Some(Stamp { revision: 0, pair: pair.hash }));
        Ok(())
    }

    pub fn finish(mut self) -> State {
        self.gathered.fill(&mut self.state.indexes);
        self.state
    }
}

impl State {
    /// Builds the state from stored pairs in the order of their keys. Unreadable records are kept
    /// in `unreadable`. Errors: the applied index, a counter or a revision does not parse.
    pub fn from_pairs(
        pairs: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<Self, LoadError> {
        let mut loader = Loader::default();
        pairs.into_iter().try_for_each(|pair| loader.load(pair.into()))?;
        Ok(loader.finish())
    }

    /// Adds pairs whose keys come after those loaded so far: a store is read piece by piece.
    /// Errors: those of [`State::from_pairs`].
    pub fn load_more(
        &mut self,
        pairs: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<(), LoadError> {
        pairs.into_iter().try_for_each(|pair| self.load(pair.into()))
    }

    /// The deletions of loaded revisions that belong to no record, once. v3.5.3 leaves the revision of
    /// a record that it deletes, and so does a disk that loses the record. No digest covers them.
    pub fn drop_stray_revisions(&mut self) -> Writes {
        Writes(
            std::mem::take(&mut self.stray_revisions).into_iter().map(|key| (key, None)).collect(),
        )
    }

    /// Adds one pair, as [`State::load_more`].
    pub fn load(&mut self, pair: DecodedPair) -> Result<(), LoadError> {
        let DecodedPair { key, value, hash, record } = pair;
        let text = std::str::from_utf8(&key).unwrap_or_default();
        if text == key::APPLIED {
            self.contents.applied = Index(number(text, &value)?);
            return Ok(());
        }
        if text == key::MEMBERSHIP {
            self.contents.membership = Some(value.into());
            return Ok(());
        }
        if text == key::SEAL {
            self.seal = Some(value);
            return Ok(());
        }
        if let Some(of) = text.strip_prefix(key::REVISION_PREFIX) {
            let revision = number(text, &value)?;
            // Revisions sort after their keys.
            match self.stamps.revise(of.as_bytes(), revision) {
                Some(change) => self.contents.digest = self.contents.digest.wrapping_add(change),
                None => self.stray_revisions.push(key),
            }
            return Ok(());
        }
        if Counter::with_key(text).is_some() {
            number(text, &value)?;
        }
        let stamp = Stamp { revision: 0, pair: hash };
        let value = value.into();
        if let Err(reason) = record.and_then(|record| self.put_decoded(&key, &value, record)) {
            self.contents.unreadable.insert(key.clone(), UnreadableValue { value, reason });
        }
        self.stamp(&key, Some(stamp));
        Ok(())
    }
}

fn number(key: &str, value: &[u8]) -> Result<u64, LoadError> {
    let text = String::from_utf8_lossy(value);
    text.parse().map_err(|_| LoadError::Damaged { key: key.to_owned(), value: text.into_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{PartitionId, VolumeId};
    use crate::model::{DataPartition, Record};
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_store_loads_at_once_as_it_does_pair_by_pair(
            drawn in vec((0..3u64, 0..40u64, vec("[abc]", 0..4), "a?"), 0..10),
        ) {
            let pairs = drawn.into_iter().map(|(volume, id, hosts, source)| DataPartition {
                vol_id: VolumeId(volume),
                partition_id: PartitionId(id),
                replica_num: 2,
                hosts: hosts.into(),
                decommission_src_addr: source.into(),
                ..DataPartition::default()
            });
            let pairs: Vec<_> = pairs.map(|it| (it.key().into_bytes(), it.encode())).collect();
            let (whole, mut single) = (State::from_pairs(pairs.clone())?, State::new());
            single.load_more(pairs)?;
            prop_assert_eq!(&whole.indexes, &single.indexes);
            prop_assert_eq!(&whole.data_partitions, &single.data_partitions);
            prop_assert!(whole.digest == single.digest && whole.unreadable.keys().eq(single.unreadable.keys()));
        }
    }

    #[test]
    fn only_a_revision_without_its_record_is_dropped_and_only_once() {
        let pairs = [("#a", "1"), ("applied", "9"), ("~rev##a", "5"), ("~rev##vol#33", "7")];
        let mut state = State::from_pairs(pairs.map(|(k, v)| (k.into(), v.into()))).unwrap();
        assert_eq!(state.drop_stray_revisions().0, [(b"~rev##vol#33".to_vec(), None)]);
        assert_eq!(state.drop_stray_revisions().0, []);
    }
}

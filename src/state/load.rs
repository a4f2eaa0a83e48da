//! From stored pairs to a state: at start, and when a snapshot is installed.

use super::apply::decode;
use super::stamps::Stamp;
use super::tables::Any;
use super::{digest, State, UnreadableValue, Writes};
use crate::ids::Index;
use crate::model::{key, Counter, Key};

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

impl State {
    /// Builds the state from stored pairs in the order of their keys. Unreadable records are kept
    /// in `unreadable`. Errors: the applied index, a counter or a revision does not parse.
    pub fn from_pairs(
        pairs: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<Self, LoadError> {
        let mut state = Self::new();
        state.load_more(pairs)?;
        Ok(state)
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

    #[test]
    fn only_a_revision_without_its_record_is_dropped_and_only_once() {
        let pairs = [("#a", "1"), ("applied", "9"), ("~rev##a", "5"), ("~rev##vol#33", "7")];
        let mut state = State::from_pairs(pairs.map(|(k, v)| (k.into(), v.into()))).unwrap();
        assert_eq!(state.drop_stray_revisions().0, [(b"~rev##vol#33".to_vec(), None)]);
        assert_eq!(state.drop_stray_revisions().0, []);
    }
}

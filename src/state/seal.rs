//! The seal of a store: the digest of all records, written with every batch. Records that are lost
//! or changed do not fit it when the store is read again.

use super::{State, digest};
use crate::model::key;

impl State {
    /// What is stored beside the records under [`key::SEAL`].
    pub fn seal(&self) -> String {
        let members = self.membership.as_deref().unwrap_or_default();
        let members = digest::of_pair(key::MEMBERSHIP.as_bytes(), members);
        self.seal_of(self.digest.wrapping_add(members))
    }

    fn seal_of(&self, digest: u64) -> String {
        format!("{}:{digest:016x}", self.applied.0)
    }

    /// Compares what was loaded with the seal that was stored beside it.
    ///
    /// # Errors
    /// They do not fit each other.
    pub fn check_seal(&self) -> Result<(), String> {
        let Some(stored) = self.seal.as_deref().map(String::from_utf8_lossy) else { return Ok(()) };
        // Format 1 has no seals, and a master of it has written to the store since.
        let outdated = stored
            .split_once(':')
            .and_then(|(index, _)| index.parse().ok())
            .is_some_and(|index: u64| index < self.applied.0);
        // The first seals were of the records alone.
        if outdated || stored == self.seal() || stored == self.seal_of(self.digest) {
            return Ok(());
        }
        Err(format!(
            "records are missing or differ from those written: their checksum is {}, but {stored} was stored",
            self.seal()
        ))
    }
}

/// The digest of a whole store, whose pairs come in the order of their keys.
pub fn digest_of_stored(pairs: &[(Vec<u8>, Vec<u8>)]) -> u64 {
    let mut revisions = pairs
        .iter()
        .filter_map(|(key, value)| {
            Some((key.strip_prefix(key::REVISION_PREFIX.as_bytes())?, value))
        })
        .peekable();
    let records =
        pairs.iter().filter(|(key, _)| key != key::APPLIED.as_bytes() && !key::is_note(key));
    records.fold(0, |sum: u64, (key, value)| {
        while revisions.next_if(|(of, _)| *of < key.as_slice()).is_some() {}
        let revision = revisions
            .next_if(|(of, _)| *of == key.as_slice())
            .and_then(|(_, text)| std::str::from_utf8(text).ok()?.parse().ok());
        sum.wrapping_add(digest::share(digest::of_pair(key, value), revision.unwrap_or(0)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut pairs = vec![
            ("#a", "1"),
            ("#b", "2"),
            ("#c", "3"),
            ("applied", "9"),
            ("~new#2", "4"),
            ("~raft#membership", "m"),
            ("~rev##a", "5"),
            ("~rev##c", "9"),
            ("~rev#~new#2", "7"),
        ];
        let seal = State::from_pairs(owned(&pairs)).unwrap().seal();
        pairs.push((key::SEAL, &seal));
        owned(&pairs)
    }

    fn owned(pairs: &[(&str, &str)]) -> Vec<(Vec<u8>, Vec<u8>)> {
        pairs
            .iter()
            .map(|(key, value)| (key.as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect()
    }

    #[test]
    fn a_store_without_one_of_its_records_does_not_fit_its_seal() {
        let whole = stored();
        let state = State::from_pairs(whole.clone()).unwrap();
        assert_eq!(state.check_seal(), Ok(()));
        assert_eq!(digest_of_stored(&whole), state.digest);
        for (at, (key, _)) in whole.iter().enumerate() {
            let text = std::str::from_utf8(key).unwrap();
            let mut less = whole.clone();
            less.remove(at);
            let fits = State::from_pairs(less).unwrap().check_seal().is_ok();
            assert_eq!(fits, text == key::SEAL, "without {text}");
        }
    }

    #[test]
    fn a_seal_of_the_records_alone_is_good() {
        let mut pairs = stored();
        let state = State::from_pairs(pairs.clone()).unwrap();
        pairs.last_mut().unwrap().1 = state.seal_of(state.digest).into_bytes();
        assert_eq!(State::from_pairs(pairs).unwrap().check_seal(), Ok(()));
    }

    #[test]
    fn a_release_without_seals_may_have_gone_on_with_the_store() {
        let mut pairs = stored();
        pairs[0].1 = b"changed".to_vec();
        pairs[3].1 = b"10".to_vec();
        assert_eq!(State::from_pairs(pairs).unwrap().check_seal(), Ok(()));
    }
}

//! Applies commands: all of a command or nothing of it, and the same on every master.

use super::command::Command;
use super::stamps::Stamp;
use super::tables::Any;
use super::writes::Writes;
use super::{State, digest, settings};
use crate::ids::Index;
use crate::model::{Counter, CounterValue, Key, Record, key};
use crate::mutants::mutant;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Everything was written.
    Done,
    /// Nothing was written: this key has changed since it was read.
    Conflict { key: String },
    /// Nothing was written: the command is invalid at this key, a mistake of its proposer.
    Invalid { key: String, reason: String },
}

impl State {
    /// Applies the entry at `index`. The writes, the index among them, must be stored in one batch.
    pub fn apply(&mut self, index: Index, command: &Command) -> (Outcome, Writes) {
        let before = self.clone();
        self.attempt(index, command).unwrap_or_else(|invalid| {
            *self = before;
            (invalid, self.skip(index))
        })
    }

    /// Applies the entry at `index` in the form of the log. Bytes that are no command are an
    /// invalid one.
    pub fn apply_bytes(&mut self, index: Index, bytes: &[u8]) -> (Outcome, Writes) {
        match Command::from_bytes(bytes) {
            Ok(command) => self.apply(index, &command),
            Err(error) => (
                Outcome::Invalid { key: String::new(), reason: error.to_string() },
                self.skip(index),
            ),
        }
    }

    /// The same for several entries. The parts of tables that they change are copied once for all.
    pub fn apply_all(&mut self, entries: &[(Index, Bytes)]) -> Vec<(Outcome, Writes)> {
        match self.clone().after(entries) {
            Some((next, applied)) => {
                *self = next;
                applied
            }
            None => entries.iter().map(|(index, bytes)| self.apply_bytes(*index, bytes)).collect(),
        }
    }

    /// The state after these entries, with what each did. `None`: one of them is invalid.
    pub fn after(mut self, entries: &[(Index, Bytes)]) -> Option<(Self, Vec<(Outcome, Writes)>)> {
        let apply = |(index, bytes): &(Index, Bytes)| {
            self.attempt(*index, &Command::from_bytes(bytes).ok()?).ok()
        };
        let applied = entries.iter().map(apply).collect::<Option<_>>()?;
        Some((self, applied))
    }

    /// The state if the last entry had also held `command`. `None`: it conflicts or is invalid.
    pub fn amended(mut self, command: &Command) -> Option<Self> {
        let index = self.contents.applied;
        self.contents.applied = Index(index.0.checked_sub(1)?);
        matches!(self.attempt(index, command), Ok((Outcome::Done, _))).then_some(self)
    }

    /// Counts the entry at `index`, which is no command, as applied.
    pub fn skip(&mut self, index: Index) -> Writes {
        let mut writes = Writes::default();
        self.pass(index, &mut writes);
        writes
    }

    /// Notes raft's members, and adds them to the writes of the entry that brought them.
    pub fn set_membership(&mut self, membership: Bytes, writes: &mut Writes) {
        writes.put(key::MEMBERSHIP, membership.to_vec());
        self.contents.membership = Some(membership);
    }

    fn pass(&mut self, index: Index, writes: &mut Writes) {
        assert!(
            index > self.contents.applied,
            "entry {index} applied after {}",
            self.contents.applied
        );
        self.contents.applied = index;
        writes.put(key::APPLIED, index.to_string());
    }

    /// Fails for an invalid command, and leaves it half applied then.
    fn attempt(&mut self, index: Index, command: &Command) -> Result<(Outcome, Writes), Outcome> {
        for expect in &command.expects {
            if self.revision(&expect.key).map(|revision| revision.0) != expect.revision
                && !mutant!("expectations ignored")
            {
                return Ok((Outcome::Conflict { key: expect.key.clone() }, self.skip(index)));
            }
        }
        let mut writes = Writes::default();
        let mut seen = BTreeSet::new();
        // Deletes first: a node may change its id or address in one command.
        let (deletes, puts): (Vec<_>, Vec<_>) =
            command.ops.iter().partition(|op| op.value.is_none());
        for op in deletes.into_iter().chain(puts) {
            let invalid = |reason: String| Outcome::Invalid { key: op.key.clone(), reason };
            if !seen.insert(&op.key) {
                return Err(invalid("written twice".into()));
            }
            writable(&op.key).map_err(invalid)?;
            match &op.value {
                Some(value) => self.put(&op.key, value, index).map_err(invalid)?,
                None => self.delete(op.key.as_bytes()),
            }
            store(&mut writes, &op.key, op.value.as_deref(), index);
        }
        for raise in &command.raises {
            let Some(counter) = Counter::with_key(&raise.key) else {
                return Err(Outcome::Invalid {
                    key: raise.key.clone(),
                    reason: "not a counter".into(),
                });
            };
            if raise.to > self.counter(counter) {
                let value = CounterValue { counter, last: raise.to }.encode();
                let invalid = |reason: String| Outcome::Invalid { key: raise.key.clone(), reason };
                self.put(&raise.key, &value.clone().into(), index).map_err(invalid)?;
                if !mutant!("id counter not persisted") {
                    store(&mut writes, &raise.key, Some(&value), index);
                }
            }
        }
        self.retry_unreadable();
        self.pass(index, &mut writes);
        Ok((Outcome::Done, writes))
    }

    fn put(&mut self, key: &str, value: &Bytes, index: Index) -> Result<(), String> {
        self.put_record(key.as_bytes(), value)?;
        self.stamp(
            key.as_bytes(),
            Some(Stamp { revision: index.0, pair: digest::of_pair(key.as_bytes(), value) }),
        );
        Ok(())
    }

    /// Puts a pair into its table, or among the raw ones if its kind is unknown.
    pub(super) fn put_record(&mut self, key: &[u8], value: &Bytes) -> Result<(), String> {
        self.put_decoded(key, value, decode(key, value)?)
    }

    /// The same with what [`decode`] has made of the pair.
    pub(super) fn put_decoded(
        &mut self,
        key: &[u8],
        value: &Bytes,
        record: Option<(Key, Any)>,
    ) -> Result<(), String> {
        let Some((place, record)) = record else {
            self.contents.raw.insert(key.to_vec(), value.clone());
            return Ok(());
        };
        if let Some(other) = Any::in_place_of(&self.contents, &place)
            .map(|other| other.place())
            .filter(|other| *other != place)
        {
            return Err(format!("the ID belongs to {other}"));
        }
        let old = record.clone().insert(&mut self.contents, &place);
        self.indexes.change(old.as_ref(), Some(&record));
        self.contents.unreadable.remove(key);
        self.derive_cluster(&place);
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) {
        self.contents.raw.remove(key);
        self.contents.unreadable.remove(key);
        if let Some(place) = std::str::from_utf8(key).ok().and_then(Key::parse) {
            let there = Any::in_place_of(&self.contents, &place)
                .is_some_and(|record| record.place() == place);
            if there {
                let old = Any::remove(&mut self.contents, &place);
                if !mutant!("deleted record stays in the indexes") {
                    self.indexes.change(old.as_ref(), None);
                }
                self.derive_cluster(&place);
            }
        }
        self.stamp(key, None);
    }

    pub(super) fn stamp(&mut self, key: &[u8], stamp: Option<Stamp>) {
        self.contents.digest = self.contents.digest.wrapping_add(self.stamps.set(key, stamp));
    }

    /// Reads unreadable pairs again, as a restart would: the id of one may be free now.
    fn retry_unreadable(&mut self) {
        let pairs: Vec<_> = self
            .contents
            .unreadable
            .iter()
            .map(|(key, unreadable)| (key.clone(), unreadable.value.clone()))
            .collect();
        for (key, value) in pairs {
            // A pair that is still unreadable stays as it is.
            let _ = self.put_record(&key, &value);
        }
    }

    fn derive_cluster(&mut self, changed: &Key) {
        if let Key::Cluster(_) = changed {
            self.contents.cluster = self.contents.clusters.values().next().cloned();
            self.contents.settings = Arc::new(settings(self.contents.cluster.as_deref()));
        }
    }
}

/// The record in a pair. `None`: its kind is unknown.
pub(super) fn decode(key: &[u8], value: &[u8]) -> Result<Option<(Key, Any)>, String> {
    let Some(place) = std::str::from_utf8(key).ok().and_then(Key::parse) else { return Ok(None) };
    let record = Any::decode(&place, value).map_err(|error| error.to_string())?;
    Ok(Some((place, record)))
}

/// Refuses keys that no command may write: those kept by apply itself, and counters.
fn writable(key: &str) -> Result<(), String> {
    if key.is_empty() || key == key::APPLIED || key::is_note(key.as_bytes()) {
        Err("not a record key".into())
    } else if Counter::with_key(key).is_some() {
        Err("a counter can only be raised, not written".into())
    } else {
        Ok(())
    }
}

fn store(writes: &mut Writes, key: &str, value: Option<&[u8]>, index: Index) {
    match value {
        Some(value) => {
            writes.put(key, value);
            if !mutant!("revision not stored") {
                writes.put(key::revision_key(key), index.to_string());
            }
        }
        None => {
            if !mutant!("deleted record stays in the store") {
                writes.delete(key);
            }
            writes.delete(key::revision_key(key));
        }
    }
}

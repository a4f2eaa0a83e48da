//! The replicated state on this master: what raft applies, and what readers see.
//!
//! One owner: the raft task calls [`Machine`], which changes its own `State`, writes the change
//! with its index in one batch and then publishes a consistent copy (O(1), the tables are
//! persistent maps). Readers take a copy from [`Published`] and never wait for it.

use crate::env::storage::{Pair, each_piece, piece_after};
use crate::env::{Batch, BoxFuture, Durability, Op, Store, StoreError, Tasks};
use crate::ids::{Index, Term};
use crate::limits::work;
use crate::model::key;
use crate::mutants::mutant;
use crate::raft::{Entry, Membership, Payload, StateMachine};
use crate::state::{DecodedPair, LoadError, Loader, Outcome, State, Writes, digest_of_stored};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The newest applied state, for any reader.
#[derive(Clone, Default)]
pub struct Published {
    state: Arc<RwLock<Arc<State>>>,
    installing: Arc<AtomicBool>,
}

impl Published {
    /// The state as of the last applied entry. Later changes do not show in it.
    pub fn get(&self) -> Arc<State> {
        self.state.read().clone()
    }

    fn set(&self, state: State) {
        // The old one is freed without the lock.
        let _old = std::mem::replace(&mut *self.state.write(), Arc::new(state));
    }

    /// A snapshot is replacing the state right now.
    pub fn is_installing(&self) -> bool {
        self.installing.load(Ordering::Relaxed)
    }
}

/// Why the state cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum MachineError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    State(#[from] LoadError),
    /// `cfs-master import` was stopped half-way.
    #[error(
        "it holds an incomplete import from {from}. Empty storeDir and walDir, then run the import again"
    )]
    HalfImported { from: String },
}

/// The state machine that raft drives.
pub struct Machine {
    store: Arc<dyn Store>,
    state: State,
    published: Published,
    damage: Option<String>,
}

impl Machine {
    /// Loads all records from the state store.
    ///
    /// # Errors
    /// The store cannot be read, an import into it has not finished, or its applied index or a
    /// counter is damaged.
    pub fn load(store: Arc<dyn Store>) -> Result<(Self, Published), MachineError> {
        Self::load_with(store, |store, loader| {
            each_piece(store, |pairs| {
                Ok(pairs.into_iter().try_for_each(|it| loader.load(it.into()))?)
            })
        })
    }

    /// The same on two threads: one reads and decodes a piece while the other indexes the last.
    pub(crate) fn load_in_parallel(
        store: Arc<dyn Store>,
        tasks: &dyn Tasks,
    ) -> Result<(Self, Published), MachineError> {
        Self::load_with(store, |store, loader| {
            let (mut piece, mut last) = (Vec::new(), None::<Vec<u8>>);
            loop {
                let (mut next, mut loaded) = (Ok(Vec::new()), Ok(()));
                // Always on this thread: records share their addresses only within one.
                let decode = || {
                    next = piece_after(store, last.as_deref()).map(|pairs| {
                        last = pairs.last().map(|(key, _)| key.clone());
                        pairs.into_iter().map(DecodedPair::from).collect()
                    });
                };
                let index = || loaded = piece.into_iter().try_for_each(|pair| loader.load(pair));
                tasks.in_parallel(Box::new(decode), Box::new(index));
                loaded?;
                piece = next?;
                if piece.is_empty() {
                    return Ok(());
                }
            }
        })
    }

    fn load_with(
        store: Arc<dyn Store>,
        read: impl FnOnce(&dyn Store, &mut Loader) -> Result<(), MachineError>,
    ) -> Result<(Self, Published), MachineError> {
        if let Some(from) = store.get(key::IMPORTING.as_bytes())? {
            return Err(MachineError::HalfImported {
                from: String::from_utf8_lossy(&from).into_owned(),
            });
        }
        let mut loader = Loader::default();
        read(&*store, &mut loader)?;
        let state = loader.finish();
        for (key, bad) in &state.unreadable {
            tracing::error!(key = %String::from_utf8_lossy(key), reason = bad.reason, "cannot decode a stored record: it is kept but ignored");
        }
        let published = Published::default();
        published.set(state.clone());
        let damage = state.check_seal().err().filter(|_| !mutant!("a damaged store is trusted"));
        let damage = damage.map(|why| format!("storeDir is damaged: {why}"));
        // A snapshot replaces a damaged store, with its records.
        if let (Some((key, value)), None) = (state.unreadable_safeguard(), &damage) {
            return Err(LoadError::Damaged { key, value }.into());
        }
        Ok((Self { store, state, published: published.clone(), damage }, published))
    }
}

impl StateMachine for Machine {
    type Outcome = Outcome;

    fn applied(&self) -> Index {
        self.state.applied
    }

    fn last_term(&self) -> Term {
        self.state.last_term()
    }

    fn membership(&self) -> Option<Membership> {
        self.state.membership.as_deref().and_then(|bytes| Membership::decode(bytes).ok())
    }

    fn apply<'a>(
        &'a mut self,
        entries: Vec<Entry>,
        membership: &'a Membership,
    ) -> BoxFuture<'a, Result<Vec<Outcome>, StoreError>> {
        Box::pin(async move {
            // Of the writes to one key, such as the applied index, the store gets the last.
            let mut newest = BTreeMap::from_iter(self.state.drop_stray_revisions().0);
            if !newest.is_empty() {
                tracing::warn!(
                    count = newest.len(),
                    "deleting stored revisions of records that no longer exist: if no v3.5.3 master has used this store, check the disk"
                );
            }
            let last = entries.last().map_or(self.state.applied, |entry| entry.index);
            let commands = entries.into_iter().filter_map(|entry| match entry.payload {
                Payload::Command(bytes) => Some((entry.index, bytes)),
                Payload::Empty | Payload::Membership => None,
            });
            let mut outcomes = Vec::new();
            for (outcome, writes) in self.state.apply_all(&commands.collect::<Vec<_>>()) {
                outcomes.push(outcome);
                newest.extend(writes.0);
            }
            let mut writes =
                if self.state.applied < last { self.state.skip(last) } else { Writes::default() };
            self.state.set_membership(membership.encode().into(), &mut writes);
            // A damaged state stays damaged until a snapshot replaces it.
            writes.put(
                key::SEAL,
                if self.damage.is_none() { self.state.seal() } else { "damaged".into() },
            );
            newest.extend(writes.0);
            let mut batch = Batch { ops: newest.into_iter().map(to_op).collect() };
            if mutant!("applied index in another batch") {
                let is_index =
                    |op: &Op| matches!(op, Op::Put { key, .. } if key == key::APPLIED.as_bytes());
                let (index, data) = batch.ops.drain(..).partition(is_index);
                self.store.write(Batch { ops: index }, Durability::Buffered).await?;
                batch.ops = data;
            }
            self.store.write(batch, Durability::Buffered).await?;
            self.published.set(self.state.clone());
            Ok(outcomes)
        })
    }

    fn snapshot(&self) -> BoxFuture<'_, Result<Vec<Pair>, StoreError>> {
        self.snapshot_beside().expect("the store has views")
    }

    fn snapshot_beside(&self) -> Option<BoxFuture<'static, Result<Vec<Pair>, StoreError>>> {
        let (view, digest) = (self.store.view(), self.state.digest);
        Some(Box::pin(async move {
            let mut all = Vec::new();
            each_piece(&*view, |mut pairs| {
                pairs.iter().for_each(|_| work::touch());
                all.append(&mut pairs);
                Ok::<(), StoreError>(())
            })?;
            if digest_of_stored(&all) != digest {
                return Err(StoreError {
                    path: "storeDir".into(),
                    reason: "the data read back differs from the data written".into(),
                });
            }
            if mutant!("snapshot without its last pair") {
                // The seal goes too: it would show the loss.
                all.truncate(all.len() - 2);
            }
            Ok(all)
        }))
    }

    fn install(&mut self, pairs: Vec<Pair>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            self.published.installing.store(true, Ordering::Relaxed);
            // Check it first: an invalid snapshot must not replace the state.
            let damaged =
                |e: LoadError| StoreError { path: "snapshot".into(), reason: e.to_string() };
            let state = State::from_pairs(pairs.iter().cloned()).map_err(damaged)?;
            state.check_seal().map_err(|reason| StoreError { path: "snapshot".into(), reason })?;
            if mutant!("store cleared before a snapshot is complete") {
                self.store.install(Vec::new()).await?;
            }
            self.store.install(pairs).await?;
            self.damage = None;
            self.state = state.clone();
            self.published.set(state);
            self.published.installing.store(false, Ordering::Relaxed);
            Ok(())
        })
    }

    fn sync(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.write(Batch::default(), Durability::Synced)
    }

    fn digest(&self) -> Option<u64> {
        Some(self.state.digest)
    }

    fn damage(&self) -> Option<String> {
        self.damage.clone()
    }
}

fn to_op((key, value): (Vec<u8>, Option<Vec<u8>>)) -> Op {
    match value {
        Some(value) => Op::Put { key, value },
        None => Op::Delete { key },
    }
}

#[cfg(all(test, feature = "production"))]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use crate::model::{Record, User};

    #[tokio::test]
    async fn two_threads_load_the_same_state_as_one_and_refuse_the_same_damage() {
        let (env, dir) = (production(), tempfile::tempdir().unwrap());
        let store = env.storage.open(dir.path()).await.unwrap();
        let mut batch = Batch::default();
        for n in 1..=5_000 {
            let user = User { user_id: format!("u{n}"), ..User::default() };
            batch.put(user.key(), user.encode());
            batch.put(key::revision_key(&user.key()), n.to_string());
        }
        batch.put("#vol#1", "{");
        batch.put("#unknown", "kept");
        store.write(batch, Durability::Buffered).await.unwrap();
        let load = || Machine::load_in_parallel(store.clone(), &*env.tasks).map(|it| it.0.state);
        let state = load().unwrap();
        assert_eq!((state.users.len(), state.unreadable.len(), state.raw.len()), (5_000, 1, 1));
        assert!(*state == *Machine::load(store.clone()).unwrap().0.state);

        let mut in_last_piece = Batch::default();
        in_last_piece.put(key::revision_key("#vol#1"), "x");
        store.write(in_last_piece, Durability::Buffered).await.unwrap();
        assert!(load().is_err_and(|why| why.to_string().contains("#vol#1")));
    }
}

//! The snapshot for peers: made when the library wants one, kept a little longer than it is sent.

use crate::env::storage::Pair;
use crate::env::{Env, Mono};
use crate::ids::MasterId;
use crate::limits;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Default)]
pub struct Outgoing {
    /// The state machine was asked for a snapshot.
    pub asked: bool,
    current: Option<Current>,
    /// Peers that are being sent this one or an earlier one.
    sending: BTreeSet<MasterId>,
    /// Peers to which sending could not begin. The library is told after its current `Ready`.
    pub failed: Vec<MasterId>,
}

struct Current {
    index: u64,
    pairs: Arc<Vec<Pair>>,
    idle_since: Option<Mono>,
}

/// Frees millions of pairs on another thread than raft's. False: there are none.
fn free(env: &Env, old: Option<Current>) -> bool {
    old.map(|old| env.tasks.spawn_apart("old snapshot", Box::pin(async move { drop(old) })))
        .is_some()
}

impl Outgoing {
    /// Keeps a new snapshot as of `index`.
    pub fn set(&mut self, env: &Env, index: u64, pairs: Vec<Pair>) {
        let new = Current { index, pairs: Arc::new(pairs), idle_since: Some(env.now()) };
        free(env, self.current.replace(new));
    }

    /// The contents to send to a peer, if they are those of `index`.
    pub fn begin(&mut self, to: MasterId, index: u64) -> Option<Arc<Vec<Pair>>> {
        let current = self.current.as_mut().filter(|current| current.index == index)?;
        current.idle_since = None;
        self.sending.insert(to);
        Some(current.pairs.clone())
    }

    /// The sending to a peer has ended, successfully or not.
    pub fn end(&mut self, to: MasterId, now: Mono) {
        self.sending.remove(&to);
        if let Some(current) = self.current.as_mut().filter(|_| self.sending.is_empty()) {
            current.idle_since = Some(now);
        }
    }

    /// Drops a snapshot that has not been sent for a while; true if it did.
    pub fn expire(&mut self, env: &Env) -> bool {
        let now = env.now();
        let idle = |current: &mut Current| {
            current.idle_since.is_some_and(|since| now.since(since) >= limits::SNAPSHOT_KEPT_FOR)
        };
        free(env, self.current.take_if(idle))
    }

    /// Index of the current snapshot. Its receivers need the log from there on.
    pub fn in_use(&self) -> Option<u64> {
        self.current.as_ref().map(|current| current.index)
    }
}

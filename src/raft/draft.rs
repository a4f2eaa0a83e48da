//! A proposed command, which may grow until it is appended, and the outcome that its callers share.

use super::ProposeError;
use crate::env::{Env, Mono};
use crate::ids::Index;
use bytes::Bytes;
use futures::future::{FutureExt, Shared};
use tokio::sync::oneshot;

/// A command on its way to the log.
pub enum Draft {
    Final(Bytes),
    /// `bytes` is its size so far.
    /// The driver calls `close` when it appends the entry, and never if it refuses it before.
    Open {
        bytes: usize,
        close: Box<dyn FnOnce() -> Bytes + Send>,
    },
}

impl Draft {
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Final(bytes) => bytes.len(),
            Self::Open { bytes, .. } => *bytes,
        }
    }

    /// The command as it stands in the log.
    pub fn close(self) -> Bytes {
        match self {
            Self::Final(bytes) => bytes,
            Self::Open { close, .. } => close(),
        }
    }
}

type Decided<O> = Result<(Index, O), ProposeError>;

/// A proposal in flight. All clones get the same outcome.
#[derive(Clone)]
pub struct Proposed<O>(Shared<oneshot::Receiver<Decided<O>>>);

impl<O: Clone> Proposed<O> {
    pub(super) fn new(outcome: oneshot::Receiver<Decided<O>>) -> Self {
        Self(outcome.shared())
    }

    /// Its index and outcome, once it is applied here.
    ///
    /// # Errors
    /// As [`Raft::propose`](super::Raft::propose).
    pub async fn outcome(self, env: &Env, deadline: Mono) -> Decided<O> {
        match env.until(deadline, self.0).await {
            Ok(Ok(outcome)) => outcome,
            // The driver ended, or did not get to it in time.
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        }
    }
}

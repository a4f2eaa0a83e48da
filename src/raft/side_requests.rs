//! Requests between masters beside the log: which version a master supports, and work that the
//! leader hands to others. Raft does not look into that work.

use super::connection::{dial, read_frame, write_frame};
use super::frame::Frame;
use super::message::Claim;
use super::{Raft, hello};
use crate::env::{BoxFuture, Mono};
use bytes::Bytes;
use std::io;
use std::sync::{Arc, OnceLock};

/// Does an errand and returns the answer; `None` closes the connection instead.
pub type Runner = Box<dyn Fn(Bytes) -> BoxFuture<'static, Option<Bytes>> + Send + Sync>;

pub(super) type Errands = Arc<OnceLock<Runner>>;

impl<O: Clone + Send + Sync + 'static> Raft<O> {
    /// Lets `runner` do the errands of other masters. Only the first call counts.
    pub fn run_errands(&self, runner: Runner) {
        let _ = self.shared.errands.set(runner);
    }

    /// Sends an errand to the master with this HTTP address, and returns its answer.
    ///
    /// # Errors
    /// It cannot be reached, declines, or has not answered by `deadline`.
    pub async fn send_errand(
        &self,
        addr: &str,
        errand: Bytes,
        deadline: Mono,
    ) -> io::Result<Bytes> {
        let env = &self.shared.env;
        let mut stream = dial(env, addr, self.shared.replica_port).await?;
        // An errand has no place for the sender's secret.
        let hello = self.shared.identity.hello(Some(Claim::default()));
        write_frame(env, &mut stream, &Frame::Hello(hello)).await?;
        read_frame(env, &mut stream, deadline).await?;
        write_frame(env, &mut stream, &Frame::Errand(errand)).await?;
        match read_frame(env, &mut stream, deadline).await? {
            Frame::Errand(answer) => Ok(answer),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    /// The highest version of the group that the master with this HTTP address supports; `None`: its
    /// program is older than versions are.
    ///
    /// # Errors
    /// It does not answer.
    pub async fn version_of(&self, addr: &str) -> io::Result<Option<u32>> {
        let shared = &self.shared;
        Ok(hello::ask(&shared.env, &shared.identity, addr, shared.replica_port).await?.version)
    }

    /// While this master leads, a new member gets no vote unless it supports this version of the group.
    pub fn require_version(&self, version: u32) {
        self.shared.identity.version_needed.store(version, std::sync::atomic::Ordering::Relaxed);
    }
}

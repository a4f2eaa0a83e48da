//! Masters ask each other for their identity, because a master whose disk lost votes or entries
//! must stay out of the group.

use super::connection::{dial, read_frame, write_frame};
use super::frame::Frame;
use super::message::{Hello, HelloReply, Standing};
use super::{Membership, Options};
use crate::env::Env;
use crate::ids::MasterId;
use crate::limits;
use parking_lot::Mutex;
use std::io;

/// What this master tells others of its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Own {
    /// It has never taken part in a group; its state was applied up to here (an imported store).
    Fresh { applied: u64 },
    /// It was in a group once, or is about to join one, and holds nothing of it.
    Waiting,
    /// It is, or was, in a group with these members.
    Member(Membership),
}

/// This master as others see it.
pub struct Identity {
    pub id: MasterId,
    pub incarnation: u64,
    /// HTTP address.
    pub addr: String,
    pub peers: Vec<String>,
    pub own: Mutex<Own>,
}

impl Identity {
    pub fn new(options: &Options, incarnation: u64, own: Own) -> Self {
        let peers = options.peers.iter().map(|(id, addr)| format!("{id}:{addr}")).collect();
        Self {
            id: options.id,
            incarnation,
            addr: options.peers[&options.id].clone(),
            peers,
            own: Mutex::new(own),
        }
    }

    /// Changes what this master tells others.
    pub fn set(&self, own: Own) {
        *self.own.lock() = own;
    }

    fn group(&self) -> Option<u64> {
        match &*self.own.lock() {
            Own::Member(membership) => Some(membership.group),
            Own::Fresh { .. } | Own::Waiting => None,
        }
    }

    fn hello(&self) -> Hello {
        Hello {
            from: self.id.0,
            incarnation: self.incarnation,
            addr: self.addr.clone(),
            peers: self.peers.clone(),
            group: self.group(),
        }
    }

    /// The answer to another master's question.
    pub fn answer(&self, hello: &Hello) -> HelloReply {
        let own = self.own.lock();
        let (standing, applied, group) = match &*own {
            Own::Fresh { applied } => (Standing::Fresh, *applied, None),
            Own::Waiting => (Standing::Waiting, 0, None),
            Own::Member(membership) => (standing_of(membership, hello), 0, Some(membership.group)),
        };
        let same_peers = hello.peers == self.peers;
        HelloReply {
            id: self.id.0,
            incarnation: self.incarnation,
            same_peers,
            standing: standing as i32,
            applied,
            group,
            version: Some(limits::GROUP_VERSION),
        }
    }
}

fn standing_of(membership: &Membership, hello: &Hello) -> Standing {
    match membership.members.get(&MasterId(hello.from)).map(|member| member.incarnation) {
        None => Standing::Stranger,
        Some(None) => Standing::Unbound,
        Some(Some(incarnation)) if incarnation == hello.incarnation => Standing::Known,
        Some(Some(_)) => Standing::OtherDisk,
    }
}

/// Asks the master at an HTTP address for its identity.
///
/// # Errors
/// It cannot be reached or does not answer within [`limits::HELLO_TIMEOUT`].
pub async fn ask(
    env: &Env,
    identity: &Identity,
    addr: &str,
    replica_port: u16,
) -> io::Result<HelloReply> {
    let deadline = env.now() + limits::HELLO_TIMEOUT;
    let exchange = async {
        let mut stream = dial(env, addr, replica_port).await?;
        write_frame(env, &mut stream, &Frame::Hello(identity.hello())).await?;
        match read_frame(env, &mut stream, deadline).await? {
            Frame::HelloReply(reply) => Ok(reply),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    };
    env.until(deadline, exchange).await?
}

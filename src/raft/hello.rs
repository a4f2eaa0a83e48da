//! Masters ask each other for their identity, because a master whose disk lost votes or entries
//! must stay out of the group.

use super::connection::{dial, read_frame, write_frame};
use super::frame::Frame;
use super::message::{Claim, Hello, HelloReply, Standing};
use super::outsiders::Outsiders;
use super::{Membership, Options};
use crate::env::Env;
use crate::ids::MasterId;
use crate::limits;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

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
    /// The secret of this process (see `trust`).
    pub token: u64,
    pub cluster: String,
    /// It has started with an empty disk, beside a group that did not know that disk.
    pub is_outside: AtomicBool,
    pub outsiders: Outsiders,
    /// Raised before any message of the term is sent; 0 until the driver runs.
    pub term: AtomicU64,
    /// The group version that a new member must support.
    pub version_needed: AtomicU32,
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
            token: 0,
            cluster: String::new(),
            is_outside: AtomicBool::new(false),
            outsiders: Outsiders::default(),
            term: AtomicU64::new(0),
            version_needed: AtomicU32::new(cfs_master_base::version::supported()),
        }
    }

    /// The master that has sent this reply can read what the group stores.
    pub(super) fn accepts_version(&self, reply: &HelloReply) -> bool {
        reply.version.unwrap_or_default() >= self.version_needed.load(Ordering::Relaxed)
    }

    /// Changes what this master tells others.
    pub fn set(&self, own: Own) {
        *self.own.lock() = own;
    }

    /// The group that its disk belongs to.
    pub fn group(&self) -> Option<u64> {
        match &*self.own.lock() {
            Own::Member(membership) => Some(membership.group),
            Own::Fresh { .. } | Own::Waiting => None,
        }
    }

    /// HTTP addresses of the members; of the configured masters while it is in no group.
    pub fn members(&self) -> BTreeMap<MasterId, String> {
        if let Own::Member(membership) = &*self.own.lock() {
            return membership.members.iter().map(|(id, it)| (*id, it.addr.clone())).collect();
        }
        self.configured()
    }

    /// HTTP addresses of the masters in its configuration.
    pub fn configured(&self) -> BTreeMap<MasterId, String> {
        let peers = self.peers.iter().filter_map(|peer| peer.split_once(':'));
        peers.filter_map(|(id, addr)| Some((MasterId(id.parse().ok()?), addr.to_owned()))).collect()
    }

    pub fn hello(&self, about: Option<Claim>) -> Hello {
        Hello {
            from: self.id.0,
            incarnation: self.incarnation,
            addr: self.addr.clone(),
            peers: self.peers.clone(),
            group: self.group(),
            token: self.token,
            about,
            round: 0,
        }
    }

    /// The answer to another master's question.
    pub fn answer(&self, hello: &Hello) -> HelloReply {
        // A round of reads asks only for the term.
        let about = hello.about.filter(|_| hello.round == 0);
        let member_addr = about.and_then(|claim| self.members().remove(&MasterId(claim.id)));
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
            version: Some(cfs_master_base::version::supported()),
            confirms: hello.about == Some(Claim { id: self.id.0, token: self.token }),
            member_addr: member_addr.unwrap_or_default(),
            cluster: self.cluster.clone(),
            round: hello.round,
            term: self.term.load(Ordering::SeqCst),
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
    ask_about(env, identity, addr, replica_port, None).await
}

/// The same, or with a claim what it knows of that.
pub async fn ask_about(
    env: &Env,
    identity: &Identity,
    addr: &str,
    replica_port: u16,
    about: Option<Claim>,
) -> io::Result<HelloReply> {
    let deadline = env.now() + limits::HELLO_TIMEOUT;
    let exchange = async {
        let mut stream = dial(env, addr, replica_port).await?;
        write_frame(env, &mut stream, &Frame::Hello(identity.hello(about))).await?;
        match read_frame(env, &mut stream, deadline).await? {
            Frame::HelloReply(reply) => Ok(reply),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    };
    env.until(deadline, exchange).await?
}

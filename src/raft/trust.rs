//! Whether a connection to the replica port comes from a master.
//!
//! Each process draws a secret and sends it with its frames. The receiver calls the member back at its
//! recorded address, and asks whether that secret is its own. No key has to be handed out first, so a
//! master that is new or far behind is never locked out. It does not stop a party that can read or
//! redirect the traffic between masters: TLS does.

use super::hello::{Identity, ask_about};
use super::message::Claim;
use crate::env::Env;
use crate::ids::MasterId;
use futures::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Who may talk to this master's raft.
#[derive(Clone)]
pub struct Access {
    /// Masters of another cluster name found no group with this one. Empty: any name.
    pub cluster: String,
    /// Whether senders have to be members now.
    pub is_guarded: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Default for Access {
    fn default() -> Self {
        Self { cluster: String::new(), is_guarded: Arc::new(|| false) }
    }
}

/// The check of senders.
pub struct Trust {
    env: Env,
    identity: Arc<Identity>,
    replica_port: u16,
    access: Access,
    /// The secrets that members have confirmed.
    confirmed: Mutex<BTreeMap<u64, u64>>,
}

impl Trust {
    pub fn new(env: Env, identity: Arc<Identity>, replica_port: u16, access: Access) -> Self {
        Self { env, identity, replica_port, access, confirmed: Mutex::default() }
    }

    /// Whether a frame with this claim is taken.
    pub(crate) async fn admits(&self, claim: Claim) -> bool {
        let is_known = || self.confirmed.lock().get(&claim.id) == Some(&claim.token);
        if !(self.access.is_guarded)() || is_known() {
            return true;
        }
        // Boxed: it is rare, and each connection would carry its size.
        let is_confirmed = claim.token != 0 && Box::pin(self.is_confirmed(claim)).await;
        if is_confirmed {
            self.confirmed.lock().insert(claim.id, claim.token);
        }
        is_confirmed
    }

    async fn is_confirmed(&self, claim: Claim) -> bool {
        let ask = |addr: String| async move {
            ask_about(&self.env, &self.identity, &addr, self.replica_port, Some(claim)).await.ok()
        };
        let members = self.identity.members();
        let addr = members.get(&MasterId(claim.id)).cloned();
        let addr = addr.or_else(|| self.identity.configured().remove(&MasterId(claim.id)));
        if let Some(addr) = &addr
            && ask(addr.clone()).await.is_some_and(|reply| reply.confirms)
        {
            return true;
        }
        // It may have joined, or moved, while this master was away.
        let is_other = |id: &MasterId| id.0 != claim.id && *id != self.identity.id;
        let others = members.into_iter().filter(|(id, _)| is_other(id)).map(|(_, addr)| ask(addr));
        for told in join_all(others).await.into_iter().flatten().map(|reply| reply.member_addr) {
            if !told.is_empty()
                && addr.as_ref() != Some(&told)
                && ask(told).await.is_some_and(|it| it.confirms)
            {
                return true;
            }
        }
        false
    }
}

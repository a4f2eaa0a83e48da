//! At most one large report of each node waits for a thread.

use crate::master::Master;
use crate::master::nodes::pacing::is_unpaced;
use crate::wire::report::heartbeat_sender;
use std::sync::Arc;

/// The place of a waiting report. It is free again when this is dropped.
pub(crate) struct Waiting {
    master: Arc<Master>,
    addr: String,
}

/// Another report of the node waits already.
pub(crate) struct Surplus;

impl Waiting {
    /// `None`: the body needs no place, because it is no heartbeat, or a request may be waiting for this very one.
    pub fn of(master: &Arc<Master>, body: &[u8]) -> Result<Option<Self>, Surplus> {
        let Some(addr) = heartbeat_sender(body) else { return Ok(None) };
        if master.pacer.lock().begin_waiting(addr) {
            return Ok(Some(Self { master: master.clone(), addr: addr.to_owned() }));
        }
        (master.awaited.has_node(addr) || is_unpaced()).then_some(None).ok_or(Surplus)
    }

    /// Returns when the report may be processed.
    pub async fn end(self) {
        let env = &self.master.env;
        let pause = || self.master.pacer.lock().pause(env.now().0);
        while !pause().is_zero() {
            env.sleep(pause()).await;
        }
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.master.pacer.lock().end_waiting(&self.addr);
    }
}

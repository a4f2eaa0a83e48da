//! Idle connections by age: with too many connections the longest idle one is closed.

use crate::env::Mono;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Notify;

/// The connections of a listener.
#[derive(Clone, Default)]
pub struct IdleConnections(Arc<Mutex<BTreeMap<u64, Arc<State>>>>);

/// Each connection has its own, so that no request waits for a lock of all.
struct State {
    /// Since when it is idle.
    since: Mutex<Option<Mono>>,
    close: Notify,
}

/// One connection, idle or not.
pub struct Connection {
    all: IdleConnections,
    number: u64,
    state: Arc<State>,
}

impl IdleConnections {
    /// Adds a connection. It is idle until its first request.
    pub fn connection(&self, number: u64, now: Mono) -> Connection {
        let state = Arc::new(State { since: Mutex::new(Some(now)), close: Notify::new() });
        self.0.lock().insert(number, state.clone());
        Connection { all: self.clone(), number, state }
    }

    /// Closes the longest idle connection; false when there is none.
    pub fn close_one(&self) -> bool {
        let mut all = self.0.lock();
        let idle = all.iter().filter_map(|(number, it)| Some(((*it.since.lock())?, *number)));
        let longest = idle.min().and_then(|(_, number)| all.remove(&number));
        longest.inspect(|it| it.close.notify_one()).is_some()
    }
}

impl Connection {
    /// A request has arrived: the connection is busy.
    pub fn works(&self) {
        *self.state.since.lock() = None;
    }

    pub fn has_request(&self) -> bool {
        self.state.since.lock().is_none()
    }

    /// The reply is ready: the connection is idle again.
    pub fn rests(&self, now: Mono) {
        *self.state.since.lock() = Some(now);
    }

    /// Returns when the connection must close.
    pub async fn must_close(&self) {
        self.state.close.notified().await;
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn the_longest_idle_connection_goes_first_and_none_with_a_request() {
        let at = |secs| Mono(Duration::from_secs(secs));
        let all = IdleConnections::default();
        let [a, b, c] = [1, 2, 3].map(|n| all.connection(n, at(n)));
        a.works();
        a.rests(at(9));
        b.works();
        drop(c);
        assert!(all.close_one());
        assert!(!all.close_one(), "b has a request under way");
        b.rests(at(10));
        assert!(all.close_one());
    }
}

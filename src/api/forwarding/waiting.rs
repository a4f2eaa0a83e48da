//! Requests that need a leader wait until one serves.
//!
//! An election takes some seconds, but nodes take "no leader" as final: a starting data node sets
//! all its replicas aside, and a meta node exits. Clients of v3.5.3 wait 30 s for an answer. Then
//! they ask the next master, which may know more than one whose disk hangs or whose links are cut.

use crate::api::routing::route::{Effect, Route};
use crate::env::Mono;
use crate::limits;
use crate::master::Master;
use crate::mutants::mutant;
use http::Uri;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// The same for a request with a ticket, which is refused when it is 10 s old.
pub const WAITING_WITH_TICKET: Duration = Duration::from_secs(8);
/// Period of looking for a leader while no change of leadership is seen.
pub const WAITING_LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Pause before the next leader is asked after a master that did not lead.
pub const WAITING_PAUSE: Duration = Duration::from_millis(50);

/// The places for requests that wait. Nodes that start need none: each has one connection, and
/// refused it would end.
pub struct Waiting {
    places: Semaphore,
    stopping: watch::Sender<bool>,
}

impl Default for Waiting {
    fn default() -> Self {
        let places = Semaphore::new(limits::waiting_for_leader_max());
        Self { places, stopping: watch::Sender::new(false) }
    }
}

/// One request that may wait.
pub struct Patience<'a> {
    waiting: &'a Waiting,
    master: &'a Master,
    place: Option<SemaphorePermit<'a>>,
    /// A node that starts asks.
    of_node: bool,
    until: Mono,
}

impl Waiting {
    /// Starts the waiting time. A request that another master forwarded waits there, not here.
    pub fn patience<'a>(
        &'a self,
        master: &'a Master,
        route: &Route,
        uri: &Uri,
        passed_on: bool,
    ) -> Patience<'a> {
        let of_node = route.asked_at_start;
        let time = if passed_on { Duration::ZERO } else { longest(master, route, uri) };
        let until = master.env.now() + time;
        Patience { waiting: self, master, place: None, of_node, until }
    }

    /// Becomes true when the service stops: nothing waits any longer.
    pub fn stopping(&self) -> watch::Receiver<bool> {
        self.stopping.subscribe()
    }

    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }
}

/// The longest waiting time. A ticket's verifier in the request is refused once it is 10 s old. A
/// node counts as dead while its reports wait.
fn longest(master: &Master, route: &Route, uri: &Uri) -> Duration {
    if route.effect == Effect::Report && !mutant!("a report waits as long as a question") {
        return master.raft().election_timeout();
    }
    let verified =
        uri.query().is_some_and(|query| query.contains("Token=") || query.contains("clientIDKey="));
    if route.path == "/client/vol" && verified {
        WAITING_WITH_TICKET
    } else {
        limits::WAITING_FOR_LEADER
    }
}

impl Patience<'_> {
    /// Waits for the next try. False when time is over, no place is free, this master is stalled
    /// or the service stops.
    pub async fn wait(&mut self) -> bool {
        let now = self.master.env.now();
        let mut stopping = self.waiting.stopping();
        let answers_at_once = mutant!("no leader is said at once");
        if now >= self.until || *stopping.borrow() || answers_at_once {
            return false;
        }
        let others = self.master.config.peers.len() > 1;
        if !self.of_node && others && self.master.standstill().is_some() {
            return false;
        }
        if self.place.is_none() {
            self.place = self.waiting.places.try_acquire().ok();
        }
        if self.place.is_none() && !self.of_node {
            return false;
        }
        // The supposed leader has just refused or failed: give the masters a moment.
        self.master.env.sleep(WAITING_PAUSE).await;
        // Try again from time to time without a signal: a disk that stops hanging sends none.
        let look = self.until.min(self.master.env.now() + WAITING_LOOK_INTERVAL);
        let mut leadership = self.master.watch_leadership();
        let serves = leadership.wait_for(|now| now.why_not_ready().is_none());
        tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => false,
            _ = self.master.env.until(look, serves) => true,
        }
    }
}

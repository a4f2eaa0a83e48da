//! The responses that a node is posting to the masters.

use super::fleet::Fleet;
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
pub(super) struct Posts {
    delay: Duration,
    /// Each post in flight holds a clone.
    in_flight: Arc<()>,
}

impl Posts {
    /// How long the post is held back, and what it holds until it ends.
    pub fn begin(&self) -> (Duration, Arc<()>) {
        (self.delay, self.in_flight.clone())
    }
}

impl Fleet {
    /// What the node posts from now on arrives so much later.
    pub fn delay_posts(&self, addr: &str, delay: Duration) {
        self.lock().node(addr).into_iter().for_each(|it| it.posts.delay = delay);
    }

    pub fn posts_in_flight(&self, addr: &str) -> usize {
        self.lock().node(addr).map_or(0, |it| Arc::strong_count(&it.posts.in_flight) - 1)
    }
}

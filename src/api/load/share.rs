//! A share for each caller: one with very many requests under way does not take the master from the
//! others.

use crate::env::Env;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Requests that one caller has under way; further ones wait.
pub const CALLER_REQUESTS_MAX: usize = 256;
/// A caller's requests that wait, each with a connection; further ones are refused.
pub const CALLER_WAITING_MAX: usize = 1_024;
/// They wait this long at most, and are refused then.
pub const CALLER_WAITS_MAX: Duration = Duration::from_secs(10);

/// The places of each caller who has requests under way.
#[derive(Clone, Default)]
pub struct Shares(Arc<Mutex<BTreeMap<String, Arc<Semaphore>>>>);

/// The place of one request.
pub struct Place {
    permit: Option<OwnedSemaphorePermit>,
    caller: String,
    shares: Shares,
}

impl Shares {
    /// Waits for a place. `None`: the caller's other requests take too long, or too many wait.
    pub async fn place(&self, env: &Env, caller: String) -> Option<Place> {
        let places = self.0.lock().entry(caller.clone()).or_insert_with(new).clone();
        let mut place = Place { permit: None, caller, shares: self.clone() };
        // The table holds one, and so does this request.
        if Arc::strong_count(&places) - 2 >= CALLER_REQUESTS_MAX + CALLER_WAITING_MAX {
            return None;
        }
        place.permit = match places.clone().try_acquire_owned() {
            Ok(permit) => Some(permit),
            Err(_) => {
                let by = env.now() + CALLER_WAITS_MAX;
                Some(env.until(by, places.acquire_owned()).await.ok()?.ok()?)
            }
        };
        Some(place)
    }
}

fn new() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(CALLER_REQUESTS_MAX))
}

impl Drop for Place {
    fn drop(&mut self) {
        self.permit = None;
        let mut shares = self.shares.0.lock();
        // The table has one, and each request that waits or works has another.
        if shares.get(&self.caller).is_some_and(|places| {
            Arc::strong_count(places) == 1 && places.available_permits() == CALLER_REQUESTS_MAX
        }) {
            shares.remove(&self.caller);
        }
    }
}

#[cfg(all(test, feature = "production"))]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use futures::FutureExt;
    use tokio::task::unconstrained;

    #[tokio::test]
    async fn a_caller_with_too_many_waiting_is_refused_at_once() {
        let (env, shares) = (production(), Shares::default());
        let ask = || Box::pin(unconstrained(shares.place(&env, "busy".into())));
        let places: Vec<_> = (0..CALLER_REQUESTS_MAX).map(|_| ask().now_or_never()).collect();
        assert!(places.iter().all(|place| matches!(place, Some(Some(_)))));
        let mut waiting: Vec<_> = (0..CALLER_WAITING_MAX).map(|_| ask()).collect();
        assert!(waiting.iter_mut().all(|request| request.now_or_never().is_none()));
        assert!(matches!(ask().now_or_never(), Some(None)));
    }

    #[tokio::test]
    async fn a_busy_caller_waits_and_the_others_do_not() {
        let (env, shares) = (production(), Shares::default());
        let mut busy = Vec::new();
        for _ in 0..CALLER_REQUESTS_MAX {
            busy.push(shares.place(&env, "busy".into()).await.unwrap());
        }
        let other = shares.place(&env, "other".into()).await;
        assert!(other.is_some());
        let next = shares.place(&env, "busy".into());
        let ends = async { drop(busy.pop()) };
        let (next, ()) = tokio::join!(next, ends);
        assert!(next.is_some());
        drop((busy, next, other));
        assert!(shares.0.lock().is_empty(), "who has gone is forgotten");
    }
}

//! Caches a forecast and bounds its cost. Only a request computes one.

use super::{Snapshot, with_snapshot};
use crate::master::Master;
use crate::master::live::Live;
use std::sync::Arc;
use std::time::Duration;

/// An older forecast is computed again. Meanwhile it is still used, if it has the same subject.
const FRESH_FOR: Duration = Duration::from_secs(30);
/// A request waits so long for a forecast, and otherwise predicts nothing.
const AWAITED_FOR: Duration = Duration::from_secs(1);
/// A forecast is truncated after this time.
const COMPUTED_FOR: Duration = Duration::from_secs(5);
/// The next one waits so many times as long as the last one took, however fast the subject changes.
const REST_FACTOR: u32 = 6;
/// A computation that has not ended by then has failed.
const ENDS_WITHIN: Duration = Duration::from_mins(2);

/// Holds a forecast `T` about a subject `S`.
pub(crate) struct Cache<S, T> {
    last: Option<Cached<S, T>>,
    /// No computation starts before this time.
    busy_until: Duration,
}

struct Cached<S, T> {
    subject: S,
    at: Duration,
    forecast: Arc<T>,
}

impl<S, T> Default for Cache<S, T> {
    fn default() -> Self {
        Self { last: None, busy_until: Duration::ZERO }
    }
}

impl<S: Clone + PartialEq + Send + Sync + 'static, T: Send + Sync + 'static> Cache<S, T> {
    pub fn clear(&mut self) {
        self.last = None;
    }

    /// `None`: the forecast is not ready. `compute` must end once its second argument returns true.
    pub async fn get(
        master: &Arc<Master>,
        cache: fn(&mut Live) -> &mut Self,
        subject: S,
        compute: impl FnOnce(Snapshot, &dyn Fn() -> bool) -> T + Send + 'static,
    ) -> Option<Arc<T>> {
        if cache(&mut master.live()).begin(&subject, master.env.now().0) {
            let renewal = Self::renew(master.clone(), cache, subject.clone(), compute);
            let task = master.env.spawn("forecast", renewal);
            // A forecast that takes longer serves the next request.
            let _ = master.env.until(master.env.now() + AWAITED_FOR, task.join()).await;
        }
        let mut live = master.live();
        let cached = cache(&mut live).last.as_ref().filter(|it| it.subject == subject)?;
        Some(cached.forecast.clone())
    }

    /// True: the caller starts a computation.
    fn begin(&mut self, subject: &S, now: Duration) -> bool {
        self.last.take_if(|it| it.subject != *subject);
        let is_fresh = self.last.as_ref().is_some_and(|it| now < it.at + FRESH_FOR);
        let is_due = !is_fresh && now >= self.busy_until;
        if is_due {
            self.busy_until = now + ENDS_WITHIN;
        }
        is_due
    }

    async fn renew(
        master: Arc<Master>,
        cache: fn(&mut Live) -> &mut Self,
        subject: S,
        compute: impl FnOnce(Snapshot, &dyn Fn() -> bool) -> T + Send + 'static,
    ) {
        let (env, began) = (master.env.clone(), master.env.now());
        let computed = with_snapshot(&master, move |snapshot| {
            let until = env.now() + COMPUTED_FOR;
            Arc::new(compute(snapshot, &|| env.now() > until))
        });
        let computed = computed.await.ok();
        let now = master.env.now();
        let last = computed.map(|forecast| Cached { subject, at: now.0, forecast });
        let busy_until = now.0 + now.since(began) * REST_FACTOR;
        *cache(&mut master.live()) = Self { last, busy_until };
    }
}

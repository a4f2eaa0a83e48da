//! Caches the forecast of healing that incidents are told from. Only a request computes one.

use crate::master::rehearsal::{forecast, with_snapshot};
use crate::master::Master;
use crate::plan::broken::faults_on;
use crate::plan::cluster::Cluster;
use crate::plan::forecast::Forecast;
use crate::plan::liveness::Liveness;
use crate::plan::maintenance::maintained;
use std::sync::Arc;
use std::time::Duration;

/// An older forecast is computed again. Meanwhile it is still used, if it is about the same failures.
const FRESH_FOR: Duration = Duration::from_secs(30);
/// A request waits so long for a forecast, and otherwise predicts nothing.
const AWAITED_FOR: Duration = Duration::from_secs(1);
/// A forecast is truncated after this time.
const COMPUTED_FOR: Duration = Duration::from_secs(5);
/// The next one waits so many times as long as the last one took, however fast failures change.
const REST_FACTOR: u32 = 6;
/// A computation that has not ended by then has failed.
const ENDS_WITHIN: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(crate) struct Cache {
    last: Option<Cached>,
    /// No computation starts before this time.
    busy_until: Duration,
}

struct Cached {
    failures: Failures,
    at: Duration,
    forecast: Arc<Forecast>,
}

/// What a forecast is about.
#[derive(Clone, PartialEq)]
struct Failures {
    /// The nodes that are down, and not on purpose.
    down: Vec<String>,
    broken_disks: usize,
    damaged_partitions: usize,
}

impl Failures {
    fn of(cluster: &Cluster<'_>) -> Self {
        let (state, maintained) = (cluster.state, maintained(cluster));
        let down = cluster.nodes().filter(|(kind, addr, _)| {
            cluster.reports.liveness(*kind, addr, cluster.now) == Liveness::Inactive
                && !maintained.contains(&(*kind, *addr))
        });
        Self {
            down: down.map(|(_, addr, _)| addr.to_owned()).collect(),
            broken_disks: state.data_nodes.values().map(|it| faults_on(cluster, it).len()).sum(),
            damaged_partitions: state.damage.len(),
        }
    }
}

/// `None`: no partition needs healing, or the forecast is not ready.
pub(super) async fn get(master: &Arc<Master>) -> Option<Arc<Forecast>> {
    let (moment, reports) = (master.moment(), master.reports());
    let failures = Failures::of(&moment.view(&reports));
    let is_due = {
        let live = &mut *master.live();
        let has_trouble = live.checks.found().values().any(|it| !it.troubled.is_empty());
        let cache = &mut live.features.forecast;
        if !has_trouble && failures.broken_disks + failures.damaged_partitions == 0 {
            cache.last = None;
            return None;
        }
        cache.last.take_if(|it| it.failures != failures);
        let is_fresh = cache.last.as_ref().is_some_and(|it| moment.now < it.at + FRESH_FOR);
        let is_due = !is_fresh && moment.now >= cache.busy_until;
        if is_due {
            cache.busy_until = moment.now + ENDS_WITHIN;
        }
        is_due
    };
    if is_due {
        let task = master.env.spawn("forecast", compute(master.clone(), failures.clone()));
        // A forecast that takes longer serves the next request.
        let _ = master.env.until(master.env.now() + AWAITED_FOR, task.join()).await;
    }
    let live = master.live();
    let cached = live.features.forecast.last.as_ref().filter(|it| it.failures == failures)?;
    Some(cached.forecast.clone())
}

async fn compute(master: Arc<Master>, failures: Failures) {
    let (env, lost, began) = (master.env.clone(), failures.down.clone(), master.env.now());
    let computed = with_snapshot(&master, move |snapshot| {
        let until = env.now() + COMPUTED_FOR;
        Arc::new(forecast(snapshot, lost, || env.now() > until))
    });
    let computed = computed.await.ok();
    let now = master.env.now();
    let last = computed.map(|forecast| Cached { failures, at: now.0, forecast });
    let busy_until = now.0 + now.since(began) * REST_FACTOR;
    master.live().features.forecast = Cache { last, busy_until };
}

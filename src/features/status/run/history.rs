//! Records the history. The leader takes the samples, and every master fetches those of the others, so
//! the charts survive a failover and a rolling restart.

use crate::env::Mono;
use crate::features::status::rules::history::{SAMPLE_SECS, Sample};
use crate::features::status::views::{Capacity, bytes_moved};
use crate::limits;
use crate::master::Master;
use crate::master::group::masters::masters;
use crate::model::PartitionKind;
use crate::plan::cluster::reports::sum;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

/// The unix second from which samples are wanted follows it.
const ERRAND: &str = "history ";
const INTERVAL: Duration = Duration::from_secs(SAMPLE_SECS as u64);
const JOIN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs on every master until it stops.
pub async fn record(master: &Master) {
    while !master.is_current() {
        master.env.sleep(JOIN_POLL_INTERVAL).await;
    }
    let mut fetched_until = BTreeMap::new();
    loop {
        let began = (master.env.now(), master.env.wall().secs());
        fetch(master, &mut fetched_until).await;
        master.env.clock.sleep_until(began.0 + INTERVAL).await;
        if let Some(sample) = sample(master, began) {
            master.recorded.history.lock().add(sample);
        }
    }
}

/// `None` unless this master leads and has heard the nodes.
fn sample(master: &Master, (began, began_secs): (Mono, i64)) -> Option<Sample> {
    let requests = master.recorded.requests.take();
    master.ready_term()?;
    let (moment, reports) = (master.moment(), master.reports());
    let found = master.live().checks.found().clone();
    let Capacity { used, total, .. } = Capacity::of(&moment.view(&reports), PartitionKind::Data);
    let (period, past) = (began_secs..moment.wall_secs, moment.state.past_moves.values());
    let moved = past.filter(|it| period.contains(&it.ended));
    (!reports.presumes(moment.now)).then(|| Sample {
        at: moment.wall_secs,
        used,
        total,
        degraded: found.values().map(|it| it.troubled.len()).sum(),
        bytes_moved: sum(moved.map(|it| bytes_moved(&moment.view(&reports), it))),
        requests_per_sec: requests.total() as f32 / master.env.now().since(began).as_secs_f32(),
        p50_micros: requests.percentile_micros(50),
        p99_micros: requests.percentile_micros(99),
    })
}

/// Masters pull instead of pushing, so nobody else can add samples.
async fn fetch(master: &Master, fetched_until: &mut BTreeMap<String, i64>) {
    let all = masters(master).into_iter();
    for (_, addr) in all.filter(|(id, _)| *id != master.config.id && master.is_current()) {
        let errand = format!("{ERRAND}{}", fetched_until.get(&addr).unwrap_or(&0));
        let by = master.env.now() + limits::HELLO_TIMEOUT;
        // A master that is down, or of an older release, has nothing to add.
        let Ok(answer) = master.raft().send_errand(&addr, errand.into(), by).await else {
            continue;
        };
        let samples: Vec<Sample> = serde_json::from_slice(&answer).unwrap_or_default();
        let now = master.env.wall().secs();
        fetched_until.extend(samples.iter().rfind(|it| it.at <= now).map(|it| (addr, it.at)));
        let mut history = master.recorded.history.lock();
        samples.into_iter().for_each(|it| history.add(it));
    }
}

/// `None`: the errand asks for something else.
pub fn answer(master: &Master, errand: &[u8]) -> Option<Bytes> {
    let since = std::str::from_utf8(errand.strip_prefix(ERRAND.as_bytes())?).ok()?.parse().ok()?;
    let samples = master.recorded.history.lock().since(since);
    serde_json::to_vec(&samples).ok().map(Bytes::from)
}

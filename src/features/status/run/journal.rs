//! Copies the leader's events, last state and growth to the other masters.
//!
//! A follower keeps a request open, to which the leader responds as soon as it has an event. A new leader first fetches
//! what the others have, since it may have just started.

use crate::env::{BoxFuture, Mono};
use crate::features::status::rules::conditions;
use crate::features::status::rules::growth::Growth;
use crate::features::status::rules::journal::{Journal, Position, Tail};
use crate::features::status::views::{LastKnown, Summary};
use crate::ids::Term;
use crate::limits::HELLO_TIMEOUT;
use crate::master::Master;
use crate::master::leadership::Leadership;
use crate::mutants::mutant;
use crate::view::incident::Incident;
use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A [`Request`] follows it.
const ERRAND: &str = "journal ";
/// The longest wait for an event, and the pause after a failure.
const WAIT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Shared {
    pub events: Mutex<Journal>,
    pub growth: Mutex<Growth>,
    /// With the time at which it had its age.
    last_known: Mutex<Option<(Mono, LastKnown)>>,
    /// The leader's latest incidents, until its next round of events takes them.
    incidents: Mutex<Option<Vec<Incident>>>,
    /// The last event that this master has added.
    added: watch::Sender<Position>,
}

#[derive(Default, Serialize, Deserialize)]
struct Request {
    after: Position,
    waits: bool,
}

#[derive(Serialize, Deserialize)]
struct Response {
    tail: Tail,
    growth: Growth,
    last_known: Option<LastKnown>,
}

pub fn last_known(master: &Master) -> Option<LastKnown> {
    let (at, it) = master.recorded.journal.last_known.lock().clone()?;
    Some(LastKnown {
        age_secs: it.age_secs.saturating_add(master.env.now().since(at).as_secs()),
        ..it
    })
}

/// Keeps the leader's view of the cluster, for a time without a leader.
pub fn remember(master: &Master, problems: Vec<String>, incidents: Option<Vec<Incident>>) {
    let (moment, reports, shared) = (master.moment(), master.reports(), &master.recorded.journal);
    if reports.presumes(moment.now) {
        return;
    }
    *shared.incidents.lock() = incidents;
    let (cluster, found) = (moment.view(&reports), master.live().checks.found().clone());
    let summary = Summary::counts(&cluster, &master.config.cluster_name, master.members(), &found);
    *shared.last_known.lock() =
        Some((master.env.now(), LastKnown { age_secs: 0, summary, problems }));
    shared.growth.lock().sample(&cluster);
}

/// This master's events as JSON, unless they end at `saved`, which is then updated.
pub fn export(master: &Master, saved: &mut (u64, u64)) -> Option<Vec<u8>> {
    let journal = master.recorded.journal.events.lock();
    let is_news = std::mem::replace(saved, journal.last()) != journal.last();
    is_news.then(|| serde_json::to_vec(&journal.tail(Position::default())).ok())?
}

/// Adds the events of an earlier [`export`].
///
/// # Errors
/// They cannot be read.
pub fn import(master: &Master, json: &[u8]) -> serde_json::Result<()> {
    let tail: Tail = serde_json::from_slice(json)?;
    // A later term is of another raft log, as before a rollback and a second takeover.
    if tail.end().0 <= master.raft().role().term.0 {
        master.recorded.journal.events.lock().merge(tail);
    }
    Ok(())
}

/// The leader's round.
pub async fn observe(master: &Master, term: Term) {
    let shared = &master.recorded.journal;
    let is_first = shared.added.borrow().0 != term.0;
    if is_first {
        let others = master.members().into_iter().filter(|it| !it.leads);
        join_all(others.map(|it| async move { fetch(master, &it.addr, Request::default()).await }))
            .await;
    }
    let (moment, reports) = (master.moment(), master.reports());
    let flapping = shared.events.lock().flapping(&moment.view(&reports));
    if flapping != *reports.flapping() {
        master.live().reports.set_flapping(flapping);
    }
    let (pilot, found) = {
        let live = master.live();
        (live.pilot(), live.checks.found().clone())
    };
    let reports = master.reports();
    let (cluster, autopilot) = (moment.view(&reports), pilot.lock().status());
    let mut journal = shared.events.lock();
    let before = journal.last();
    if is_first {
        let (at, what) = (cluster.wall_of(reports.since()), format!("master leads in term {term}"));
        journal.add((term.0, at), ("election", &what), vec![master.own_addr()]);
    }
    // In standby all nodes appear to be down.
    if master.standby.reason().is_none() {
        let now = conditions::observe(
            &cluster,
            (&autopilot, &found),
            master.silent_masters(),
            journal.open(),
        );
        journal.follow(&cluster, term.0, now);
    }
    // Those of an earlier term are outdated.
    if let Some(incidents) = shared.incidents.lock().take().filter(|_| !is_first) {
        journal.follow_incidents((term.0, cluster.wall_secs), &incidents);
    }
    journal.after(before).for_each(|it| tracing::info!(kind = it.kind, "event: {}", it.text));
    if is_first || journal.last() != before {
        shared.added.send_replace((term.0, journal.last().1));
    }
}

/// Runs on every master until it stops.
pub async fn follow_leader(master: &Master) {
    let mut leadership = master.watch_leadership();
    loop {
        let now = leadership.borrow_and_update().clone();
        let follow = async {
            let Leadership::Follower { leader: Some(leader) } = now else {
                return std::future::pending().await;
            };
            let mut after = Position::default();
            loop {
                match fetch(master, &leader, Request { after, waits: true }).await {
                    Some(end) => after = end,
                    None => master.env.sleep(WAIT).await,
                }
            }
        };
        tokio::select! {
            biased;
            _ = leadership.changed() => {}
            () = follow => {}
        }
    }
}

/// Returns where to continue. `None`: that master is down, or of an older release.
async fn fetch(master: &Master, addr: &str, request: Request) -> Option<Position> {
    let errand = format!("{ERRAND}{}", serde_json::to_string(&request).ok()?);
    let by = master.env.now() + HELLO_TIMEOUT + WAIT * u32::from(request.waits);
    let sent = master.env.until(by, master.raft().send_errand(addr, errand.into(), by));
    let response: Response = serde_json::from_slice(&sent.await.ok()?.ok()?).ok()?;
    if mutant!("events end with their leader") {
        return None;
    }
    let (shared, own) = (&master.recorded.journal, last_known(master));
    if let Some(newer) =
        response.last_known.filter(|it| own.is_none_or(|own| it.age_secs < own.age_secs))
    {
        *shared.last_known.lock() = Some((master.env.now(), newer));
        *shared.growth.lock() = response.growth;
    }
    Some(shared.events.lock().merge(response.tail).unwrap_or(request.after))
}

pub fn answer(master: Arc<Master>, errand: &[u8]) -> Option<BoxFuture<'static, Option<Bytes>>> {
    let request: Request = serde_json::from_slice(errand.strip_prefix(ERRAND.as_bytes())?).ok()?;
    let (env, mut added) = (master.env.clone(), master.recorded.journal.added.subscribe());
    let (term, master) = (master.raft().role().term.0, Arc::downgrade(&master));
    Some(Box::pin(async move {
        if request.waits {
            let _ = env
                .until(env.now() + WAIT, added.wait_for(|it| it.0 >= term && *it > request.after))
                .await;
        }
        let master = master.upgrade()?;
        let shared = &master.recorded.journal;
        let tail = shared.events.lock().tail(request.after);
        let response = Response {
            tail,
            last_known: last_known(&master),
            growth: shared.growth.lock().clone(),
        };
        serde_json::to_vec(&response).ok().map(Bytes::from)
    }))
}

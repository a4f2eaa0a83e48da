//! What the core asks of the features: their work on the leader, and what nodes tell them.

use super::{
    autopilot, diagnostics, flash, flow_limits, lifecycle, meta_plans, slow, status, versions,
};
use crate::ids::Term;
use crate::master::Master;
use crate::master::leadership::Round;
use crate::model::Volume;
use crate::plan::autopilot::ROUND_INTERVAL;
use crate::state::State;
use crate::view::volume::FlowUse;
use crate::wire::prometheus::Page;
use crate::wire::report::Response;
use std::time::Duration;

/// What every master does for the features, and its answer when another one asks for their data.
pub(crate) use status::run::{answer as answer_errand, record as on_every_master};

/// Interval of noting health problems, for their age.
pub const HEALTH_INTERVAL: Duration = Duration::from_secs(10);
/// Period of dividing flow limits among clients.
pub const FLOW_LIMITS_INTERVAL: Duration = Duration::from_millis(500);
/// Period of checking lifecycle scans under way, and whether the daily scan is due.
pub const LC_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Period of checking flash groups and manual flash tasks.
pub const FLASH_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Period of carrying out the version strategies of volumes.
pub const VERSION_STRATEGY_INTERVAL: Duration = Duration::from_mins(5);
/// Period of letting raft leaders come back to a restarted node.
pub const LEADERS_BACK_INTERVAL: Duration = Duration::from_secs(5);
/// A running plan for balancing meta nodes is checked this often.
pub const BALANCE_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Automatic plans are drawn up, and old ones deleted, this often.
pub const BALANCE_PLANS_INTERVAL: Duration = Duration::from_secs(60);
/// Interval of looking for raft groups that cannot elect a leader.
const STRANDED_INTERVAL: Duration = Duration::from_secs(1);
/// The placement of changed volumes is checked this often.
const PLACEMENT_INTERVAL: Duration = Duration::from_secs(10);
/// Changes within this time make one event.
const EVENTS_INTERVAL: Duration = Duration::from_secs(2);
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// What the leader does all the time for the features.
pub const ROUNDS: &[Round] = &[
    Round::changing("meta node balance", BALANCE_LOOK_INTERVAL, |master, term| {
        Box::pin(meta_plans::run::carry_out(master, term))
    }),
    Round::new("meta node balance plans", BALANCE_PLANS_INTERVAL, |master, _| {
        Box::pin(meta_plans::run::keep_plan(master))
    }),
    Round::changing("leaders after a restart", LEADERS_BACK_INTERVAL, |master, _| {
        Box::pin(diagnostics::run::give_leaders_back(master))
    }),
    Round::new("health", HEALTH_INTERVAL, |master, _| {
        Box::pin(async {
            let (health, incidents) = diagnostics::run::health_with_causes(master);
            let headlines = health.problems.iter().map(|it| it.headline()).collect();
            status::run::journal::remember(master, headlines, incidents)
        })
    }),
    Round::new("events", EVENTS_INTERVAL, |master, term| {
        Box::pin(status::run::journal::observe(master, term))
    }),
    Round::changing("slow nodes", PING_INTERVAL, |master, _| Box::pin(slow::run::detect(master))),
    Round::changing("leaders of slow nodes", LEADERS_BACK_INTERVAL, |master, term| {
        Box::pin(slow::run::move_leaders(master, term))
    }),
    Round::new("zones", PLACEMENT_INTERVAL, |master, _| {
        Box::pin(diagnostics::run::check_zones(master))
    }),
    Round::new("flow limits", FLOW_LIMITS_INTERVAL, |master, _| {
        Box::pin(async { flow_limits::run::tick(master) })
    }),
    Round::new("flash cache", FLASH_CHECK_INTERVAL, |master, term| {
        Box::pin(flash::run::nodes::check(master, term))
    }),
    Round::changing("lifecycle scans", LC_CHECK_INTERVAL, |master, _| {
        Box::pin(lifecycle::run::check(master))
    }),
    Round::new("autopilot", ROUND_INTERVAL, |master, term| {
        Box::pin(autopilot::run::round(master, term))
    }),
    Round::changing("stranded partitions", STRANDED_INTERVAL, |master, term| {
        Box::pin(super::recovery::run::stranded::round(master, term))
    }),
    Round::changing("version strategies", VERSION_STRATEGY_INTERVAL, |master, term| {
        Box::pin(versions::run::follow_strategies(master, term))
    }),
];

/// Sends heartbeats to the nodes of the features.
pub async fn send_heartbeats(master: &Master, state: &State) {
    flash::run::nodes::send_heartbeats(master, state);
    lifecycle::run::send_heartbeats(master, state).await;
}

/// Takes in what a node answered to a task of a feature.
pub async fn answered(master: &Master, addr: &str, response: Response) {
    match response {
        Response::VersionOperation(said) => versions::run::answered(master, &said),
        Response::FlashNodeHeartbeat(said) => flash::run::nodes::heard(master, addr, &said),
        Response::FlashNodeScan(said) => flash::run::tasks::answered(master, addr, &said).await,
        Response::LcNodeHeartbeat(said) => lifecycle::run::heard(master, addr, said).await,
        Response::LcNodeScan(said) => lifecycle::run::scan_answered(master, addr, *said).await,
        Response::SnapshotVerDel(said) => {
            lifecycle::run::version_deletion_answered(master, addr, *said).await
        }
        other => tracing::debug!(node = addr, ?other, "ignored an unexpected response from a node"),
    }
}

/// Brings health and the autopilot's advice up to date, in a mirror.
pub(crate) async fn assess(master: &Master, term: Term) {
    diagnostics::run::check_zones(master).await;
    autopilot::run::round(master, term).await;
    diagnostics::run::health(master);
}

/// Puts what needs care onto the page.
pub fn problems(page: &mut Page, master: &Master) {
    diagnostics::gauges::problems(page, &diagnostics::run::health(master));
}

/// How much of its flow limits the clients of a volume use.
pub fn flow_use(master: &Master, volume: &Volume) -> FlowUse {
    let limits = &master.live().features.flow_limits;
    limits.get(&volume.id).map(FlowUse::of).unwrap_or_default()
}

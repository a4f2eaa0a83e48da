//! What the core asks of the features: their work on the leader, and what nodes tell them.

use super::{answers, balance, flash, flow_limits, lifecycle, scrub, versions};
use crate::ids::PartitionId;
use crate::limits;
use crate::master::leadership::Round;
use crate::master::Master;
use crate::model::Volume;
use crate::state::State;
use crate::view::volume::FlowUse;
use crate::wire::prometheus::Page;
use crate::wire::report::Response;

/// What the leader does all the time for the features.
pub const ROUNDS: &[Round] = &[
    Round::changing("meta node balance", limits::BALANCE_LOOK_INTERVAL, |master, term| {
        Box::pin(balance::run::carry_out(master, term))
    }),
    Round::new("meta node balance plans", limits::BALANCE_PLANS_INTERVAL, |master, _| {
        Box::pin(balance::run::keep_plan(master))
    }),
    Round::changing("leaders after a restart", limits::LEADERS_BACK_INTERVAL, |master, _| {
        Box::pin(answers::run::give_leaders_back(master))
    }),
    Round::new("health", limits::HEALTH_INTERVAL, |master, _| {
        Box::pin(async { drop(answers::run::health(master)) })
    }),
    Round::new("zones", limits::PLACEMENT_INTERVAL, |master, _| {
        Box::pin(answers::run::check_zones(master))
    }),
    Round::new("flow limits", limits::FLOW_LIMITS_INTERVAL, |master, _| {
        Box::pin(async { flow_limits::run::tick(master) })
    }),
    Round::new("flash cache", limits::FLASH_CHECK_INTERVAL, |master, term| {
        Box::pin(flash::run::nodes::check(master, term))
    }),
    Round::changing("lifecycle scans", limits::LC_CHECK_INTERVAL, |master, _| {
        Box::pin(lifecycle::run::check(master))
    }),
    Round::changing("scrub", limits::SCRUB_INTERVAL, |master, _| {
        Box::pin(scrub::run::work(master))
    }),
    Round::changing("damaged replicas", limits::SCRUB_INTERVAL, |master, term| {
        Box::pin(scrub::run::findings::act(master, term))
    }),
    Round::changing("version strategies", limits::VERSION_STRATEGY_INTERVAL, |master, term| {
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

/// Has the scrubber compare the replicas of a data partition, in the background.
pub async fn compare_replicas(master: &Master, actor: &str, id: PartitionId) {
    let order = scrub::rules::Order { partition: Some(id), ..Default::default() };
    if let Err(why) = scrub::run::start(master, actor, order).await {
        tracing::warn!(partition = id.0, %why, "failed to start comparing the replicas of a data partition");
    }
}

/// Puts what needs care onto the page.
pub fn problems(page: &mut Page, master: &Master) {
    answers::gauges::problems(page, &answers::run::health(master));
}

/// How much of its flow limits the clients of a volume use.
pub fn flow_use(master: &Master, volume: &Volume) -> FlowUse {
    let limits = &master.live().features.flow_limits;
    limits.get(&volume.id).map(FlowUse::of).unwrap_or_default()
}

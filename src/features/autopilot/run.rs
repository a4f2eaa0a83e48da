//! The autopilot's round on the leader, and changes of its record.

use crate::ids::Term;
use crate::master::Master;
use crate::master::moves::replicas::commit_request;
use crate::master::nodes::probe;
use crate::master::rehearsal::{self, with_snapshot};
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::leaders::ask_to_lead;
use crate::model::{Actor, Autopilot, Key};
use crate::plan::autopilot::{Preview, Senses, WhatIf};
use crate::plan::cluster::records::record_of;
use crate::wire::reply::ApiError;
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;

const ACTOR: &str = "autopilot";
/// A plan is truncated after this time. `cfs-master rehearse` has no such limit.
const PLANS_FOR: Duration = Duration::from_secs(15);

pub(crate) async fn round(master: &Master, term: Term) {
    master.standby.ended().await;
    let pilot = master.live().pilot();
    let silent = {
        let (moment, reports) = (master.moment(), master.reports());
        pilot.lock().to_probe(&moment.view(&reports))
    };
    let probed = probe::by_all_masters(master, silent).await;
    let moment = master.moment();
    let decision = {
        let reports = master.reports();
        let is_restart_planned =
            record_of(&moment.state).healing.is_restart_planned(moment.wall_secs);
        pilot.lock().round(&moment.view(&reports), &Senses { probed, is_restart_planned })
    };
    if decision.record.is_some() {
        let actor = Actor::task(ACTOR);
        let committed = commit_request(master, &actor, term, |it, txn| {
            it.autopilot(txn, &moment.state, &decision)
        });
        match committed.await {
            Ok(refusals) => {
                refusals.iter().for_each(|why| tracing::info!(%why, "autopilot move refused"))
            }
            Err(why) => {
                return tracing::info!(%why, "failed to commit the autopilot's round: will retry");
            }
        }
        for it in &decision.moves {
            tracing::info!(
                partition = it.key.1.0,
                kind = it.key.0.text(),
                it.from,
                it.to,
                "autopilot requests a move: {}",
                it.cause.text()
            );
        }
        master.moves.wake();
    }
    if !decision.transfers.is_empty() && still_leads(master, term).await {
        join_all(decision.transfers.iter().map(|it| ask_to_lead(master, it.key, &it.to))).await;
    }
}

/// Commits a change of the record.
pub(super) async fn change(
    master: &Master,
    actor: &str,
    edit: impl Fn(&mut Autopilot) -> Result<(), ApiError> + Send + Sync,
) -> Result<Autopilot, ApiError> {
    let changed = master.commit(actor, |_, txn| {
        let mut record = Arc::unwrap_or_clone(
            txn.read::<Autopilot>(&Key::Autopilot.to_string()).unwrap_or_default(),
        );
        edit(&mut record)?;
        txn.put(record.clone());
        Ok(record)
    });
    changed.await
}

pub(super) async fn preview(master: &Master, what_if: WhatIf) -> Result<Preview, ApiError> {
    let env = master.env.clone();
    let planned = with_snapshot(master, move |snapshot| {
        let until = env.now() + PLANS_FOR;
        rehearsal::plan(snapshot, &what_if, || env.now() > until)
    });
    planned.await
}

//! Brings the records of a backup up to date with what the nodes hold (`plan/adoption.rs`).

mod partitions;
mod search;
pub(crate) mod survey;
mod volumes;

pub use search::{has_asked_for, has_called, search};

use super::Master;
use crate::limits;
use crate::marks::Branch;
use crate::master::moves::backups::edit_scrub;
use crate::master::nodes::heartbeat::send_heartbeat_now;
use crate::master::nodes::register::adopt_node;
use crate::master::replicas::leaders::ask_to_lead;
use crate::model::{Key, Restored, Survey};
use crate::plan::recovery::adoption::{Orders, Plan, Step, plan_with};
use crate::state::invariants::meta_ranges_leave_no_gap;
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;

/// A step may bring further ones to light: a volume's record goes, comes, and gets its partitions.
const PASSES_MAX: usize = 4;

/// What the records lack, as far as the nodes have told.
pub fn missing(master: &Master) -> Plan {
    missing_with(master, &Orders::default())
}

/// The same with an operator's decisions.
pub(crate) fn missing_with(master: &Master, orders: &Orders) -> Plan {
    plan_with(&master.moment().view(&master.reports()), orders)
}

/// Takes all steps that can be taken now, and lets the records count if nothing is missing any more.
/// `hdd`: zones without a record whose data nodes have hard disks. Returns the steps, and what is left.
///
/// # Errors
/// One could not be committed. Those before it stand.
pub(crate) async fn catch_up(
    master: &Master,
    orders: &Orders,
    hdd: &BTreeSet<String>,
) -> Result<Plan, ApiError> {
    let (mut plan, mut taken) = (missing_with(master, orders), Vec::new());
    for (of, node) in plan.to_lead.iter().take(limits::moves_at_a_time()).filter(|_| !plan.is_early)
    {
        ask_to_lead(master, *of, node).await;
        send_heartbeat_now(master, of.0, node);
    }
    for _ in 0..PASSES_MAX {
        if plan.steps.is_empty() {
            break;
        }
        if orders.force && master.is_restored() && !master.state().has_gaps() {
            survey::note_gaps(master).await?;
        }
        take(master, &plan.steps, hdd).await?;
        taken.append(&mut plan.steps);
        plan = missing_with(master, orders);
    }
    // The nodes confirm each change in their next reports.
    let has_ended = taken.is_empty() && plan.is_complete(orders.force);
    if has_ended && master.is_restored() {
        // Once recorded, a forced gap between inode ranges looks like that of a cleanup.
        let state = master.state();
        let was_forced = orders.force || state.has_gaps();
        let may_lack_range = was_forced && meta_ranges_leave_no_gap(&state).is_err();
        finish(master, may_lack_range || !plan.is_complete(false)).await?;
    }
    Ok(Plan { steps: taken, has_ended, ..plan })
}

/// Takes the steps of a plan.
///
/// # Errors
/// One could not be committed. Those before it stand.
pub async fn adopt(master: &Master, plan: &Plan) -> Result<(), ApiError> {
    take(master, &plan.steps, &BTreeSet::new()).await
}

async fn take(master: &Master, steps: &[Step], hdd: &BTreeSet<String>) -> Result<(), ApiError> {
    survey::raise_counters(master).await?;
    for step in steps {
        match step {
            Step::Node { kind, node } => adopt_node(master, *kind, node, hdd).await?,
            Step::Volume(new) => volumes::create(master, new).await?,
            Step::Keep { volume, owner, .. } => volumes::keep(master, *volume, owner).await?,
            Step::Replicas { volume, count, .. } => {
                volumes::set_replicas(master, *volume, *count).await?
            }
            Step::Forget { volume, delete, .. } => volumes::forget(master, *volume, delete).await?,
            Step::Change { .. } | Step::New { .. } | Step::TakeBack { .. } => {}
        }
    }
    Branch::AdoptionHalfway.reach();
    partitions::take(master, steps).await
}

/// From now on the records count: moves, repairs and deletions go on.
///
/// # Errors
/// It could not be committed.
pub async fn end(master: &Master) -> Result<(), ApiError> {
    finish(master, true).await
}

async fn finish(master: &Master, has_gaps: bool) -> Result<(), ApiError> {
    survey::raise_counters(master).await?;
    Branch::AdoptionEnds.reach();
    let ended = master.commit("end restore", |_, txn| {
        txn.delete::<Restored>(&Key::Restored.to_string());
        txn.put(Survey { has_gaps, ..Survey::default() });
        edit_scrub(txn, |it| it.restored_at = Some(master.env.wall().secs()));
        Ok(())
    });
    ended.await?;
    master.moves.wake();
    Ok(())
}

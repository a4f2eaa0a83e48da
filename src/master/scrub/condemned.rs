//! Acts on findings that blame a replica.

use crate::ids::{PartitionId, Term};
use crate::marks::Branch;
use crate::master::Master;
use crate::master::moves::decommission::{Marked, mark_in};
use crate::master::moves::replicas::makes_way;
use crate::master::replicas::leaders::take_lead_from_hidden;
use crate::model::{Actor, Damage, DecommissionType, Key, PartitionKind};
use crate::plan::cluster::records::generation;
use crate::plan::integrity::copies::may_hold_only_version;
use crate::plan::moves::mark::DecommissionRequest;
use crate::wire::reply::ApiError;

/// A repair goes before the decommissions that operators ask for.
const REPAIR_WEIGHT: i64 = 6;

/// Takes the lead from condemned and suspected replicas, and starts the repairs that operators have asked for.
pub async fn act(master: &Master, term: Term) {
    let moment = master.moment();
    for (id, damage) in &moment.state.damage {
        let (key, Some(dp)) = ((PartitionKind::Data, *id), moment.state.data_partitions.get(id))
        else {
            continue;
        };
        take_lead_from_hidden(master, term, dp).await;
        let is_free = !moment.state.moves.contains_key(&key)
            || makes_way(&moment.state, *id, &Actor::ScrubRepair);
        let is_safe = |host: &String| !may_hold_only_version(&moment.state, dp, host);
        if damage.repairs.first().is_some_and(is_safe) && is_free {
            match replace_one(master, *id, term).await {
                Ok(()) => master.moves.wake(),
                Err(why) => {
                    tracing::info!(partition = id.0, %why, "could not start repairing a damaged replica: will retry")
                }
            }
        }
    }
}

async fn replace_one(master: &Master, id: PartitionId, term: Term) -> Result<(), ApiError> {
    Branch::RepairOrdered.reach();
    let wall = master.env.wall().secs();
    let started = master.commit(&Actor::ScrubRepair, |state, txn| {
        let damage = txn.read::<Damage>(&Key::Damage(id).to_string());
        let Some(mut damage) = damage.as_deref().cloned().filter(|it| !it.repairs.is_empty()) else { return Ok(()) };
        let request = DecommissionRequest {
            from: damage.repairs.remove(0),
            weight: REPAIR_WEIGHT,
            kind: DecommissionType::MANUAL,
            term: generation(wall),
            condition: format!("scrubRepair_dp({id})"),
            verifies_bytes: true,
            actor: Actor::ScrubRepair,
            ..DecommissionRequest::default()
        };
        match mark_in(master, state, txn, id, &request, term) {
            Marked::Performing { why, .. } => return Err(why),
            Marked::Refused(why) => tracing::warn!(partition = id.0, node = request.from, %why, "damaged replica cannot be replaced"),
            Marked::Queued(_) | Marked::Resumed { .. } => {}
        }
        txn.put(damage);
        Ok(())
    });
    started.await
}

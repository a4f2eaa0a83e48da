//! Repairs new replicas, and clears repairing flags that raft groups have kept for too long.

use super::replicas::is_moving;
use crate::go;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::cleanup::still_leads;
use crate::master::heartbeat::send_heartbeat_now;
use crate::master::moves::ask::ask_each;
use crate::master::moves::extents::{extents, last_extent};
use crate::master::Master;
use crate::model::PartitionKind;
use crate::plan::data_partition::leader;
use crate::plan::moves::Answer;
use crate::plan::reports::sum;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::reply::{fault, Fault};
use crate::wire::request::{Extent, RepairExtentsRequest, SetDataPartitionRepairingStatusRequest};
use crate::wire::task::Subject;
use futures::stream::{self, StreamExt};

/// Has a new replica fetch what it lacks from another one, as the first host does every second
/// minute. Done when both hold the same number of bytes.
pub(crate) async fn repair_replica(
    master: &Master,
    on: &str,
    from: &str,
    id: PartitionId,
) -> Answer {
    let held = match extents(master, from, id).await {
        Ok(held) => held,
        Err(why) => return Answer::No(why.into()),
    };
    let wanted = sum(held.iter().map(Extent::bytes));
    let own = held.iter().filter(|extent| !Extent::SHARED.contains(&extent.id)).cloned().collect();
    let request = RepairExtentsRequest { extents_to_be_created: own, extents_to_be_repaired: held };
    let body = go::json::to_vec(&request).expect("extents have numbers and texts only");
    if let Err(why) = master
        .call_plain(on, Packet::request(Opcode::NOTIFY_REPLICAS_TO_REPAIR, 0, id, body.into()))
        .await
    {
        return Err(why).into();
    }
    match last_extent(master, on, id).await {
        Ok((_, bytes)) if bytes == wanted => Answer::Done(format!("{bytes} bytes")),
        Ok((_, bytes)) => {
            Answer::No(Fault::internal(format!("{on} has {bytes} of {wanted} bytes")))
        }
        Err(why) => Answer::No(why.into()),
    }
}

/// Asks a node for a report when its replica should know that the repair has ended.
pub(crate) async fn hear_of_repair(master: &Master, of: &str) {
    master.env.sleep(limits::RAFT_GROUP_HEARS_WITHIN).await;
    send_heartbeat_now(master, PartitionKind::Data, of);
}

/// Clears the repairing status of a raft group: asks its leader, or without one each host
/// in turn. A failure changes nothing.
pub(crate) async fn end_repairing(master: &Master, id: PartitionId) -> Answer {
    let via = {
        let moment = master.moment();
        let Some(dp) = moment.state.data_partitions.get(&id) else {
            return Answer::No(fault::DATA_PARTITION_NOT_EXISTS);
        };
        let leader = leader(&moment.view(&master.live().reports), &**dp);
        leader.map_or_else(|| dp.hosts.to_vec(), |leader| vec![leader.to_string()])
    };
    let answer = ask_each(master, None, &via, |host| set_repairing(master, host, id, false)).await;
    if let Answer::No(why) | Answer::Unknown(why) = &answer {
        tracing::debug!(partition = id.0, %why, "data partition not told that the repair of its new replica is over");
    }
    answer
}

async fn set_repairing(master: &Master, host: &str, id: PartitionId, repairing: bool) -> Answer {
    let request =
        SetDataPartitionRepairingStatusRequest { partition_id: id, repairing_status: repairing };
    master
        .call(host, Opcode::SET_REPAIRING_STATUS, Subject::DataPartition(id), request)
        .await
        .into()
}

/// Clears the flag where a replica reports it and no move is under way.
pub(crate) async fn clear_repairing_flags(master: &Master, term: Term) {
    let flagged = flagged_as_repairing(master);
    if flagged.is_empty() || !still_leads(master, term).await {
        return;
    }
    let clear = |id| async move {
        if master.ready_term() == Some(term) && !is_moving(&master.state(), id) {
            end_repairing(master, id).await;
        }
    };
    stream::iter(flagged).for_each_concurrent(limits::moves_at_a_time(), clear).await;
}

fn flagged_as_repairing(master: &Master) -> Vec<PartitionId> {
    let state = master.state();
    let live = master.live();
    let flagged = |id: &PartitionId| {
        live.reports
            .data_partition(*id)
            .is_some_and(|p| p.replicas.iter().any(|r| r.contents.is_repairing))
    };
    state
        .data_partitions
        .keys()
        .filter(|id| flagged(id) && !is_moving(&state, **id))
        .copied()
        .collect()
}

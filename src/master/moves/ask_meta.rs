//! Sends the requests of moves to meta nodes.

use crate::ids::PartitionId;
use crate::master::moves::ask::Hosts;
use crate::model::Move;
use crate::model::pools::MEMORY_STORE;
use crate::plan::moves::{Answer, Ask};
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::{CreateMetaPartitionRequest, MetaPartitionRequest};

/// Sends the request of a step that changes no members, and waits for its outcome.
pub(crate) async fn ask_meta(hosts: &Hosts<'_>, mv: &Move, ask: &Ask) -> Answer {
    let (master, id) = (hosts.master, mv.partition);
    match ask {
        Ask::Create { on, .. } => create_meta_replica(hosts, on, id).await,
        Ask::Find { on } => find_meta_replica(hosts, on, id).await,
        Ask::Verify { from } => super::filling::verify_meta::verify(master, mv, from).await.into(),
        Ask::Delete { on, lead, .. } => {
            if let Some(first) = lead
                && let Answer::No(why) | Answer::Unknown(why) = hosts.lead(first).await
            {
                tracing::info!(partition = id.0, host = first.as_str(), %why, "meta node did not accept leadership of a partition");
            }
            hosts.delete(on, false).await
        }
        _ => Answer::No(ApiError::internal("meta nodes perform this step themselves")),
    }
}

/// Has a node create its replica. Never repeated: a node that has one would move it away.
async fn create_meta_replica(hosts: &Hosts<'_>, on: &str, id: PartitionId) -> Answer {
    let state = hosts.master.state();
    let Some(mp) = state.meta_partitions.get(&id) else {
        return Answer::No(ApiError::internal("the partition no longer exists"));
    };
    let request = CreateMetaPartitionRequest {
        vol_name: mp.vol_name.clone(),
        start: mp.start,
        end: mp.end_for_replicas(),
        partition_id: id,
        store_mode: Some(MEMORY_STORE),
        members: mp.peers.to_vec().into(),
        ver_seq: state.version_lists.get(&mp.vol_id).map_or(0, |list| list.ver_seq),
        ..Default::default()
    };
    hosts.call(on, Opcode::CREATE_META_PARTITION, request).await
}

/// Asks a node for a replica. It refuses when it has none.
async fn find_meta_replica(hosts: &Hosts<'_>, on: &str, id: PartitionId) -> Answer {
    let request = MetaPartitionRequest { partition_id: id };
    hosts.call(on, Opcode::LOAD_META_PARTITION, request).await
}

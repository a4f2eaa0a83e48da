//! Sends the requests of moves to meta nodes.

use crate::ids::PartitionId;
use crate::master::moves::ask::call;
use crate::master::Master;
use crate::model::pools::MEMORY_STORE;
use crate::model::Move;
use crate::plan::moves::{Answer, Ask};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::wire::request::{
    AddMetaPartitionRaftMemberRequest, CreateMetaPartitionRequest, MetaPartitionRequest,
    RemoveMetaPartitionRaftMemberRequest,
};
use crate::wire::task::Subject;

/// Sends the request of a step that changes no members, and waits for its outcome.
pub(crate) async fn ask_meta(master: &Master, mv: &Move, ask: &Ask) -> Answer {
    let id = mv.partition;
    match ask {
        Ask::Create { on, .. } => create_meta_replica(master, on, id).await,
        Ask::Find { on } => find_meta_replica(master, on, id).await,
        Ask::Verify { from } => super::filling::verify_meta::verify(master, mv, from).await.into(),
        Ask::Lead { on } => lead_meta(master, on, id).await,
        Ask::Delete { on, lead, .. } => {
            if let Some(first) = lead {
                if let Answer::No(why) | Answer::Unknown(why) = lead_meta(master, first, id).await {
                    tracing::info!(partition = id.0, host = first.as_str(), %why, "meta node did not accept leadership of a partition");
                }
            }
            delete_meta_replica_on(master, on, id).await
        }
        _ => Answer::No(ApiError::internal("meta nodes perform this step themselves")),
    }
}

pub(super) async fn add_meta_member(
    master: &Master,
    host: &str,
    id: PartitionId,
    peer: &Peer,
) -> Answer {
    let request = AddMetaPartitionRaftMemberRequest { partition_id: id, add_peer: peer.clone() };
    call(master, host, Opcode::ADD_META_PARTITION_RAFT_MEMBER, Subject::MetaPartition(id), request)
        .await
}

pub(crate) async fn remove_meta_member(
    master: &Master,
    host: &str,
    id: PartitionId,
    peer: &Peer,
) -> Answer {
    let request =
        RemoveMetaPartitionRaftMemberRequest { partition_id: id, remove_peer: peer.clone() };
    call(
        master,
        host,
        Opcode::REMOVE_META_PARTITION_RAFT_MEMBER,
        Subject::MetaPartition(id),
        request,
    )
    .await
}

/// Has a node create its replica. Never repeated: a node that has one would move it away.
async fn create_meta_replica(master: &Master, on: &str, id: PartitionId) -> Answer {
    let state = master.state();
    let Some(mp) = state.meta_partitions.get(&id) else {
        return Answer::No(ApiError::internal("the partition no longer exists"));
    };
    let request = CreateMetaPartitionRequest {
        vol_name: mp.vol_name.clone(),
        start: mp.start,
        end: mp.end,
        partition_id: id,
        store_mode: Some(MEMORY_STORE),
        members: mp.peers.to_vec().into(),
        ver_seq: state.version_lists.get(&mp.vol_id).map_or(0, |list| list.ver_seq),
        ..Default::default()
    };
    call(master, on, Opcode::CREATE_META_PARTITION, Subject::MetaPartition(id), request).await
}

/// Asks a node for a replica. It refuses when it has none.
async fn find_meta_replica(master: &Master, on: &str, id: PartitionId) -> Answer {
    let request = MetaPartitionRequest { partition_id: id };
    call(master, on, Opcode::LOAD_META_PARTITION, Subject::MetaPartition(id), request).await
}

async fn lead_meta(master: &Master, on: &str, id: PartitionId) -> Answer {
    call(master, on, Opcode::META_PARTITION_TRY_TO_LEADER, Subject::MetaPartition(id), ()).await
}

pub(crate) async fn delete_meta_replica_on(master: &Master, on: &str, id: PartitionId) -> Answer {
    let request = MetaPartitionRequest { partition_id: id };
    call(master, on, Opcode::DELETE_META_PARTITION, Subject::MetaPartition(id), request).await
}

//! Sends the requests of moves to data nodes, each once. Its outcome is done, refused or unknown.

use super::target::Target;
use super::{copy, decide, prime, verify};
use crate::ids::{PartitionId, Term};
use crate::marks::Mark;
use crate::master::moves::ask_meta::{ask_meta, delete_meta_replica_on, remove_meta_member};
use crate::master::replica::Replicas;
use crate::master::Master;
use crate::model::{DataPartition, Leftover, Move, PartitionKind};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::moves::room::{size_of, Incoming};
use crate::plan::moves::{Answer, Ask};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::wire::request::{
    AddDataPartitionRaftMemberRequest, CreateDataPartitionRequest, DeleteDataPartitionRequest,
    RecoverBackupDataReplicaRequest, RemoveDataPartitionRaftMemberRequest,
};
use crate::wire::task::Subject;
use bytes::Bytes;
use futures::future::join_all;
use serde::Serialize;
use std::time::Duration;

/// Pause between the hosts of a raft group without a leader that are asked to change its members.
pub const MEMBER_ASK_PAUSE: Duration = Duration::from_secs(3);
/// After this the next host is not asked: what allowed the change may no longer hold.
pub const MEMBER_ASK_WITHIN: Duration = Duration::from_secs(8);

/// Sends one request. A refusal names the node, as the other errors do by themselves.
pub(super) async fn call(
    master: &Master,
    node: &str,
    opcode: Opcode,
    subject: Subject<'_>,
    request: impl Serialize,
) -> Answer {
    match master.call(node, opcode, subject, request).await {
        Err(CallError::Refused { code, message }) if may_still_commit(opcode, &message) => {
            let why = ApiError::from(CallError::Refused { code, message });
            Answer::Unknown(why.more(format!("{node} does not know the outcome")))
        }
        Err(why @ CallError::Refused { .. }) => {
            Answer::No(ApiError::from(why).more(format!("refused by {node}")))
        }
        outcome => answer_of(outcome),
    }
}

/// Can a change of raft members take effect despite this error? A v3.5.3 raft leader that is deposed or
/// stopped fails its pending proposals, which its successor may commit. A follower reports a broken
/// connection to the leader after it has forwarded the request.
fn may_still_commit(opcode: Opcode, error: &str) -> bool {
    const MEMBER_CHANGES: [Opcode; 4] = [
        Opcode::ADD_DATA_PARTITION_RAFT_MEMBER,
        Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER,
        Opcode::ADD_META_PARTITION_RAFT_MEMBER,
        Opcode::REMOVE_META_PARTITION_RAFT_MEMBER,
    ];
    const ERRORS: [&str; 4] =
        ["raft is not the leader", "raft is already shutdown", "EOF", "read tcp"];
    MEMBER_CHANGES.contains(&opcode) && ERRORS.iter().any(|text| error.contains(text))
}

/// A lost response means neither done nor refused.
pub(crate) fn answer_of(result: Result<Bytes, CallError>) -> Answer {
    match result {
        Ok(body) => Answer::Done(String::from_utf8_lossy(&body).into_owned()),
        Err(why @ CallError::Unknown { .. })
            if !mutant!("lost answer to a step of a move read as no") =>
        {
            Answer::Unknown(why.into())
        }
        Err(why) => Answer::No(why.into()),
    }
}

/// Sends the request of a step and waits for its outcome.
pub(crate) async fn ask_nodes(master: &Master, mv: &Move, ask: &Ask) -> Answer {
    let id = mv.partition;
    if mv.kind == PartitionKind::Meta {
        return ask_meta(master, mv, ask).await;
    }
    match ask {
        // A restored backup needs no repair.
        Ask::AddMember { via, peer } => {
            ask_each(master, Some(mv), via, |host| {
                add_member(master, host, id, peer, !mv.restores())
            })
            .await
        }
        Ask::RemoveMember { via, peer, force } => {
            let remove = |by_force| move |host| remove_member(master, host, id, peer, by_force);
            let first = via.get(..1).unwrap_or_default();
            let answer = ask_each(master, Some(mv), first, remove(false)).await;
            match answer {
                Answer::No(_) | Answer::Unknown(_) if *force => {
                    forget_member(master, Some(mv), via, id, peer).await
                }
                answer => answer,
            }
        }
        Ask::Forget { via, peer } => {
            let answers = forget_on_each(master, Some(mv), via, id, peer).await;
            let failed = answers.into_iter().find_map(|answer| match answer {
                Answer::No(why) | Answer::Unknown(why) => Some(why),
                _ => None,
            });
            // The others may have done it.
            failed.map_or(Answer::Done(String::new()), Answer::Unknown)
        }
        Ask::Create { on } => match master.state().data_partitions.get(&id) {
            Some(dp) => create_replica(master, on, dp).await,
            None => Answer::No(ApiError::internal("the partition no longer exists")),
        },
        Ask::Find { .. } => {
            Answer::No(ApiError::internal("data replicas are created again instead of looked up"))
        }
        Ask::Restore { on, disk } => restore_replica(master, on, id, disk).await,
        Ask::Prime { from } => prime::prime(Target { master, mv, from }).await.into(),
        Ask::Copy { from } => copy::copy(Target { master, mv, from }).await.into(),
        Ask::Verify { from } => verify::verify(Target { master, mv, from }).await.into(),
        Ask::Repair { from, .. } => {
            copy::copy(Target { master, mv, from: std::slice::from_ref(from) }).await.into()
        }
        Ask::EndRepair { .. } => {
            super::repairing::end_repairing(master, id).await;
            Answer::Done(String::new())
        }
        Ask::Lead { on } => lead(master, on, id).await,
        Ask::Delete { on, force, lead: first } => {
            let answer = delete_one(master, on, id, *force).await;
            if let Some(first) = first {
                if let Answer::No(why) | Answer::Unknown(why) = lead(master, first, id).await {
                    tracing::info!(partition = id.0, host = first.as_str(), %why, "data node did not accept leadership of a partition");
                }
            }
            answer
        }
    }
}

/// Asks one host after the other until one agrees. If the outcome at one is unknown, it stays
/// unknown when the others refuse. One that is slow to answer is the last. `of`: the move on whose
/// behalf it asks.
pub(crate) async fn ask_each<'a, F>(
    master: &Master,
    of: Option<&Move>,
    via: &'a [String],
    mut one: impl FnMut(&'a str) -> F,
) -> Answer
where
    F: std::future::Future<Output = Answer>,
{
    let decided_at = master.env.now().0;
    let mut last = Answer::No(ApiError::internal("no host is available for the request"));
    for (i, host) in via.iter().enumerate() {
        if i > 0 {
            master.env.sleep(MEMBER_ASK_PAUSE).await;
            if master.env.now().0.saturating_sub(decided_at) > MEMBER_ASK_WITHIN {
                break;
            }
        }
        let answer = one(host).await;
        if let (Some(mv), Answer::Unknown(_)) = (of, &answer) {
            master.live().moves.progress(mv).memory.doubt();
        }
        last = match (last, answer) {
            (_, Answer::Done(text)) => return Answer::Done(text),
            (Answer::Unknown(why), _) => Answer::Unknown(why),
            (_, answer) => answer,
        };
    }
    last
}

async fn add_member(
    master: &Master,
    host: &str,
    id: PartitionId,
    peer: &Peer,
    repairing: bool,
) -> Answer {
    let request = AddDataPartitionRaftMemberRequest {
        partition_id: id,
        add_peer: peer.clone(),
        repairing_status: repairing,
    };
    call(master, host, Opcode::ADD_DATA_PARTITION_RAFT_MEMBER, Subject::DataPartition(id), request)
        .await
}

/// Removes a member by force. Each host forgets it alone, so all are asked; done when one has. `of`:
/// the move on whose behalf it asks.
async fn forget_member(
    master: &Master,
    of: Option<&Move>,
    via: &[String],
    id: PartitionId,
    peer: &Peer,
) -> Answer {
    let rank = |answer: &Answer| match answer {
        Answer::No(_) => 0,
        Answer::Unknown(_) => 1,
        Answer::Done(_) | Answer::Reached(_) => 2,
    };
    let best = forget_on_each(master, of, via, id, peer).await.into_iter().max_by_key(rank);
    best.unwrap_or_else(|| Answer::No(ApiError::internal("no host is available for the request")))
}

async fn forget_on_each(
    master: &Master,
    of: Option<&Move>,
    via: &[String],
    id: PartitionId,
    peer: &Peer,
) -> Vec<Answer> {
    Mark::ForcedRemoval.reach();
    let alone =
        |host| ask_each(master, of, host, |host| remove_member(master, host, id, peer, true));
    join_all(via.chunks(1).map(alone)).await
}

async fn remove_member(
    master: &Master,
    host: &str,
    id: PartitionId,
    peer: &Peer,
    force: bool,
) -> Answer {
    let repairing_status = Replicas { master, id }.refuse_appends();
    let request = RemoveDataPartitionRaftMemberRequest {
        partition_id: id,
        remove_peer: peer.clone(),
        repairing_status,
        force,
        auto_remove: false,
    };
    let opcode = Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER;
    let removal = call(master, host, opcode, Subject::DataPartition(id), request);
    super::repairing::setting_flag(master, id, repairing_status, removal).await
}

/// Has a node create its replica, on a disk that has room for it. It does not start raft.
async fn create_replica(master: &Master, on: &str, dp: &DataPartition) -> Answer {
    let moment = master.moment();
    let (state, id) = (&moment.state, dp.partition_id);
    let size = state.volumes.get(&dp.vol_id).map_or(0, |volume| volume.data_partition_size);
    let reports = master.reports();
    let cluster = moment.view(&reports);
    let used = size_of(&cluster, id);
    let mut avoided = match Incoming::of(&cluster, Some(id)).full_disks(&cluster, on, used) {
        Ok(full) => full,
        Err(why) => return Answer::No(why),
    };
    let decommissioned = state
        .data_node_by_addr(on)
        .map(|node| node.decommissioned_disks.clone())
        .unwrap_or_default();
    avoided.extend(decommissioned.iter().cloned());
    let request = CreateDataPartitionRequest {
        partition_id: id,
        partition_size: size as i64,
        replica_num: i64::from(dp.replica_num),
        volume_id: dp.vol_name.to_string(),
        members: dp.peers.to_vec().into(),
        hosts: dp.hosts.to_vec().into(),
        create_type: 1,
        leader_size: i64::try_from(used).unwrap_or(i64::MAX),
        decommissioned_disks: if avoided.is_empty() { decommissioned } else { avoided.into() },
        ..Default::default()
    };
    call(master, on, Opcode::CREATE_DATA_PARTITION, Subject::DataPartition(id), request).await
}

/// Has a node restore its replica from the backup on `disk`.
pub(crate) async fn restore_replica(
    master: &Master,
    on: &str,
    id: PartitionId,
    disk: &str,
) -> Answer {
    let request = RecoverBackupDataReplicaRequest { partition_id: id, disk: disk.to_owned() };
    call(master, on, Opcode::RECOVER_BACKUP_DATA_REPLICA, Subject::DataPartition(id), request).await
}

async fn lead(master: &Master, on: &str, id: PartitionId) -> Answer {
    call(master, on, Opcode::DATA_PARTITION_TRY_TO_LEADER, Subject::DataPartition(id), ()).await
}

async fn delete_one(master: &Master, on: &str, id: PartitionId, force: bool) -> Answer {
    let kind = master.state().data_partitions.get(&id).map_or(0, |dp| dp.decommission_type.0);
    let request = DeleteDataPartitionRequest {
        partition_id: id,
        force,
        decommission_type: kind,
        ..Default::default()
    };
    call(master, on, Opcode::DELETE_DATA_PARTITION, Subject::DataPartition(id), request).await
}

/// Removes a member that is no host from the raft group.
pub(crate) async fn expel_leftover(master: &Master, left: &Leftover, term: Term) -> bool {
    let Some((via, force, peer)) = decide(master, term, |it| it.expulsion(left)) else {
        return false;
    };
    let (id, peer) = (left.partition, &peer);
    let answer = match left.kind {
        PartitionKind::Data if force => forget_member(master, None, &via, id, peer).await,
        PartitionKind::Data => {
            ask_each(master, None, &via, |host| remove_member(master, host, id, peer, false)).await
        }
        PartitionKind::Meta => {
            ask_each(master, None, &via, |host| remove_meta_member(master, host, id, peer)).await
        }
    };
    decide(master, term, |it| it.expelled(left, force, &answer));
    if let Answer::No(why) | Answer::Unknown(why) = answer {
        tracing::info!(partition = left.partition.0, host = left.addr.as_str(), %why, "failed to remove a former host from the partition's raft group: will retry");
    }
    true
}

/// Has a node delete a leftover, and remembers the outcome.
pub(crate) async fn ask_leftover(master: &Master, left: &Leftover, term: Term) -> bool {
    let answer = match left.kind {
        PartitionKind::Data => delete_one(master, &left.addr, left.partition, left.force).await,
        PartitionKind::Meta => delete_meta_replica_on(master, &left.addr, left.partition).await,
    };
    decide(master, term, |it| it.deleted(left, &answer));
    if let Answer::No(why) | Answer::Unknown(why) = answer {
        tracing::debug!(partition = left.partition.0, host = left.addr.as_str(), %why, "node did not confirm the deletion of its former replica: will retry");
    }
    true
}

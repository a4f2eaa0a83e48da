//! Sends the requests of moves to data nodes, each once. Its outcome is done, refused or unknown.

use super::decide;
use super::filling::target::Target;
use super::filling::{copy, prime, verify};
use super::members::{self, Group};
use crate::ids::{PartitionId, Term};
use crate::master::moves::ask_meta::{
    add_meta_member, ask_meta, delete_meta_replica_on, remove_meta_member,
};
use crate::master::replica::Replicas;
use crate::master::Master;
use crate::model::{DataPartition, Leftover, Move, PartitionKey, PartitionKind};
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
use serde::Serialize;
use std::time::Duration;

/// The hosts of a partition. `of`: the move on whose behalf they are asked.
pub(crate) struct Hosts<'a> {
    master: &'a Master,
    key: PartitionKey,
    of: Option<&'a Move>,
}

impl<'a> Hosts<'a> {
    pub(crate) fn of_data(master: &'a Master, id: PartitionId) -> Self {
        Self { master, key: (PartitionKind::Data, id), of: None }
    }
}

impl Group for Hosts<'_> {
    fn now(&self) -> Duration {
        self.master.env.now().0
    }

    async fn sleep(&self, time: Duration) {
        self.master.env.sleep(time).await;
    }

    fn doubt(&self) {
        self.of.into_iter().for_each(|mv| self.master.live().moves.progress(mv).memory.doubt());
    }

    async fn add(&self, host: &str, peer: &Peer) -> Answer {
        match self.key {
            (PartitionKind::Data, id) => {
                // A restored backup needs no repair.
                let repairing = !self.of.is_some_and(Move::restores)
                    || Replicas { master: self.master, id }.refuse_appends();
                add_member(self.master, host, id, peer, repairing).await
            }
            (PartitionKind::Meta, id) => add_meta_member(self.master, host, id, peer).await,
        }
    }

    async fn remove(&self, host: &str, peer: &Peer, force: bool) -> Answer {
        match self.key {
            (PartitionKind::Data, id) => remove_member(self.master, host, id, peer, force).await,
            (PartitionKind::Meta, id) => remove_meta_member(self.master, host, id, peer).await,
        }
    }
}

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
        outcome => Answer::from(outcome),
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
impl From<CallError> for Answer {
    fn from(why: CallError) -> Self {
        match why {
            CallError::Unknown { .. } if !mutant!("lost answer to a step of a move read as no") => {
                Answer::Unknown(why.into())
            }
            _ => Answer::No(why.into()),
        }
    }
}

/// Sends the request of a step and waits for its outcome.
pub(crate) async fn ask_nodes(master: &Master, mv: &Move, ask: &Ask) -> Answer {
    let id = mv.partition;
    let hosts = Hosts { master, key: (mv.kind, id), of: Some(mv) };
    match ask {
        Ask::AddMember { via, peer } => members::add(&hosts, via, peer).await,
        Ask::RemoveMember { via, peer, force } => members::remove(&hosts, via, peer, *force).await,
        _ if mv.kind == PartitionKind::Meta => ask_meta(master, mv, ask).await,
        Ask::Forget { via, peer } => members::forget(&hosts, via, peer).await,
        Ask::Create { on } => match master.state().data_partitions.get(&id) {
            Some(dp) => create_replica(master, on, &mv.to_disk, dp).await,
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
    let opcode = Opcode::ADD_DATA_PARTITION_RAFT_MEMBER;
    let addition = call(master, host, opcode, Subject::DataPartition(id), request);
    super::repairing::setting_flag(master, id, repairing, addition).await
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
async fn create_replica(master: &Master, on: &str, disk: &str, dp: &DataPartition) -> Answer {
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
    // A node takes any disk but those that it is told to avoid.
    if !disk.is_empty() && !avoided.iter().any(|it| it == disk) {
        let all = cluster.data_node(on).disk_stats.iter().map(|it| it.disk_path.clone());
        avoided = all.filter(|it| it != disk).collect();
    }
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
    let hosts = Hosts { master, key: (left.kind, left.partition), of: None };
    let answer = members::expel(&hosts, &via, &peer, force).await;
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

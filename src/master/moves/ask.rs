//! Sends the requests of moves to data nodes, each once. Its outcome is done, refused or unknown.

use super::decide;
use super::filling::target::Target;
use super::filling::{appends, copy, prime, removal, verify};
use super::forwarded::{self, Outcome};
use super::members::{self, Group};
use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::moves::ask_meta::ask_meta;
use crate::master::nodes::fresh::await_disks;
use crate::master::replicas::divergence::{check_heir, check_source};
use crate::master::replicas::replica::Replicas;
use crate::model::{DataPartition, Leftover, Move, PartitionKey, PartitionKind, Phase};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::broken::unusable_disks;
use crate::plan::moves::gate::permit_deletion;
use crate::plan::moves::{Answer, Ask};
use crate::plan::placement::room::{Incoming, size_of};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::wire::request::{
    AddDataPartitionRaftMemberRequest, AddMetaPartitionRaftMemberRequest,
    CreateDataPartitionRequest, DeleteDataPartitionRequest, MetaPartitionRequest,
    RecoverBackupDataReplicaRequest, RemoveDataPartitionRaftMemberRequest,
    RemoveMetaPartitionRaftMemberRequest,
};
use crate::wire::task::Subject;
use serde::Serialize;
use std::time::Duration;

/// The hosts of a partition. `of`: the move on whose behalf they are asked.
pub(crate) struct Hosts<'a> {
    pub(super) master: &'a Master,
    key: PartitionKey,
    of: Option<&'a Move>,
}

impl<'a> Hosts<'a> {
    pub(crate) fn of_data(master: &'a Master, id: PartitionId) -> Self {
        Self { master, key: (PartitionKind::Data, id), of: None }
    }

    fn of_leftover(master: &'a Master, left: &Leftover) -> Self {
        Self { master, key: (left.kind, left.partition), of: None }
    }

    /// Sends one request. A refusal names the node, as the other errors do by themselves.
    pub(super) async fn call(&self, node: &str, opcode: Opcode, request: impl Serialize) -> Answer {
        let subject = match self.key {
            (PartitionKind::Data, id) => Subject::DataPartition(id),
            (PartitionKind::Meta, id) => Subject::MetaPartition(id),
        };
        match self.master.call(node, opcode, subject, request).await {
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

    /// Has a node restore its replica from the backup on `disk`.
    pub(super) async fn restore(&self, on: &str, disk: &str) -> Answer {
        let request =
            RecoverBackupDataReplicaRequest { partition_id: self.key.1, disk: disk.to_owned() };
        self.call(on, Opcode::RECOVER_BACKUP_DATA_REPLICA, request).await
    }

    pub(super) async fn lead(&self, on: &str) -> Answer {
        if let Err(why) = check_heir(self.master, self.key, on).await {
            return Answer::No(why);
        }
        let opcode = match self.key.0 {
            PartitionKind::Data => Opcode::DATA_PARTITION_TRY_TO_LEADER,
            PartitionKind::Meta => Opcode::META_PARTITION_TRY_TO_LEADER,
        };
        self.call(on, opcode, ()).await
    }

    pub(super) async fn delete(&self, on: &str, force: bool) -> Answer {
        let (kind, id) = self.key;
        let permit = match permit_deletion(&self.master.state(), self.key, on) {
            Ok(permit) => permit,
            Err(why) => return Answer::No(why.into()),
        };
        let on = permit.node();
        if kind == PartitionKind::Meta {
            let request = MetaPartitionRequest { partition_id: id };
            return self.call(on, Opcode::DELETE_META_PARTITION, request).await;
        }
        // With `force`, a data node keeps a backup.
        let force = match super::backups::record(self.master, id, on).await {
            Ok(keeps) => keeps.unwrap_or(force),
            Err(why) => return Answer::No(why),
        };
        let decommission_type =
            self.master.state().data_partitions.get(&id).map_or(0, |dp| dp.decommission_type.0);
        let request = DeleteDataPartitionRequest {
            partition_id: id,
            force,
            decommission_type,
            ..Default::default()
        };
        self.call(on, Opcode::DELETE_DATA_PARTITION, request).await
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
        let Self { master, key: (kind, id), of } = *self;
        let add_peer = peer.clone();
        if kind == PartitionKind::Meta {
            let request = AddMetaPartitionRaftMemberRequest { partition_id: id, add_peer };
            return self.call(host, Opcode::ADD_META_PARTITION_RAFT_MEMBER, request).await;
        }
        // A restored backup needs no repair.
        let repairing_status =
            !of.is_some_and(Move::restores) || Replicas { master, id }.refuse_appends();
        let request =
            AddDataPartitionRaftMemberRequest { partition_id: id, add_peer, repairing_status };
        let addition = self.call(host, Opcode::ADD_DATA_PARTITION_RAFT_MEMBER, request);
        let answer = super::repairing::setting_flag(master, id, repairing_status, addition).await;
        forwarded::confirm(master, (id, host), answer, Outcome::Member(&peer.addr)).await
    }

    async fn remove(&self, host: &str, peer: &Peer, force: bool) -> Answer {
        let Self { master, key: (kind, id), .. } = *self;
        let remove_peer = peer.clone();
        if kind == PartitionKind::Meta {
            let auto_remove = !mutant!("a meta member is removed only once");
            let request = RemoveMetaPartitionRaftMemberRequest {
                partition_id: id,
                remove_peer,
                auto_remove,
                force,
            };
            return self.call(host, Opcode::REMOVE_META_PARTITION_RAFT_MEMBER, request).await;
        }
        let repairing_status = Replicas { master, id }.refuse_appends();
        let request = RemoveDataPartitionRaftMemberRequest {
            partition_id: id,
            remove_peer,
            repairing_status,
            force,
            auto_remove: false,
        };
        let removal = self.call(host, Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER, request);
        let answer = super::repairing::setting_flag(master, id, repairing_status, removal).await;
        match force {
            true => answer,
            false => {
                forwarded::confirm(master, (id, host), answer, Outcome::NoMember(&peer.addr)).await
            }
        }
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
        Ask::AddMember { via, peer } => match check_source(master, hosts.key).await {
            Ok(()) => members::add(&hosts, via, peer).await,
            Err(why) => Answer::No(why),
        },
        Ask::RemoveMember { via, peer, force } => match appends::confirm(master, mv).await {
            Ok(()) => members::remove(&hosts, via, peer, *force).await,
            Err(why) => Answer::No(why),
        },
        Ask::Lead { on } => hosts.lead(on).await,
        _ if mv.kind == PartitionKind::Meta => ask_meta(&hosts, mv, ask).await,
        Ask::Forget { via, peer } => members::forget(&hosts, via, peer).await,
        Ask::Create { on } => match master.state().data_partitions.get(&id) {
            Some(dp) => create_replica(master, on, &mv.to_disk, dp).await,
            None => Answer::No(ApiError::internal("the partition no longer exists")),
        },
        Ask::Find { .. } => {
            Answer::No(ApiError::internal("data replicas are created again instead of looked up"))
        }
        Ask::Restore { on, disk } => hosts.restore(on, disk).await,
        Ask::Prime { from } => prime::prime(Target { master, mv, from }).await.into(),
        Ask::Copy { from } => copy::copy(Target { master, mv, from }).await.into(),
        Ask::Verify { from } if mv.phase == Phase::Leaving => {
            removal::compare(Target { master, mv, from }).await.into()
        }
        Ask::Verify { from } => verify::verify(Target { master, mv, from }).await.into(),
        Ask::Delete { on, force, lead: first } => {
            let answer = hosts.delete(on, *force).await;
            if let Some(first) = first
                && let Answer::No(why) | Answer::Unknown(why) = hosts.lead(first).await
            {
                tracing::info!(partition = id.0, host = first.as_str(), %why, "data node did not accept leadership of a partition");
            }
            answer
        }
    }
}

/// Has a node create its replica, on a disk that has room for it. It does not start raft.
async fn create_replica(master: &Master, on: &str, disk: &str, dp: &DataPartition) -> Answer {
    if let Err(why) = await_disks(master, on).await {
        return why.into();
    }
    let moment = master.moment();
    let (id, reports) = (dp.partition_id, master.reports());
    let cluster = moment.view(&reports);
    let used = size_of(&cluster, id);
    let mut avoided = match Incoming::of(&cluster, Some(id)).full_disks(&cluster, on, used) {
        Ok(full) => full,
        Err(why) => return Answer::No(why),
    };
    let unusable = unusable_disks(&cluster, on);
    avoided.extend(unusable.iter().cloned());
    // A node takes any disk but those that it is told to avoid.
    if !disk.is_empty() && !avoided.iter().any(|it| it == disk) {
        let all = cluster.data_node(on).disk_stats.iter().map(|it| it.disk_path.clone());
        avoided = all.filter(|it| it != disk).collect();
    }
    let fit = master.live().moves.reservations.fit(&cluster, dp, on, &avoided);
    avoided.extend(fit.smaller_disks);
    let request = CreateDataPartitionRequest {
        partition_id: id,
        partition_size: fit.bytes as i64,
        replica_num: i64::from(dp.replica_num),
        volume_id: dp.vol_name.to_string(),
        members: dp.peers.to_vec().into(),
        hosts: dp.hosts.to_vec().into(),
        create_type: 1,
        leader_size: i64::try_from(used).unwrap_or(i64::MAX),
        decommissioned_disks: if avoided.is_empty() { unusable } else { avoided.into() },
        ..Default::default()
    };
    Hosts::of_data(master, id).call(on, Opcode::CREATE_DATA_PARTITION, request).await
}

/// Removes a member that is no host from the raft group.
pub(crate) async fn expel_leftover(master: &Master, left: &Leftover, term: Term) -> bool {
    let Some((via, force, peer)) = decide(master, term, |it| it.expulsion(left)) else {
        return false;
    };
    let answer = members::expel(&Hosts::of_leftover(master, left), &via, &peer, force).await;
    decide(master, term, |it| it.expelled(left, force, &answer));
    if let Answer::No(why) | Answer::Unknown(why) = answer {
        tracing::info!(partition = left.partition.0, host = left.addr.as_str(), %why, "failed to remove a former host from the partition's raft group: will retry");
    }
    true
}

/// Has a node delete a leftover, and remembers the outcome.
pub(crate) async fn ask_leftover(master: &Master, left: &Leftover, term: Term) -> bool {
    let answer = Hosts::of_leftover(master, left).delete(&left.addr, left.force).await;
    decide(master, term, |it| it.deleted(left, &answer));
    if let Answer::No(why) | Answer::Unknown(why) = answer {
        tracing::debug!(partition = left.partition.0, host = left.addr.as_str(), %why, "node did not confirm the deletion of its former replica: will retry");
    }
    true
}

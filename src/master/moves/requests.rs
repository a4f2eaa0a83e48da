//! Checks the requests that start or cancel a move, and writes them into a transaction. No I/O.
//!
//! Each returns the number of its move, or the refusal that its route documents.

use super::changes::{make, stamp_at};
use super::decommission::Marked;
use super::displace::{Claim, displacing, read_move};
use super::meta::{is_new_host, moving};
use super::replicas::{asked, asked_now, check_deletion, performing, start, taken};
use super::{Deletion, MetaMove};
use crate::ids::{NodeId, PartitionId, Term};
use crate::master::Master;
use crate::model::{
    Actor, DataPartition, Ending, InternedList, Key, MetaPartition, Move, Origin, PartitionKey,
    PartitionKind, Phase, RestoreReplica, Task,
};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::capability::may_copy;
use crate::plan::cluster::partition::{is_lost, life};
use crate::plan::cluster::replica_life::Life;
use crate::plan::moves::gate::may_be_expelled;
use crate::plan::moves::mark::{self, DecommissionRequest, Verdict};
use crate::plan::moves::movable::{Stamp, has_old_replica};
use crate::plan::moves::precedence::Rank;
use crate::plan::moves::{MoveChange, allowed, fields, meta};
use crate::plan::placement::eligibility::{Chooser, NewReplica, Site};
use crate::plan::placement::room::Incoming;
use crate::plan::schedule::meta_target;
use crate::plan::volumes::fence;
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors, no_node};

/// Who asks which leader, and the cluster that the transaction is built on.
pub struct Requests<'a> {
    pub cluster: Cluster<'a>,
    pub actor: &'a Actor,
    pub term: Term,
}

impl Requests<'_> {
    /// Runs `request` on the state of a transaction, with the present reports.
    pub(crate) fn now<T>(
        master: &Master,
        state: &State,
        actor: &Actor,
        term: Term,
        request: impl FnOnce(&Requests<'_>) -> T,
    ) -> T {
        let (rules, live) = (master.rules_of(state), master.live());
        request(&Requests { cluster: master.view_of(state, &rules, &live.reports), actor, term })
    }

    fn parts(&self) -> (&Cluster<'_>, &Actor, i64, Term) {
        (&self.cluster, self.actor, self.cluster.wall_secs, self.term)
    }

    fn stamp(&self) -> Stamp {
        stamp_at(self.cluster.wall_secs, self.term, false, 0)
    }

    /// Runs a request of this rank for a data partition, in the place of a queued move that yields to it.
    pub(super) fn claiming<T>(
        &self,
        txn: &mut Txn,
        (partition, rank, replaced): (PartitionId, Rank, &str),
        request: impl FnOnce(&mut Txn) -> T,
    ) -> T {
        let claim = Claim { partition, rank, replaced, wall_secs: self.cluster.wall_secs };
        displacing(self.cluster.state, txn, &claim, request)
    }

    fn rank(&self) -> Rank {
        Rank::of(self.actor, None)
    }

    /// Marks a data replica to be moved.
    pub fn decommission(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        request: &DecommissionRequest,
    ) -> Marked {
        self.decommission_at(self.rank(), txn, id, request)
    }

    /// The same with another rank than that of the actor.
    pub(super) fn decommission_at(
        &self,
        rank: Rank,
        txn: &mut Txn,
        id: PartitionId,
        request: &DecommissionRequest,
    ) -> Marked {
        self.claiming(txn, (id, rank, &request.from), |txn| self.mark(txn, id, request))
    }

    fn mark(&self, txn: &mut Txn, id: PartitionId, request: &DecommissionRequest) -> Marked {
        let Some(dp) = txn.data_partition(id) else {
            return Marked::Refused(errors::DATA_PARTITION_NOT_EXISTS);
        };
        let under_way = read_move(txn, id).filter(|_| !mutant!("two moves of a partition at once"));
        let cluster = self.cluster;
        let verdict = mark::judge(&cluster, &dp, under_way.as_ref(), request);
        match verdict {
            Verdict::Refuse(why) => Marked::Refused(why),
            Verdict::Performing { heavier, same_source, why } => {
                if let Some((weight, mv)) = heavier.zip(under_way) {
                    put_derived(txn, Move { weight, ..mv });
                }
                Marked::Performing { same_source, why }
            }
            Verdict::Resume => {
                let mut repairs_on = None;
                if let Some(mv) = under_way {
                    repairs_on = (mv.phase == Phase::Repairing).then(|| mv.to.addr.clone());
                    let origin = Origin { kind: request.kind, ..mv.origin.clone() };
                    let verifies_bytes = mv.verifies_bytes || request.verifies_bytes;
                    let mut mv =
                        Move { weight: request.weight, verifies_bytes, ..mv.with_pause(false) };
                    // An attempt in progress keeps its number: the executor's doubts are filed under it.
                    if mv.phase == Phase::Waiting && mv.failures > 0 {
                        (mv.failures, mv.asked) = (0, cluster.wall_secs);
                    }
                    mv.origin = origin;
                    txn.put(DataPartition {
                        decommission_term: request.term,
                        ..DataPartition::clone(&dp)
                    });
                    put_derived(txn, mv);
                }
                Marked::Resumed { repairs_on }
            }
            Verdict::Mark { from, raft_force, weight, carried } => {
                let mut dp = DataPartition::clone(&dp);
                let stamp = self.stamp();
                let mv = mark::mark(&cluster, &mut dp, request, &from, raft_force, weight, &stamp);
                match start(txn, mv) {
                    Ok(_) => txn.put(dp),
                    Err(()) => {
                        return Marked::Performing { same_source: false, why: mark::performing() };
                    }
                }
                Marked::Queued(carried)
            }
        }
    }

    /// Adds a data replica: an empty one, or the backup on `backup_disk`. `None`: the node has one.
    pub fn add_data(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        addr: &str,
        how: (&str, bool),
    ) -> Result<Option<u64>, ApiError> {
        self.claiming(txn, (id, self.rank(), ""), |txn| self.join(txn, id, addr, how))
    }

    fn join(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        addr: &str,
        (backup_disk, verifies_bytes): (&str, bool),
    ) -> Result<Option<u64>, ApiError> {
        let (cluster, actor, wall, term) = self.parts();
        let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        allowed::may_gain(cluster, &dp, addr)?;
        if dp.has_host(addr) {
            if is_lost(cluster, &*dp, addr) {
                return Err(ApiError::internal(format!(
                    "{addr} is a host of data partition {id}, but has lost its replica"
                ))
                .more(format!("rebuild it: cfs-master ctl recover {addr} --yes")));
            }
            return Ok(None);
        }
        if dp.restore_replica != RestoreReplica::STOP {
            return Err(taken());
        }
        if backup_disk.is_empty() {
            let (incoming, node) =
                (Incoming::of(cluster, None), Site::of(cluster, PartitionKind::Data, addr));
            let replica =
                NewReplica::data(cluster, Chooser::Request, &dp, "").beside(cluster, &incoming);
            replica.on(cluster, &node.ok_or(errors::DATA_NODE_NOT_EXISTS)?).check()?;
        }
        txn.expect_absent(&Key::Leftover(PartitionKind::Data, id, addr.to_owned()).to_string());
        let node = txn.data_node_by_addr(addr).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
        let mut mv = Move {
            task: Task::Add,
            phase: Phase::Joining,
            to: node.peer(),
            to_given: true,
            backup_disk: backup_disk.to_owned(),
            verifies_bytes,
            ..asked(&dp, actor, wall, term)
        };
        fence::prepare(cluster, &mut mv, addr);
        txn.put(DataPartition { restore_replica: RestoreReplica::FORBIDDEN, ..(*dp).clone() });
        start(txn, mv).map(Some).map_err(|_| taken())
    }

    /// Deletes a data replica.
    pub fn delete_data(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        addr: &str,
        how: Deletion,
    ) -> Result<u64, ApiError> {
        // A queued move of the same replica yields too: it would keep the replica for now.
        self.claiming(txn, (id, self.rank(), ""), |txn| self.remove(txn, id, addr, how))
    }

    fn remove(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        addr: &str,
        how: Deletion,
    ) -> Result<u64, ApiError> {
        let (cluster, actor, wall, term) = self.parts();
        let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        check_deletion(cluster, &dp, addr, how)?;
        let node = txn.data_node_by_addr(addr);
        let node = node.ok_or_else(|| ApiError::internal(no_node("data", addr)))?;
        if dp.partition_type != 0 {
            return Err(ApiError::internal(format!(
                "[{id}] is not normal dp, not support add or delete replica"
            )));
        }
        let from_id = member_id(&dp.peers, addr).unwrap_or(node.id);
        let mut base = Move { raft_force: how.raft_force, ..asked(&dp, actor, wall, term) };
        base.is_forced = how.force;
        txn.put(DataPartition { offline_peer_id: from_id.0, ..(*dp).clone() });
        start(txn, removal(addr, from_id, base)).map_err(|_| performing())
    }

    /// Adds a meta replica.
    pub fn add_meta(&self, txn: &mut Txn, id: PartitionId, addr: &str) -> Result<u64, ApiError> {
        let (cluster, actor, wall, term) = self.parts();
        let mp = txn.meta_partition(id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        is_new_host(&mp, addr)?;
        meta::allowed::may_gain(cluster, &mp, addr)?;
        meta_target::fits(cluster, &mp, "", addr)?;
        txn.expect_absent(&Key::Leftover(PartitionKind::Meta, id, addr.to_owned()).to_string());
        let node = txn.meta_node_by_addr(addr).ok_or_else(|| meta::allowed::unknown(addr))?;
        let mv = Move {
            task: Task::Add,
            phase: Phase::Joining,
            to: node.peer(),
            to_given: true,
            ..asked_meta(&mp, actor, wall, term)
        };
        start(txn, mv).map_err(|()| moving())
    }

    /// Deletes a meta replica.
    pub fn delete_meta(
        &self,
        txn: &mut Txn,
        id: PartitionId,
        addr: &str,
        force: bool,
    ) -> Result<u64, ApiError> {
        let (cluster, actor, wall, term) = self.parts();
        let mp = txn.meta_partition(id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        meta::allowed::is_time(&mp, wall)?;
        meta::allowed::may_lose(cluster, &mp, addr, force)?;
        let node = txn.meta_node_by_addr(addr).ok_or_else(|| meta::allowed::unknown(addr))?;
        let from_id = member_id(&mp.peers, addr).unwrap_or(node.id);
        let mut mv = removal(addr, from_id, asked_meta(&mp, actor, wall, term));
        mv.is_forced = force;
        txn.put(MetaPartition { offline_peer_id: from_id.0, ..MetaPartition::clone(&mp) });
        start(txn, mv).map_err(|()| moving())
    }

    /// Deletes a meta replica whose raft group has no quorum. Its move asks the gate.
    pub fn force_meta(&self, txn: &mut Txn, id: PartitionId, addr: &str) -> Result<u64, ApiError> {
        let (_, actor, wall, term) = self.parts();
        let mp = txn.meta_partition(id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        let from_id = member_id(&mp.peers, addr).ok_or_else(|| meta::allowed::unknown(addr))?;
        let base = Move { raft_force: true, ..asked_meta(&mp, actor, wall, term) };
        txn.put(MetaPartition { offline_peer_id: from_id.0, ..MetaPartition::clone(&mp) });
        start(txn, removal(addr, from_id, base)).map_err(|()| moving())
    }

    /// Moves a meta replica to the node that the request names, if that may take it.
    pub(crate) fn migrate_meta_as_named(
        &self,
        txn: &mut Txn,
        request: &MetaMove,
    ) -> Result<u64, ApiError> {
        let to = request.decide(&self.cluster, &mut Default::default())?;
        self.migrate_meta(txn, request, &to)
    }

    /// Moves a meta replica to the node that was chosen for it.
    pub fn migrate_meta(
        &self,
        txn: &mut Txn,
        request: &MetaMove,
        to: &Peer,
    ) -> Result<u64, ApiError> {
        let (cluster, actor, wall, term) = self.parts();
        let id = request.partition;
        let mp = txn.meta_partition(id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        request.check(cluster, &mp)?;
        meta::allowed::may_gain(cluster, &mp, &to.addr)
            .and_then(|()| may_copy(cluster, &*mp, &request.from))
            .and_then(|()| meta::allowed::is_time(&mp, wall))
            .map_err(|why| request.wrapped(&mp, &why))?;
        txn.expect_absent(&Key::Leftover(PartitionKind::Meta, id, to.addr.clone()).to_string());
        let node = txn
            .meta_node_by_addr(&request.from)
            .ok_or_else(|| meta::allowed::unknown(&request.from))?;
        let from_id = member_id(&mp.peers, &request.from).unwrap_or(node.id);
        let old_first = life(cluster, &*mp, &request.from) == Life::Dead
            || mutant!("the old replica leaves first");
        if old_first {
            txn.put(MetaPartition { offline_peer_id: from_id.0, ..MetaPartition::clone(&mp) });
        }
        let mv = Move {
            task: if old_first { Task::Replace } else { Task::Relay },
            phase: if old_first { Phase::Leaving } else { Phase::Joining },
            from: request.from.clone(),
            from_id,
            to: to.clone(),
            to_given: !request.to.is_empty(),
            ..asked_meta(&mp, actor, wall, term)
        };
        start(txn, mv).map_err(|()| moving())
    }

    /// Cancels the move of a partition, if it has one. One whose old replica has left has to complete, even if paused.
    pub fn cancel(&self, txn: &mut Txn, (kind, id): PartitionKey) {
        let mv = match kind {
            PartitionKind::Data => read_move(txn, id),
            PartitionKind::Meta => {
                txn.read::<Move>(&Key::Move(kind, id).to_string()).as_deref().cloned()
            }
        };
        let Some(mv) = mv else { return };
        let has_source = match kind {
            PartitionKind::Data => {
                txn.data_partition(id).is_some_and(|dp| has_old_replica(&*dp, &mv))
            }
            PartitionKind::Meta => {
                txn.meta_partition(id).is_some_and(|mp| has_old_replica(&*mp, &mv))
            }
        };
        let is_queued = mv.phase == Phase::Waiting;
        let goes_on = !has_source || (is_queued && may_be_expelled(&self.cluster, &mv));
        if is_queued && !goes_on {
            let change =
                MoveChange::Finish { ending: Ending::Cancelled, why: None, confirmed: false };
            make(self.cluster.state, txn, &change, &mv, &self.stamp());
        } else if goes_on && mv.is_paused {
            put_derived(txn, Move { cancelled: true, ..mv.with_pause(false) });
        } else if !mv.cancelled {
            txn.put(Move { cancelled: true, ..Move::clone(&mv) });
        }
    }
}

/// Stores a changed decommission, and the fields that its partition derives from it.
pub(super) fn put_derived(txn: &mut Txn, mv: Move) {
    if let Some(mut dp) = txn.data_partition(mv.partition).as_deref().cloned() {
        fields::derive(&mut dp, &mv);
        txn.put(dp);
    }
    txn.put(mv);
}

/// The ID by which a raft group knows a host.
pub(super) fn member_id(peers: &InternedList<Peer>, addr: &str) -> Option<NodeId> {
    peers.iter().find(|peer| peer.addr == addr).map(|peer| peer.id)
}

/// The move that deletes the replica on `from`.
pub(super) fn removal(from: &str, from_id: NodeId, base: Move) -> Move {
    Move { task: Task::Remove, phase: Phase::Leaving, from: from.to_owned(), from_id, ..base }
}

/// A new move of a replica of a meta partition.
fn asked_meta(mp: &MetaPartition, actor: &Actor, wall: i64, term: Term) -> Move {
    Move {
        kind: PartitionKind::Meta,
        partition: mp.partition_id,
        volume: mp.vol_id,
        ..asked_now(actor, wall, term)
    }
}

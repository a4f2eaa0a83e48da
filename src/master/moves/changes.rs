//! Changes of the records for moves. Each is one transaction, which fails if the move has changed.

use super::Master;
use crate::go;
use crate::ids::Term;
use crate::limits;
use crate::master::moves::repairing::end_repairing;
use crate::model::{
    Damage, DataPartition, Ending, InternedList, Key, Leftover, MetaPartition, Move, PartitionKey,
    PartitionKind, PartitionStatus, PastMove, Phase,
};
use crate::plan::moves::movable::{apply_change, Effect, Stamp};
use crate::plan::moves::{MoveChange, MoveView, LATE_MAX};
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use std::sync::Arc;

/// The move has changed since the decision.
const OVERTAKEN: &str = "the move has changed in the meantime";

/// The time and term of a change.
pub(crate) fn stamp(master: &Master, term: Term, in_doubt: bool, wanted: u8) -> Stamp {
    let secs = master.env.wall().secs();
    Stamp { secs, text: go::date::date_time(secs), term, in_doubt, wanted }
}

/// Makes a change of a move and its partition. False: it could not be committed.
pub(crate) async fn change_move(
    master: &Master,
    mv: &Move,
    change: MoveChange,
    term: Term,
) -> bool {
    let comes_back = change == MoveChange::Left
        && may_come_back(master, &master.state(), (mv.kind, mv.partition), &mv.from);
    let in_doubt = comes_back || is_in_doubt(master, mv, term);
    let stamp = stamp(master, term, in_doubt, 0);
    let peers_before = peers(&master.state(), mv);
    let made = master
        .commit(&mv.actor, |state, txn| {
            let now = txn.read::<Move>(&crate::model::Record::key(mv)).filter(|now| **now == *mv);
            let now = now.ok_or_else(|| ApiError::internal(OVERTAKEN))?;
            Ok(make(state, txn, &change, &now, &stamp))
        })
        .await;
    match made {
        Ok(effect) => {
            after_change(master, mv, &change, &effect, &peers_before);
            let is_data = mv.kind == PartitionKind::Data;
            let is_over = effect.ending.is_some() || change == MoveChange::Retracted;
            if is_data && is_over && mv.task.adds() && mv.phase != Phase::Waiting {
                end_repairing(master, mv.partition).await;
            }
            true
        }
        Err(why) => {
            tracing::info!(partition = mv.partition.0, phase = ?mv.phase, %why, "failed to commit a move step: will retry");
            false
        }
    }
}

/// Changes several moves that have not begun, in one transaction. Skips those that changed.
pub(crate) async fn change_together(
    master: &Master,
    changes: &[(Arc<Move>, MoveChange)],
    term: Term,
) -> Result<(), ApiError> {
    let stamp = stamp(master, term, false, 0);
    master
        .commit("begin moves", |state, txn| {
            for (mv, change) in changes {
                if txn.read::<Move>(&crate::model::Record::key(&**mv)).is_some_and(|now| now == *mv)
                {
                    make(state, txn, change, mv, &stamp);
                }
            }
            Ok(())
        })
        .await?;
    for (mv, change) in changes {
        tracing::info!(
            partition = mv.partition.0,
            number = mv.number,
            ?change,
            "queued replica move updated"
        );
    }
    Ok(())
}

/// Whether a late request may create this replica again after its deletion: it is a leftover
/// already, or a recent move created it and an earlier leader may have asked for it too.
pub(crate) fn may_come_back(
    master: &Master,
    state: &State,
    (kind, id): PartitionKey,
    addr: &str,
) -> bool {
    let is_young = master.live().reports.age(master.env.now().0) < LATE_MAX;
    let lately = master.env.wall().secs().saturating_sub(LATE_MAX.as_secs() as i64);
    let brought = |past: &PastMove| {
        past.last.doubtful && (past.kind, past.partition) == (kind, id) && past.last.to.addr == addr
    };
    let may_be_late = |past: &PastMove| brought(past) && (is_young || past.ended > lately);
    state.leftovers.contains_key(&(kind, id, addr.to_owned()))
        || state.past_moves.values().any(|past| may_be_late(past))
}

fn is_in_doubt(master: &Master, mv: &Move, term: Term) -> bool {
    let moment = master.moment();
    let mut live = master.live();
    let live = &mut *live;
    let memory = &live.moves.progress(mv).memory;
    MoveView { cluster: moment.view(&live.reports), mv, memory, term }.in_doubt()
}

/// Updates what this leader knows after a change of a move.
fn after_change(
    master: &Master,
    mv: &Move,
    change: &MoveChange,
    effect: &Effect,
    peers_before: &InternedList<Peer>,
) {
    tracing::info!(partition = mv.partition.0, number = mv.number, phase = ?mv.phase, ?change, "replica move advanced");
    let now = master.env.now().0;
    let mut live = master.live();
    live.moves.full_until = None;
    if mv.kind == PartitionKind::Meta {
        let reported = live.reports.meta_partition_mut(mv.partition);
        reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(peers_before));
        if let Some(left) = &effect.left {
            reported.remove_replica(&left.addr);
        }
        let unheard = reported.replica(&mv.to.addr).is_none();
        if let (MoveChange::Created { .. }, Some(mp)) =
            (change, master.state().meta_partitions.get(&mv.partition).filter(|_| unheard))
        {
            live.reports.assume_meta_replica_created(
                mv.partition,
                &mv.to.addr,
                mp.start,
                mp.end,
                now,
            );
        }
        return;
    }
    let reported = live.reports.data_partition_mut(mv.partition);
    reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(peers_before));
    if let Some(left) = &effect.left {
        // A later leftover on this node starts with an empty memory.
        live.moves.leftovers.remove(&(left.kind, left.partition, left.addr.clone()));
        live.reports.data_partition_mut(mv.partition).remove_replica(&left.addr);
    }
    if let MoveChange::Created { disk, .. } = change {
        live.reports.assume_data_replica_created(mv.partition, &mv.to.addr, disk, now);
        if let Some(replica) =
            live.reports.data_partition_mut(mv.partition).replica_mut(&mv.to.addr)
        {
            replica.status = PartitionStatus::RECOVERING;
        }
    }
}

/// Deletes the record of a settled leftover. False: that could not be committed.
pub(crate) async fn end_leftover(master: &Master, left: &Leftover) -> bool {
    let key = crate::model::Record::key(left);
    let confirmed = master
        .commit("after_answer leftover", |_, txn| {
            if txn.read::<Leftover>(&key).is_some_and(|now| *now == *left) {
                txn.delete::<Leftover>(&key);
            }
            Ok(())
        })
        .await;
    confirmed.is_ok()
}

fn peers(state: &State, mv: &Move) -> InternedList<Peer> {
    let peers = match mv.kind {
        PartitionKind::Data => state.data_partitions.get(&mv.partition).map(|dp| &dp.peers),
        PartitionKind::Meta => state.meta_partitions.get(&mv.partition).map(|mp| &mp.peers),
    };
    peers.cloned().unwrap_or_default()
}

/// Changes a move within a transaction, with its partition and leftovers.
pub(crate) fn make(
    state: &State,
    txn: &mut Txn,
    change: &MoveChange,
    mv: &Move,
    stamp: &Stamp,
) -> Effect {
    let mut now = mv.clone();
    let effect = match mv.kind {
        PartitionKind::Data => {
            let mut dp = txn.data_partition(mv.partition).map(|dp| DataPartition::clone(&dp));
            let wanted = state.volumes.get(&mv.volume).map_or(0, |volume| volume.dp_replica_num);
            let effect =
                apply_change(change, &mut now, dp.as_mut(), &Stamp { wanted, ..stamp.clone() });
            dp.into_iter().for_each(|dp| txn.put(dp));
            effect
        }
        PartitionKind::Meta => {
            let mut mp = txn.meta_partition(mv.partition).map(|mp| MetaPartition::clone(&mp));
            let effect = apply_change(change, &mut now, mp.as_mut(), stamp);
            mp.into_iter().for_each(|mp| txn.put(mp));
            effect
        }
    };
    let key: PartitionKey = (mv.kind, mv.partition);
    if let Some(left) = &effect.left {
        let keeps_backup = *change == MoveChange::Left && forget_damage(txn, left);
        txn.put(Leftover { force: keeps_backup || left.force, ..left.clone() });
    }
    if let Some(addr) = &effect.confirmed {
        txn.delete::<Leftover>(&Key::Leftover(key.0, key.1, addr.clone()).to_string());
    }
    match effect.ending {
        None => txn.put(now),
        Some(ending) => {
            txn.delete::<Move>(&Key::Move(key.0, key.1).to_string());
            remember(state, txn, now, ending, stamp.secs);
        }
    }
    effect
}

/// Takes a replica that has left out of the scrubber's findings. True: its partition has some, so the
/// node is to keep a backup, in case the replica was the right one.
fn forget_damage(txn: &mut Txn, left: &Leftover) -> bool {
    let key = Key::Damage(left.partition).to_string();
    let Some(damage) = txn.read::<Damage>(&key).filter(|_| left.kind == PartitionKind::Data) else {
        return false;
    };
    let mut rest = Damage::clone(&damage);
    rest.forget(&left.addr);
    match rest.findings.is_empty() {
        true => txn.delete::<Damage>(&key),
        false => txn.put(rest),
    }
    true
}

/// Stores a move that has ended, and deletes the two oldest if there are too many. Those of the last
/// minutes stay: a late request may still bring their replicas back.
fn remember(state: &State, txn: &mut Txn, last: Move, ending: Ending, wall_secs: i64) {
    let over = (state.past_moves.len() + 1).saturating_sub(limits::moves_remembered());
    let lately = wall_secs.saturating_sub(LATE_MAX.as_secs() as i64);
    let oldest = state.past_moves.iter().take(over.min(2));
    for (number, _) in oldest.filter(|(_, past)| past.ended <= lately) {
        txn.delete::<PastMove>(&Key::PastMove(*number).to_string());
    }
    let (number, kind, partition) = (last.number, last.kind, last.partition);
    txn.put(PastMove {
        number,
        kind,
        partition,
        ending,
        ended: wall_secs,
        last,
        ..PastMove::default()
    });
}

//! Changes of the records for moves. Each is one transaction, which fails if the move has changed.

use super::{Master, decide, displace};
use crate::ids::Term;
use crate::master::moves::repairing::end_repairing;
use crate::model::{
    Damage, DataPartition, Ending, InternedList, Key, Leftover, MetaPartition, Move, PartitionKey,
    PartitionKind, PastMove, Phase,
};
use crate::plan::cluster::Cluster;
use crate::plan::moves::movable::{Effect, Stamp, apply_change};
use crate::plan::moves::{LATE_MAX, MoveChange};
use crate::plan::volumes::writes::AFTERMATH_MAX_SECS;
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use crate::{go, limits};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

/// The move has changed since the decision.
const OVERTAKEN: &str = "the move has changed in the meantime";

/// The time and term of a change.
pub(crate) fn stamp(master: &Master, term: Term, in_doubt: bool, wanted: u8) -> Stamp {
    stamp_at(master.env.wall().secs(), term, in_doubt, wanted)
}

/// The same at this time, unix seconds.
pub(super) fn stamp_at(secs: i64, term: Term, in_doubt: bool, wanted: u8) -> Stamp {
    Stamp { secs, text: go::date::date_time(secs), term, in_doubt, wanted }
}

/// Makes a change of a move and its partition. False: it could not be committed.
pub(crate) async fn change_move(
    master: &Master,
    mv: &Move,
    change: MoveChange,
    term: Term,
) -> bool {
    let stamp = decide(master, term, |it| it.stamp(mv, &change));
    let peers_before = peers(&master.state(), mv);
    let made = master
        .commit(&mv.actor, |state, txn| make_unless_overtaken(state, txn, &change, mv, &stamp))
        .await;
    match made {
        Ok(effect) => {
            tracing::info!(partition = mv.partition.0, number = mv.number, phase = ?mv.phase, ?change, "replica move advanced");
            decide(master, term, |it| it.changed(mv, &change, &effect, &peers_before));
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
                let _ = make_unless_overtaken(state, txn, change, mv, &stamp);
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
pub(crate) fn may_come_back(cluster: &Cluster<'_>, (kind, id): PartitionKey, addr: &str) -> bool {
    let (state, is_young) = (cluster.state, cluster.reports.age(cluster.now) < LATE_MAX);
    let lately = cluster.wall_secs.saturating_sub(LATE_MAX.as_secs() as i64);
    let brought = |past: &PastMove| {
        past.last.doubtful && (past.kind, past.partition) == (kind, id) && past.last.to.addr == addr
    };
    let may_be_late = |past: &PastMove| brought(past) && (is_young || past.ended > lately);
    state.leftovers.contains_key(&(kind, id, addr.to_owned()))
        || state.past_moves.values().any(|past| may_be_late(past))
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

/// The raft members of the moving partition, as recorded.
pub fn peers(state: &State, mv: &Move) -> InternedList<Peer> {
    let peers = match mv.kind {
        PartitionKind::Data => state.data_partitions.get(&mv.partition).map(|dp| &dp.peers),
        PartitionKind::Meta => state.meta_partitions.get(&mv.partition).map(|mp| &mp.peers),
    };
    peers.cloned().unwrap_or_default()
}

/// Changes a move within a transaction.
///
/// # Errors
/// The move has changed since the decision.
pub fn make_unless_overtaken(
    state: &State,
    txn: &mut Txn,
    change: &MoveChange,
    mv: &Move,
    stamp: &Stamp,
) -> Result<Effect, ApiError> {
    // The decision to begin may have named a disk, and turned the fence on.
    let is_same = |now: &Arc<Move>| match change {
        MoveChange::Begin { .. } => {
            let mut decided = Move { to_disk: mv.to_disk.clone(), ..Move::clone(now) };
            decided.fence = mv.fence;
            decided == *mv
        }
        _ => **now == *mv,
    };
    let now = txn.read::<Move>(&crate::model::Record::key(mv)).filter(is_same);
    now.ok_or_else(|| ApiError::internal(OVERTAKEN))?;
    Ok(make(state, txn, change, mv, stamp))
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
    if let Some(mut left) = effect.left.clone() {
        if mv.kind == PartitionKind::Data && *change == MoveChange::Left {
            super::departure::record(state, txn, mv, &mut left);
            let is_stale =
                state.data_partitions.get(&mv.partition).is_some_and(|it| it.stale.is_some());
            if is_stale || state.damage.contains_key(&mv.partition) {
                now.has_hidden_source = true;
            }
        } else if let Some(earlier) = state.leftovers.get(&(key.0, key.1, left.addr.clone())) {
            left.force |= earlier.force;
            left.backup.clone_from(&earlier.backup);
            left.extra.clone_from(&earlier.extra);
        }
        txn.put(left);
    }
    // A replica may still be hidden when the move has ended, and the new host may have no repairing flag.
    if *change == MoveChange::Joined
        && mv.fence.is_on
        && let Some(damage) = txn.read::<Damage>(&Key::Damage(mv.partition).to_string())
    {
        let mut damage = Damage::clone(&damage);
        damage.fence.is_on = true;
        txn.put(damage);
    }
    if let Some(addr) = &effect.confirmed {
        txn.delete::<Leftover>(&Key::Leftover(key.0, key.1, addr.clone()).to_string());
    }
    match effect.ending {
        None => txn.put(now),
        Some(ending) => {
            txn.delete::<Move>(&Key::Move(key.0, key.1).to_string());
            displace::restore(state, txn, &now, stamp.secs);
            remember(state, txn, now, ending, stamp.secs);
        }
    }
    effect
}

/// Stores a move that has ended, and deletes the two oldest if there are too many. Those of the last
/// minutes stay: a late request may still bring their replicas back, and clients may not know their hosts yet.
pub(super) fn remember(
    state: &State,
    txn: &mut Txn,
    mut last: Move,
    ending: Ending,
    wall_secs: i64,
) {
    last.displaced = None;
    let over = (state.past_moves.len() + 1).saturating_sub(limits::moves_remembered());
    let lately = wall_secs.saturating_sub(AFTERMATH_MAX_SECS.max(LATE_MAX.as_secs() as i64));
    // A long move has a low number, but its partition refuses appends after it like any other.
    let all = state.past_moves.iter().take_while(|_| over > 0);
    let mut oldest: BinaryHeap<_> =
        all.map(|(number, past)| Reverse((past.ended, number))).collect();
    let dropped = std::iter::from_fn(|| oldest.pop()).take(over.min(2));
    for Reverse((_, number)) in dropped.filter(|Reverse((ended, _))| *ended <= lately) {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Record;
    use crate::plan::cluster::reports::Reports;
    use crate::plan::integrity::copies::renewal_secs;
    use std::collections::BTreeSet;
    use std::time::Duration;

    fn is_dropped_from_full_history(ended_before: i64) -> bool {
        let pairs = (1..=limits::moves_remembered() as u64).map(|number| {
            let past = PastMove { number, ..PastMove::default() };
            (past.key().into_bytes(), past.encode())
        });
        let state = State::from_pairs(pairs).unwrap();
        let mut txn = Txn::new(&state);
        remember(&state, &mut txn, Move::default(), Ending::Done, ended_before);
        txn.has_written(&Key::PastMove(1).to_string())
    }

    #[test]
    fn a_full_history_keeps_a_move_while_overload_prolongs_its_wait() {
        let (mut reports, now) = (Reports::default(), Duration::from_secs(800));
        for at in [Duration::ZERO, now] {
            reports.lag.look(BTreeSet::new(), Some("leader"), at);
        }
        assert!(!is_dropped_from_full_history(renewal_secs(&reports, now)));
        assert!(is_dropped_from_full_history(3_600));
    }
}

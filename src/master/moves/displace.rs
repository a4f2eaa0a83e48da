//! Lets a request take the place of a queued move (`plan::moves::precedence`), within a transaction.

use super::changes::remember;
use crate::ids::PartitionId;
use crate::model::{DataPartition, Displaced, Ending, Key, Move, PartitionKind};
use crate::plan::moves::drain::disk;
use crate::plan::moves::precedence;
use crate::plan::moves::precedence::{Rank, yields};
use crate::state::{State, Txn};

/// A request that may start a move of a data partition.
pub(super) struct Claim<'a> {
    pub partition: PartitionId,
    pub rank: Rank,
    /// The host whose replica it removes; empty: none.
    pub replaced: &'a str,
    pub wall_secs: i64,
}

fn key(id: PartitionId) -> String {
    Key::Move(PartitionKind::Data, id).to_string()
}

/// The move of a data partition.
pub(super) fn read_move(txn: &mut Txn, id: PartitionId) -> Option<Move> {
    txn.read::<Move>(&key(id)).as_deref().cloned()
}

/// Runs `request` as if a move that yields to it were not there. That stays if the request starts none.
pub(super) fn displacing<T>(
    state: &State,
    txn: &mut Txn,
    claim: &Claim<'_>,
    request: impl FnOnce(&mut Txn) -> T,
) -> T {
    let id = claim.partition;
    let queued = read_move(txn, id).filter(|mv| yields(state, mv, claim.rank, claim.replaced));
    let Some((queued, before)) = queued.zip(txn.data_partition(id)) else { return request(txn) };
    let mut dp = DataPartition::clone(&before);
    let mut displaced = Some(Box::new(precedence::displace(&mut dp, &queued)));
    txn.delete::<Move>(&key(id));
    txn.put(dp);
    let outcome = request(txn);
    let Some(new) = txn.read::<Move>(&key(id)) else {
        txn.put(Move::clone(&queued));
        txn.put(DataPartition::clone(&before));
        return outcome;
    };
    // The autopilot plans again.
    if queued.duty.is_some() {
        displaced.clone_from(&queued.displaced);
        remember(state, txn, Move::clone(&queued), Ending::Cancelled, claim.wall_secs);
    }
    txn.put(Move { displaced, ..Move::clone(&new) });
    outcome
}

/// Queues the move again that waited behind one that has just ended.
pub(super) fn restore(state: &State, txn: &mut Txn, ended: &Move, wall_secs: i64) {
    let Some(displaced) = Displaced::behind(ended) else { return };
    match txn.data_partition(ended.partition).as_deref().cloned() {
        Some(mut dp) => {
            let before = dp.clone();
            txn.put(precedence::requeue(displaced, state, &mut dp, wall_secs));
            disk::keep_failure(txn, &before, &dp);
            txn.put(dp);
        }
        None => {
            remember(state, txn, displaced.mv.clone(), Ending::PartitionGone, wall_secs);
            restore(state, txn, &displaced.mv, wall_secs);
        }
    }
}

/// Cancels the displaced moves that are `meant`. One whose old replica may have left stays queued. False: there
/// is none.
pub(crate) fn cancel(
    state: &State,
    txn: &mut Txn,
    meant: impl Fn(&Displaced) -> bool,
    wall_secs: i64,
) -> bool {
    let mut has_any = false;
    for (first, displaced) in precedence::all_displaced(state).filter(|(_, it)| meant(it)) {
        let Some(mut first) = read_move(txn, first.partition) else {
            continue;
        };
        let number = displaced.mv.number;
        if txn
            .data_partition(first.partition)
            .is_some_and(|dp| precedence::outlasts_cancellation(&displaced, &dp))
        {
            Displaced::mark_cancelled(&mut first, number);
        } else if let Some(removed) = Displaced::remove(&mut first, number) {
            remember(state, txn, removed, Ending::Cancelled, wall_secs);
        }
        txn.put(first);
        has_any = true;
    }
    has_any
}

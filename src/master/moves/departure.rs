//! What the records keep of a data replica that has left: its backup, and the damage that only it showed.

use super::backups::edit_scrub_part;
use crate::ids::PartitionId;
use crate::model::{Damage, FindingKind, Key, Leftover, Move, PartitionKind};
use crate::mutants::mutant;
use crate::plan::backups::{Backups, Retention, Undoable};
use crate::plan::corrupt::Corrupt;
use crate::plan::moves::gate::{self, Forced};
use crate::plan::moves::precedence::RECOVER;
use crate::state::{State, Txn};

/// `state` still has the old replica of the move, and `txn` has removed it.
pub(super) fn record(state: &State, txn: &mut Txn, mv: &Move, left: &mut Leftover) {
    let id = mv.partition;
    let Some(dp) = state.data_partitions.get(&id).filter(|it| it.has_host(&mv.from)) else {
        return;
    };
    if !mutant!("copies prove their source") {
        hold_pending_backups(state, txn, id);
    }
    let retention = if gate::loses_last_witness(state, dp, mv) {
        edit_scrub_part(txn, |it: &mut Backups| it.hold_until_timeout(id));
        Some(Retention::UntilTimeout)
    } else {
        gate::retention(state, dp, mv)
    };
    if let Some(retention) = retention {
        Undoable::mark(left, dp, retention, mv.transfer.bytes_copied);
    }
    if Corrupt::of(state).0.contains_key(&id.0) {
        edit_scrub_part(txn, |it: &mut Corrupt| it.forget(id, &mv.from));
    }
    let key = Key::Damage(id).to_string();
    let Some(mut damage) = txn.read::<Damage>(&key).as_deref().cloned() else { return };
    let hosts = Vec::from_iter(dp.hosts.iter().filter(|it| **it != mv.from).cloned());
    if !gate::has_heir(mv) && !mutant!("damage ends with its witness") {
        let old = Vec::from_iter(hosts.iter().filter(|it| **it != mv.to.addr).cloned());
        let is_chosen = mv.extra.part::<Forced>().0 && mv.actor != RECOVER;
        edit_scrub_part(txn, |it: &mut Corrupt| it.inherit(&mut damage, &mv.from, &old, is_chosen));
    }
    // Until they are judged again, any host may be the last one with a version.
    for it in damage.findings.iter_mut().filter(|it| !it.certain && it.kind == FindingKind::Differs)
    {
        if gate::has_heir(mv) || it.nodes != [mv.from.as_str()] {
            it.nodes.clone_from(&hosts);
        }
    }
    damage.forget(&mv.from);
    match damage.findings.is_empty() {
        true => txn.delete::<Damage>(&key),
        false => txn.put(damage),
    }
}

/// Backups that nodes have yet to make are judged only then, when the hosts' restarts may have left with them.
fn hold_pending_backups(state: &State, txn: &mut Txn, id: PartitionId) {
    for addr in state.leftovers_of(PartitionKind::Data, id) {
        let key = Key::Leftover(PartitionKind::Data, id, addr.clone()).to_string();
        let Some(mut left) = txn.read::<Leftover>(&key).as_deref().cloned() else { continue };
        left.extra.edit(|it: &mut Undoable| {
            it.0.iter_mut().for_each(|it| it.retention = Retention::UntilTimeout)
        });
        txn.put(left);
    }
}

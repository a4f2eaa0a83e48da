//! What the records keep of a data replica that has left: its backup, and the damage that only it showed.

use super::backups::edit_scrub;
use crate::ids::PartitionId;
use crate::model::{Actor, Damage, FindingKind, Key, Leftover, Move, PartitionKind, Retention};
use crate::mutants::mutant;
use crate::plan::integrity::backups;
use crate::plan::integrity::copies::{has_heir, stale_heir};
use crate::plan::moves::gate;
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
        edit_scrub(txn, |it| it.backups.hold_until_timeout(id));
        Some(Retention::UntilTimeout)
    } else {
        gate::retention(state, dp, mv)
    };
    if let Some(retention) = retention {
        backups::keep(left, dp, retention, mv.transfer.bytes_copied);
    }
    // A later replica on the same node is another copy.
    if dp.stale_hosts().contains(&mv.from)
        && let Some(mut changed) = txn.data_partition(id).as_deref().cloned()
        && let Some(stale) = &mut changed.stale
    {
        stale.hosts.retain(|host| *host != mv.from);
        stale.hosts.extend(stale_heir(state, dp).map(str::to_owned));
        txn.put(changed);
    }
    if state.scrubber().corrupt.0.contains_key(&id.0) {
        edit_scrub(txn, |it| it.corrupt.forget(id, &mv.from));
    }
    let key = Key::Damage(id).to_string();
    let Some(mut damage) = txn.read::<Damage>(&key).as_deref().cloned() else { return };
    let hosts = Vec::from_iter(dp.hosts.iter().filter(|it| **it != mv.from).cloned());
    if !has_heir(mv) && !mutant!("damage ends with its witness") {
        let old = Vec::from_iter(hosts.iter().filter(|it| **it != mv.to.addr).cloned());
        let is_chosen = mv.is_forced && mv.actor != Actor::Recover;
        edit_scrub(txn, |it| it.corrupt.inherit(&mut damage, &mv.from, &old, is_chosen));
    }
    // Until they are judged again, any host may be the last one with a version.
    for it in damage.findings.iter_mut().filter(|it| !it.certain && it.kind == FindingKind::Differs)
    {
        if has_heir(mv) || it.nodes != [mv.from.as_str()] {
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
        left.backup.iter_mut().for_each(|it| it.retention = Retention::UntilTimeout);
        txn.put(left);
    }
}

#[cfg(test)]
mod small_worlds {
    use super::*;
    use crate::model::{Finding, Task};
    use crate::plan::world::{World, choices::for_all};

    #[test]
    fn a_version_that_leaves_stays_known_unless_an_operator_has_called_it_wrong() {
        for_all(|choose| {
            let (mut world, _, dp) = World::with_data_partition(3);
            let (partition, odd) = (dp.partition_id, choose.one(dp.hosts.to_vec()));
            let finding = Finding {
                kind: FindingKind::Differs,
                nodes: vec![odd.clone()],
                ..Finding::default()
            };
            world.put(Damage { partition, findings: vec![finding], ..Damage::default() });
            let (actor, is_forced, is_verdict) = choose.one([
                ("autopilot: heal", false, false),
                ("/recover", true, false),
                ("/dataReplica/delete", false, false),
                ("/dataReplica/delete", true, true),
            ]);
            let (task, from) = (choose.one([Task::Remove, Task::Replace]), dp.hosts[0].clone());
            let mut mv =
                Move { partition, task, from, actor: actor.to_owned().into(), ..Move::default() };
            mv.is_forced = is_forced;

            let mut txn = Txn::new(&world.state);
            record(&world.state, &mut txn, &mv, &mut Leftover::default());
            let still_differ = txn.read::<Damage>(&Key::Damage(partition).to_string()).is_some();
            assert_eq!(still_differ, odd != mv.from, "{odd} differs: {mv:?}");
            edit_scrub(&mut txn, |scrub| {
                let may_be_lost = odd == mv.from && !is_verdict;
                assert_eq!(
                    scrub.corrupt.iter().count(),
                    usize::from(may_be_lost),
                    "{odd} differs: {mv:?}"
                );
            });
        });
    }
}

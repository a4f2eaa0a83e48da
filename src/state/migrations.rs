//! Converts what earlier builds have stored, once. No other code knows the old forms.
//!
//! A new leader commits the pending migrations before it serves. Release 1.0.0 reads and writes what
//! they produce, so a group may still have such masters.

use super::{State, Txn};
use crate::model::{Cause, Counter, Damage, GroupVersion, Key, Move, PartitionKind};
use cfs_master_base::limits::records_per_commit_max;

/// Converts as many records as fit into one commit, and returns their number.
type Migration = fn(&State, &mut Txn) -> usize;

/// A store counts those that are done, so add new ones at the end.
const MIGRATIONS: [Migration; 2] = [complete_moves, doubt_unproven_findings];

pub fn are_pending(state: &State) -> bool {
    state.version.as_ref().is_none_or(|it| it.migrated < MIGRATIONS.len())
}

/// Takes the next step. A new, imported or restored store also gets its group version.
pub fn advance(state: &State, txn: &mut Txn, wall_secs: i64) {
    let first = || GroupVersion {
        since: wall_secs,
        last_data_partition: state.counter(Counter::DataPartition),
        ..GroupVersion::default()
    };
    let stored = txn.read::<GroupVersion>(&Key::GroupVersion.to_string());
    let mut record = stored.as_deref().cloned().unwrap_or_else(first);
    record.version = record.version.max(GroupVersion::LOWEST);
    let pending = MIGRATIONS.iter().skip(record.migrated);
    record.migrated += pending.take_while(|migration| migration(state, txn) == 0).count();
    txn.put(record);
}

/// 1: a decommission had its type, disk and pause only in its partition's record, and its cause only in words.
fn complete_moves(state: &State, txn: &mut Txn) -> usize {
    let completed = |old: &Move| {
        let mut mv = old.with_fields_of(state.data_partitions.get(&old.partition)?);
        mv.origin.cause = mv.origin.cause.or(match mv.why.as_str() {
            "a replica's disk is broken" => Some(Cause::DiskBroken),
            "a replica is damaged" => Some(Cause::Damaged),
            _ => None,
        });
        (mv != *old).then_some(mv)
    };
    let decommissions = state
        .moves
        .values()
        .filter(|mv| mv.kind == PartitionKind::Data && mv.task.is_decommission());
    let batch = decommissions.filter_map(|mv| completed(mv)).take(records_per_commit_max());
    batch.map(|mv| txn.put(mv)).count()
}

/// 2: votes and absences were enough to condemn a replica, although most replicas can be wrong together.
fn doubt_unproven_findings(state: &State, txn: &mut Txn) -> usize {
    let doubted = |old: &Damage| {
        let mut damage = Damage { is_proven: true, repairs: Vec::new(), ..old.clone() };
        for finding in &mut damage.findings {
            finding.certain = false;
        }
        damage
    };
    let batch = state.damage.values().filter(|it| !it.is_proven).take(records_per_commit_max());
    batch.map(|damage| txn.put(doubted(damage))).count()
}

//! What scrubs have found in meta partitions, and when the counts of replicas differ.

use crate::ids::PartitionId;
use crate::model::{Divergence, MetaFinding, MetaPartition, MetaScrubs, ScrubRun};
use crate::state::State;
use crate::wire::report::MetaPartitionLoadResponse as Loaded;
use std::sync::Arc;

/// Partitions whose findings are kept.
const FINDINGS_MAX: usize = 100;

/// Of all partitions, or of those that a run covers.
pub fn findings(state: &State, scrubs: &MetaScrubs, run: Option<&ScrubRun>) -> Vec<MetaFinding> {
    let is_covered = |it: &&MetaFinding| {
        state
            .meta_partitions
            .get(&it.partition)
            .is_some_and(|mp| run.is_none_or(|run| covers(run, mp)))
    };
    scrubs.findings.iter().filter(is_covered).cloned().collect()
}

/// A finding stays until a scrub finds the replicas equal.
pub fn note(
    scrubs: &mut MetaScrubs,
    state: &State,
    partition: PartitionId,
    found: Option<String>,
    wall_secs: i64,
) {
    let since = scrubs
        .findings
        .iter()
        .find(|it| it.partition == partition)
        .map_or(wall_secs, |it| it.since);
    scrubs.findings.retain(|it| {
        it.partition != partition && state.meta_partitions.contains_key(&it.partition)
    });
    scrubs.findings.extend(found.map(|text| MetaFinding { partition, text, since }));
    scrubs.findings.drain(..scrubs.findings.len().saturating_sub(FINDINGS_MAX));
}

fn covers(run: &ScrubRun, mp: &MetaPartition) -> bool {
    run.partition.is_none() && run.volume.is_none_or(|it| it == mp.vol_id)
}

pub fn next_partition(
    state: &State,
    run: &ScrubRun,
    from: PartitionId,
) -> Option<Arc<MetaPartition>> {
    state.meta_partitions.range(from..).map(|it| it.1).find(|mp| covers(run, mp)).cloned()
}

/// All are at the same index, and none is applying an entry or a snapshot.
pub fn are_level(answers: &[Loaded]) -> bool {
    answers.iter().all(|it| {
        // An older node shows no raft status. If it were in the midst of an entry, the others would get ahead.
        let is_idle = match it.raft_status() {
            Some(raft) => raft.applied >= it.committed_id,
            None => answers.iter().all(|other| other.committed_id == it.committed_id),
        };
        it.do_compare && it.apply_id == answers[0].apply_id && is_idle && !it.is_storing_snapshot()
    })
}

pub fn counts_differ(answers: &[Loaded]) -> bool {
    let counts = |it: &Loaded| (it.inode_count, it.dentry_count);
    answers.iter().any(|it| counts(it) != counts(&answers[0]))
}

/// How level replicas differ. It names no host if their counts do.
pub fn difference(answers: &[Loaded]) -> Option<Divergence> {
    // A leader takes an inode number before it proposes, and keeps it after a failure: former leaders may be
    // ahead. A follower that is behind all others would use a number twice.
    let highest = answers.iter().map(|it| it.max_inode).max()?;
    let behind = Vec::from_iter(answers.iter().filter(|it| it.max_inode < highest));
    let follows = |it: &Loaded| it.raft_status().is_some_and(|it| it.state != "StateLeader");
    let has_equal_counts = !counts_differ(answers);
    let deviating = match behind[..] {
        _ if !has_equal_counts => Vec::new(),
        [one] if answers.len() > 2 && follows(one) => vec![one.addr.clone()],
        _ => return None,
    };
    let each = answers.iter().map(|it| {
        format!(
            "{} has {} inodes, {} dentries and cursor {}",
            it.addr, it.inode_count, it.dentry_count, it.max_inode
        )
    });
    let text = format!("at index {}, {}", answers[0].apply_id, Vec::from_iter(each).join("; "));
    Some(Divergence { deviating, has_equal_counts, text, ..Divergence::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_exact_and_one_cursor_may_only_be_ahead() {
        let differs = |state: &str, third| {
            let answers = [(5, 5, 5), (5, 5, 5), third].map(|(inodes, dentries, cursor)| {
                let mut it = Loaded::default();
                (it.inode_count, it.dentry_count, it.max_inode) = (inodes, dentries, cursor);
                it.raft_info.raft_status.state = state.into();
                it
            });
            difference(&answers).is_some()
        };
        let on_followers = |third| differs("StateFollower", third);
        assert_eq!([(5, 5, 5), (5, 5, 9)].map(on_followers), [false; 2]);
        assert_eq!([(4, 5, 5), (5, 6, 5), (5, 5, 4)].map(on_followers), [true; 3]);
        // A node before v3.5.2 does not show whether it leads.
        assert_eq!([(4, 5, 5), (5, 5, 4)].map(|third| differs("", third)), [true, false]);
    }
}

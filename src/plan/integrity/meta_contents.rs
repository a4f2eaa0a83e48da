//! Whether the replicas of a meta partition have the same contents, by their load responses.

use crate::wire::report::MetaPartitionLoadResponse;

/// Counts that differ by no more are taken as equal.
const DIFFERENCE_MAX: u64 = 50;

/// What differs between replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Differences {
    pub max_inode: bool,
    pub inode_count: bool,
    pub dentry_count: bool,
}

impl Differences {
    /// The replicas have the same contents.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }
}

/// Compares the answers of all `hosts`. `None`: one is missing, has nothing to compare, or is at
/// another log index. Earlier findings then stand.
pub fn compare(hosts: usize, answers: &[MetaPartitionLoadResponse]) -> Option<Differences> {
    let first = answers.first().filter(|_| answers.len() == hosts)?;
    if !answers.iter().all(|answer| answer.do_compare && answer.apply_id == first.apply_id) {
        return None;
    }
    let differ = |of: fn(&MetaPartitionLoadResponse) -> u64| {
        answers.iter().any(|answer| of(answer).abs_diff(of(first)) > DIFFERENCE_MAX)
    };
    Some(Differences {
        max_inode: differ(|answer| answer.max_inode),
        inode_count: differ(|answer| answer.inode_count),
        dentry_count: differ(|answer| answer.dentry_count),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_at_the_same_entry_are_compared() {
        let answer = |apply_id, max_inode, inode_count, dentry_count| MetaPartitionLoadResponse {
            do_compare: true,
            apply_id,
            max_inode,
            inode_count,
            dentry_count,
            ..Default::default()
        };
        let differ = |max_inode, inode_count, dentry_count| {
            Some(Differences { max_inode, inode_count, dentry_count })
        };
        let silent = MetaPartitionLoadResponse { do_compare: false, ..answer(7, 100, 100, 100) };
        for (other, found) in [
            (answer(7, 150, 50, 100), differ(false, false, false)),
            (answer(7, 151, 100, 100), differ(true, false, false)),
            (answer(7, 100, 49, 151), differ(false, true, true)),
            (answer(8, 500, 500, 500), None),
            (silent, None),
        ] {
            assert_eq!(compare(2, &[answer(7, 100, 100, 100), other.clone()]), found, "{other:?}");
            assert_eq!(
                compare(3, &[answer(7, 100, 100, 100), other]),
                None,
                "a host has not answered"
            );
        }
        assert_eq!(compare(0, &[]), None);
    }
}

//! Compares the states of the masters. Each master sends the digest of its state and the index that
//! it belongs to. The leader compares it with its own digest at that index. The majority is right.

use crate::ids::MasterId;
use crate::mutants::mutant;
use cfs_master_base::quorum::Quorum;
use std::collections::{BTreeMap, VecDeque};

/// Own digests that a master keeps: those of other masters arrive a few messages late.
const REMEMBERED: usize = 1_024;

/// The digest of the state at an index of the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Digest {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(fixed64, tag = "2")]
    pub sum: u64,
}

/// The masters whose state differs from the majority's, and at which index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outvoted {
    Others(BTreeMap<MasterId, u64>),
    Own { index: u64 },
}

#[derive(Default)]
pub struct Agreement {
    /// This master's, the oldest first.
    own: VecDeque<Digest>,
    /// The newest digest of each other master that could be compared, and whether it equals ours.
    others: BTreeMap<MasterId, (Digest, bool)>,
}

impl Agreement {
    /// Notes this master's digest after it has applied entries.
    pub fn applied(&mut self, digest: Digest) {
        if self.own.len() == REMEMBERED {
            self.own.pop_front();
        }
        self.own.push_back(digest);
    }

    /// The digest that this master sends.
    pub fn newest(&self) -> Option<Digest> {
        self.own.back().copied()
    }

    /// Notes the digest of another master, if ours at that index is still known.
    pub fn told(&mut self, id: MasterId, theirs: Digest) {
        if let Ok(at) = self.own.binary_search_by_key(&theirs.index, |own| own.index) {
            let same = self.own[at] == theirs || mutant!("masters do not compare their states");
            self.others.insert(id, (theirs, same));
        }
    }

    /// Takes only what others tell from now on into account.
    pub fn forget_others(&mut self) {
        self.others.clear();
    }

    /// The masters that differ from the majority of the voters, or this one. `None`: none is found.
    pub fn outvoted(&self, voters: usize) -> Option<Outvoted> {
        let quorum = Quorum::size(voters);
        let differing: BTreeMap<MasterId, Digest> = self
            .others
            .iter()
            .filter(|(_, (_, same))| !same)
            .map(|(id, (theirs, _))| (*id, *theirs))
            .collect();
        if differing.is_empty() {
            return None;
        }
        if 1 + self.others.len() - differing.len() >= quorum {
            return Some(Outvoted::Others(
                differing.into_iter().map(|(id, theirs)| (id, theirs.index)).collect(),
            ));
        }
        let mut votes = BTreeMap::<Digest, usize>::new();
        differing.values().for_each(|theirs| *votes.entry(*theirs).or_default() += 1);
        votes
            .into_iter()
            .find(|(_, votes)| *votes >= quorum)
            .map(|(theirs, _)| Outvoted::Own { index: theirs.index })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agreement(told: &[(u64, u64, u64)]) -> Agreement {
        let mut agreement = Agreement::default();
        (5..=9).for_each(|index| agreement.applied(Digest { index, sum: index * 10 }));
        told.iter().for_each(|(id, index, sum)| {
            agreement.told(MasterId(*id), Digest { index: *index, sum: *sum })
        });
        agreement
    }

    #[test]
    fn the_majority_is_right() {
        assert_eq!(agreement(&[(2, 7, 70), (3, 9, 90)]).outvoted(3), None);
        assert_eq!(
            agreement(&[(2, 7, 70), (3, 9, 91)]).outvoted(3),
            Some(Outvoted::Others(BTreeMap::from([(MasterId(3), 9)])))
        );
        assert_eq!(
            agreement(&[(2, 9, 91), (3, 9, 91)]).outvoted(3),
            Some(Outvoted::Own { index: 9 })
        );
    }

    #[test]
    fn without_a_majority_no_master_is_wrong() {
        assert_eq!(agreement(&[(2, 9, 91)]).outvoted(2), None);
        assert_eq!(agreement(&[(2, 9, 91)]).outvoted(3), None, "the third was not heard");
        assert_eq!(agreement(&[(2, 9, 91), (3, 9, 92)]).outvoted(3), None, "three states");
    }

    #[test]
    fn only_digests_of_the_same_index_are_compared() {
        assert_eq!(agreement(&[(2, 4, 0), (3, 10, 0)]).outvoted(3), None);
        assert_eq!(
            agreement(&[(3, 9, 91), (3, 9, 90)]).outvoted(3),
            None,
            "it has another state by now"
        );
    }
}

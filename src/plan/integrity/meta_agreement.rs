//! Which replicas of a meta partition agree, by their counts of inodes and dentries.
//!
//! The replicas of a busy partition are seldom at the same log index, and a node does not read its counts
//! together with its index. So each sample of one replica is held against the two samples of another one whose
//! indexes surround it. If those two have the same counts, the comparison is *exact*. One exact match shows
//! agreement, and only many samples on the same side show a difference. A sample between two different counts
//! can hide a small one, so it counts only after many looks without a better sign.

use crate::wire::report::MetaPartitionLoadResponse as Loaded;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// So many samples on the same side are no coincidence.
const SAMPLES_APART: usize = 8;

/// What a replica had at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    pub index: u64,
    /// Inodes and dentries.
    pub counts: [u64; 2],
}

impl From<&Loaded> for Sample {
    fn from(it: &Loaded) -> Self {
        Self { index: it.apply_id, counts: [it.inode_count, it.dentry_count] }
    }
}

/// The samples of each host, oldest first.
pub type Samples = BTreeMap<String, Vec<Sample>>;

/// Whether one replica has fewer, as many or more inodes than another one, and dentries.
type Sides = [Ordering; 2];

const EQUAL: Sides = [Ordering::Equal; 2];

/// The replicas by what they hold.
#[derive(Debug, Default, PartialEq)]
pub struct Groups(Vec<Group>);

#[derive(Debug, PartialEq)]
struct Group {
    hosts: Vec<String>,
    /// Another group has more inodes or more dentries.
    lacks: bool,
}

#[derive(Debug, PartialEq)]
pub enum Verdict {
    Agree,
    /// These hosts lack what at least as many others have.
    Deviate(Vec<String>),
    /// The replicas differ in another way. The majority may have lost its contents, or a minority its deletions.
    Disputed,
}

impl Groups {
    /// `None`: more samples are needed.
    pub fn of(samples: &Samples) -> Option<Self> {
        let mut groups: Vec<Group> = Vec::new();
        for (host, own) in samples {
            let sides = groups.iter().map(|it| compare(own, &samples[&it.hosts[0]]));
            let sides = Vec::from_iter(sides);
            if let Some(same) = sides.iter().position(|it| *it == Some(EQUAL)) {
                groups[same].hosts.push(host.clone());
                continue;
            }
            let mut lacks = false;
            for (group, sides) in groups.iter_mut().zip(sides) {
                lacks |= sides?.contains(&Ordering::Less);
                group.lacks |= sides?.contains(&Ordering::Greater);
            }
            groups.push(Group { hosts: vec![host.clone()], lacks });
        }
        Some(Self(groups))
    }

    /// The hosts that differ from this one. `None`: it was not compared.
    pub fn apart_from(&self, host: &str) -> Option<Vec<String>> {
        let (own, others): (Vec<&Group>, Vec<&Group>) =
            self.0.iter().partition(|it| it.hosts.iter().any(|it| it == host));
        (!own.is_empty()).then(|| others.into_iter().flat_map(|it| it.hosts.clone()).collect())
    }

    /// Judges the replicas, of which there is at least one.
    pub fn verdict(&self) -> Verdict {
        let largest = self.0.iter().map(|it| it.hosts.len()).max();
        let has_right = self.0.iter().any(|it| !it.lacks && Some(it.hosts.len()) == largest);
        let lacking = self.0.iter().filter(|it| it.lacks).flat_map(|it| it.hosts.clone());
        match self.0.len() {
            0 | 1 => Verdict::Agree,
            _ if has_right => Verdict::Deviate(lacking.collect()),
            _ => Verdict::Disputed,
        }
    }
}

/// Whether two replicas agree. `None`: more samples are needed.
pub fn agree(one: &[Sample], other: &[Sample]) -> Option<bool> {
    compare(one, other).map(|it| it == EQUAL)
}

fn compare(one: &[Sample], other: &[Sample]) -> Option<Sides> {
    let forward = Vec::from_iter(one.iter().filter_map(|it| place(it, other)));
    let backward = other.iter().filter_map(|it| place(it, one));
    let reversed = |it: Place| Place { sides: it.sides.map(Ordering::reverse), ..it };
    let backward = Vec::from_iter(backward.map(reversed));
    let all = || forward.iter().chain(&backward);
    let exact = Vec::from_iter(all().filter(|it| it.is_exact).map(|it| it.sides));
    let count = forward.len().max(backward.len());
    if exact.contains(&EQUAL) {
        return Some(EQUAL);
    } else if count < SAMPLES_APART {
        return None;
    } else if exact.len() >= SAMPLES_APART {
        return Some(steady(&exact));
    }
    let loose = steady(&Vec::from_iter(all().map(|it| it.sides)));
    // More looks may confirm what the exact samples suggest.
    let is_open = loose == EQUAL && steady(&exact) != EQUAL && count < 2 * SAMPLES_APART;
    (!is_open).then_some(loose)
}

/// The sides that all samples have.
fn steady(all: &[Sides]) -> Sides {
    let side =
        |n: usize| all.first().map(|it| it[n]).filter(|side| all.iter().all(|it| it[n] == *side));
    [0, 1].map(|n| side(n).unwrap_or(Ordering::Equal))
}

/// Where a sample lies beside those of another replica.
struct Place {
    sides: Sides,
    is_exact: bool,
}

/// `None`: the others do not surround its index.
fn place(sample: &Sample, others: &[Sample]) -> Option<Place> {
    let before = others.iter().rfind(|it| it.index <= sample.index)?;
    let after = others.iter().find(|it| it.index >= sample.index)?;
    let sides = [0, 1].map(|n| {
        let [one, other] = [before.counts[n], after.counts[n]];
        sample.counts[n].cmp(&sample.counts[n].clamp(one.min(other), one.max(other)))
    });
    Some(Place { sides, is_exact: before.counts == after.counts })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn idle(counts: &[[u64; 2]], looks: usize) -> Option<Verdict> {
        let samples = |counts: &[u64; 2]| vec![Sample { index: 9, counts: *counts }; looks];
        let hosts = ["a", "b", "c"].map(String::from);
        Groups::of(&hosts.into_iter().zip(counts.iter().map(samples)).collect())
            .map(|it| it.verdict())
    }

    fn deviate(hosts: &[&str]) -> Option<Verdict> {
        Some(Verdict::Deviate(hosts.iter().map(|it| it.to_string()).collect()))
    }

    #[test]
    fn one_look_shows_agreement_but_no_difference() {
        assert_eq!(idle(&[[5, 5]; 3], 1), Some(Verdict::Agree));
        assert_eq!(idle(&[[5, 5], [5, 5], [0, 0]], SAMPLES_APART - 1), None);
    }

    #[test]
    fn a_replica_is_wrong_only_if_it_lacks_what_as_many_others_have() {
        let verdict = |counts: &[[u64; 2]]| idle(counts, SAMPLES_APART);
        assert_eq!(verdict(&[[0, 0], [9, 341], [9, 341]]), deviate(&["a"]));
        assert_eq!(verdict(&[[9, 341], [9, 340]]), deviate(&["b"]));
        assert_eq!(verdict(&[[1, 1], [3, 3], [2, 2]]), deviate(&["a", "c"]));
        assert_eq!(verdict(&[[0, 0], [0, 0], [9, 341]]), Some(Verdict::Disputed));
        assert_eq!(verdict(&[[9, 1], [9, 1], [1, 9]]), Some(Verdict::Disputed));
    }

    proptest! {
        /// Most entries change no count. A replica stays one dentry short while files are created.
        #[test]
        fn a_few_creations_do_not_hide_one_lost_dentry(
            created_at in prop::collection::vec(0..72_u64, 0..4),
            short in 0..3_usize,
        ) {
            let (hosts, mut samples) = (["a", "b", "c"], Samples::new());
            let mut verdicts = (0..72).filter_map(|index| {
                let at = index as usize % 3;
                let files = 100 + created_at.iter().filter(|it| **it <= index).count() as u64;
                let counts = [files, files - u64::from(at == short)];
                samples.entry(hosts[at].into()).or_default().push(Sample { index, counts });
                Groups::of(&samples).filter(|_| at == 2).map(|it| it.verdict())
            });
            prop_assert_eq!(verdicts.next(), deviate(&[hosts[short]]));
        }

        /// Each entry creates a file. The replicas are read in turn, and so never at the same index.
        #[test]
        fn a_busy_partition_is_judged_too(
            gaps in prop::collection::vec(1..20_u64, 36),
            lost in prop_oneof![Just(0), 200..900_u64],
        ) {
            let mut samples = Samples::new();
            let mut index = 1_000;
            for (gap, host) in gaps.into_iter().zip(["a", "b", "c"].into_iter().cycle()) {
                index += gap;
                let count = index - if host == "b" { lost } else { 0 };
                samples.entry(host.into()).or_default().push(Sample { index, counts: [count; 2] });
            }
            let expected = if lost == 0 { Some(Verdict::Agree) } else { deviate(&["b"]) };
            prop_assert_eq!(Groups::of(&samples).map(|it| it.verdict()), expected);
        }
    }
}

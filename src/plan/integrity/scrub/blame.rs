//! Which replica is wrong, and whether that is certain.
//!
//! A majority proves nothing unless it is independent (`plan::integrity::origins`). Nor does a replica's mismatch with its
//! own CRC: a node stores wrong ones for what it copies with a `dpRepairBlockSize` above 128 KiB.

use crate::integrity::copies::is_condemned;
use crate::integrity::origins::{Files, Origins};
use crate::model::{DataPartition, PartitionKind};
use crate::mutants::mutant;
use crate::state::State;

/// The hosts that deviate, and whether they are surely the damaged ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blame {
    pub nodes: Vec<String>,
    pub certain: bool,
}

/// The CRCs of an extent on one host.
pub struct Crcs {
    pub host: String,
    /// As listed before the extent was read, which clears it. 0: none.
    pub stored: u32,
    /// Of the bytes that it has now.
    pub computed: u32,
}

impl Crcs {
    fn differ(&self) -> bool {
        ![0, self.computed].contains(&self.stored)
    }
}

/// What is known of a page that differs.
#[derive(Clone, Copy)]
pub struct Evidence<'a> {
    /// The hosts by what they have.
    pub groups: &'a [Vec<String>],
    pub crcs: &'a [Crcs],
    pub origins: &'a Origins,
    pub files: &'a Files,
    /// The hosts that are already known to be wrong in this page.
    pub known: &'a [String],
}

impl Evidence<'_> {
    /// The suspect once had exactly what one of the `right` hosts has now.
    ///
    /// An overwrite looks the same if a power loss has undone it on the other host, and has undone only its CRC on
    /// the suspect. So the two must not have been down together, and an unknown past may hide that they were.
    fn has_rotted(&self, suspect: &String, right: &[String]) -> bool {
        let Some(own) = self.crcs.iter().find(|it| it.host == *suspect && it.differ()) else {
            return false;
        };
        let is_witness = |other: &Crcs| {
            right.contains(&other.host)
                && other.computed == own.stored
                && self.origins.restarts_of([suspect, &other.host]).next().is_none()
        };
        self.crcs.iter().any(is_witness)
    }
}

pub fn of_difference(state: &State, dp: &DataPartition, evidence: &Evidence<'_>) -> Blame {
    let (groups, all) = (evidence.groups, evidence.groups.concat());
    let deviating = |right: &[String]| {
        all.iter().filter(|host| !right.contains(host)).cloned().collect::<Vec<_>>()
    };
    let is_proven = |right: &&Vec<String>| {
        let is_wrong = |host| evidence.known.contains(host) || evidence.has_rotted(host, right);
        all.iter().filter(|host| !right.contains(host)).all(is_wrong)
    };
    let mut proven = groups.iter().filter(is_proven);
    if let (Some(right), None) = (proven.next(), proven.next())
        && !mutant!("a rotten majority is right")
    {
        return Blame { nodes: deviating(right), certain: true };
    }
    let Some(most) = groups.iter().find(|group| group.len() * 2 > all.len()) else {
        return Blame { nodes: all, certain: false };
    };
    let nodes = deviating(most);
    let is_doubtful = evidence.crcs.iter().any(|it| most.contains(&it.host) && it.differ());
    let key = (PartitionKind::Data, dp.partition_id);
    let voters = Vec::from_iter(most.iter().filter(|host| !is_condemned(state, key, host)));
    let are_independent = evidence.origins.has_two_votes(&voters, groups, evidence.files);
    Blame { certain: !is_doubtful && are_independent, nodes }
}

#[cfg(test)]
mod small_worlds;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model;
    use crate::model::own::overdue::Restart;
    use crate::model::{Ending, GroupVersion, Move, Overdue, PastMove};
    use crate::wire::peer::Peer;
    use crate::world::{World, data_addr};

    /// `crcs`: host, stored, computed.
    fn blame_after(
        (world, dp): (&World, &DataPartition),
        restarted: &[u64],
        groups: &[&[u64]],
        crcs: &[(u64, u32, u32)],
    ) -> (Vec<String>, bool) {
        let groups: &[_] = &groups.iter().map(|group| nodes(group)).collect::<Vec<_>>();
        let of = |&(n, stored, computed)| Crcs { host: data_addr(1, n), stored, computed };
        let crcs: &[_] = &crcs.iter().map(of).collect::<Vec<_>>();
        let mut origins = Origins::of(&world.state, &Overdue::default(), dp);
        origins.has_copy = true;
        origins.restarts = vec![Restart {
            nodes: nodes(restarted).into_iter().collect(),
            is_observed: true,
            ..Restart::default()
        }];
        let Blame { nodes, certain } = of_difference(
            &world.state,
            dp,
            &Evidence { groups, crcs, origins: &origins, files: &Files::new(), known: &[] },
        );
        (nodes, certain)
    }

    fn vote(world: &World, dp: &DataPartition, groups: &[&[u64]]) -> (Vec<String>, bool) {
        blame_after((world, dp), &[], groups, &[])
    }

    fn nodes(list: &[u64]) -> Vec<String> {
        list.iter().map(|n| data_addr(1, *n)).collect()
    }

    #[test]
    fn a_majority_decides_only_where_it_cannot_be_a_source_and_its_copy() {
        let (mut world, _, dp) = World::with_data_partition(3);
        assert_eq!(vote(&world, &dp, &[&[1, 3], &[2]]), (nodes(&[2]), true));
        assert_eq!(vote(&world, &dp, &[&[1], &[2], &[3]]), (nodes(&[1, 2, 3]), false));
        // Another master may have moved it.
        world.put(GroupVersion { last_data_partition: 7, ..GroupVersion::default() });
        assert_eq!(vote(&world, &dp, &[&[1, 3], &[2]]), (nodes(&[2]), false));
        assert_eq!(vote(&world, &dp, &[&[1], &[2, 3]]), (nodes(&[1]), false));
        assert_eq!(vote(&world, &dp, &[&[1, 2], &[3]]), (nodes(&[3]), true));
        // The second is a copy of ours: mostly of the first, perhaps in part of the third.
        let to = Peer { addr: data_addr(1, 2), ..Peer::default() };
        let last = Move { to, repaired_from: data_addr(1, 1), ..Move::default() };
        world.put(PastMove { number: 1, partition: dp.partition_id, last, ..PastMove::default() });
        assert_eq!(vote(&world, &dp, &[&[1, 2], &[3]]), (nodes(&[3]), false));
        assert_eq!(vote(&world, &dp, &[&[1], &[2, 3]]), (nodes(&[1]), false));
        // A clean scrub since the move has made it a witness of its own.
        let compared = Evidence {
            groups: &[nodes(&[1, 2]), nodes(&[3])],
            crcs: &[],
            origins: &Origins::of(&world.state, &Overdue::default(), &dp),
            files: &Files::new(),
            known: &[],
        };
        assert!(of_difference(&world.state, &dp, &compared).certain);
        let mut failed =
            PastMove { ending: Ending::Failed, ..(*world.state.past_moves[&1]).clone() };
        world.put(failed.clone());
        assert_eq!(vote(&world, &dp, &[&[1, 2], &[3]]), (nodes(&[3]), true));
        failed.last.transfer.evidence = Some(model::Evidence::Bytes);
        world.put(failed);
        assert_eq!(vote(&world, &dp, &[&[1, 2], &[3]]), (nodes(&[3]), false));
    }

    #[test]
    fn hosts_that_were_down_together_outvote_nobody() {
        let (world, _, dp) = World::with_data_partition(3);
        let after = |restarted| blame_after((&world, &dp), restarted, &[&[1, 2], &[3]], &[]);
        assert_eq!(after(&[1, 2]), (nodes(&[3]), false));
        assert_eq!(after(&[1, 2, 3]), (nodes(&[3]), false));
        assert_eq!(after(&[2, 3]), (nodes(&[3]), true));
    }

    #[test]
    fn a_replica_has_rotted_if_another_one_has_what_its_crc_says() {
        let (world, _, dp) = World::with_data_partition(3);
        let pair = |restarted, crcs| blame_after((&world, &dp), restarted, &[&[1], &[2]], crcs);
        assert_eq!(pair(&[], &[(1, 0, 5), (2, 5, 6)]), (nodes(&[2]), true));
        assert_eq!(pair(&[], &[(1, 5, 5), (2, 6, 6)]), (nodes(&[1, 2]), false));
        // The second was copied in large blocks, and the first has lost an overwrite.
        assert_eq!(pair(&[], &[(1, 5, 5), (2, 9, 6)]), (nodes(&[1, 2]), false));
        assert_eq!(pair(&[1, 2], &[(1, 5, 5), (2, 5, 6)]), (nodes(&[1, 2]), false));
        // The third is a faithful copy of the first, which has rotted.
        let crcs = [(1, 5, 6), (2, 5, 5), (3, 6, 6)];
        assert_eq!(blame_after((&world, &dp), &[], &[&[1, 3], &[2]], &crcs), (nodes(&[2]), false));
    }
}

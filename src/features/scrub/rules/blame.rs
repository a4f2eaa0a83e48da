//! Which replica is wrong, and whether that is certain.
//!
//! A majority alone proves nothing: a damaged replica may have been the source of a move, and then
//! two agree on the damage.

use crate::limits;
use crate::model::{DataPartition, Ending, PartitionKind};
use crate::mutants::mutant;
use crate::plan::copies::is_inherited;
use crate::state::State;

/// The hosts that deviate, and whether they are surely the damaged ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blame {
    pub nodes: Vec<String>,
    pub certain: bool,
}

/// Whether the bytes of a replica give the CRC that it stored when they were written.
pub type CrcCheck = (String, bool);

/// Of an extent that these hosts lack and the others have.
pub(crate) fn of_missing(lacking: Vec<String>, having: usize) -> Blame {
    Blame { certain: having > lacking.len(), nodes: lacking }
}

/// Of a page that differs. `groups`: the hosts by what they have.
pub(crate) fn of_difference(
    state: &State,
    dp: &DataPartition,
    groups: &[Vec<String>],
    crcs: &[CrcCheck],
) -> Blame {
    let says = |host: &String, matches| crcs.contains(&(host.clone(), matches));
    let all = groups.concat();
    let mut intact = groups.iter().filter(|group| group.iter().any(|host| says(host, true)));
    let deviating = |right: &[String]| {
        all.iter().filter(|host| !right.contains(host)).cloned().collect::<Vec<_>>()
    };
    // A replica that contradicts its own CRC has rotted, however many copies were made of it.
    if let (Some(right), None) = (intact.next(), intact.next()) {
        let nodes = deviating(right);
        if nodes.iter().all(|host| says(host, false)) && !mutant!("a rotten majority is right") {
            return Blame { nodes, certain: true };
        }
    }
    let Some(most) = groups.iter().find(|group| group.len() * 2 > all.len()) else {
        return Blame { nodes: all, certain: false };
    };
    let nodes = deviating(most);
    let has_rotted = most.iter().any(|host| says(host, false));
    Blame { certain: !has_rotted && are_independent(state, dp, most, &nodes), nodes }
}

/// The replicas of the majority cannot have got the same damage from one source.
fn are_independent(state: &State, dp: &DataPartition, most: &[String], others: &[String]) -> bool {
    let copies = state.past_moves.values().filter(|past| {
        // A move that failed after its verification has kept the copy.
        (past.kind, past.partition) == (PartitionKind::Data, dp.partition_id)
            && (past.ending == Ending::Done || past.last.transfer.evidence.is_some())
            && most.contains(&past.last.to.addr)
    });
    // A copy can have each extent from another host.
    if copies.count() + 1 >= most.len() {
        return false;
    }
    let knows_all_moves = state.past_moves.len() < limits::moves_remembered()
        && !is_inherited(state, dp.partition_id);
    // Peers are in the order of their age. Had the older ones been damaged, the youngest would be too.
    knows_all_moves || dp.peers.iter().next_back().is_some_and(|peer| others.contains(&peer.addr))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Evidence, GroupVersion, Move, PastMove};
    use crate::plan::world::{data_addr, World};
    use crate::wire::peer::Peer;

    fn blame(
        world: &World,
        dp: &DataPartition,
        groups: &[&[u64]],
        crcs: &[(u64, bool)],
    ) -> (Vec<String>, bool) {
        let groups: Vec<_> = groups.iter().map(|group| nodes(group)).collect();
        let crcs: Vec<_> = crcs.iter().map(|(n, matches)| (data_addr(1, *n), *matches)).collect();
        let Blame { nodes, certain } = of_difference(&world.state, dp, &groups, &crcs);
        (nodes, certain)
    }

    fn nodes(list: &[u64]) -> Vec<String> {
        list.iter().map(|n| data_addr(1, *n)).collect()
    }

    #[test]
    fn a_majority_decides_only_where_it_cannot_be_a_source_and_its_copy() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let dp = world.data_partition(&volume, 7);
        assert_eq!(blame(&world, &dp, &[&[1, 3], &[2]], &[]), (nodes(&[2]), true));
        assert_eq!(blame(&world, &dp, &[&[1], &[2], &[3]], &[]), (nodes(&[1, 2, 3]), false));
        // Another master may have moved it.
        world.put(GroupVersion { version: 3, last_data_partition: 7, ..GroupVersion::default() });
        assert_eq!(blame(&world, &dp, &[&[1, 3], &[2]], &[]), (nodes(&[2]), false));
        assert_eq!(blame(&world, &dp, &[&[1], &[2, 3]], &[]), (nodes(&[1]), false));
        assert_eq!(blame(&world, &dp, &[&[1, 2], &[3]], &[]), (nodes(&[3]), true));
        // The second is a copy of ours: mostly of the first, perhaps in part of the third.
        let to = Peer { addr: data_addr(1, 2), ..Peer::default() };
        let last = Move { to, repaired_from: data_addr(1, 1), ..Move::default() };
        world.put(PastMove { number: 1, partition: dp.partition_id, last, ..PastMove::default() });
        assert_eq!(blame(&world, &dp, &[&[1, 2], &[3]], &[]), (nodes(&[3]), false));
        assert_eq!(blame(&world, &dp, &[&[1], &[2, 3]], &[]), (nodes(&[1]), false));
        let mut failed =
            PastMove { ending: Ending::Failed, ..(*world.state.past_moves[&1]).clone() };
        world.put(failed.clone());
        assert_eq!(blame(&world, &dp, &[&[1, 2], &[3]], &[]), (nodes(&[3]), true));
        failed.last.transfer.evidence = Some(Evidence::Bytes);
        world.put(failed);
        assert_eq!(blame(&world, &dp, &[&[1, 2], &[3]], &[]), (nodes(&[3]), false));
    }

    #[test]
    fn a_replica_that_contradicts_its_crc_is_wrong_without_a_vote() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let dp = world.data_partition(&volume, 7);
        assert_eq!(
            blame(&world, &dp, &[&[1], &[2]], &[(1, true), (2, false)]),
            (nodes(&[2]), true)
        );
        assert_eq!(
            blame(&world, &dp, &[&[1], &[2]], &[(1, true), (2, true)]),
            (nodes(&[1, 2]), false)
        );
        // The third is a faithful copy of the first, which has rotted.
        let crcs = [(1, false), (2, true), (3, true)];
        assert_eq!(blame(&world, &dp, &[&[1, 3], &[2]], &crcs), (nodes(&[2]), false));
    }
}

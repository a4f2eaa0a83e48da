//! Which nodes of a set share partitions.
//!
//! Taking the nodes with the most weight gives equal nodes fixed partners, so a lost node is rebuilt from only two
//! sources. Random partners make nearly any three failures lose a partition. Here a node shares partitions with
//! nearly all others, but two nodes have at most two third partners. Of the 816 triples in a set of 18, 91 are used.

use super::node_selector::Random;

/// In smaller sets the weights alone reach all partners.
const NODES_MIN: usize = 6;
/// With two replicas, a node is paired with so many before it and after it.
const PAIRED_WITHIN: usize = 3;
/// A partner may be so many partitions ahead of its share, if it has as much free space as any node.
const AHEAD_MAX: f64 = 2.0;

/// A node that can take the partition.
#[derive(Clone, Copy)]
pub(super) struct Weight {
    /// It is due from 1 on.
    pub carry: f64,
    /// Its free space as a share of the most that a candidate has.
    pub share: f64,
}

impl Weight {
    /// By how many whole partitions it would be ahead. `None`: too far.
    fn ahead(self) -> Option<u8> {
        let lacking = (1.0 - self.carry).max(0.0);
        (lacking <= AHEAD_MAX * self.share).then_some(lacking.ceil() as u8)
    }
}

/// The positions of `n` nodes. `nodes` has all of the set in a fixed order, and `first` is the one with the most
/// weight. `None`: no copyset fits, so the weights alone decide.
pub(super) fn choose(
    nodes: &[Option<Weight>],
    first: usize,
    n: usize,
    random: &mut Random<'_>,
) -> Option<Vec<usize>> {
    if nodes.len() < NODES_MIN {
        return None;
    }
    let ahead =
        |set: &[usize]| set.iter().try_fold(0, |most, at| Some(nodes[*at]?.ahead()?.max(most)));
    let possible = copysets(nodes.len(), first, n).into_iter();
    let mut possible = Vec::from_iter(possible.filter_map(|set| Some((ahead(&set)?, set))));
    let least = possible.iter().map(|(ahead, _)| *ahead).min()?;
    possible.retain(|(ahead, _)| *ahead == least);
    let drawn = random() % possible.len() as u64;
    Some(possible.swap_remove(drawn as usize).1)
}

/// The sets of `n` among `count` nodes that may take the next partition.
fn copysets(count: usize, first: usize, n: usize) -> Vec<Vec<usize>> {
    let others = (0..count).filter(|it| *it != first);
    match n {
        // Its partners are in other zones or racks. Taking nodes in turn there too would fix them.
        1 => (0..count).map(|it| vec![it]).collect(),
        2 => {
            let distance = |it: &usize| it.abs_diff(first).min(count - it.abs_diff(first));
            others.filter(|it| distance(it) <= PAIRED_WITHIN).map(|it| vec![first, it]).collect()
        }
        // The positions add up to 0 or 1, modulo `count`. With one sum, a node of 18 would lack three partners.
        3 => {
            let third = |second: usize, sum: usize| (2 * count + sum - first - second) % count;
            let all =
                others.flat_map(|second| [0, 1].map(|sum| vec![first, second, third(second, sum)]));
            all.filter(|it| it[1] < it[2] && it[2] != first).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use crate::ids::NodeId;
    use crate::placement::node_selector::{Node, NodeMemory, NodeSelector, Usable, select};
    use std::collections::BTreeSet;

    const TIB: u64 = 1 << 40;

    /// The hosts of 600 partitions. Each of the `zones` has nodes with this free space, and gives `n` hosts.
    fn placed(free: &[u64], zones: u64, n: usize) -> Vec<BTreeSet<u64>> {
        let mut random = crate::world::random(1);
        let mut memories = vec![NodeMemory::default(); zones as usize];
        let mut place = || {
            let mut hosts = BTreeSet::new();
            for (zone, memory) in (0..).zip(&mut memories) {
                let node = |(id, free): (u64, &u64)| Node {
                    id: NodeId(id),
                    addr: "",
                    total: 32 * TIB,
                    used: 32 * TIB - free,
                    available: *free,
                    fit: Usable::Yes,
                    excluded: false,
                };
                let nodes = Vec::from_iter((zone * 100..).zip(free).map(node));
                let chosen = select(NodeSelector::CarryWeight, &nodes, n, memory, &mut random);
                hosts.extend(chosen.unwrap().into_iter().map(|it| it.0));
            }
            hosts
        };
        (0..600).map(|_| place()).collect()
    }

    fn partners(all: &[BTreeSet<u64>], node: u64) -> usize {
        BTreeSet::from_iter(all.iter().filter(|it| it.contains(&node)).flatten()).len() - 1
    }

    fn held(all: &[BTreeSet<u64>], node: u64) -> usize {
        all.iter().filter(|it| it.contains(&node)).count()
    }

    #[test]
    fn equal_nodes_get_equal_shares_and_many_partners() {
        for count in 4..=18 {
            for (zones, n) in
                [(1, 3), (1, 2), (3, 1)].into_iter().filter(|it| it.1 == 3 || count > 5)
            {
                let all = placed(&vec![TIB; count], zones, n);
                let wanted = if n == 2 { (count - 1).min(6) } else { (count * 3 / 5).max(3) };
                for node in 0..count as u64 {
                    let case = format!("node {node} of {count}, {zones} times {n} hosts");
                    assert!(partners(&all, node) >= wanted, "{case}: {}", partners(&all, node));
                    assert!(held(&all, node).abs_diff(600 * n / count) <= 3, "{case}");
                }
            }
        }
    }

    #[test]
    fn few_triples_of_a_full_set_share_a_partition() {
        let triples = BTreeSet::from_iter(placed(&[TIB; 18], 1, 3)).len();
        assert_eq!(triples, 91);
    }

    #[test]
    fn a_nearly_full_node_gets_no_more_than_its_share() {
        let mut free = [20 * TIB; 9];
        free[4] = TIB / 5;
        let all = placed(&free, 1, 3);
        assert!(held(&all[..100], 4) == 0 && held(&all, 4) <= 3, "{}", held(&all, 4));
    }
}

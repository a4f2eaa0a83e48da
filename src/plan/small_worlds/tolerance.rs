//! Quorums and failure tolerance, against trying every failure.

use super::{hear, partition, racked};
use crate::model::DataNode;
use crate::quorum::Quorum;
use crate::volumes::data_partition::check_volume;
use crate::volumes::margin::{Margin, of_volume};
use crate::world::choices::{all, for_all};

#[test]
fn a_quorum_is_the_least_size_at_which_any_two_sets_meet() {
    for members in 1..=7 {
        let sets = all(|it| it.subset(0..members));
        let of_size = |size| sets.iter().filter(move |it| it.len() == size);
        let always_meet = |one, other| {
            of_size(one).all(|a| of_size(other).all(|b| a.iter().any(|it| b.contains(it))))
        };
        let size = (1..).find(|it| always_meet(*it, *it)).unwrap();
        assert_eq!(Quorum::size(members), size);
        for up in 0..=members {
            let group = Quorum::new(up, members);
            let spare = (0..=up).rfind(|more| always_meet(up - more, up - more));
            assert_eq!((group.holds(), group.spare()), (spare.is_some(), spare), "{group:?}");
            assert_eq!(group.has_every_commit(), always_meet(up, size), "{group:?}");
        }
    }
}

/// How many of the nodes' places may fail, whichever they are, so that the remaining nodes `suffice`.
fn tolerated(places: &[u8], up: &[usize], suffice: impl Fn(&[usize]) -> bool) -> usize {
    let left = |failed: &[u8]| {
        Vec::from_iter(up.iter().copied().filter(|it| !failed.contains(&places[*it])))
    };
    let failures = all(|it| it.subset(0..places.len() as u8));
    let fatal = failures.iter().filter(|it| !suffice(&left(it)));
    fatal.map(Vec::len).min().unwrap().saturating_sub(1)
}

fn count(hosts: &[usize], up: &[usize]) -> usize {
    hosts.iter().filter(|it| up.contains(it)).count()
}

fn true_margin(places: &[u8], layout: &[&[usize]], up: &[usize]) -> Margin {
    Margin {
        working: tolerated(places, up, |up| layout.iter().all(|it| count(it, up) * 2 > it.len())),
        whole: tolerated(places, up, |up| layout.iter().all(|it| count(it, up) > 0)),
    }
}

const LAYOUTS: [&[&[usize]]; 6] = [
    &[&[0]],
    &[&[0, 1], &[2, 3]],
    &[&[0, 1, 2]],
    &[&[0, 1, 2, 3]],
    &[&[0, 1, 2], &[1, 2, 3]],
    &[&[0, 1, 2], &[1, 2, 3], &[2, 3, 0], &[3, 0, 1]],
];

#[test]
fn tolerance_equals_what_trying_every_failure_gives() {
    for_all(|choose| {
        let (places, layout) = (choose.grouping(4), choose.one(LAYOUTS));
        let (mut world, volume) = racked(&places, 0);
        for node in world.state.data_nodes.clone().values() {
            world.put(DataNode { zone_name: node.rack.clone(), ..DataNode::clone(node) });
        }
        let partitions =
            Vec::from_iter((1..).zip(layout).map(|(id, it)| partition(&world, &volume, id, it)));
        partitions.iter().for_each(|it| world.put(it.clone()));
        for up in all(|it| it.subset(0..4)) {
            let (mut world, case) =
                (world.clone(), format!("{layout:?} in {places:?}, up: {up:?}"));
            hear(&mut world, &partitions, &up);
            let found = check_volume(&world.moment(), &mut world.reports, &volume).margins;
            let mut truth = true_margin(&places, layout, &up);
            assert_eq!(found.nodes, true_margin(&[0, 1, 2, 3], layout, &up), "nodes: {case}");
            assert_eq!(found.zones, truth, "zones: {case}");
            let is_writable = |up: &[usize]| layout.iter().any(|it| count(it, up) == it.len());
            if is_writable(&up) {
                truth.working = truth.working.min(tolerated(&places, &up, is_writable));
            }
            assert_eq!(
                of_volume(&world.view(), &volume, |it| it, |_| false),
                truth,
                "racks: {case}"
            );
        }
    });
}

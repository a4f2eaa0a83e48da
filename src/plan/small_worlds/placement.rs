//! The hosts of a new partition, against trying every set of nodes.

use super::{node, racked};
use crate::model::Pool;
use crate::model::{MediaType, Volume};
use crate::placement::{self, Policy, Selectors};
use crate::world::choices::{all, for_all};
use crate::world::{World, data_heartbeat, random};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Defect {
    Down,
    Full,
    ReadOnly,
}

fn hear(world: &mut World, unfit: &[usize], defect: Defect) {
    for at in 0..world.state.data_nodes.len() {
        let has = |it| unfit.contains(&at) && defect == it;
        if has(Defect::ReadOnly) {
            world.edit_data_node(&node(at), |it| it.rd_only = true);
        }
        if !has(Defect::Down) {
            let used = if has(Defect::Full) { 999 } else { 100 * at as u64 };
            world.hear_data(&node(at), data_heartbeat(1_000, used, &[]));
        }
    }
}

#[test]
fn hosts_are_found_exactly_if_some_nodes_keep_the_rules() {
    for_all(|choose| {
        let (racks, level) = (choose.grouping(4), choose.one(0..=2));
        let (world, volume) = racked(&racks, level);
        let is_spread = |set: &&Vec<usize>| {
            BTreeSet::from_iter(set.iter().map(|it| racks[*it])).len() == set.len()
        };
        for_all(|choose| {
            let (mut world, unfit) = (world.clone(), choose.subset(0..4));
            let defect = choose.one([Defect::Down, Defect::Full, Defect::ReadOnly]);
            hear(&mut world, &unfit, defect);
            let sets = all(|it| it.subset((0..4).filter(|it| !unfit.contains(it))));
            for replicas in 1..=3 {
                let mut valid =
                    Vec::from_iter(sets.iter().filter(|it| it.len() == usize::from(replicas)));
                if level == 2 || (level == 1 && valid.iter().any(is_spread)) {
                    valid.retain(is_spread);
                }
                let volume = Volume { dp_replica_num: replicas, ..volume.clone() };
                let policy = Policy::of(&world.view(), &volume, Pool::Data(MediaType::SSD));
                let chosen = placement::choose(
                    &world.view(),
                    &mut Selectors::default(),
                    &policy,
                    &mut random(1),
                );
                let chosen = chosen
                    .map(|it| Vec::from_iter((0..4).filter(|at| it.hosts.contains(&node(*at)))));
                assert!(
                    chosen.as_ref().map_or(valid.is_empty(), |it| valid.contains(&it)),
                    "{chosen:?} for {replicas} in racks {racks:?} at level {level}; {defect:?}: {unfit:?}"
                );
            }
        });
    });
}

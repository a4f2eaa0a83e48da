//! A drained node is removed exactly if no replica is on it, may come to it, or may be left on it.

use crate::cluster::meta_drains::{self, Known, Step};
use crate::ids::PartitionId;
use crate::model::{CreateIntent, Leftover, Move, PartitionKind};
use crate::moves::disks;
use crate::world::choices::for_all;
use crate::world::{World, data_addr, meta_addr};

/// How a record can name a node.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Tie {
    Source,
    Target,
    Creation,
    Leftover,
    /// A late request may still create its replica.
    DoubtfulLeftover,
}

const TIES: [Tie; 5] =
    [Tie::Source, Tie::Target, Tie::Creation, Tie::Leftover, Tie::DoubtfulLeftover];

fn record(world: &mut World, tie: Tie, kind: PartitionKind, id: PartitionId, addr: String) {
    let mut mv = Move { kind, partition: id, ..Move::default() };
    match tie {
        Tie::Source => world.put(Move { from: addr, ..mv }),
        Tie::Target => {
            mv.to.addr = addr;
            world.put(mv);
        }
        Tie::Creation => {
            world.put(CreateIntent { kind, id, hosts: vec![addr], ..CreateIntent::default() })
        }
        Tie::Leftover | Tie::DoubtfulLeftover => {
            let doubtful = tie == Tie::DoubtfulLeftover;
            world.put(Leftover { kind, partition: id, addr, doubtful, ..Leftover::default() });
        }
    }
}

#[test]
fn only_its_own_replicas_keep_a_drained_node() {
    let (mut start, volume, _) = World::with_data_partition(5);
    start.meta_partition(&volume, 7, 0, 100);
    for_all(|choose| {
        let kind = choose.one([PartitionKind::Data, PartitionKind::Meta]);
        let addr = |n| if kind == PartitionKind::Data { data_addr(1, n) } else { meta_addr(1, n) };
        let is_host = choose.flag();
        let drained = addr(if is_host { 1 } else { 4 });
        let own = choose.one([None].into_iter().chain(TIES.map(Some)));
        let mut world = start.clone();
        if let Some(tie) = own {
            record(&mut world, tie, kind, PartitionId(7), drained.clone());
        }
        record(&mut world, choose.one(TIES), kind, PartitionId(8), addr(5));

        for_all(|choose| {
            let is_down = choose.flag();
            let has_deleted = kind == PartitionKind::Meta && choose.flag();
            let may_have_replica = match own {
                None => false,
                Some(Tie::Leftover) => !is_down && !has_deleted,
                Some(Tie::DoubtfulLeftover) => !is_down,
                Some(_) => true,
            };
            let case = format!("{drained} {own:?}, down {is_down}, deleted {has_deleted}");
            let is_removed = if let Some(node) = world.state.data_node_by_addr(&drained) {
                disks::is_empty(&world.state, node, is_down)
            } else {
                let deleted = has_deleted.then_some(PartitionId(7)).into_iter().collect();
                let step = meta_drains::next(&world.state, &drained, &Known { is_down, deleted });
                let stays_host = is_host && own != Some(Tie::Source);
                assert_eq!(step == Step::Abandon, stays_host, "{case}");
                step == Step::Remove
            };
            assert_eq!(is_removed, !is_host && !may_have_replica, "{case}");
        });
    });
}

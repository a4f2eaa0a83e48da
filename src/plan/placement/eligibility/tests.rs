use super::*;
use crate::autopilot::Targets;
use crate::model::{Leftover, MediaType, MetaNode, Pool, Volume};
use crate::placement::{Policy, Selectors, choose};
use crate::schedule::meta_target;
use crate::world::{World, data_addr, meta_addr, random};

#[test]
fn only_a_repair_leaves_the_zone_of_its_volume() {
    let mut world = World::one_zone(3);
    world.zone("other", MediaType::SSD, 2, 3, 3);
    let volume = Volume { zone_name: "default".into(), ..world.volume(1) };
    world.put(volume.clone());
    let (mp, from) = (world.meta_partition(&volume, 1, 0, 100), meta_addr(1, 1));
    world.hear_meta_partitions(&[&mp], 1);
    let finds = |world: &World| {
        let (cluster, selectors) = (world.view(), &mut Selectors::default());
        meta_target::choose(
            &cluster,
            selectors,
            &mut Targets::new(&cluster),
            &mp,
            (&from, None),
            &[],
        )
        .is_ok()
    };
    assert!(!finds(&world));
    world.pass(600);
    world.hear_all_but(&from);
    assert!(finds(&world));
}

#[test]
fn a_request_may_name_a_read_only_node_but_none_with_a_leftover() {
    let mut world = World::one_zone(4);
    let volume = world.volume(1);
    let (mp, to) = (world.meta_partition(&volume, 1, 0, 100), meta_addr(1, 4));
    let record = MetaNode::clone(world.state.meta_node_by_addr(&to).unwrap());
    world.put(MetaNode { rd_only: true, ..record });
    let check = |world: &World, chooser| {
        let (view, from) = (world.view(), meta_addr(1, 1));
        let node = Site::of(&view, PartitionKind::Meta, &to).unwrap();
        NewReplica::meta(&view, chooser, &mp, &from)
            .on(&view, &node)
            .check()
            .map_err(|it| it.to_string())
    };
    assert_eq!(check(&world, Chooser::Request), Ok(()));
    assert_eq!(
        check(&world, Chooser::Drain),
        Err(format!("{to} cannot take a replica: it is set read-only"))
    );
    world.put(Leftover {
        kind: PartitionKind::Meta,
        partition: mp.partition_id,
        addr: to.clone(),
        ..Leftover::default()
    });
    assert!(check(&world, Chooser::Request).unwrap_err().contains("still being deleted"));
}

/// Data nodes on the machines with these numbers.
fn on_machines(machines: &[u64]) -> World {
    let mut world = World::one_zone(machines.len() as _);
    for (n, machine) in (1..).zip(machines) {
        let node = DataNode::clone(world.state.data_node_by_addr(&data_addr(1, n)).unwrap());
        world.delete(&node);
        world.put(DataNode { addr: format!("10.9.9.{machine}:{}", 17_310 + n), ..node });
    }
    world.hear_all();
    world
}

#[test]
fn a_new_data_partition_shares_machines_only_if_it_must_and_may() {
    for (machines, is_apart) in [
        (&[1, 1, 2, 3][..], true),
        (&[1, 1, 1, 2, 2, 2, 3, 3, 3], true),
        (&[1, 1, 1, 2], false),
        (&[1, 1, 1], false),
    ] {
        for is_allowed in [true, false] {
            let mut world = on_machines(machines);
            world.rules.several_replicas_per_machine = is_allowed;
            let volume = world.volume(1);
            let (demand, mut selectors) = (
                Policy::of(&world.view(), &volume, Pool::Data(MediaType::SSD)),
                Selectors::default(),
            );
            for seed in 0..8 {
                let chosen = choose(&world.view(), &mut selectors, &demand, &mut random(seed));
                let found =
                    chosen.map(|it| crate::placement::refuse_same_machine(&it.hosts).is_ok());
                assert_eq!(
                    found.ok(),
                    (is_apart || is_allowed).then_some(is_apart),
                    "{machines:?}"
                );
            }
        }
    }
}

#[test]
fn a_new_host_is_refused_only_for_a_machine_that_it_would_share_itself() {
    let mut world = World::one_zone(1);
    world.rules.several_replicas_per_machine = false;
    world.hear_all();
    let view = world.view();
    let site =
        |addr| Site { addr, ..Site::of(&view, PartitionKind::Data, &data_addr(1, 1)).unwrap() };
    let replica = NewReplica {
        staying: vec![site("10.0.0.1:17310"), site("10.0.0.1:17311")],
        pool: Pool::Data(MediaType::SSD),
        ..NewReplica::default()
    };
    let may_take = |addr| replica.on(&world.view(), &site(addr)).passes(OF_REPLICAS);
    assert!(may_take("10.0.0.2:17310") && !may_take("10.0.0.1:17312"));
}

#[test]
fn an_unheard_node_is_a_last_resort_unless_its_record_forbids_it() {
    let (mut world, addr) = (World::one_zone(3), data_addr(1, 1));
    world.new_leader();
    let verdict = |world: &World| {
        let cluster = world.view();
        let node = Site::of(&cluster, PartitionKind::Data, &addr).unwrap();
        NewReplica::default().on(&cluster, &node).verdict(&[])
    };
    assert_eq!(verdict(&world), LastResort);
    let edits: [fn(&mut DataNode); 2] = [|it| it.rd_only = true, |it| it.to_be_offline = true];
    for edit in edits {
        let mut world = world.clone();
        world.edit_data_node(&addr, edit);
        assert_eq!(verdict(&world), Binding);
    }
    world.pass(600);
    assert_eq!(verdict(&world), Binding);
}

use super::super::{Known, Masters, mutes, symptoms};
use super::*;
use crate::ids::NodeId;
use crate::model::{
    Autopilot, Brake, Damage, DataNode, DataPartition, Duty, DutyMode, Finding, MetaNode, Outage,
    PartitionKind, ReplicaDisk, Silence,
};
use crate::plan::volumes::data_partition::check_volume;
use crate::plan::waits::Obstacle;
use crate::plan::world::{World, data_addr, data_heartbeat, meta_heartbeat};
use crate::view::health_code::Code;
use std::time::Duration;

/// Five nodes. The first three hold one partition.
fn world() -> (World, DataPartition) {
    let mut world = World::one_zone(5);
    let volume = world.volume(1);
    let dp = world.data_partition(&volume, 1);
    pass_without(&mut world, &dp, &[]);
    (world, dp)
}

fn pass_without(world: &mut World, dp: &DataPartition, down: &[u64]) {
    world.pass(100);
    for addr in (1..=5).filter(|it| !down.contains(it)).map(|it| data_addr(1, it)) {
        let report = crate::plan::world::data_report(dp, addr == dp.hosts[0]);
        world.hear_data(
            &addr,
            data_heartbeat(1000, 0, dp.hosts.contains(&addr).then_some(report).as_slice()),
        );
    }
    for addr in Vec::from_iter(world.state.meta_nodes.values().map(|it| it.addr.clone())) {
        world.hear_meta(&addr, meta_heartbeat(64, 1, &[]));
    }
}

fn checked(world: &mut World) -> (Found, Vec<Symptom>) {
    let moment = world.moment();
    let volume = moment.state.volumes.values().next().unwrap();
    let found = Found::unit(
        (PartitionKind::Data, volume.id),
        check_volume(&moment, &mut world.reports, volume).into(),
    );
    let all = symptoms(&world.view(), &found, &Masters::default(), &Known::default());
    (found, all)
}

fn incidents(world: &mut World) -> Vec<Incident> {
    incidents_with(world, &Forecast::default())
}

fn incidents_with(world: &mut World, forecast: &Forecast) -> Vec<Incident> {
    let (found, all) = checked(world);
    let cx = Context {
        cluster: world.view(),
        found: &found,
        autopilot: &Status::default(),
        forecast,
        masters: &[],
    };
    of(cx, mutes::hide(&world.view(), all))
}

#[test]
fn a_dead_node_explains_its_partitions_and_a_second_one_changes_the_remedy() {
    let (mut world, dp) = world();
    assert_eq!(incidents(&mut world), []);
    pass_without(&mut world, &dp, &[3]);
    let [it] = &incidents(&mut world).try_into().unwrap();
    assert_eq!(it.cause, "Data node 10.1.1.3:17310 has been down for 100 s");
    assert_eq!(
        it.effect,
        "1 partition has 2 healthy replicas left; clients cannot write new data to vol1"
    );
    assert_eq!(it.command, "cfs-master ctl autopilot set heal on");
    pass_without(&mut world, &dp, &[2, 3]);
    let [new, old] = &incidents(&mut world).try_into().unwrap();
    assert!(new.cause.contains("10.1.1.2") && old.effect.contains("no quorum"), "{new:?}");
    assert_eq!(new.command, "cfs-master ctl recover 10.1.1.2:17310 10.1.1.3:17310");
}

#[test]
fn a_brake_on_any_node_of_an_incident_needs_an_approval() {
    for held in [3, 4] {
        let (mut world, dp) = world();
        pass_without(&mut world, &dp, &[3, 4]);
        let mut record = Autopilot::default();
        record.settings.set_mode(&[Duty::Heal], DutyMode::On);
        for n in [3, 4] {
            let brake = (n == held).then_some(Brake::Fuse);
            let outage = Outage { brake, is_lost: brake.is_none(), ..Outage::default() };
            record.outages.insert(data_addr(1, n), outage);
        }
        world.put(record);
        let [it] = &incidents(&mut world).try_into().unwrap();
        assert!(it.command.starts_with("cfs-master ctl autopilot approve"), "{it:?}");
    }
}

#[test]
fn a_machine_is_one_incident_with_its_master_however_far_apart_its_nodes_have_failed() {
    let (mut world, dp) = world();
    let (data, meta, master) = (data_addr(1, 3), "10.1.1.3:17210", "10.1.1.3:17010");
    let other = MetaNode::clone(world.state.meta_nodes.values().next().unwrap());
    world.put(MetaNode { id: NodeId(999), addr: meta.into(), ..other });
    pass_without(&mut world, &dp, &[3]);
    pass_without(&mut world, &dp, &[3]);
    world.reports.meta_node_mut(meta).heard_at = Some(world.moment().now - Duration::from_secs(30));
    let (found, _) = checked(&mut world);
    let masters = Masters { silent: vec![master.into()], ..Masters::default() };
    let (cluster, autopilot, forecast) = (world.view(), &Status::default(), &Forecast::default());
    let all = symptoms(&cluster, &found, &masters, &Known::default());
    let [it] = &of(Context { cluster, found: &found, autopilot, forecast, masters: &[] }, all)
        .try_into()
        .unwrap();
    assert_eq!(
        it.cause,
        format!(
            "2 nodes on machine 10.1.1.3 have been down for 30 s: {meta}, {data}; so is master {master}"
        )
    );
}

#[test]
fn a_mute_hides_neither_another_node_nor_another_outage() {
    let (mut world, dp) = world();
    pass_without(&mut world, &dp, &[4]);
    let mut mute = Silence {
        name: "NODE_DOWN".into(),
        since: world.wall(),
        until: i64::MAX,
        ..Silence::default()
    };
    mute.muted = super::super::mutes::present(&checked(&mut world).1, Code::NodeDown);
    world.put(mute);
    for (down, named) in [(&[4][..], None), (&[4, 5], Some(5)), (&[], None), (&[4], Some(4))] {
        pass_without(&mut world, &dp, down);
        let nodes = Vec::from_iter(incidents(&mut world).into_iter().flat_map(|it| it.nodes));
        assert_eq!(nodes, named.map(|it| data_addr(1, it)).as_slice());
    }
}

#[test]
fn a_missing_disk_and_a_damaged_replica_are_each_one_incident() {
    let ((mut world, dp), addr) = (world(), data_addr(1, 3));
    let finding = Finding { nodes: vec![addr.clone()], certain: true, ..Finding::default() };
    world.put(Damage { partition: dp.partition_id, findings: vec![finding], ..Damage::default() });
    let [it] = &incidents(&mut world).try_into().unwrap();
    assert_eq!(it.command, "cfs-master ctl scrub --repair --wait --partition 1");
    pass_without(&mut world, &dp, &[2]);
    let all = incidents(&mut world);
    assert_eq!(all.iter().find(|it| it.code == "REPLICA_DAMAGED").unwrap().command, "");

    let (mut world, mut dp) = self::world();
    dp.replicas =
        vec![ReplicaDisk { addr: addr.clone(), disk_path: "/a b".into(), ..Default::default() }]
            .into();
    world.put(dp);
    world.pass(1);
    world.hear_data(&addr, data_heartbeat(1000, 0, &[]));
    let node = DataNode::clone(world.state.data_node_by_addr(&addr).unwrap());
    world.put(DataNode { all_disks: vec!["/other".to_owned()].into(), ..node });
    let [it] = &incidents(&mut world).try_into().unwrap();
    assert_eq!(it.cause, "Disk /a b of 10.1.1.3:17310 is missing");
    assert_eq!(it.command, "cfs-master ctl disk drain 10.1.1.3:17310 '/a b' --wait");
}

#[test]
fn full_nodes_are_one_incident_for_each_resource_with_a_remedy_that_is_possible() {
    let (mut world, dp) = world();
    for addr in (1..=4).map(|it| data_addr(1, it)) {
        let report = crate::plan::world::data_report(&dp, addr == dp.hosts[0]);
        let held = dp.hosts.contains(&addr).then_some(report);
        world.hear_data(&addr, data_heartbeat(1000, 999, held.as_slice()));
    }
    world.hear_meta(&crate::plan::world::meta_addr(1, 1), meta_heartbeat(64, 70, &[]));
    let all = incidents(&mut world);
    let codes = Vec::from_iter(all.iter().map(|it| (&*it.code, &*it.command)));
    assert_eq!(codes.len(), 2, "{all:?}");
    assert!(codes.contains(&("NODE_OUT_OF_MEMORY", "")), "{all:?}");
    let data = all.iter().find(|it| it.code == "NODE_FULL").unwrap();
    assert!(data.cause.starts_with("4 data nodes are full"), "{data:?}");
    assert!(data.effect.contains("no volume or partition can be created"), "{data:?}");
    assert!(data.action.starts_with("Add 2 data nodes"), "{data:?}");
}

#[test]
fn no_rebuild_is_promised_that_the_forecast_finds_blocked() {
    let (mut world, dp) = world();
    pass_without(&mut world, &dp, &[3]);
    let mut forecast = Forecast::default();
    forecast.stuck.insert((PartitionKind::Data, dp.partition_id), Obstacle::NoTarget);
    let [it] = &incidents_with(&mut world, &forecast).try_into().unwrap();
    assert!(it.next.starts_with("Nothing is rebuilt. 1 partition blocked: no eligible"), "{it:?}");
    assert!(it.action.contains("add nodes") && it.command.is_empty(), "{it:?}");
}

#[test]
fn the_partitions_of_a_removed_volume_are_not_reported() {
    let (mut world, dp) = world();
    pass_without(&mut world, &dp, &[2]);
    let (found, before) = checked(&mut world);
    let volume = world.state.volumes[&dp.vol_id].clone();
    world.delete(&*volume);
    let after = symptoms(&world.view(), &found, &Masters::default(), &Known::default());
    let is_short = |all: Vec<Symptom>| all.iter().any(|it| it.code == Code::PartitionShort);
    assert_eq!([before, after].map(is_short), [true, false]);
}

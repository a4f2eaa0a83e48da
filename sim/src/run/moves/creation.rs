//! New partitions, on the hosts that the master's placement chooses.

use super::Scene;
use crate::checks::placement;
use crate::nodes::{Call, Part};
use cfs_master::ids::PartitionId;
use cfs_master::model::Pool;
use cfs_master::model::{
    Counter, DataPartition, MediaType, MetaPartition, PartitionKind, ReplicaDisk, Volume,
};
use cfs_master::plan::placement::{Chosen, Policy, choose};

fn media(volume: &Volume) -> MediaType {
    if volume.zone_name.contains("hdd") { MediaType::HDD } else { MediaType::SSD }
}

/// Chooses hosts, and judges the choice or the refusal.
fn hosts(scene: &Scene, kind: PartitionKind, volume: &Volume) -> Option<Chosen> {
    scene.follow_leader();
    let (moment, store) = (scene.moment(), scene.store());
    let (cluster, ground) =
        (moment.view(&store.live.reports), store.planning.ground(&moment.state, &scene.fleet));
    let policy = match kind {
        PartitionKind::Data => Policy::of(&cluster, volume, Pool::Data(media(volume))),
        PartitionKind::Meta => Policy::of(&cluster, volume, Pool::Meta),
    };
    let selectors = &mut scene.selectors.lock().expect("lock");
    let chosen = choose(&cluster, selectors, &policy, &mut || scene.draw(u64::MAX)).ok();
    scene.judge(match &chosen {
        Some(it) => placement::hosts(&ground, kind, volume, &it.hosts),
        None => placement::refusal(&ground, kind, volume, policy.replicas),
    });
    chosen.filter(|it| {
        store.commits_in_doubt == 0 && it.hosts.iter().all(|host| scene.fleet.is_reachable(host))
    })
}

/// Has each host create its replica. Returns their disks. If one has no space, the others lose theirs again.
fn create(
    scene: &Scene,
    id: PartitionId,
    volume: &Volume,
    chosen: &Chosen,
    part: Part,
) -> Option<Vec<ReplicaDisk>> {
    let Chosen { hosts, peers } = chosen.clone();
    let part = Part { vol: volume.name.clone(), repl: hosts.len() as i64, peers, hosts, ..part };
    let call = Call::Create { part, is_new: false };
    let on = |host: &String| {
        scene
            .fleet
            .call(host, id.0, &call, (scene.wall(), false))
            .map(|disk| ReplicaDisk::new(host, disk))
    };
    let created: Result<_, String> = chosen.hosts.iter().map(on).collect();
    if let Err(why) = &created {
        assert!(why.starts_with("No disk space"), "a new partition: {why}");
        for host in &chosen.hosts {
            scene.fleet.lose_replica(host, id.0);
        }
    }
    created.ok()
}

pub fn data_partition(scene: &Scene, volume: &Volume) -> Option<()> {
    let chosen = hosts(scene, PartitionKind::Data, volume)?;
    let id = PartitionId(scene.state().counter(Counter::DataPartition) + 1);
    let replicas = create(
        scene,
        id,
        volume,
        &chosen,
        Part { total: volume.data_partition_size, ..Part::default() },
    )?;
    let disks: Vec<(&str, &str)> = replicas.iter().map(|it| (&*it.addr, &*it.disk_path)).collect();
    scene.store().live.reports.assume_data_partition_created(id, &disks, scene.world.now());
    let record = DataPartition::new(id, volume, chosen.hosts, chosen.peers, media(volume));
    let committed = scene.commit(|_, txn| {
        txn.alloc(Counter::DataPartition);
        txn.put(DataPartition { replicas: replicas.into(), ..record });
        Ok(())
    });
    committed.ok()
}

pub fn meta_partition(scene: &Scene, volume: &Volume, (start, end): (u64, u64)) -> Option<()> {
    let chosen = hosts(scene, PartitionKind::Meta, volume)?;
    let id = PartitionId(scene.state().counter(Counter::MetaPartition) + 1);
    create(scene, id, volume, &chosen, Part { start, end, ..Part::default() })?;
    let committed = scene.commit(|_, txn| {
        txn.alloc(Counter::MetaPartition);
        txn.put(MetaPartition::new(id, start, end, volume, chosen.hosts, chosen.peers));
        Ok(())
    });
    committed.ok()
}

/// The volume gets a data partition. The hosts of a meta partition are only chosen.
pub fn grow(scene: &Scene, volume: &str) {
    if let Some(volume) = scene.state().volume_by_name(volume) {
        data_partition(scene, volume);
        hosts(scene, PartitionKind::Meta, volume);
    }
}

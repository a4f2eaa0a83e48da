//! What holds for the views of both kinds of partitions.

use super::data_partition::{
    DataPartitionDiagnosis, DataPartitionInfo, DataPartitionResponse, DecommissionDataPartitionInfo,
};
use super::meta_partition::MetaPartitionInfo;
use super::{client, inherited};
use crate::go::List;
use crate::plan::cluster::partition::{Partition, leader};
use crate::plan::world::{World, data_report};

#[test]
fn a_replica_that_has_left_is_not_shown_while_its_report_is_still_known() {
    let (mut world, volume, mut data) = World::with_data_partition(3);
    let mut meta = world.meta_partition(&volume, 8, 0, 100);
    world.hear_data_partitions(&[&data]);
    world.hear_meta_partitions(&[&meta], 1);
    data.remove_host(&leader(&world.view(), &data).expect("a leader"));
    meta.remove_host(&leader(&world.view(), &meta).expect("a leader"));
    data.replica_num = 2;
    world.put(data.clone());
    world.put(meta.clone());

    let cluster = world.view();
    assert_eq!((leader(&cluster, &data), leader(&cluster, &meta)), (None, None));
    assert_eq!(DataPartitionInfo::of(&cluster, &data).replicas.len(), 2);
    assert_eq!(DecommissionDataPartitionInfo::of(&cluster, &data).replicas.len(), 2);
    assert_eq!(MetaPartitionInfo::of(&cluster, &meta, List::NIL).replicas.len(), 2);
    assert!(DataPartitionDiagnosis::of(&cluster, false).excess_replica.is_empty());
}

#[test]
fn the_view_of_the_last_leader_counts_only_for_hosts_that_have_not_reported() {
    let (mut world, volume, partition) = World::with_data_partition(3);
    world.hear_data_partitions(&[&partition]);
    let view =
        |world: &World| client::data_partitions(&world.view(), &volume).unwrap().data_partitions;
    let mut old = view(&world);
    let completed = |world: &World, old: &[DataPartitionResponse]| {
        let mut new = view(world);
        inherited::data_partitions(&world.view(), &mut new, old.to_vec());
        (new[0].leader_addr.clone(), new[0].status)
    };
    world.new_leader();
    let first = partition.hosts[0].clone();
    assert_eq!(completed(&world, &old), (first.clone(), 2));
    old[0].status = 1;
    assert_eq!(completed(&world, &old), (first.clone(), 1), "it was full");
    let mut moved = old.clone();
    moved[0].hosts.truncate(2);
    assert_eq!(completed(&world, &moved), (String::new(), 2));
    world.hear_replicas(&first, &[data_report(&partition, false)]);
    assert_eq!(completed(&world, &old).0, "", "it says that it leads no more");
    world.hear_data_partitions(&[&partition]);
    assert_eq!(completed(&world, &old), (first, 2));
}

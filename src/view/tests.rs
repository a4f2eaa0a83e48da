//! What holds for the views of both kinds of partitions.

use super::data_partition::{
    DataPartitionDiagnosis, DataPartitionInfo, DecommissionDataPartitionInfo,
};
use super::meta_partition::MetaPartitionInfo;
use crate::go::List;
use crate::plan::partition::{leader, Partition};
use crate::plan::world::World;

#[test]
fn a_replica_that_has_left_is_not_shown_while_its_report_is_still_known() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let mut data = world.data_partition(&volume, 7);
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

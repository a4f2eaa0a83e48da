//! A copy is complete and durable before the old replica is gone.

use super::choices::for_all;
use crate::support::partition::{AGED, OnPartition, on_single_master};
use crate::support::reply;
use cfs_master::model::{Ending, Phase};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Harm, Kind, Write};
use serde_json::{Map, json};

/// The first host's own repair can bring any extents before the master asks for them.
#[test]
fn a_copy_is_completed_whichever_extents_it_has_already() {
    for_all(|choose| {
        let early = choose.subset([1, 1_025, 1_026, 1_027]);
        on_single_master(AGED, move |it| async move {
            assert!(it.write(Write::Append).await && it.write(Write::Append).await);
            it.decommission("").await;
            let target = it.until(Phase::Repairing, false).await.to.addr;
            for extent in &early {
                it.cluster.fleet().copy_extent([&it.hosts().await[0], &target], it.id, *extent);
            }
            let moved = it.until_moved(false).await;
            assert_eq!((moved.ending, moved.last.failures), (Ending::Done, 0), "{early:?}");
        });
    });
}

#[test]
fn the_old_replica_or_its_backup_stays_until_a_slow_disk_has_the_copy() {
    for_all(|choose| {
        let (has_room_for_backup, fails_over) = (choose.flag(), choose.flag());
        on_single_master(AGED, move |it| async move {
            let (fleet, old) = (it.cluster.fleet(), it.hosts().await.remove(2));
            if !has_room_for_backup {
                // Backups may take 1 % of a disk, and a fake replica has only a few pages.
                let mut disks = fleet.disks(&old);
                disks.iter_mut().for_each(|it| it.total = 1 << 20);
                fleet.report(
                    &old,
                    Map::from_iter([("DiskStats".into(), json!(disks))]),
                    Map::new(),
                    0,
                );
            }
            fleet.harm(&old, it.id, Harm::SlowDisk, 0);
            it.pass(10).await;
            it.decommission("").await;
            let new = it.until(Phase::Verifying, false).await.to.addr;
            if fails_over {
                it.pass(30).await;
                it.cluster.fail_over();
            }
            it.pass(150).await;
            let is_exposed = || !fleet.holdings(it.id).by_node[&new].exposed.is_empty();
            assert!(is_exposed(), "the disk is not slow");
            assert_eq!(it.hosts().await.contains(&old), !has_room_for_backup);
            while is_exposed() {
                assert!(fleet.keeps(&old, it.id), "room for a backup: {has_room_for_backup}");
                it.pass(5).await;
            }
        });
    });
}

/// From now on the meta node reports this applied index, and so many inodes and dentries.
fn load_as(it: &OnPartition, addr: &str, index: u64, [inodes, dentries]: [u64; 2]) {
    let loaded = json!({
        "DoCompare": true, "ApplyID": index, "InodeCount": inodes, "DentryCount": dentries,
        "RaftInfo": {"RaftStatus": {"Applied": index}},
    });
    it.cluster.fleet().answer(addr, Opcode::LOAD_META_PARTITION.0, loaded.to_string().into());
}

#[test]
fn a_meta_replica_leaves_exactly_if_its_copy_has_the_same_contents() {
    const INDEX: u64 = 7;
    const COUNTS: [u64; 2] = [5, 4];
    for_all(|choose| {
        let index = choose.one(INDEX - 1..=INDEX + 1);
        let counts = choose.one([COUNTS, [4, 4], [5, 3]]);
        on_single_master(1, move |it| async move {
            let hosts = it.holders(Kind::Meta);
            for (_, addr) in it.cluster.fleet().kinds().iter().filter(|it| it.0 == Kind::Meta) {
                match hosts.contains(addr) {
                    true => load_as(&it, addr, INDEX, COUNTS),
                    false => load_as(&it, addr, index, counts),
                }
            }
            let request = format!("/metaPartition/decommission?id=1&addr={}", hosts[0]);
            let response = reply(&it.cluster, &it.env, &request).await;
            it.pass(90).await;
            // Counts at an index that no old replica reaches prove nothing.
            let is_right = (index, counts) == (INDEX, COUNTS);
            let has_left = !it.holders(Kind::Meta).contains(&hosts[0]);
            assert_eq!(has_left, is_right, "{counts:?} at {index}: {response}");
        });
    });
}

//! What a deep scrub says of each kind and place of damage. Each case has a partition of its own.

use super::choices::all;
use crate::scrub::ended;
use crate::support::led;
use crate::support::partition::{on_single_master, OnPartition};
use cfs_master::ids::PartitionId;
use cfs_master::internal::plan::corrupt::Corrupt;
use cfs_master::model::FindingKind;
use cfs_sim::nodes::Damage;

const PAGE: u64 = 4_096;
const EXTENT: u64 = 1_025;
/// Its pages at first, and after its growth to three blocks of 128 KiB. Other runs have only one block.
const PAGES_AT_FIRST: u64 = 2;
const PAGES: u64 = 66;

/// The IDs and hosts of so many partitions that have small files.
async fn partitions(it: &OnPartition, count: usize) -> Vec<(u64, Vec<String>)> {
    loop {
        let state = led(&it.cluster).await.1;
        let all = state.data_partitions.iter().filter(|(id, _)| id.0 % 3 != 0);
        let found = Vec::from_iter(all.map(|(id, dp)| (id.0, dp.hosts.to_vec())).take(count));
        if found.len() == count {
            return found;
        }
        it.ask("/dataPartition/create?name=vol1&count=10").await;
        it.pass(10).await;
    }
}

async fn scrub_all(it: &OnPartition) {
    let status = ended(it, it.ask("/scrub/start?deep=true").await).await;
    assert_eq!(status["Ended"][0]["Skipped"], 0, "{status}");
}

fn named(hosts: &[String], positions: &[usize]) -> Vec<String> {
    positions.iter().map(|at| hosts[*at].clone()).collect()
}

#[test]
fn rot_in_any_block_of_any_replicas_is_found_and_no_intact_one_is_condemned() {
    let cases = all(|choose| (choose.subset(0..3), choose.one([0, 32 * PAGE, PAGES * PAGE - 1])));
    on_single_master(1, |it| async move {
        let (fleet, partitions) = (it.cluster.fleet(), partitions(&it, cases.len()).await);
        for ((id, hosts), (rotten, offset)) in partitions.iter().zip(&cases) {
            (PAGES_AT_FIRST..PAGES).for_each(|_| assert!(fleet.append_to_open_file(*id, hosts)));
            for host in named(hosts, rotten) {
                fleet.damage(&host, *id, EXTENT, Damage::Rot(*offset));
            }
        }
        // The nodes compute their CRCs.
        it.pass(700).await;
        scrub_all(&it).await;
        it.pass(200).await;
        let state = led(&it.cluster).await.1;
        for ((id, hosts), (rotten, offset)) in partitions.iter().zip(&cases) {
            let findings =
                state.damage.get(&PartitionId(*id)).into_iter().flat_map(|it| &it.findings);
            let found =
                Vec::from_iter(findings.map(|it| (it.offset, it.nodes.clone(), it.certain)));
            let differ = (1..3).contains(&rotten.len());
            let wanted = Vec::from_iter(differ.then(|| (*offset, named(hosts, rotten), true)));
            assert_eq!(found, wanted, "{rotten:?} at {offset}");
            let is_listed = Corrupt::of(&state).0.contains_key(id);
            assert_eq!(is_listed, rotten.len() == 3, "{rotten:?} at {offset}");
        }
    });
}

#[test]
fn a_short_replica_hides_no_difference_between_the_others() {
    let cases = all(|choose| (choose.one(0..2), choose.one(0..=PAGES_AT_FIRST) * PAGE));
    on_single_master(1, |it| async move {
        let (fleet, partitions) = (it.cluster.fleet(), partitions(&it, cases.len()).await);
        for ((id, hosts), (rotten, offset)) in partitions.iter().zip(&cases) {
            assert!(fleet.append_to_open_file(*id, &hosts[..2]));
            fleet.damage(&hosts[*rotten], *id, EXTENT, Damage::Rot(*offset));
        }
        // The nodes list the extent again.
        it.pass(65).await;
        scrub_all(&it).await;
        let state = led(&it.cluster).await.1;
        for ((id, hosts), (rotten, offset)) in partitions.iter().zip(&cases) {
            let damage = state.damage.get(&PartitionId(*id));
            let [found] = damage.map_or(&[][..], |it| &it.findings) else {
                panic!("{rotten} at {offset}: {damage:?}");
            };
            assert!(found.offset == *offset && found.nodes.contains(&hosts[*rotten]), "{found:?}");
            assert!(!found.certain || found.nodes.len() == 1, "{found:?}");
        }
    });
}

#[test]
fn a_hole_in_a_minority_is_a_warning_until_the_others_have_it_too() {
    let cases = all(|choose| choose.subset(0..3));
    on_single_master(1, |it| async move {
        let (fleet, partitions) = (it.cluster.fleet(), partitions(&it, cases.len()).await);
        for ((id, hosts), holed) in partitions.iter().zip(&cases) {
            for host in named(hosts, holed) {
                assert!(fleet.delete_small_file(*id, &[host]));
            }
        }
        scrub_all(&it).await;
        it.pass(3_500).await;
        assert!(led(&it.cluster).await.1.damage.is_empty(), "a deletion may still be retried");
        it.pass(400).await;
        let state = led(&it.cluster).await.1;
        for ((id, hosts), holed) in partitions.iter().zip(&cases) {
            let findings =
                state.damage.get(&PartitionId(*id)).into_iter().flat_map(|it| &it.findings);
            let found = Vec::from_iter(findings.map(|it| (it.kind, it.nodes.clone(), it.certain)));
            let warning = (FindingKind::Missing, named(hosts, holed), false);
            assert_eq!(found, Vec::from_iter((holed.len() == 1).then_some(warning)), "{holed:?}");
            assert!(fleet.delete_small_file(*id, hosts));
        }
        it.pass(130).await;
        assert_eq!(it.ask("/scrub/status").await["Ok"], true);
    });
}

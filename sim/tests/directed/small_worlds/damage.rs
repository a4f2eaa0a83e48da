//! What a deep scrub says of each kind and place of damage. Each case has a partition of its own.

use super::choices::all;
use crate::scrub::ended;
use crate::support::led;
use crate::support::partition::{OnPartition, on_single_master};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Finding, FindingKind};
use cfs_master::state::State;
use cfs_sim::nodes::{Damage, Write};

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

fn findings(state: &State, id: u64) -> &[Finding] {
    state.damage.get(&PartitionId(id)).map_or(&[], |it| &it.findings)
}

fn named(hosts: &[String], positions: &[usize]) -> Vec<String> {
    positions.iter().map(|at| hosts[*at].clone()).collect()
}

#[test]
fn rot_in_any_block_of_any_replicas_is_known_exactly_until_it_is_overwritten() {
    let cases = all(|choose| (choose.subset(0..3), choose.one([0, 32 * PAGE, PAGES * PAGE - 1])));
    on_single_master(1, |it| async move {
        it.stop_healing().await;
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
            let findings = findings(&state, *id).iter();
            let found =
                Vec::from_iter(findings.map(|it| (it.offset, it.nodes.clone(), it.certain)));
            let differ = (1..3).contains(&rotten.len());
            let wanted = Vec::from_iter(differ.then(|| (*offset, named(hosts, rotten), true)));
            assert_eq!(found, wanted, "{rotten:?} at {offset}");
            let is_listed = state.scrubber().corrupt.0.contains_key(id);
            assert_eq!(is_listed, rotten.len() == 3, "{rotten:?} at {offset}");
            // The two pages of small files come first.
            assert!(fleet.write(it.env.wall().0, *id, hosts, Write::Overwrite, 2 + offset / PAGE));
        }
        it.pass(300).await;
        let status = it.ask("/scrub/status").await;
        assert_eq!(status["Ok"], true, "the overwrites have repaired all: {status}");
    });
}

#[test]
fn the_first_difference_in_an_extent_hides_no_later_one_of_another_replica() {
    let mut cases = all(|choose| choose.list(3, &[None, Some(0), Some(PAGE)]));
    cases.retain(|it| it.contains(&None));
    on_single_master(1, |it| async move {
        it.stop_healing().await;
        let (fleet, partitions) = (it.cluster.fleet(), partitions(&it, cases.len()).await);
        for ((id, hosts), offsets) in partitions.iter().zip(&cases) {
            for (host, offset) in hosts.iter().zip(offsets) {
                offset.iter().for_each(|at| fleet.damage(host, *id, EXTENT, Damage::Rot(*at)));
            }
        }
        scrub_all(&it).await;
        let state = led(&it.cluster).await.1;
        for ((id, hosts), offsets) in partitions.iter().zip(&cases) {
            let damage = state.damage.get(&PartitionId(*id));
            for (host, offset) in hosts.iter().zip(offsets) {
                let is_condemned = damage.is_some_and(|it| it.condemns(host));
                assert_eq!(is_condemned, offset.is_some(), "{offsets:?}: {damage:?}");
            }
        }
    });
}

/// Nodes list an extent only a minute after its last append.
#[test]
fn rot_is_found_in_whichever_new_extents_it_is() {
    const NEW: [u64; 3] = [EXTENT + 1, EXTENT + 2, EXTENT + 3];
    let cases = all(|choose| choose.subset(NEW));
    on_single_master(1, |it| async move {
        let (fleet, partitions) = (it.cluster.fleet(), partitions(&it, cases.len()).await);
        for ((id, hosts), rotten) in partitions.iter().zip(&cases) {
            assert!(NEW.iter().all(|_| fleet.write(it.env.wall().0, *id, hosts, Write::Append, 0)));
            rotten.iter().for_each(|extent| fleet.damage(&hosts[1], *id, *extent, Damage::Rot(1)));
        }
        scrub_all(&it).await;
        let state = led(&it.cluster).await.1;
        for ((id, _), rotten) in partitions.iter().zip(&cases) {
            assert_eq!(Vec::from_iter(findings(&state, *id).iter().map(|it| it.extent)), *rotten);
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
            let [found] = findings(&state, *id) else {
                panic!("{rotten} at {offset}: {:?}", state.damage);
            };
            assert!(found.offset == *offset && found.nodes.contains(&hosts[*rotten]), "{found:?}");
            assert!(!found.certain || found.nodes.len() == 1, "{found:?}");
        }
    });
}

#[test]
fn a_hole_in_a_minority_is_a_warning_until_most_replicas_have_it() {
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
            let findings = findings(&state, *id).iter();
            let found = Vec::from_iter(findings.map(|it| (it.kind, it.nodes.clone(), it.certain)));
            let warning = (FindingKind::Missing, named(hosts, holed), false);
            assert_eq!(found, Vec::from_iter((holed.len() == 1).then_some(warning)), "{holed:?}");
            // A second replica makes it a deletion, whether or not the third follows.
            let next = hosts.iter().rfind(|it| !named(hosts, holed).contains(it));
            next.iter().for_each(|it| assert!(fleet.delete_small_file(*id, &[it.to_string()])));
        }
        it.pass(130).await;
        assert_eq!(it.ask("/scrub/status").await["Ok"], true);
    });
}

//! The next leader finishes the work of the last one: delayed deletions, replicas that it asked
//! for, clients that wait for it.

use crate::support::{done, led, visitor};
use ::http::Method;
use bytes::Bytes;
use cfs_master::go::Time;
use cfs_master::master::volumes::marking::delete_volume_later;
use cfs_master::model::{Phase, Volume};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::http;
use cfs_sim::nodes::Mishap;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::world::{self, Crash};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

fn replicas(cluster: &Cluster) -> usize {
    cluster.fleet().dump().iter().map(|node| node.parts.len()).sum()
}

#[test]
fn a_delayed_deletion_outlives_the_leader_that_took_the_order_and_takes_the_volume_from_its_users()
{
    world::run(1, |world| async move {
        let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
        let cluster = Cluster::new(world.clone(), &options);
        cluster.start_all();
        let env = visitor(&world).await;
        world.sleep(SEC * 30).await;

        done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        let (first, state) = led(&cluster).await;
        assert!(state.volume_users.contains_key("vol1") && replicas(&cluster) > 0);
        let master = cluster.master(first).expect("it runs");
        delete_volume_later(&master, "test", "vol1", "key", |_| true).await.expect("marked");
        // Minutes instead of hours.
        let due = Time::from_unix_nanos(master.env.wall().0 + 120_000_000_000);
        let hastened = master.commit("test", |_, txn| {
            let volume = txn.volume_by_name("vol1").expect("it waits");
            txn.put(Volume {
                delete_exec_time: due,
                deletion_remaining_secs: Some(120),
                ..(*volume).clone()
            });
            Ok(())
        });
        hastened.await.expect("committed");
        drop(master);
        let before = replicas(&cluster);
        cluster.kill_master(first, Crash::Power);

        world.sleep(SEC * 100).await;
        let (second, state) = led(&cluster).await;
        assert_ne!(second, first);
        assert!(state.volume_by_name("vol1").is_some_and(|volume| volume.waits_for_deletion()));
        assert!(state.volume_users.contains_key("vol1"));
        assert_eq!(replicas(&cluster), before, "nothing is deleted before its time");

        world.sleep(SEC * 60).await;
        let (_, state) = led(&cluster).await;
        assert!(
            state.volume_by_name("vol1").is_none()
                && state.data_partitions.is_empty()
                && state.meta_partitions.is_empty()
        );
        assert!(!state.volume_users.contains_key("vol1"));
        assert!(state.users.get("alice").is_some_and(|user| user.policy.own_vols.is_empty()));
        assert_eq!(replicas(&cluster), 0);
    });
}

#[test]
fn a_replica_that_an_earlier_leader_asked_for_does_not_outlive_its_volume() {
    world::run(1, |world| async move {
        let options = Options { data_nodes: 4, meta_nodes: 3, ..Options::calm() };
        let cluster = Cluster::new(world.clone(), &options);
        cluster.start_all();
        let env = visitor(&world).await;
        world.sleep(SEC * 30).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=owner1&capacity=10").await;
        let (first, state) = led(&cluster).await;
        // The raft log of the second one was cut, so its move needs no second beginning.
        let (id, dp) = state.data_partitions.iter().nth(1).expect("the volume has partitions");

        // The request for the new replica is under way for almost two minutes; the next leader
        // sends another one.
        cluster.fleet().mishap(None, Opcode::CREATE_DATA_PARTITION.0, Mishap::DoLate(SEC * 110), 1);
        done(&cluster, &env, &format!("/dataPartition/decommission?id={id}&addr={}", dp.hosts[0]))
            .await;
        while !led(&cluster).await.1.moves.values().any(|mv| mv.phase == Phase::Creating) {
            world.sleep(SEC / 10).await;
        }
        let asked = world.now();
        world.sleep(SEC).await;
        cluster.kill_master(first, Crash::Power);
        while !led(&cluster).await.1.moves.is_empty() {
            world.sleep(SEC).await;
        }
        done(&cluster, &env, "/vol/delete?name=vol1&authKey=4ef5ba0c918c537fadba2ada54e3dd68")
            .await;
        while replicas(&cluster) > 0 {
            world.sleep(SEC).await;
        }
        let took = world.now() - asked;
        assert!(took < SEC * 100, "before the first request comes: {took:?}");
        world.sleep_until(asked + SEC * 150).await;
        assert_eq!(replicas(&cluster), 0);
    });
}

#[test]
fn a_client_of_a_follower_is_answered_by_the_next_leader() {
    world::run(1, |world| async move {
        let options = Options::calm();
        let cluster = Cluster::new(world.clone(), &options);
        cluster.start_all();
        let env = visitor(&world).await;
        world.sleep(SEC * 30).await;
        let (first, _) = led(&cluster).await;
        world.pause(cluster.masters()[first]);
        let (began, within) = (world.now(), env.now() + SEC * 60);
        let follower = master_addr((first + 1) % options.masters);
        let answer =
            http::call(&env, &follower, Method::GET, "/vol/list", Bytes::new(), within, within)
                .await
                .expect("answers");
        assert_eq!(answer.status.as_u16(), 200);
        assert!(world.now() - began < SEC * 15, "after {:?}", world.now() - began);
        done(&cluster, &env, "/vol/list").await;
    });
}

#[test]
fn a_leader_whose_process_has_ended_is_not_waited_for() {
    world::run(1, |world| async move {
        let options = Options::calm();
        let cluster = Cluster::new(world.clone(), &options);
        cluster.start_all();
        world.sleep(SEC * 30).await;
        let (first, _) = led(&cluster).await;

        let killed = world.now();
        cluster.kill_master(first, Crash::Process);
        while cluster.ready_leader().is_none() {
            world.sleep(SEC / 100).await;
        }
        let took = world.now() - killed;
        assert!(took < SEC, "masters that only miss a leader wait for 2 s; this took {took:?}");
    });
}

#[test]
fn the_next_leader_shows_clients_the_last_views_until_nodes_report() {
    world::run(1, |world| async move {
        let cluster = Cluster::new(world.clone(), &Options::calm());
        cluster.start_all();
        let env = visitor(&world).await;
        world.sleep(SEC * 30).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=owner1&capacity=10").await;
        world.sleep(SEC * 60).await;
        let targets = [
            "/client/partitions?name=vol1",
            "/client/metaPartitions?name=vol1",
            "/client/vol?name=vol1&authKey=4ef5ba0c918c537fadba2ada54e3dd68",
        ];
        let views = || async {
            let (leader, mut all) = (master_addr(led(&cluster).await.0), Vec::new());
            for target in targets {
                let by = env.now() + SEC * 5;
                let view = http::call(&env, &leader, Method::GET, target, Bytes::new(), by, by);
                all.push(view.await.expect("answers"));
            }
            all
        };
        let lacks_a_leader = |body: &[u8]| String::from_utf8_lossy(body).contains(r#"Addr":"""#);
        let before = views().await;
        assert!(before.iter().all(|view| view.view_age.is_zero() && !lacks_a_leader(&view.body)));

        cluster.nodes().iter().for_each(|(host, _)| world.pause(*host));
        cluster.kill_master(led(&cluster).await.0, Crash::Process);
        for (view, before) in views().await.iter().zip(&before) {
            assert_eq!(view.body, before.body);
            assert!(!view.view_age.is_zero() && view.view_age < SEC * 10, "{:?}", view.view_age);
        }
        // The nodes count as down by then.
        world.sleep(SEC * 25).await;
        let after = views().await;
        assert!(after.iter().all(|view| view.view_age.is_zero() && lacks_a_leader(&view.body)));
    });
}

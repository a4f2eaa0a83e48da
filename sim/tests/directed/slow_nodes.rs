//! Storage nodes that answer late keep no client waiting until it repeats its request.

use crate::support::{done, led, visitor};
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::http;
use cfs_sim::nodes::Mishap;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::world::{self, Crash, World};
use futures::future::{join, join_all};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

async fn slow_cluster(world: &World, options: &Options) -> (Cluster, Env) {
    let cluster = Cluster::new(world.clone(), options);
    cluster.start_all();
    let env = visitor(world).await;
    led(&cluster).await;
    world.sleep(SEC * 60).await;
    for opcode in [Opcode::CREATE_META_PARTITION, Opcode::CREATE_DATA_PARTITION] {
        cluster.fleet().mishap(None, opcode.0, Mishap::AnswerLate(SEC * 14), u32::MAX);
    }
    (cluster, env)
}

/// Asks a master for a volume, with the patience of v3.5.3's clients. Returns what it said.
async fn create(env: &Env, master: usize, volume: usize) -> String {
    let target = format!("/admin/createVol?name=vol{volume}&owner=alice&capacity=10&mpCount=10");
    let (addr, by) = (master_addr(master), env.now() + SEC * 30);
    let answer = http::call(env, &addr, Method::GET, &target, Bytes::new(), by, by).await;
    String::from_utf8_lossy(&answer.expect("an answer in time").body).into_owned()
}

#[test]
fn commands_to_slow_nodes_leave_connections_for_clients() {
    world::run(1, |world| async move {
        let options = Options { connections: 100, ..Options::calm() };
        let (cluster, env) = slow_cluster(&world, &options).await;
        let (leader, _) = led(&cluster).await;
        let reads = async {
            for _ in 0..25 {
                world.sleep(SEC).await;
                let asked = world.now();
                done(&cluster, &env, "/admin/getCluster").await;
                assert!(world.now() - asked < SEC, "a read waits for the nodes");
            }
        };
        // One after the other: together with the questions of meta nodes they would be more than the
        // 50 connections that this master serves.
        let (world, env) = (&world, &env);
        let creates = (0..30).map(|volume| async move {
            world.sleep(SEC / 20 * volume as u32).await;
            create(env, leader, volume).await
        });
        join(join_all(creates), reads).await;
    });
}

#[test]
fn the_wait_for_a_leader_counts_into_the_time_for_an_answer() {
    world::run(1, |world| async move {
        let (cluster, env) = slow_cluster(&world, &Options { masters: 5, ..Options::calm() }).await;
        (2..5).for_each(|master| cluster.kill_master(master, Crash::Process));
        world.sleep(SEC * 10).await;
        let majority = async {
            world.sleep(SEC * 10).await;
            cluster.start_master(2);
        };
        // At least one of the two passes its request on.
        let (said, ()) = join(join_all([0, 1].map(|n| create(&env, n, n))), majority).await;
        assert!(said.iter().all(|said| said.contains("timed out after 25 s")), "{said:?}");
    });
}

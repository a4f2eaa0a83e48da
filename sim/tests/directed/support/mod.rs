//! What tests of a whole simulated cluster ask of it.

pub mod partition;

use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::state::State;
use cfs_sim::http;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::world::World;
use serde_json::Value;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

/// A host whose program is the test.
pub async fn visitor(world: &World) -> Env {
    let host = world.add_host("visitor", IpAddr::from([10, 0, 9, 200]));
    world.enter(host).await
}

/// A client's request to the leader; the `data` of a success.
pub async fn done(cluster: &Cluster, env: &Env, target: &str) -> Value {
    let mut reply = reply(cluster, env, target).await;
    assert_eq!(reply["code"], 0, "{target}: {reply}");
    reply["data"].take()
}

/// The leader's whole reply.
pub async fn reply(cluster: &Cluster, env: &Env, target: &str) -> Value {
    let leader = cluster.leader().expect("a master leads");
    let (connect_by, answer_by) = (env.now() + SEC * 5, env.now() + SEC * 60);
    let answer = http::call(
        env,
        &master_addr(leader),
        Method::GET,
        target,
        Bytes::new(),
        connect_by,
        answer_by,
    )
    .await
    .expect("answers");
    serde_json::from_slice(&answer.body).expect("an envelope")
}

/// Waits for a leader that serves.
pub async fn led(cluster: &Cluster) -> (usize, Arc<State>) {
    loop {
        match cluster.ready_leader() {
            Some(ready) => return ready,
            None => cluster.world().sleep(SEC).await,
        }
    }
}

//! A client without a role sends requests all the time. Most runs have the default mode, and some `enforce`.

use crate::checks::intrusion;
use crate::http::{self, query};
use crate::run::clients::routes;
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::world::entropy::Stream;
use ::http::Method;
use cfs_master::api::routing::route::{Effect, Role, Route, Served};
use cfs_master::api::routing::table::find;
use cfs_master::env::Env;
use cfs_master::model::Mode;
use cfs_master::state::State;
use serde_json::Value;
use std::net::IpAddr;
use std::time::Duration;

/// So many runs in a thousand enforce rights.
const GUARDED_PER_MILLE: u64 = 300;
const ASKS_EVERY: Duration = Duration::from_millis(400);
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// All clients and masters, and all storage nodes.
const FRIENDS: [(&str, &str); 2] = [("10.0.0.0/8", "admin"), ("127.0.0.0/8", "node")];

/// Headers by which the intruder claims to be somebody else.
const FORGED: [(&str, &str); 7] = [
    ("X-Cfs-Vouched", "AAAA\t10.0.9.1\tprivileged caller"),
    ("Origin", "http://page"),
    ("Accept", "*/*"),
    ("X-Forwarded-For", "10.0.9.1"),
    ("X-Cfs-Vouched", "AAAA\t10.0.9.1"),
    ("Authorization", "Bearer model0t0.guess"),
    ("Authorization", "Bearer model0t1."),
];

/// Has rights enforced in some runs, and lets somebody without them try until the run ends.
pub fn start(cluster: &Cluster, watch: &Watch, seed: u64) {
    let (mut stream, world) = (Stream::new(seed, &["intruder"]), cluster.world());
    if cluster.is_bare() {
        return;
    }
    if stream.chance(GUARDED_PER_MILLE) {
        let keeper = world.add_host("keeper", IpAddr::from([10, 0, 9, 222]));
        let (masters, guarded) = (cluster.masters().len(), cluster.clone());
        world.boot(keeper, move |env| async move { protect(&env, masters, &guarded).await });
    }
    let intruder = world.add_host("intruder", IpAddr::from(intrusion::INTRUDER));
    let (cluster, watch) = (cluster.clone(), watch.clone());
    world.boot(intruder, move |env| async move {
        loop {
            env.sleep(ASKS_EVERY).await;
            if let Some((_, state)) = cluster.ready_leader() {
                let master = stream.below(cluster.masters().len() as u64) as usize;
                watch.judge(intrude(&env, master, &state, &mut stream).await);
            }
        }
    });
}

pub fn is_enforced(state: &State) -> bool {
    state.protection.as_ref().is_some_and(|protection| protection.mode() == Mode::Enforce)
}

async fn protect(env: &Env, masters: usize, cluster: &Cluster) {
    let grants = FRIENDS.map(|(range, role)| {
        format!("/right/grant?{}", query(&[("address", range), ("role", role)]))
    });
    let steps = grants.into_iter().chain(["/protection/set?mode=enforce".to_owned()]);
    let steps: Vec<String> = steps.collect();
    for master in (0..masters).cycle() {
        for step in &steps {
            let (addr, by) = (master_addr(master), env.now() + ANSWER_WITHIN);
            // It is asked for again until it is so.
            let answer =
                http::call(env, &addr, Method::GET, step, Default::default(), by, by).await;
            crate::tally::request(step, answer.as_ref().is_ok_and(super::request::is_success));
        }
        if cluster.ready_leader().is_some_and(|(_, state)| is_enforced(&state)) {
            return;
        }
        env.sleep(ASKS_EVERY).await;
    }
}

async fn intrude(
    env: &Env,
    master: usize,
    state: &State,
    stream: &mut Stream,
) -> intrusion::Judged {
    let request = routes::draw(stream);
    let route: &Route = find(&request.path).expect("a path of the table");
    // A follower that answers by itself may not know yet that rights are enforced.
    let may_read = !is_enforced(state) || route.served != Served::Leader;
    let may_ask = route.role == Role::Anyone || (route.role == Role::Reader && may_read);
    // That would be a mount's registration for flow control, which takes an ID.
    if may_ask && route.effect != Effect::Read {
        return Ok(());
    }
    let params: Vec<(&str, &str)> =
        request.params.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let target = format!("{}?{}", request.path, query(&params));
    let method = route.methods.last().expect("it has one").clone();
    let (addr, by) = (master_addr(master), env.now() + ANSWER_WITHIN);
    let body = request.body.into_bytes().into();
    let forged = [*stream.pick(&FORGED)];
    let Ok(answer) = http::call_with(env, &addr, (method, &forged), &target, body, by, by).await
    else {
        return Ok(());
    };
    intrusion::has_no_secret(&target, &String::from_utf8_lossy(&answer.body), state)?;
    let reply: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    if may_ask { Ok(()) } else { intrusion::answered(&target, &reply) }
}

//! Asks the masters what is wrong, and compares it with what is.

use crate::checks::agreement::Replicas;
use crate::checks::copies;
use crate::checks::diagnosis::{wrong, Truth};
use crate::http;
use crate::run::cluster::{master_addr, Cluster};
use crate::run::holdings;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::plan::partition::Partition;
use cfs_master::state::State;
use serde_json::Value;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// What the answers say wrongly. `lost`: storage nodes that are gone for good.
pub async fn errors(env: &Env, cluster: &Cluster, lost: &[String]) -> Vec<String> {
    let Some((_, state)) = cluster.ready_leader() else { return vec!["no leader".to_owned()] };
    let truth = truth(cluster, &state, lost);
    match [answer(env, cluster, "/fsck").await, answer(env, cluster, "/health").await] {
        [Some(fsck), Some(health)] => wrong(&truth, &fsck, &health),
        _ => vec!["no answer".to_owned()],
    }
}

async fn answer(env: &Env, cluster: &Cluster, path: &str) -> Option<Value> {
    let (by, server) = (env.now() + ANSWER_WITHIN, master_addr(*cluster.left().first()?));
    let target = format!("{path}?format=json");
    let answer = http::call(env, &server, Method::GET, &target, Bytes::new(), by, by).await.ok()?;
    let mut reply: Value = serde_json::from_slice(&answer.body).ok()?;
    (reply["code"] == 0).then(|| reply["data"].take())
}

/// What is wrong with partitions. `/fsck` does not judge those that are being moved.
fn truth(cluster: &Cluster, state: &State, lost: &[String]) -> Truth {
    let held = holdings::of_nodes(cluster.fleet());
    let mut truth = Truth { are_members_known: lost.is_empty(), ..Truth::default() };
    for dp in state.data_partitions.values().filter(|dp| !dp.is_discard) {
        look(&**dp, state, &held, lost, &mut truth);
    }
    for mp in state.meta_partitions.values() {
        look(&**mp, state, &held, lost, &mut truth);
    }
    truth
}

fn look<P: Partition>(
    partition: &P,
    state: &State,
    held: &Replicas,
    lost: &[String],
    truth: &mut Truth,
) {
    let (id, hosts) = (partition.id(), partition.hosts());
    let place = |host: &String| (holdings::word(P::KIND), host.clone(), id.0);
    let lives = |host: &&String| !lost.contains(host) && held.contains_key(&place(host));
    let (live, wanted) = (hosts.iter().filter(lives).count(), usize::from(partition.replica_num()));
    let name = (P::KIND.text().to_owned(), id.0);
    // The new replica of a paused move is no copy.
    if copies::counted(state, (P::KIND, id)).iter().filter(lives).count() < wanted {
        truth.short.insert(name.clone());
    }
    if state.moves.contains_key(&(P::KIND, id)) {
        return;
    }
    if hosts.len() != wanted {
        truth.uneven.insert(name.clone());
    }
    if live < hosts.len() {
        truth.lacking.insert(name);
    }
}

//! Asks a master whether nodes may stop, and has a yes judged.

use crate::checks::deletions::is_finally_deleted;
use crate::checks::exemptions::Exemption;
use crate::checks::stops::judge;
use crate::http::{self, query};
use crate::run::observers::watch::Watch;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::world::entropy::Stream;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use serde_json::Value;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(20);

/// Asks once, about one or two nodes. `is_replayed`: an old report may make a dead node look alive.
pub async fn ask(
    env: &Env,
    stream: &mut Stream,
    cluster: &Cluster,
    watch: &Watch,
    is_replayed: bool,
) {
    let Some((_, before)) = cluster.ready_leader() else { return };
    let nodes: Vec<&str> = cluster.nodes().iter().map(|(_, addr)| addr.as_str()).collect();
    let fleet = cluster.fleet();
    let (worked, is_gone) = (fleet.working(), |host: &str| fleet.down_for(host).is_some());
    // Where a partition lacks a node already, its other nodes are the question.
    let data = before.data_partitions.values().map(|dp| &dp.hosts);
    let hosts = data.chain(before.meta_partitions.values().map(|mp| &mp.hosts));
    let short: Vec<&str> = hosts
        .filter(|hosts| hosts.iter().any(|host| is_gone(host)))
        .flatten()
        .map(String::as_str)
        .filter(|host| !is_gone(host))
        .collect();
    let mut stopping = vec![*stream.pick(if short.is_empty() { &nodes } else { &short })];
    if stream.chance(300) {
        stopping.push(*stream.pick(&nodes));
    }
    let master = master_addr(stream.below(cluster.masters().len() as u64) as usize);
    let target = format!(
        "/okToStop?keepWritable=false&{}",
        query(&[("addr", &stopping.join(",")), ("format", "json")])
    );
    let by = env.now() + ANSWER_WITHIN;
    let answer = http::call(env, &master, Method::GET, &target, Bytes::new(), by, by).await;
    let reply: Value = answer
        .ok()
        .and_then(|answer| serde_json::from_slice(&answer.body).ok())
        .unwrap_or_default();
    if reply["data"]["Ok"] != true {
        return;
    }
    let Some((_, after)) = cluster.ready_leader() else { return };
    // The replica did not work at any time between question and answer.
    let works = fleet.working();
    let lacks = |id: u64, host: &str| {
        let both = worked.get(host).zip(works.get(host));
        both.is_some_and(|(then, now)| {
            then.0 == now.0 && !then.1.contains(&id) && !now.1.contains(&id)
        })
    };
    // Its nodes drop a discarded partition.
    let is_discarded = |id| {
        [&before, &after]
            .iter()
            .any(|it| it.data_partitions.get(id).is_some_and(|dp| dp.is_discard))
    };
    let data = after.data_partitions.iter().filter(|it| !is_discarded(it.0)).map(|(id, it)| {
        ("data", id, it.vol_id, &it.hosts, before.data_partitions.get(id).map(|then| &then.hosts))
    });
    let meta = after.meta_partitions.iter().map(|(id, it)| {
        ("meta", id, it.vol_id, &it.hosts, before.meta_partitions.get(id).map(|then| &then.hosts))
    });
    for (kind, id, volume, hosts, hosts_before) in data.chain(meta) {
        // A deleted volume needs no quorum: the masters are deleting its replicas.
        let is_needed = after.volumes.get(&volume).is_some_and(|it| !is_finally_deleted(it));
        if is_needed && hosts_before == Some(hosts) {
            let name = format!("{kind} partition {id}");
            let judged = judge(&name, &hosts.to_vec(), &stopping, |host| lacks(id.0, host));
            watch.judge(Exemption::ReplayedReports.excuses(judged, is_replayed));
        }
    }
}

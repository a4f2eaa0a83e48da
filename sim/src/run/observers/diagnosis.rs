//! Compares what the masters tell operators, clients and nodes with what is.

use crate::checks::agreement::Replicas;
use crate::checks::diagnosis::{Truth, wrong};
use crate::checks::{Invariant, Violation, copies, incidents, orders, views};
use crate::http;
use crate::nodes::Kind;
use crate::run::observers::holdings;
use crate::run::setup::cluster::{Cluster, master_addr};
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::model::{PartitionKind, Phase};
use cfs_master::plan::cluster::partition::Partition;
use cfs_master::state::State;
use serde_json::Value;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Volumes whose views are compared: the oldest, whose replicas have moved most.
const VOLUMES_COMPARED: usize = 8;

/// Judges what operators, nodes and clients are told. `lost`: storage nodes that are gone permanently.
pub async fn judge(env: &Env, cluster: &Cluster, lost: &[String]) -> Result<(), Violation> {
    let (_, state) = cluster.ready_leader().ok_or(Violation::new(Invariant::A6, "no leader"))?;
    let fleet = cluster.fleet();
    for (kind, addr) in fleet.kinds().iter().filter(|(_, addr)| !lost.contains(addr)) {
        orders::check(&state, (*kind, addr), &fleet.orders(addr))?;
    }
    let truth = truth(cluster, &state, lost);
    let errors = match [
        answer(env, cluster, "/fsck?format=json").await,
        answer(env, cluster, "/health?format=json").await,
    ] {
        [Some(fsck), Some(health)] => {
            let running = Vec::from_iter(fleet.addrs().into_iter().filter(|it| !lost.contains(it)));
            [wrong(&truth, &fsck, &health), incidents::wrong(&health, &running)].concat()
        }
        _ => vec!["no answer".to_owned()],
    };
    if !errors.is_empty() {
        return Err(Violation::new(Invariant::A6, errors.join("; ")));
    }
    let nodes = fleet.dump();
    for volume in state.volumes.values().filter(|it| !it.is_deleted()).take(VOLUMES_COMPARED) {
        let name = &volume.name;
        let view = async |path: &str| {
            answer(env, cluster, &format!("{path}?name={name}")).await.unwrap_or_default()
        };
        let at_rest = |kind, id| !state.moves.contains_key(&(kind, id));
        let data: Vec<_> = state.data_partitions_of_volume(volume.id).collect();
        let truths = data
            .iter()
            .filter(|dp| !dp.is_discard && at_rest(PartitionKind::Data, dp.partition_id))
            // T13 judges what clients are told of these.
            .filter(|dp| !is_damaged(cluster, dp.partition_id.0))
            .map(|dp| {
                let (id, leader) =
                    (dp.partition_id.0, fleet.leader_of(Kind::Data, dp.partition_id.0));
                let works = |host: &String| {
                    let part = nodes
                        .iter()
                        .find(|it| it.addr == *host && it.up)
                        .and_then(|it| it.parts.get(&id));
                    part.is_some_and(|it| !it.is_repairing)
                        && state.data_node_by_addr(host).is_some_and(|it| !it.rd_only)
                };
                let is_whole =
                    dp.hosts.len() == usize::from(dp.replica_num) && dp.hosts.iter().all(works);
                let is_open = !volume.forbidden && !dp.rd_only && !fleet.usage(id).1;
                let is_writable = Some(is_whole && is_open && leader.is_some())
                    .filter(|is| !is || !volume.dp_read_only_when_vol_full);
                views::Truth { id, leader, is_writable }
            });
        let truths: Vec<_> = truths.collect();
        views::partitions(name, &view("/client/partitions").await["DataPartitions"], &truths)?;
        let meta = state.meta_partitions_of_volume(volume.id).map(|mp| mp.partition_id);
        let truths: Vec<_> = meta
            .filter(|id| at_rest(PartitionKind::Meta, *id))
            .map(|id| views::Truth {
                id: id.0,
                leader: fleet.leader_of(Kind::Meta, id.0),
                is_writable: None,
            })
            .collect();
        views::partitions(name, &view("/client/metaPartitions").await, &truths)?;
        // A partition without a live replica counts with its last report, or not at all.
        if lost.is_empty() && data.iter().all(|dp| !dp.is_discard) {
            let bytes = data.iter().map(|dp| fleet.usage(dp.partition_id.0).0).sum();
            // A client may have set the rate limit of this route to zero.
            let shown = Some(view("/client/volStat").await).filter(|it| !it.is_null());
            shown.iter().try_for_each(|shown| views::usage(name, shown, bytes))?;
        }
    }
    Ok(())
}

async fn answer(env: &Env, cluster: &Cluster, target: &str) -> Option<Value> {
    let by = env.now() + ANSWER_WITHIN;
    let ask = async |server: String| {
        http::call(env, &server, Method::GET, target, Bytes::new(), by, by).await.ok()
    };
    let mut answer = ask(master_addr(*cluster.left().first()?)).await?;
    // A follower without a cached view names the leader.
    if answer.status.is_client_error() {
        answer = ask(String::from_utf8_lossy(&answer.body).trim().to_owned()).await?;
    }
    let mut reply: Value = serde_json::from_slice(&answer.body).ok()?;
    (reply["code"] == 0).then(|| reply["data"].take())
}

fn is_damaged(cluster: &Cluster, id: u64) -> bool {
    cluster
        .fleet()
        .holdings(id)
        .by_node
        .values()
        .flat_map(|it| it.wrong.values())
        .any(Option::is_some)
}

/// What is wrong with partitions. `/fsck` does not judge those that are being moved.
fn truth(cluster: &Cluster, state: &State, lost: &[String]) -> Truth {
    let held = holdings::of_nodes(cluster.fleet());
    let mut truth = Truth { are_members_known: lost.is_empty(), ..Truth::default() };
    for dp in state.data_partitions.values().filter(|dp| !dp.is_discard) {
        look(&**dp, state, &held, lost, &mut truth);
        // A single replica has no quorum beside the stopped one of a paused move.
        let id = dp.partition_id.0;
        if dp.replica_num == 1 && cluster.fleet().leader_of(Kind::Data, id).is_none() {
            truth.short.insert((PartitionKind::Data.text().to_owned(), id));
        }
        let name = || (PartitionKind::Data.text().to_owned(), id);
        let copies = cluster.fleet().holdings(id).by_node;
        let mut hosts = dp.hosts.iter().filter_map(|it| copies.get(it));
        truth.damaged.extend(is_damaged(cluster, id).then(name));
        truth.with_wrong_crc.extend(hosts.any(|it| it.has_wrong_crc).then(name));
        truth.had_wrong_crc.extend(cluster.fleet().had_wrong_crc(id).then(name));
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
    if state.moves.get(&(P::KIND, id)).is_some_and(|mv| mv.phase != Phase::Waiting) {
        return;
    }
    if hosts.len() != wanted {
        truth.uneven.insert(name.clone());
    }
    if live < hosts.len() {
        truth.lacking.insert(name);
    }
}

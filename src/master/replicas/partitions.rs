//! Creates partitions in three steps: commit an intent, create the replicas, commit the partition.
//!
//! The intent tells a new leader which hosts may hold replicas of an unfinished partition. A
//! partition is committed only while its intent exists, so a deposed leader cannot commit one that
//! is being deleted (`cleanup.rs`).

use crate::env::Purpose;
use crate::ids::{PartitionId, Term, VolumeId};
use crate::marks::Branch;
use crate::master::Master;
use crate::master::adoption::survey::make_room;
use crate::master::nodes::fault_domains::prepare_groups;
use crate::master::nodes::fresh::await_disks;
use crate::master::replicas::cleanup::abandon;
use crate::master::replicas::ongoing::Doing;
use crate::model::Pool;
use crate::model::cubefs::pools::MEMORY_STORE;
use crate::model::{
    CreateIntent, DataPartition, Key, MediaType, MetaPartition, PartitionKey, PartitionKind,
    ReplicaDisk, Volume, VolumeStatus,
};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::Moment;
use crate::plan::cluster::broken::unusable_disks;
use crate::plan::placement::{self, Chosen, Policy};
use crate::plan::recovery::unrecorded::counter_of;
use crate::plan::volumes::meta_partition::Range;
use crate::state::{State, Txn};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::{CreateDataPartitionRequest, CreateMetaPartitionRequest};
use crate::wire::task::Subject;
use futures::future::join_all;

/// A meta partition whose replicas exist on all hosts, but which is not committed yet.
pub struct BuiltMetaPartition {
    pub partition: MetaPartition,
    intent: String,
    _creation: Doing<PartitionKey>,
}

/// Data partitions of one volume that are created at a time.
pub const CREATIONS_AT_A_TIME: usize = 16;

/// How many partitions were created, and why another one was not.
pub struct Created {
    pub count: usize,
    pub failed: Option<ApiError>,
}

/// Creates data partitions of a volume: `count`, or [`CREATIONS_AT_A_TIME`] if that is less. One commit
/// has all their intents.
///
/// One fails without hosts, when a host does not create its replica, when the volume is gone
/// meanwhile, or when nothing is committed. What a failure left on hosts is removed.
pub async fn create_data_partitions(
    master: &Master,
    volume: VolumeId,
    media: MediaType,
    count: usize,
) -> Created {
    let Some(name) = master.state().volumes.get(&volume).map(|v| v.name.clone()) else {
        return Created { count: 0, failed: Some(errors::VOL_NOT_EXISTS) };
    };
    let built = build_data_partitions(master, volume, media, count.min(CREATIONS_AT_A_TIME)).await;
    let Created { count, failed } =
        built.unwrap_or_else(|why| Created { count: 0, failed: Some(why) });
    let failed = failed.map(|e| {
        let (cluster, media) = (&master.config.cluster_name, media.text());
        ApiError::internal(format!("action[createDataPartition],clusterID[{cluster}] vol[{name}] mediaType({media}) Err:{e} ")).more_of(&e)
    });
    Created { count, failed }
}

async fn build_data_partitions(
    master: &Master,
    volume: VolumeId,
    media: MediaType,
    count: usize,
) -> Result<Created, ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    prepare_groups(master, volume).await?;
    let moment = master.moment();
    let record = moment.state.volumes.get(&volume).ok_or(errors::VOL_NOT_EXISTS)?;
    let (mut all, mut failed) = (Vec::new(), Vec::new());
    for _ in 0..count {
        let Ok(mut chosen) =
            choose(master, &moment, record, Pool::Data(media)).map_err(|why| failed.push(why))
        else {
            continue;
        };
        if mutant!("same host twice") && chosen.hosts.len() > 1 {
            chosen.hosts[1] = chosen.hosts[0].clone();
            chosen.peers[1] = chosen.peers[0].clone();
        }
        all.push(chosen);
    }
    let intents = commit_intents(master, PartitionKind::Data, record, &all, term).await?;
    let builds = all
        .iter()
        .zip(intents)
        .map(|(chosen, intent)| build_data_partition(master, record, media, chosen, intent));
    failed.extend(join_all(builds).await.into_iter().filter_map(Result::err));
    Ok(Created { count: count - failed.len(), failed: failed.into_iter().next() })
}

async fn build_data_partition(
    master: &Master,
    record: &Volume,
    media: MediaType,
    chosen: &Chosen,
    (id, _creation): Intended,
) -> Result<(), ApiError> {
    let request = CreateDataPartitionRequest {
        partition_id: id,
        partition_size: record.data_partition_size as i64,
        replica_num: i64::from(record.dp_replica_num),
        volume_id: record.name.clone(),
        members: chosen.peers.clone().into(),
        hosts: chosen.hosts.clone().into(),
        ..Default::default()
    };
    let sends = chosen.hosts.iter().map(async |host| {
        await_disks(master, host).await?;
        let decommissioned_disks = unusable_disks(&master.moment().view(&master.reports()), host);
        let request = CreateDataPartitionRequest { decommissioned_disks, ..request.clone() };
        master.call(host, Opcode::CREATE_DATA_PARTITION, Subject::DataPartition(id), request).await
    });
    let mut disks = Vec::new();
    let mut failed = None;
    for (host, answer) in chosen.hosts.iter().zip(join_all(sends).await) {
        match answer {
            Ok(body) => disks.push((host.clone(), String::from_utf8_lossy(&body).into_owned())),
            Err(CallError::Unknown { .. }) if mutant!("time-out read as created") => {
                disks.push((host.clone(), String::new()))
            }
            Err(why) => {
                Branch::CreationFailed.reach();
                tracing::warn!(partition = id.0, host, %why, "data node failed to create its replica of a new partition");
                remember_silence(master, host, &why);
                failed.get_or_insert(why);
            }
        }
    }
    if let Some(why) = failed {
        abandon(master, PartitionKind::Data, id).await;
        return Err(why.into());
    }
    let replicas = disks.iter().map(|(host, disk)| ReplicaDisk::new(host, disk)).collect();
    let partition =
        DataPartition::new(id, record, chosen.hosts.clone(), chosen.peers.clone(), media);
    let partition = DataPartition { replicas, ..partition };
    let intent = Key::CreateIntent(PartitionKind::Data, id).to_string();
    let committed = master
        .commit("create data partition", |_, txn| {
            // A volume that is marked or deleted meanwhile must not get one more.
            let alive = txn.volume(record.id).is_some_and(|v| v.status == VolumeStatus::NORMAL);
            if txn.read::<CreateIntent>(&intent).is_none() || !alive {
                return Err(errors::VOL_NOT_EXISTS);
            }
            txn.delete::<CreateIntent>(&intent);
            txn.put(partition.clone());
            Ok(())
        })
        .await;
    if let Err(why) = committed {
        abandon(master, PartitionKind::Data, id).await;
        return Err(why);
    }
    let replicas: Vec<(&str, &str)> =
        disks.iter().map(|(host, disk)| (host.as_str(), disk.as_str())).collect();
    master.live().reports.assume_data_partition_created(id, &replicas, master.env.now().0);
    Ok(())
}

/// Creates the replicas of one meta partition on its hosts; the caller commits it with
/// [`commit_meta_partitions`].
///
/// # Errors
/// As a partition of [`create_data_partitions`] fails.
pub async fn build_meta_partition(
    master: &Master,
    volume: VolumeId,
    range: Range,
    version: u64,
) -> Result<BuiltMetaPartition, ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    prepare_groups(master, volume).await?;
    let moment = master.moment();
    let record = moment.state.volumes.get(&volume).cloned().ok_or(errors::VOL_NOT_EXISTS)?;
    let chosen = choose(master, &moment, &record, Pool::Meta)?;
    let one = std::slice::from_ref(&chosen);
    let (id, creation) =
        commit_intents(master, PartitionKind::Meta, &record, one, term).await?.remove(0);
    let request = CreateMetaPartitionRequest {
        vol_name: record.name.clone(),
        start: range.start,
        end: range.end,
        partition_id: id,
        store_mode: Some(MEMORY_STORE),
        members: chosen.peers.clone().into(),
        ver_seq: version,
        ..Default::default()
    };
    let sends = chosen.hosts.iter().map(|host| {
        master.call(
            host,
            Opcode::CREATE_META_PARTITION,
            Subject::MetaPartition(id),
            request.clone(),
        )
    });
    let mut failed = None;
    for (host, answer) in chosen.hosts.iter().zip(join_all(sends).await) {
        if let Err(why) = answer {
            tracing::warn!(partition = id.0, host, %why, "meta node failed to create its replica of a new partition");
            remember_silence(master, host, &why);
            failed.get_or_insert(why);
        }
    }
    if let Some(why) = failed {
        abandon(master, PartitionKind::Meta, id).await;
        return Err(why.into());
    }
    let partition =
        MetaPartition::new(id, range.start, range.end, &record, chosen.hosts, chosen.peers);
    Ok(BuiltMetaPartition {
        partition,
        intent: Key::CreateIntent(PartitionKind::Meta, id).to_string(),
        _creation: creation,
    })
}

/// Commits built meta partitions together, and `also` with them. On failure their replicas are
/// removed from the hosts.
///
/// # Errors
/// The volume or an intent is gone, `also` refuses, or nothing could be committed.
pub async fn commit_meta_partitions(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    built: Vec<BuiltMetaPartition>,
    also: impl Fn(&State, &mut Txn) -> Result<(), ApiError> + Send + Sync,
) -> Result<Vec<PartitionId>, ApiError> {
    let committed = master
        .commit(actor, |state, txn| {
            if txn.volume(volume).is_none_or(|v| v.status != VolumeStatus::NORMAL) {
                return Err(errors::VOL_NOT_EXISTS);
            }
            for part in &built {
                if txn.read::<CreateIntent>(&part.intent).is_none() {
                    return Err(errors::VOL_NOT_EXISTS);
                }
                txn.delete::<CreateIntent>(&part.intent);
                txn.put(part.partition.clone());
            }
            also(state, txn)
        })
        .await;
    let ids: Vec<_> = built.iter().map(|b| b.partition.partition_id).collect();
    match committed {
        Ok(()) => {
            let now = master.env.now();
            let mut live = master.live();
            for MetaPartition { partition_id, hosts, start, end, .. } in
                built.iter().map(|b| &b.partition)
            {
                let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
                live.reports.assume_meta_partition_created(
                    *partition_id,
                    &hosts,
                    *start,
                    *end,
                    now.0,
                );
            }
            Ok(ids)
        }
        Err(why) => {
            for id in ids {
                abandon(master, PartitionKind::Meta, id).await;
            }
            Err(why)
        }
    }
}

/// Gives up built meta partitions that are not going to be committed.
pub async fn discard_meta_partitions(master: &Master, built: Vec<BuiltMetaPartition>) {
    for part in built {
        abandon(master, PartitionKind::Meta, part.partition.partition_id).await;
    }
}

/// A node that did not answer is not chosen for a while: its disks may hang although its
/// heartbeats come.
fn remember_silence(master: &Master, host: &str, why: &CallError) {
    if matches!(why, CallError::NotSent { .. } | CallError::Unknown { .. }) {
        master.live().reports.creation_unanswered(host, master.env.now().0);
    }
}

fn choose(
    master: &Master,
    moment: &Moment,
    volume: &Volume,
    pool: Pool,
) -> Result<Chosen, ApiError> {
    let mut live = master.live();
    let live = &mut *live;
    let policy = Policy::of(&moment.view(&live.reports), volume, pool);
    let mut random = || master.env.entropy.next_u64(Purpose::Placement);
    placement::choose_for(
        &moment.view(&live.reports),
        &mut live.selectors,
        (&policy, Some(volume)),
        &mut random,
    )
}

/// A partition whose intent is committed.
type Intended = (PartitionId, Doing<PartitionKey>);

/// Commits the intents to create partitions on these hosts. Each try may take other ids, and is a
/// creation of its own.
async fn commit_intents(
    master: &Master,
    kind: PartitionKind,
    volume: &Volume,
    all: &[Chosen],
    term: Term,
) -> Result<Vec<Intended>, ApiError> {
    let (wall, creations) =
        (master.env.wall().secs(), master.live().in_flight.new_partitions.clone());
    let counter = counter_of(kind);
    master
        .commit("intend partition", |state, txn| {
            // A node that left meanwhile must not be given a replica.
            let known = |p: &Peer| state.peer(kind, &p.addr).is_some_and(|node| node.id == p.id);
            if !all.iter().flat_map(|chosen| &chosen.peers).all(known) {
                return Err(ApiError::internal("a selected node has left the cluster"));
            }
            txn.volume(volume.id).ok_or(errors::VOL_NOT_EXISTS)?;
            make_room(master, state, txn, None)?;
            let intend = |chosen: &Chosen| {
                let id = PartitionId(txn.alloc(counter));
                txn.put(CreateIntent {
                    kind,
                    id,
                    volume: volume.id,
                    hosts: chosen.hosts.clone(),
                    term,
                    created: wall,
                    ..Default::default()
                });
                (id, creations.begin((kind, id)))
            };
            Ok(all.iter().map(intend).collect())
        })
        .await
}

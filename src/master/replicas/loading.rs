//! Loads partitions: asks every replica for its contents, to compare them.

use crate::go::List;
use crate::ids::{PartitionId, Term, VolumeId};
use crate::master::Master;
use crate::master::replicas::checks::{Check, due};
use crate::master::replicas::probes::is_suspicious;
use crate::master::replicas::replica::on;
use crate::model::PartitionKind;
use crate::plan::cluster::partition::{leader, live_hosts};
use crate::plan::cluster::reports::{MetaPartitionReports, sum};
use crate::plan::integrity::meta_contents::{Differences, compare};
use crate::plan::integrity::meta_scrub::counts_differ;
use crate::plan::placement::room::has_free_space;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::report::{LoadDataPartitionResponse, MetaPartitionLoadResponse};
use crate::wire::request::{LoadDataPartitionRequest, MetaPartitionRequest};
use crate::wire::task::{Subject, status};
use futures::future::join_all;
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};

/// The results of loading meta partitions.
#[derive(Default)]
pub(crate) struct Loads {
    responses: BTreeMap<PartitionId, List<MetaPartitionLoadResponse>>,
    differences: BTreeMap<PartitionId, Differences>,
    /// Partitions whose replicas had different counts, perhaps because they were busy.
    suspects: BTreeSet<PartitionId>,
}

impl Loads {
    pub(crate) fn take_suspects(&mut self) -> BTreeSet<PartitionId> {
        std::mem::take(&mut self.suspects)
    }

    /// What the replicas of a partition responded when it was last loaded.
    pub(crate) fn responses(&self, id: PartitionId) -> Option<&List<MetaPartitionLoadResponse>> {
        self.responses.get(&id)
    }

    /// The partitions whose replicas were found to differ.
    pub(crate) fn differences(&self) -> &BTreeMap<PartitionId, Differences> {
        &self.differences
    }
}

/// Partitions that are loaded at a time, so that a node that does not answer holds up few others.
const LOADED_AT_A_TIME: usize = 8;
/// Partitions of a volume that are loaded together to count what it holds.
const COUNTED_AT_A_TIME: usize = 16;

/// Asks the replicas of a data partition on hosts that are live; their answers come later.
pub fn load_data_partition(master: &Master, id: PartitionId) {
    let moment = master.moment();
    let Some(record) = moment.state.data_partitions.get(&id) else { return };
    let hosts: Vec<String> = {
        let mut live = master.live();
        let hosts = live_hosts(&moment.view(&live.reports), &**record);
        let hosts: Vec<String> = hosts.into_iter().map(str::to_owned).collect();
        let reported = live.reports.data_partition_mut(id);
        reported.more.last_loaded_wall_secs = moment.wall_secs;
        for host in &hosts {
            if let Some(replica) = reported.replica_mut(host) {
                replica.contents.has_load_response = false;
            }
        }
        hosts
    };
    for host in hosts {
        master.enqueue(
            &host,
            Opcode::LOAD_DATA_PARTITION,
            Subject::DataPartition(id),
            LoadDataPartitionRequest { partition_id: id },
        );
    }
}

/// Takes in the contents of a data replica. An answer without a snapshot is ignored.
pub(crate) fn data_partition_loaded(
    master: &Master,
    addr: &str,
    answer: &LoadDataPartitionResponse,
) {
    if answer.status == status::FAILED || answer.partition_snapshot.is_nil() {
        tracing::warn!(
            node = addr,
            partition = answer.partition_id.0,
            result = answer.result,
            "data node did not report the contents of its replica"
        );
        return;
    }
    let moment = master.moment();
    let Some(record) = moment.state.data_partitions.get(&answer.partition_id) else { return };
    let files = u32::try_from(answer.partition_snapshot.len()).unwrap_or(u32::MAX);
    let (id, mut live) = (answer.partition_id, master.live());
    let had_space = has_free_space(&moment.view(&live.reports), id);
    live.reports.data_partition_mut(id).loaded(addr, answer.used, files);
    live.reports.count_use(record);
    // The next report will show no change.
    if had_space != has_free_space(&moment.view(&live.reports), id) {
        live.changed.note_data_partition(&moment.state, record, moment.now);
    }
}

/// Asks all replicas of a meta partition at the same time and keeps what they answer.
pub async fn load_meta_partition(master: &Master, id: PartitionId) {
    let state = master.state();
    let Some(record) = state.meta_partitions.get(&id) else { return };
    let down =
        |host: &&String| master.live().is_inactive(PartitionKind::Meta, host, master.env.now());
    let hosts: Vec<&String> = record.hosts.iter().filter(|host| !down(host)).collect();
    let asks = hosts.into_iter().map(|host| async move {
        let loaded = load_meta_replica(master, id, host).await;
        loaded.inspect_err(|why| tracing::debug!(partition = id.0, %why, "meta node did not report the contents of its replica"))
    });
    let answers: Vec<_> = join_all(asks).await.into_iter().flatten().collect();
    let found = compare(record.hosts.len(), &answers);
    let mut live = master.live();
    live.loads.suspects.extend(counts_differ(&answers).then_some(id));
    if is_suspicious(live.loads.responses.get(&id).map_or(&[], |it| it), &answers) {
        live.probes.want((PartitionKind::Meta, id), master.env.now().0);
    }
    live.loads.responses.insert(id, answers.into());
    let Some(differences) = found else { return };
    if differences.are_none() || record.is_recover {
        live.loads.differences.remove(&id);
    } else if live.loads.differences.insert(id, differences) != Some(differences) {
        tracing::warn!(
            partition = id.0,
            ?differences,
            "replicas of a meta partition have different contents"
        );
    }
}

/// Counts the dentries of a volume. Asks its meta nodes, because their last reports may be old.
///
/// # Errors
/// A partition has neither an answer nor a report.
pub async fn count_dentries(master: &Master, volume: VolumeId) -> Result<u64, ApiError> {
    let state = master.state();
    let ids: Vec<PartitionId> =
        state.meta_partitions_of_volume(volume).map(|mp| mp.partition_id).collect();
    stream::iter(&ids)
        .for_each_concurrent(COUNTED_AT_A_TIME, |id| load_meta_partition(master, *id))
        .await;
    let live = master.live();
    let counts = ids.iter().map(|id| {
        let loaded = live
            .loads
            .responses
            .get(id)
            .into_iter()
            .flat_map(|answers| answers.iter())
            .map(|answer| answer.dentry_count);
        let reported = live
            .reports
            .meta_partition(*id)
            .filter(|reported| reported.replicas.iter().any(|replica| !replica.assumed));
        let reported = reported.map(MetaPartitionReports::dentry_count);
        loaded.chain(reported).max().ok_or_else(|| {
            ApiError::internal(format!("meta partition {id} has not reported its contents"))
        })
    });
    counts.collect::<Result<Vec<_>, _>>().map(sum)
}

/// The meta nodes say now that the volume has no file or directory. Without an answer it may have some.
pub(crate) async fn is_empty(master: &Master, volume: VolumeId) -> bool {
    /// A follower has applied the last deletion after this time.
    const APPLIED_AFTER: std::time::Duration = std::time::Duration::from_millis(500);
    let state = master.state();
    for mp in state.meta_partitions_of_volume(volume) {
        let dentries = async || {
            load_meta_partition(master, mp.partition_id).await;
            let (moment, live) = (master.moment(), master.live());
            let answers = live.loads.responses.get(&mp.partition_id)?;
            let leader = leader(&moment.view(&live.reports), &**mp);
            let is_current = answers.len() == mp.hosts.len()
                || answers.iter().any(|it| Some(&*it.addr) == leader.as_deref());
            is_current.then(|| Vec::from_iter(answers.iter().map(|it| it.dentry_count)))
        };
        let mut counts = dentries().await;
        if counts.as_ref().is_some_and(|all| all.contains(&0) && all.iter().any(|it| *it > 0)) {
            master.env.sleep(APPLIED_AFTER).await;
            counts = dentries().await;
        }
        if counts.is_none_or(|all| all.iter().any(|it| *it > 0)) {
            return false;
        }
    }
    true
}

/// Loads the meta partitions of volumes that are due and those whose replicas differed. Forgets the
/// results of deleted ones.
pub(crate) async fn load_meta_partitions(master: &Master, term: Term) {
    let (volumes, state) = (due(master, Check::Loading), master.state());
    let of_volumes = volumes.into_iter().flat_map(|id| state.meta_partitions_of_volume(id));
    let mut ids: BTreeSet<PartitionId> = of_volumes.map(|mp| mp.partition_id).collect();
    {
        let mut live = master.live();
        live.loads.responses.retain(|id, _| state.meta_partitions.contains_key(id));
        live.loads.differences.retain(|id, _| state.meta_partitions.contains_key(id));
        ids.extend(live.loads.differences.keys());
    }
    let load = |id| async move {
        if master.ready_term() == Some(term) {
            load_meta_partition(master, id).await;
        }
    };
    stream::iter(ids).for_each_concurrent(LOADED_AT_A_TIME, load).await;
}

/// The index and counts of one replica.
pub(crate) async fn load_meta_replica(
    master: &Master,
    id: PartitionId,
    host: &str,
) -> Result<MetaPartitionLoadResponse, ApiError> {
    let (request, subject) =
        (MetaPartitionRequest { partition_id: id }, Subject::MetaPartition(id));
    let body =
        master.call(host, Opcode::LOAD_META_PARTITION, subject, request).await.map_err(on(host))?;
    let answer = serde_json::from_slice(&body)
        .map_err(|why| ApiError::internal(format!("{host}: {why}")))?;
    Ok(MetaPartitionLoadResponse { addr: host.to_owned(), ..answer })
}

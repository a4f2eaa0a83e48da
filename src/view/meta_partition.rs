//! Meta partitions as replies show them.

use super::client;
use super::node::inactive_nodes;
use crate::go::List;
use crate::ids::PartitionId;
use crate::model::cubefs::pools::{DEFAULT_REGION, MEMORY_STORE};
use crate::model::{DataPartition, Freeze, MetaPartition, PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, forbids_proto_0, lost_its_leader};
use crate::plan::cluster::reports::MetaPartitionReports;
use crate::plan::integrity::meta_contents::Differences;
use crate::plan::placement::racks;
use crate::plan::volumes::empty_partitions::is_empty;
use crate::plan::volumes::findings::Assessment;
use crate::plan::volumes::meta_partition::assess_one;
use crate::state::State;
use crate::wire::peer::Peer;
use crate::wire::report::{MetaPartitionLoadResponse, StatOfStorageClass};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A meta partition as clients see it. Without a leader only id, range, status and members are
/// filled.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct MetaPartitionView {
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub start: u64,
    pub end: u64,
    #[serde(rename = "MaxInodeID")]
    pub max_inode_id: u64,
    pub inode_count: u64,
    pub dentry_count: u64,
    pub free_list_len: u64,
    pub tx_cnt: u64,
    pub tx_rb_ino_cnt: u64,
    pub tx_rb_den_cnt: u64,
    pub is_recover: bool,
    pub members: Vec<String>,
    pub leader_addr: String,
    pub status: i8,
    pub freeze: i8,
    pub last_del_replica_time: i64,
    pub region: std::borrow::Cow<'static, str>,
    pub store_mode: u8,
}

/// Reply of `/metaPartition/get`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetaPartitionInfo {
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub start: u64,
    pub end: u64,
    #[serde(rename = "MaxInodeID")]
    pub max_inode_id: u64,
    pub inode_count: u64,
    pub dentry_count: u64,
    pub vol_name: String,
    pub replicas: Vec<MetaReplicaInfo>,
    pub replica_num: u8,
    pub status: i8,
    pub is_recover: bool,
    pub hosts: Vec<String>,
    pub peers: Vec<Peer>,
    pub zones: Vec<String>,
    pub node_sets: Vec<u64>,
    #[serde(rename = "OfflinePeerID")]
    pub offline_peer_id: u64,
    pub miss_nodes: BTreeMap<String, i64>,
    pub load_response: List<MetaPartitionLoadResponse>,
    pub forbidden: bool,
    pub freeze: i8,
    pub stat_by_storage_class: Vec<StatOfStorageClass>,
    /// Null before the first check.
    pub stat_by_migrate_storage_class: List<StatOfStorageClass>,
    pub forbid_write_op_of_proto_ver0: bool,
    pub racks: Vec<String>,
    pub region: &'static str,
    pub regions: Vec<&'static str>,
    pub store_mode: u8,
}

/// One replica of a meta partition.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetaReplicaInfo {
    pub addr: String,
    #[serde(rename = "NodeID")]
    pub node_id: u64,
    pub domain_addr: String,
    #[serde(rename = "MaxInodeID")]
    pub max_inode_id: u64,
    pub report_time: i64,
    pub status: i8,
    pub is_leader: bool,
    pub inode_count: u64,
    pub max_inode: u64,
    pub dentry_count: u64,
    pub read_only_reasons: u32,
}

/// Partitions by path: a meta node address, or `addr:disk` of a data node.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct BadPartitionView {
    #[serde(rename = "Path")]
    pub path: String,
    #[serde(rename = "PartitionIDs")]
    pub partition_ids: Vec<u64>,
}

/// Reply of `/metaPartition/diagnose`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct MetaPartitionDiagnosis {
    #[serde(rename = "InactiveMetaNodes")]
    pub inactive_meta_nodes: Vec<String>,
    #[serde(rename = "CorruptMetaPartitionIDs")]
    pub corrupt: Vec<u64>,
    #[serde(rename = "LackReplicaMetaPartitionIDs")]
    pub lack_replica: Vec<u64>,
    #[serde(rename = "BadMetaPartitionIDs")]
    pub bad: Vec<BadPartitionView>,
    #[serde(rename = "BadReplicaMetaPartitionIDs")]
    pub bad_replica: Vec<u64>,
    #[serde(rename = "ExcessReplicaMetaPartitionIDs")]
    pub excess_replica: Vec<u64>,
    #[serde(rename = "InodeCountNotEqualReplicaMetaPartitionIDs")]
    pub inode_count_differs: List<u64>,
    #[serde(rename = "MaxInodeNotEqualReplicaMetaPartitionIDs")]
    pub max_inode_differs: List<u64>,
    #[serde(rename = "DentryCountNotEqualReplicaMetaPartitionIDs")]
    pub dentry_count_differs: List<u64>,
}

/// Reply of `/metaPartition/diagnose` with `v1`: all lists but the first are null when empty.
#[derive(Clone, Debug, Default, Serialize)]
pub struct MetaPartitionDiagnosisV1 {
    #[serde(rename = "InactiveMetaNodes")]
    pub inactive_meta_nodes: Vec<String>,
    #[serde(rename = "NoLeaderMetaPartitionIDs")]
    pub no_leader: List<u64>,
    #[serde(rename = "LackReplicaMetaPartitionIDs")]
    pub lack_replica: List<u64>,
    #[serde(rename = "BadMetaPartitionIDs")]
    pub bad: List<BadPartitionView>,
    #[serde(rename = "UnavailableMetaPartitionIDs")]
    pub unavailable: List<u64>,
    #[serde(rename = "InConsistRreplicaCntMetaPartitionIDs")]
    pub excess_replica: List<u64>,
    #[serde(rename = "InodeCountNotEqualIDs")]
    pub inode_count_differs: List<u64>,
    #[serde(rename = "MaxInodeNotEqualIDs")]
    pub max_inode_differs: List<u64>,
    #[serde(rename = "DentryCountNotEqualIDs")]
    pub dentry_count_differs: List<u64>,
    #[serde(rename = "AbnormalRaftIDs")]
    pub abnormal_raft: List<u64>,
}

/// Element of `/metaPartition/emptyStatus`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct VolEmptyMpStats {
    pub name: String,
    pub total: usize,
    #[serde(rename = "emptyCount")]
    pub empty_count: usize,
    #[serde(rename = "metaPartitions")]
    pub meta_partitions: Vec<MetaPartitionView>,
}

/// Element of `/metaPartition/getCleanTask`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct CleanTask {
    pub name: String,
    pub status: String,
    pub unfreeze: usize,
    pub freezing: usize,
    pub freezed: usize,
}

impl CleanTask {
    /// The task of a volume, with the numbers of its partitions.
    pub fn of(state: &State, volume: &Volume, status: &str) -> Self {
        let count = |freeze| {
            state.meta_partitions_of_volume(volume.id).filter(|mp| mp.freeze == freeze).count()
        };
        Self {
            name: volume.name.clone(),
            status: status.to_owned(),
            unfreeze: count(Freeze::NONE),
            freezing: count(Freeze::FREEZING),
            freezed: count(Freeze::FROZEN),
        }
    }
}

static UNREPORTED: LazyLock<MetaPartitionReports> = LazyLock::new(MetaPartitionReports::default);

fn reported<'a>(cluster: &Cluster<'a>, id: PartitionId) -> &'a MetaPartitionReports {
    cluster.reports.meta_partition(id).unwrap_or(&UNREPORTED)
}

/// A partition as clients and checks see it.
pub fn assessment(cluster: &Cluster<'_>, partition: &MetaPartition) -> Assessment {
    assess_one(cluster, partition)
}

impl MetaPartitionInfo {
    /// Everything about a meta partition. `loaded` is what its replicas answered when they were
    /// last loaded.
    pub fn of(
        cluster: &Cluster<'_>,
        partition: &MetaPartition,
        loaded: List<MetaPartitionLoadResponse>,
    ) -> Self {
        let seen = assessment(cluster, partition);
        let reported = reported(cluster, partition.partition_id);
        let (zones, node_sets) = cluster.places(PartitionKind::Meta, &partition.hosts);
        let replicas = reported.replicas.iter().zip(&seen.replicas);
        let replicas =
            replicas.filter(|(r, _)| partition.has_host(&r.addr)).map(|(replica, state)| {
                MetaReplicaInfo {
                    addr: replica.addr.to_string(),
                    node_id: cluster
                        .state
                        .meta_node_by_addr(&replica.addr)
                        .map_or(0, |node| node.id.0),
                    domain_addr: String::new(),
                    max_inode_id: replica.contents.max_inode_id,
                    report_time: cluster.wall_of(replica.heard_at()),
                    status: state.status.0,
                    is_leader: state.is_leader,
                    inode_count: replica.contents.inode_count,
                    max_inode: replica.contents.max_inode_id,
                    dentry_count: replica.contents.dentry_count,
                    read_only_reasons: state.read_only_reasons,
                }
            });
        Self {
            partition_id: partition.partition_id.0,
            start: partition.start,
            end: partition.end,
            max_inode_id: reported.max_inode_id(),
            inode_count: reported.inode_count(),
            dentry_count: reported.dentry_count(),
            vol_name: partition.vol_name.clone(),
            replicas: replicas.collect(),
            replica_num: partition.replica_num,
            status: seen.status.0,
            is_recover: partition.is_recover,
            hosts: partition.hosts.to_vec(),
            peers: partition.peers.to_vec(),
            zones,
            racks: racks::names(cluster.state, partition),
            region: DEFAULT_REGION,
            regions: vec![DEFAULT_REGION; partition.hosts.len()],
            store_mode: MEMORY_STORE,
            node_sets,
            offline_peer_id: partition.offline_peer_id,
            miss_nodes: reported.missing.iter().map(|(addr, at)| (addr.to_string(), *at)).collect(),
            load_response: loaded,
            forbidden: cluster
                .state
                .volumes
                .get(&partition.vol_id)
                .is_none_or(|volume| volume.forbidden),
            freeze: partition.freeze.0,
            stat_by_storage_class: reported.stats(),
            stat_by_migrate_storage_class: match reported.checked.is_some() {
                true => reported.migrate_stats().into(),
                false => List::default(),
            },
            forbid_write_op_of_proto_ver0: forbids_proto_0(cluster, partition),
        }
    }
}

/// Meta partitions whose replicas were found to differ.
type Unlike = BTreeMap<PartitionId, Differences>;

impl MetaPartitionDiagnosis {
    /// Meta partitions in trouble.
    pub fn of(cluster: &Cluster<'_>, unlike: &Unlike) -> Self {
        let bad = BadPartitionView::recovering_meta_partitions(cluster);
        Self { bad, ..Self::troubles(cluster, unlike) }
    }

    /// Meta partitions by kind of trouble: what both forms of the reply show.
    fn troubles(cluster: &Cluster<'_>, unlike: &Unlike) -> Self {
        let inactive_meta_nodes = inactive_nodes(cluster, PartitionKind::Meta);
        let mut found = Self { inactive_meta_nodes, ..Self::default() };
        let volumes = cluster.state.volumes.values().filter(|volume| !volume.is_deleted());
        for partition in
            volumes.flat_map(|volume| cluster.state.meta_partitions_of_volume(volume.id))
        {
            let id = partition.partition_id.0;
            let seen = assessment(cluster, partition);
            let wanted = usize::from(partition.replica_num);
            if lost_its_leader(cluster, &**partition) {
                found.corrupt.push(id);
            }
            if partition.hosts.len() < wanted || seen.live < wanted {
                found.lack_replica.push(id);
            }
            if seen.has_unavailable(partition.hosts()) {
                found.bad_replica.push(id);
            }
            if partition.hosts.len() > wanted {
                found.excess_replica.push(id);
            }
            let differences = unlike.get(&partition.partition_id).copied().unwrap_or_default();
            for (differs, list) in [
                (differences.inode_count, &mut found.inode_count_differs),
                (differences.max_inode, &mut found.max_inode_differs),
                (differences.dentry_count, &mut found.dentry_count_differs),
            ] {
                if differs {
                    list.push(id);
                }
            }
        }
        found
    }
}

impl MetaPartitionDiagnosisV1 {
    /// The same in the newer form.
    pub fn of(cluster: &Cluster<'_>, unlike: &Unlike) -> Self {
        let found = MetaPartitionDiagnosis::troubles(cluster, unlike);
        Self {
            inactive_meta_nodes: found.inactive_meta_nodes,
            no_leader: found.corrupt.into_iter().collect(),
            lack_replica: found.lack_replica.into_iter().collect(),
            unavailable: found.bad_replica.into_iter().collect(),
            excess_replica: found.excess_replica.into_iter().collect(),
            inode_count_differs: found.inode_count_differs,
            max_inode_differs: found.max_inode_differs,
            dentry_count_differs: found.dentry_count_differs,
            ..Self::default()
        }
    }
}

impl BadPartitionView {
    /// Recovering meta partitions by the node that loses its replica, else by the one that gets it.
    pub fn recovering_meta_partitions(cluster: &Cluster<'_>) -> Vec<Self> {
        let recovering = cluster.state.recovering_meta_partitions();
        let path = |mp: &MetaPartition| match cluster
            .state
            .moves
            .get(&(PartitionKind::Meta, mp.partition_id))
        {
            Some(mv) if mv.from.is_empty() => mv.to.addr.clone(),
            Some(mv) => mv.from.clone(),
            None => mp.hosts.first().cloned().unwrap_or_default(),
        };
        Self::grouped(recovering.map(|mp| (path(mp), mp.partition_id)))
    }

    /// Recovering data partitions by `addr:disk` of the old replica, else by `addr:` of the new.
    pub fn recovering_data_partitions(cluster: &Cluster<'_>) -> Vec<Self> {
        let recovering =
            cluster.state.data_partitions_marked().filter(|dp| dp.decommission_status.is_moving());
        let path = |dp: &DataPartition| match dp.decommission_src_addr.as_str() {
            "" => format!("{}:", dp.decommission_dst_addr),
            from => format!("{from}:{}", dp.decommission_src_disk_path),
        };
        Self::grouped(recovering.map(|dp| (path(dp), dp.partition_id)))
    }

    fn grouped(partitions: impl Iterator<Item = (String, PartitionId)>) -> Vec<Self> {
        let mut by_path: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for (path, id) in partitions {
            by_path.entry(path).or_default().push(id.0);
        }
        by_path.into_iter().map(|(path, partition_ids)| Self { path, partition_ids }).collect()
    }
}

impl VolEmptyMpStats {
    /// Volumes with more than two meta partitions that are empty or frozen.
    pub fn all(cluster: &Cluster<'_>) -> Vec<Self> {
        let volumes = cluster.state.volumes.values().filter(|volume| !volume.is_deleted());
        volumes
            .map(|volume| Self::of(cluster, volume))
            .filter(|stats| stats.empty_count > 2)
            .collect()
    }

    fn of(cluster: &Cluster<'_>, volume: &Volume) -> Self {
        let is_empty =
            |mp: &MetaPartition| mp.freeze != Freeze::NONE || is_empty(cluster.reports, mp);
        let empty = client::meta_partitions_where(cluster, volume, is_empty);
        Self {
            name: volume.name.clone(),
            total: cluster.state.meta_partitions_of_volume(volume.id).count(),
            empty_count: empty.len(),
            meta_partitions: empty,
        }
    }
}

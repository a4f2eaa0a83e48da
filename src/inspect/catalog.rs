//! A cluster's records, as far as its leader serves them.

use super::source::{ClusterView, Listed, Source};
use crate::go::List;
use crate::ids::{NodeId, NodeSetId, PartitionId, VolumeId};
use crate::limits::DATA_PARTITION_SIZE_DEFAULT;
use crate::model::{
    ClassQuota, ClusterValue, DataPartition, DecommissionStatus, Freeze, MediaType, MetaPartition,
    NodeSet, PartitionKey, PartitionKind, PartitionStatus, RestoreReplica, StorageClass, Volume,
    VolumeStatus, VolumeType, Zone,
};
use crate::nodes::go_master::Read;
use crate::plan::cluster::records::may_be_removed;
use crate::state::State;
use crate::view::masters::MasterView;
use crate::wire::peer::Peer;
use crate::wire::report::RaftStatus;
use futures::future::BoxFuture;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Default)]
pub struct Catalog {
    pub(super) cluster: ClusterView,
    pub(super) raft: RaftStatus,
    pub(super) settings: ClusterValue,
    pub(super) zones: Vec<Zone>,
    pub(super) node_sets: Vec<NodeSet>,
    pub(super) volumes: Vec<Volume>,
    /// Volumes whose partitions are being deleted. Their lists are no longer updated, so they are left out.
    pub(super) purged: BTreeSet<String>,
    pub(super) data: BTreeMap<PartitionId, DataPartition>,
    pub(super) meta: BTreeMap<PartitionId, MetaPartition>,
    pub(super) leaders: BTreeMap<PartitionKey, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Topology {
    zones: List<ZoneView>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ZoneView {
    name: String,
    status: String,
    data_media_type: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NodeSetView {
    #[serde(rename = "ID")]
    id: NodeSetId,
    capacity: u64,
    zone: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ListedVolume {
    name: String,
    owner: String,
    create_time: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct VolumeView {
    #[serde(rename = "ID")]
    id: VolumeId,
    status: VolumeStatus,
    zone_name: String,
    cross_zone: bool,
    dp_replica_num: u8,
    mp_replica_num: u8,
    capacity: u64,
    vol_type: VolumeType,
    vol_storage_class: StorageClass,
    allowed_storage_class: List<StorageClass>,
    quota_of_storage_class: List<ClassQuota>,
    forbidden: bool,
    follower_read: bool,
    dp_read_only_when_vol_full: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct DataPartitions {
    data_partitions: List<PartitionView>,
}

/// Of either kind.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct PartitionView {
    #[serde(rename = "PartitionID")]
    id: PartitionId,
    #[serde(alias = "Members")]
    hosts: List<String>,
    leader_addr: String,
    status: PartitionStatus,
    is_recover: bool,
    replica_num: u8,
    partition_type: i64,
    is_discard: bool,
    media_type: MediaType,
    start: u64,
    end: u64,
    freeze: Freeze,
}

impl Catalog {
    /// Takes six requests, and three for each volume.
    ///
    /// # Errors
    /// No leader responds.
    pub fn read(source: &mut Source) -> BoxFuture<'_, Result<Self, String>> {
        Box::pin(async move {
            let mut it = Self { cluster: source.find_leader().await?, ..Self::default() };
            let mut settings = source.all::<ClusterValue>(Read::Settings).await?.into_iter();
            it.settings = settings
                .find(|one| one.name == it.cluster.name)
                .ok_or("the cluster has no settings")?;
            for zone in source.get::<Topology>(Read::Topology).await?.zones {
                let media = [MediaType::SSD, MediaType::HDD]
                    .into_iter()
                    .find(|it| it.text() == zone.data_media_type);
                let closed = zone.status == "unavailable";
                it.zones.push(Zone { closed, ..Zone::new(zone.name, media.unwrap_or_default()) });
            }
            let sets: List<NodeSetView> = source.get(Read::NodeSets).await?;
            it.node_sets
                .extend(sets.into_iter().map(|it| NodeSet::new(it.id, it.capacity, it.zone)));
            let nodes = it.cluster.nodes();
            let ids: BTreeMap<String, NodeId> = nodes.map(|it| (it.addr.clone(), it.id)).collect();
            for listed in source.get::<List<ListedVolume>>(Read::Volumes).await? {
                let volume =
                    source.find(Read::Volume(&listed.name)).await?.map(|it| volume(&listed, it));
                match volume.filter(|it| !may_be_removed(it)) {
                    Some(volume) => it.read_partitions(source, volume, &ids).await?,
                    None => drop(it.purged.insert(listed.name)),
                }
            }
            it.raft = source.raft_status().await?;
            Ok(it)
        })
    }

    async fn read_partitions(
        &mut self,
        source: &mut Source,
        volume: Volume,
        ids: &BTreeMap<String, NodeId>,
    ) -> Result<(), String> {
        let peer = |addr: &String| Peer {
            id: ids.get(addr).copied().unwrap_or_default(),
            addr: addr.clone(),
            ..Peer::default()
        };
        let data: Option<DataPartitions> = source.find(Read::DataPartitions(&volume.name)).await?;
        for it in data.unwrap_or_default().data_partitions {
            let PartitionView {
                id,
                status,
                is_recover,
                replica_num,
                partition_type,
                is_discard,
                ..
            } = it;
            let peers = it.hosts.iter().map(peer).collect();
            let new = DataPartition::new(id, &volume, it.hosts.into_vec(), peers, it.media_type);
            self.data.insert(
                id,
                DataPartition {
                    status,
                    is_recover,
                    replica_num,
                    partition_type,
                    is_discard,
                    ..new
                },
            );
            self.leaders.insert((PartitionKind::Data, id), it.leader_addr);
        }
        let meta: Option<List<PartitionView>> =
            source.find(Read::MetaPartitions(&volume.name)).await?;
        for it in meta.unwrap_or_default() {
            let PartitionView { id, status, is_recover, freeze, .. } = it;
            let peers = it.hosts.iter().map(peer).collect();
            let new = MetaPartition::new(id, it.start, it.end, &volume, it.hosts.into_vec(), peers);
            self.meta.insert(id, MetaPartition { status, is_recover, freeze, ..new });
            self.leaders.insert((PartitionKind::Meta, id), it.leader_addr);
        }
        self.volumes.push(volume);
        Ok(())
    }

    pub fn name(&self) -> &str {
        &self.cluster.name
    }

    /// # Errors
    /// There is no such volume.
    pub fn volume_id(&self, name: &str) -> Result<VolumeId, String> {
        self.volumes
            .iter()
            .find(|it| it.name == name)
            .map(|it| it.id)
            .ok_or_else(|| format!("no volume is named {name:?}"))
    }

    /// The leader's applied index when the reading began.
    pub fn applied(&self) -> u64 {
        self.cluster.applied
    }

    /// The masters in the leader's configuration.
    pub fn masters(&self) -> Vec<MasterView> {
        let view = |Listed { id, addr }: &Listed| {
            let member = self.raft.replicas.as_ref().and_then(|all| all.get(&id.0));
            let leads = id.0 == self.raft.leader;
            MasterView {
                id: id.0,
                addr: addr.clone(),
                votes: member.is_some(),
                leads,
                active: leads || member.is_some_and(|it| it.active),
                behind: member
                    .filter(|_| !leads)
                    .map_or(0, |it| self.raft.index.saturating_sub(it.r#match)),
                clock_ahead: None,
            }
        };
        let mut all = Vec::from_iter(self.cluster.master_nodes.iter().map(view));
        all.sort_by_key(|it| it.id);
        all
    }

    /// # Errors
    /// The masters in the configuration are not those of the raft group. The others could go on without them.
    pub fn check_group(&self) -> Result<(), String> {
        let members = self.raft.replicas.iter().flat_map(|it| it.keys());
        match members.eq(self.masters().iter().map(|it| &it.id)) {
            true => Ok(()),
            false => {
                Err("the leader's `peers` differ from its raft group: correct them on every master"
                    .into())
            }
        }
    }

    /// The data partitions whose copy only the Go leader's memory knows of, as after `/dataReplica/add`. Its successor
    /// would take that copy for complete.
    pub fn unrecorded_copies(&self, stored: &State) -> Vec<PartitionId> {
        let is_unrecorded = |id: &PartitionId| {
            stored.data_partitions.get(id).is_some_and(|it| {
                it.decommission_status == DecommissionStatus::INITIAL
                    && it.restore_replica == RestoreReplica::FORBIDDEN
            })
        };
        let recovering = self.data.values().filter(|it| it.is_recover).map(|it| it.partition_id);
        recovering.filter(is_unrecorded).collect()
    }

    /// What an operator should settle before a takeover.
    pub fn obstacles(&self) -> Vec<String> {
        let masters = self.masters();
        let down = masters.iter().filter(|it| it.votes && !it.active);
        let mut found = Vec::from_iter(down.map(|it| {
            format!("master {} is down: a takeover needs every master's machine", it.addr)
        }));
        found.extend(self.check_group().err());
        found
    }
}

fn volume(listed: &ListedVolume, view: VolumeView) -> Volume {
    Volume {
        status: view.status,
        zone_name: view.zone_name,
        cross_zone: view.cross_zone,
        dp_replica_num: view.dp_replica_num,
        replica_num: view.mp_replica_num,
        capacity: view.capacity,
        data_partition_size: DATA_PARTITION_SIZE_DEFAULT,
        vol_type: view.vol_type,
        allowed_storage_class: view.allowed_storage_class.into_vec(),
        quota_of_class: view.quota_of_storage_class.into_vec(),
        forbidden: view.forbidden,
        follower_read: view.follower_read,
        dp_read_only_when_vol_full: view.dp_read_only_when_vol_full,
        ..Volume::new(
            view.id,
            &listed.name,
            &listed.owner,
            listed.create_time,
            view.vol_storage_class,
        )
    }
}

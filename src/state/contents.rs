//! What the state holds: a table per kind of record, and the look-ups that need no index. Those by
//! index are in `index.rs`.

use crate::ids::{Index, NodeId, NodeSetId, PartitionId, Term, VolumeId};
use crate::model::{
    AccessKey, Acl, Admission, ApiLimits, Audited, Autopilot, BalancePlan, ClusterValue, Counter,
    CounterValue, CreateIntent, Damage, DataNode, DataPartition, DecommissionDisk, EmptyNode,
    FlashEviction, FlashGroup, FlashNode, FlashTask, GroupVersion, Imported, Key, LcConfiguration,
    LcNode, LcResult, LcTask, Leftover, MetaNode, MetaPartition, Move, NodeSet, NodeSetGroup,
    PartitionKind, PastMove, Proof, Protection, QuietKind, Quota, Restored, Right, S3Limit,
    S3Nodes, Scrub, SettingChange, Silence, Survey, Tombstone, UidSpace, User, VersionList, Volume,
    VolumeIntent, VolumeUsers, Zone, ZoneDomain,
};
use bytes::Bytes;
use imbl::OrdMap;
use std::sync::{Arc, LazyLock};

/// The records of the cluster by kind and id.
#[derive(Clone, Default, PartialEq)]
pub struct Contents {
    /// Index of the last command that was applied.
    pub applied: Index,
    /// Digest of all records and their revisions; equal on two masters with the same contents.
    pub digest: u64,
    /// Raft's members after `applied`, in raft's own form.
    pub membership: Option<Bytes>,

    /// The cluster record as stored; where a store holds several, the first by name.
    pub cluster: Option<Arc<ClusterValue>>,
    /// What the cluster record means (defaults where there is none): [`ClusterValue::effective`].
    pub settings: Arc<ClusterValue>,
    /// Cluster records by name.
    pub clusters: OrdMap<String, Arc<ClusterValue>>,
    pub counters: OrdMap<Counter, Arc<CounterValue>>,
    pub node_sets: OrdMap<NodeSetId, Arc<NodeSet>>,
    pub node_set_groups: OrdMap<u64, Arc<NodeSetGroup>>,
    pub zone_domain: Option<Arc<ZoneDomain>>,
    /// Zone records by name. A zone may exist without one: see
    /// [`State::zone_names`](super::State::zone_names).
    pub zones: OrdMap<String, Arc<Zone>>,
    pub data_nodes: OrdMap<NodeId, Arc<DataNode>>,
    pub meta_nodes: OrdMap<NodeId, Arc<MetaNode>>,
    pub volumes: OrdMap<VolumeId, Arc<Volume>>,
    pub data_partitions: OrdMap<PartitionId, Arc<DataPartition>>,
    pub meta_partitions: OrdMap<PartitionId, Arc<MetaPartition>>,
    /// By node address and disk path.
    pub decommission_disks: OrdMap<(String, String), Arc<DecommissionDisk>>,
    pub users: OrdMap<String, Arc<User>>,
    pub access_keys: OrdMap<String, Arc<AccessKey>>,
    /// By volume name.
    pub volume_users: OrdMap<String, Arc<VolumeUsers>>,
    /// By cluster name; a store has one at most.
    pub api_limits: OrdMap<String, Arc<ApiLimits>>,
    pub acls: OrdMap<VolumeId, Arc<Acl>>,
    pub uid_spaces: OrdMap<VolumeId, Arc<UidSpace>>,
    pub version_lists: OrdMap<VolumeId, Arc<VersionList>>,
    pub quotas: OrdMap<(VolumeId, u32), Arc<Quota>>,
    /// By address.
    pub lc_nodes: OrdMap<String, Arc<LcNode>>,
    /// By volume name.
    pub lc_configurations: OrdMap<String, Arc<LcConfiguration>>,
    /// By `volume:rule`.
    pub lc_tasks: OrdMap<String, Arc<LcTask>>,
    /// By `volume:rule`.
    pub lc_results: OrdMap<String, Arc<LcResult>>,
    /// By API, user and kind.
    pub s3_limits: OrdMap<(String, String, char), Arc<S3Limit>>,
    pub s3_nodes: Option<Arc<S3Nodes>>,
    pub flash_nodes: OrdMap<NodeId, Arc<FlashNode>>,
    pub flash_groups: OrdMap<u64, Arc<FlashGroup>>,
    pub flash_tasks: OrdMap<String, Arc<FlashTask>>,
    pub balance_plan: Option<Arc<BalancePlan>>,
    pub create_intents: OrdMap<(PartitionKind, PartitionId), Arc<CreateIntent>>,
    pub volume_intents: OrdMap<VolumeId, Arc<VolumeIntent>>,
    pub tombstones: OrdMap<(PartitionKind, PartitionId), Arc<Tombstone>>,
    /// One per partition at most.
    pub moves: OrdMap<(PartitionKind, PartitionId), Arc<Move>>,
    /// By number.
    pub past_moves: OrdMap<u64, Arc<PastMove>>,
    /// By partition and address.
    pub leftovers: OrdMap<(PartitionKind, PartitionId, String), Arc<Leftover>>,
    /// By address.
    pub empty_nodes: OrdMap<String, Arc<EmptyNode>>,
    /// By address.
    pub flash_evictions: OrdMap<String, Arc<FlashEviction>>,
    /// The records come from a backup, and have not been compared with the nodes yet.
    pub restored: Option<Arc<Restored>>,
    pub survey: Option<Arc<Survey>>,
    /// By address.
    pub admissions: OrdMap<String, Arc<Admission>>,
    pub imported: Option<Arc<Imported>>,
    /// By number.
    pub setting_changes: OrdMap<u64, Arc<SettingChange>>,
    pub protection: Option<Arc<Protection>>,
    /// By what its holder shows, and its name.
    pub rights: OrdMap<(Proof, String), Arc<Right>>,
    /// By number.
    pub audited: OrdMap<u64, Arc<Audited>>,
    /// By kind and name.
    pub quiets: OrdMap<(QuietKind, String), Arc<Silence>>,
    pub version: Option<Arc<GroupVersion>>,
    pub autopilot: Option<Arc<Autopilot>>,
    pub scrub: Option<Arc<Scrub>>,
    /// By data partition.
    pub damage: OrdMap<PartitionId, Arc<Damage>>,
    /// Pairs whose key is of no kind that we know, kept as they are.
    pub raw: OrdMap<Vec<u8>, Bytes>,
    /// Pairs whose value is not the record that its key promises, kept as they are.
    pub unreadable: OrdMap<Vec<u8>, UnreadableValue>,
}

/// A value that could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableValue {
    pub value: Bytes,
    /// Why.
    pub reason: String,
}

impl Contents {
    /// What all masters can read. Nothing of a later version may be stored.
    pub fn group_version(&self) -> u32 {
        self.version.as_ref().map_or(0, |it| it.version).max(GroupVersion::LOWEST)
    }

    /// The scrubber's record, or its defaults.
    pub fn scrubber(&self) -> &Scrub {
        static DEFAULT: LazyLock<Scrub> = LazyLock::new(Scrub::default);
        self.scrub.as_deref().unwrap_or(&DEFAULT)
    }

    /// The key of an unreadable record that a leader cannot do without, and the reason.
    ///
    /// Without the record of a move, a finding or an owed scrub, it could remove the only right replica.
    /// Without the autopilot's, it would lift holds and limits. So a master neither starts nor leads then.
    pub fn unreadable_safeguard(&self) -> Option<(String, String)> {
        self.unreadable.iter().find_map(|(key, bad)| {
            let key = std::str::from_utf8(key).ok()?;
            let is_safeguard = matches!(
                Key::parse(key)?,
                Key::Autopilot
                    | Key::Damage(_)
                    | Key::Leftover(..)
                    | Key::Move(..)
                    | Key::PastMove(_)
                    | Key::Scrub
            );
            is_safeguard.then(|| (key.to_owned(), bad.reason.clone()))
        })
    }

    /// What becomes of a request without the right to it, unless a master's configuration says otherwise.
    pub fn access_mode(&self) -> crate::model::Mode {
        self.protection.as_ref().map_or(crate::model::Mode::Learn, |it| it.mode())
    }

    /// An adoption after a restore has left something out, and not all nodes have been surveyed since.
    pub fn has_gaps(&self) -> bool {
        self.survey.as_ref().is_some_and(|it| it.has_gaps)
    }

    /// Some volume has a version besides its present one.
    pub fn has_snapshots(&self) -> bool {
        self.version_lists.values().any(|it| it.versions.len() > 1)
    }

    /// Nodes may hold replicas that the records lack since a restore.
    pub fn may_lack_replicas(&self) -> bool {
        self.restored.is_some() || self.has_gaps()
    }

    /// The last id that a counter handed out.
    pub fn counter(&self, counter: Counter) -> u64 {
        self.counters.get(&counter).map_or(0, |value| value.last)
    }

    /// The latest raft term that a record names.
    pub fn last_term(&self) -> Term {
        let moves = self.moves.values().map(|mv| mv.term);
        let leftovers = self.leftovers.values().map(|left| left.term);
        let creations = self.create_intents.values().map(|intent| intent.term);
        let volumes = self.volume_intents.values().map(|intent| intent.term);
        let emptied = self.empty_nodes.values().map(|node| node.term);
        let all = moves.chain(leftovers).chain(creations).chain(volumes).chain(emptied);
        all.max().unwrap_or_default()
    }

    /// Directory quotas of a volume, by id.
    pub fn quotas_of_volume(
        &self,
        volume: VolumeId,
    ) -> impl DoubleEndedIterator<Item = &Arc<Quota>> {
        self.quotas.range((volume, 0)..=(volume, u32::MAX)).map(|(_, quota)| quota)
    }

    /// Disks of a node that are being decommissioned, by path.
    pub fn decommission_disks_of<'a>(
        &'a self,
        addr: &str,
    ) -> impl Iterator<Item = &'a Arc<DecommissionDisk>> + use<'a> {
        let addr = addr.to_owned();
        self.decommission_disks
            .range((addr.clone(), String::new())..)
            .take_while(move |((of, _), _)| *of == addr)
            .map(|(_, disk)| disk)
    }
}

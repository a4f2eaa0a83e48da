//! The contents of heartbeat requests: the settings and limits that nodes have to follow.

use crate::env::Mono;
use crate::go::{List, duration};
use crate::ids::VolumeId;
use crate::master::Master;
use crate::model::{DataNode, PartitionKind, Quota, UidLimit, Volume};
use crate::mutants::mutant;
use crate::nodes::encode;
use crate::plan::integrity::backups;
use crate::plan::recovery::readdressed::may_lack_replicas;
use crate::plan::volumes::usage_limits;
use crate::state::State;
use crate::wire::request::{
    HeartBeatRequest, QuotaHeartBeatInfo, QuotaLimitedInfo, TxInfo, UidSpaceInfo,
};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Within a round, heartbeats show a change of the records after this time.
pub const HEARTBEAT_KEPT_FOR: Duration = Duration::from_secs(1);

/// Data nodes with the same zone, decommissioned disks and backup timeout get the same heartbeat.
type Alike = (String, Vec<String>, bool);

/// The heartbeats of one round or request. Building one goes through all volumes, so nodes share them.
pub(crate) struct Heartbeats<'a> {
    master: &'a Master,
    state: Arc<State>,
    made_at: Mono,
    meta: Option<Arc<RawValue>>,
    data: Option<HeartBeatRequest>,
    backup_holders: Option<BTreeSet<String>>,
    encoded: BTreeMap<Alike, Arc<RawValue>>,
}

impl<'a> Heartbeats<'a> {
    pub fn new(master: &'a Master) -> Self {
        let (state, made_at) = (master.state(), master.env.now());
        Self {
            master,
            state,
            made_at,
            meta: None,
            data: None,
            backup_holders: None,
            encoded: BTreeMap::new(),
        }
    }

    /// The heartbeat of a node, also of one without a record.
    pub fn get(&mut self, kind: PartitionKind, addr: &str) -> Arc<RawValue> {
        let master = self.master;
        // A node that has changed its address must still get its decommissioned disks.
        let is_due = master.env.now().since(self.made_at) >= HEARTBEAT_KEPT_FOR
            || (kind == PartitionKind::Data && self.state.data_node_by_addr(addr).is_none());
        if is_due && master.state().applied != self.state.applied {
            *self = Self::new(master);
        }
        let state = &self.state;
        if kind == PartitionKind::Meta {
            return self.meta.get_or_insert_with(|| encode(&meta_heartbeat(master, state))).clone();
        }
        let common = self.data.get_or_insert_with(|| data_heartbeat(master, state));
        let Some(node) = state.data_node_by_addr(addr) else { return encode(common) };
        let holds =
            self.backup_holders.get_or_insert_with(|| backups::holders(state)).contains(addr)
                || may_have_set_aside(master, addr);
        let alike = (node.zone_name.clone(), node.decommissioned_disks.to_vec(), holds);
        self.encoded.entry(alike).or_insert_with(|| for_node(state, node, holds, common)).clone()
    }
}

/// A replica that a starting node has found on another path than the recorded one is a backup now.
pub(crate) fn may_have_set_aside(master: &Master, addr: &str) -> bool {
    let moment = master.moment();
    may_lack_replicas(&moment.view(&master.live().reports), PartitionKind::Data, addr)
}

/// The heartbeat with what concerns a node's disks and its zone.
fn for_node(
    state: &State,
    node: &DataNode,
    holds_backups: bool,
    common: &HeartBeatRequest,
) -> Arc<RawValue> {
    let mut request = common.clone();
    if holds_backups && !mutant!("nodes delete backups by themselves") {
        request.dp_backup_timeout = duration::to_text(backups::HELD_FOR.as_nanos() as i64);
    }
    request.decommission_disks = node.decommissioned_disks.clone();
    if let Some(zone) = state.zones.get(node.effective_zone_name()) {
        request.qos_iops_read_limit = zone.qos_iops_r_limit;
        request.qos_iops_write_limit = zone.qos_iops_w_limit;
        request.qos_flow_read_limit = zone.qos_flow_r_limit;
        request.qos_flow_write_limit = zone.qos_flow_w_limit;
        let limits = [
            ("diskReadIops", zone.qos_iops_r_limit),
            ("diskWriteIops", zone.qos_iops_w_limit),
            ("diskReadFlow", zone.qos_flow_r_limit),
            ("diskWriteFlow", zone.qos_flow_w_limit),
        ];
        let set = limits.into_iter().filter(|(_, limit)| *limit > 0);
        request.disk_qos_config =
            set.map(|(key, limit)| (key.to_owned(), limit.to_string())).collect();
    }
    encode(&request)
}

fn common_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    HeartBeatRequest {
        curr_time: master.env.wall().secs(),
        master_addr: master.own_addr(),
        raft_partition_can_using_different_port_enabled: different_ports(master, state),
        forbidden_vols: names(state, |v| v.forbidden),
        notify_forbid_write_op_of_proto_ver0: state.settings.forbid_write_op_of_proto_ver0,
        vols_forbid_write_op_of_proto_ver0: names(state, |v| v.forbid_write_op_of_proto_ver0),
        ..Default::default()
    }
}

/// The heartbeat fields that all data nodes get.
fn data_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    let sizes = state.volumes.values().map(|v| (&v.name, v.effective_dp_repair_block_size()));
    let unusual = sizes.filter(|(_, size)| *size != Volume::REPAIR_BLOCK_SIZE);
    let backup_timeout = match backups::are_all_held(state, master.env.wall().secs()) {
        true => backups::HELD_FOR,
        false => state.settings.effective_dp_backup_time_out(),
    };
    // A data node ignores an empty list, and would keep the last ban. No volume has an empty name.
    let mut forbidden_vols = names(state, |v| v.forbidden);
    if forbidden_vols.is_empty() && !mutant!("the last ban is lifted by an empty list") {
        forbidden_vols.push(String::new());
    }
    HeartBeatRequest {
        forbidden_vols,
        enable_disk_qos: state.settings.disk_qos_enable,
        vol_dp_repair_block_size: Some(unusual.map(|(name, size)| (name.clone(), size)).collect()),
        dp_backup_timeout: duration::to_text(backup_timeout.as_nanos() as i64),
        direct_read_vols: names(state, |v| v.direct_read),
        ignore_tiny_recover_vols: names(state, |v| v.ignore_tiny_recover),
        data_node_gogc: state.settings.data_node_gogc,
        ..common_heartbeat(master, state)
    }
}

/// The limits of users and directories in all volumes, and whether they are reached.
fn usage_limits(master: &Master, state: &State) -> (Vec<UidLimit>, Vec<Quota>) {
    let live = master.live();
    let limited = state.uid_spaces.keys().filter_map(|id| state.volumes.get(id));
    let users =
        limited.flat_map(|volume| usage_limits::users(state, &live.reports, volume)).collect();
    let with_quotas: BTreeSet<VolumeId> = state.quotas.keys().map(|(volume, _)| *volume).collect();
    let quotas = with_quotas
        .into_iter()
        .flat_map(|id| usage_limits::quotas(state, &live.reports, id))
        .collect();
    (users, quotas)
}

/// The heartbeat fields that all meta nodes get.
fn meta_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    let (users, quotas) = usage_limits(master, state);
    let enabled = |id| state.volumes.get(&id).is_some_and(|v| v.enable_quota);
    HeartBeatRequest {
        follower_read_vols: names(state, |v| v.follower_read),
        file_stats_enable: state.settings.file_stats_enable,
        file_stats_thresholds: state.settings.file_stats_thresholds.clone(),
        uid_limit_info: users.iter().map(uid_limit).collect(),
        quota_hb_infos: quotas
            .iter()
            .map(|quota| quota_limit(quota, enabled(quota.volume)))
            .collect(),
        tx_info: state
            .volumes
            .values()
            .map(|v| TxInfo {
                volume: v.name.clone(),
                mask: v.enable_transaction,
                op_limit_val: v.tx_op_limit,
            })
            .collect(),
        disable_audit_vols: names(state, |v| v.disable_audit_log),
        meta_node_gogc: state.settings.meta_node_gogc,
        ..common_heartbeat(master, state)
    }
}

/// Whether raft peers may use their own ports: recorded, or configured and known for all nodes.
pub fn different_ports(master: &Master, state: &State) -> bool {
    let are_known = |heartbeat: &str, replica: &str| !heartbeat.is_empty() && !replica.is_empty();
    let (mut data, mut meta) = (state.data_nodes.values(), state.meta_nodes.values());
    state.settings.raft_partition_already_use_different_port
        || (master.config.raft_partition_can_use_different_port
            && data.all(|node| are_known(&node.heartbeat_port, &node.replica_port))
            && meta.all(|node| are_known(&node.heartbeat_port, &node.replica_port)))
}

fn names(state: &State, test: impl Fn(&Volume) -> bool) -> List<String> {
    state.volumes.values().filter(|v| test(v)).map(|v| v.name.clone()).collect()
}

fn uid_limit(limit: &UidLimit) -> UidSpaceInfo {
    UidSpaceInfo {
        vol_name: limit.vol_name.clone(),
        uid: limit.uid,
        c_time: limit.create_time,
        enabled: limit.enabled,
        // Each replica reads this while it applies the log, so one that is told before its leader drops
        // acknowledged writes. Mounts enforce the limit.
        limited: limit.limited && mutant!("meta nodes enforce the limit of a user"),
        used_size: limit.used_size,
        limit_size: limit.limit_size,
        rsv: limit.reserved.clone(),
    }
}

fn quota_limit(quota: &Quota, enable: bool) -> QuotaHeartBeatInfo {
    let limited =
        QuotaLimitedInfo { limited_files: quota.limited.files, limited_bytes: quota.limited.bytes };
    QuotaHeartBeatInfo {
        vol_name: quota.vol_name.clone(),
        quota_id: quota.quota_id,
        limited_info: limited,
        enable,
    }
}

//! Makes the heartbeat response of a node.

use super::files::LIMITED_VOLUME;
use super::fleet::{Kind, Node, Part, State};
use crate::ids::PartitionId;
use crate::wire::report::{DataPartitionReport, DiskStat, MetaPartitionReport};
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The store mode of a meta partition that is held in memory.
const MEMORY_STORE: u8 = 1;

const GIB: u64 = 1 << 30;
/// Capacity of a data node, and of each of its two disks together.
const DATA_NODE_BYTES: u64 = 4_096 * GIB;
/// A node with more replicas has larger disks.
const REPLICAS_OF_A_NODE: u64 = 1_000;
pub(super) const DISKS: [&str; 2] = ["/disk1", "/disk2"];

/// What a node reports of a partition. There are many in each heartbeat, so it is serialized directly.
#[derive(Serialize)]
#[serde(untagged)]
enum Report {
    Data(DataPartitionReport),
    Meta(MetaPartitionReport),
    /// With the members that [`super::Fleet::report`] has set.
    Changed(Value),
}

/// The last report of a replica, with what it was made from. Most reports repeat the last one.
pub(super) struct Said {
    part: Part,
    leader: Option<u64>,
    cursor: Option<u64>,
    text: Box<RawValue>,
}

/// An object with one member more, unless it has that already.
#[derive(Clone, Debug)]
struct With<T> {
    members: Map<String, Value>,
    name: &'static str,
    value: T,
}

impl<T: Serialize> Serialize for With<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        self.members.iter().try_for_each(|(name, value)| map.serialize_entry(name, value))?;
        if !self.members.contains_key(self.name) {
            map.serialize_entry(self.name, &self.value)?;
        }
        map.end()
    }
}

/// The response of the node `addr` to a heartbeat, with the changes of [`super::Fleet::report`].
pub(super) fn heartbeat(state: &mut State, addr: &str) -> Option<Vec<u8>> {
    let mut before = std::mem::take(&mut state.node(addr)?.said);
    let node = state.nodes.iter().find(|node| node.view.addr == addr)?;
    let say = |(pid, part): (&u64, &Part)| {
        let (leader, cursor) =
            (state.leader(node.view.kind, *pid, &part.peers), state.files.cursor(*pid));
        let is_plain = node.over_part.is_empty()
            && open_file_bytes(state, node, *pid) == 0
            && part.vol != LIMITED_VOLUME;
        let holds = |said: &Said| (said.leader, said.cursor, &said.part) == (leader, cursor, part);
        let said = before.remove(pid).filter(|said| is_plain && holds(said)).unwrap_or_else(|| {
            let text = to_raw_value(&report(state, node, (pid, part))).expect("a report is JSON");
            Said { part: part.clone(), leader, cursor, text }
        });
        (*pid, said)
    };
    let said: BTreeMap<u64, Said> =
        node.view.parts.iter().filter(|(pid, _)| node.has_open(**pid)).map(say).collect();
    let (head, name) = match node.view.kind {
        Kind::Data => (data(state, node), "PartitionReports"),
        Kind::Meta => (meta(node), "MetaPartitionReports"),
    };
    let Value::Object(mut members) = head else { return None };
    members.extend(node.over.clone());
    let value: Vec<&RawValue> = said.values().map(|said| &*said.text).collect();
    let response = serde_json::to_vec(&With { members, name, value }).expect("an object is JSON");
    if node.over_part.is_empty() {
        state.node(addr)?.said = said;
    }
    Some(response)
}

/// Inodes that a node reports of a meta partition.
pub(super) fn inode_count(state: &State, addr: &str, pid: u64) -> u64 {
    let node = state.nodes.iter().find(|node| node.view.addr == addr);
    let report = node
        .and_then(|node| Some(json!(report(state, node, node.view.parts.get_key_value(&pid)?))));
    report.and_then(|report| report["InodeCnt"].as_u64()).unwrap_or_default()
}

fn report(state: &State, node: &Node, part: (&u64, &Part)) -> Report {
    let plain = match node.view.kind {
        Kind::Data => Report::Data(data_partition(state, node, part)),
        Kind::Meta => Report::Meta(meta_partition(state, node, part)),
    };
    let ordered: Vec<&Map<String, Value>> =
        [&0, part.0].iter().filter_map(|pid| node.over_part.get(pid)).collect();
    if ordered.is_empty() {
        return plain;
    }
    let mut changed = json!(plain);
    if let Value::Object(report) = &mut changed {
        ordered.into_iter().for_each(|members| report.extend(members.clone()));
    }
    Report::Changed(changed)
}

pub(super) fn leads(state: &State, node: &Node, pid: u64, part: &Part) -> bool {
    state.leader(node.view.kind, pid, &part.peers) == Some(node.view.id)
}

impl State {
    /// The bytes in a data partition, and whether it takes no more files.
    pub(super) fn usage(&self, pid: u64) -> (u64, bool) {
        let factor = self.weights.map_or(1, |(factor, last)| if pid <= last { factor } else { 0 });
        match self.varies {
            true => ((pid * 211 % 900 * factor) << 20, pid.is_multiple_of(11)),
            false => (GIB, false),
        }
    }

    /// A data node's capacity and the bytes in use.
    pub(super) fn space(&self, node: &Node) -> (u64, u64) {
        let size = if self.varies { 1 + node.view.id % 3 } else { 1 };
        let total = DATA_NODE_BYTES * (size + node.view.parts.len() as u64 / REPLICAS_OF_A_NODE);
        let used = node.view.parts.keys().map(|pid| self.usage(*pid).0).chain(node.occupied).sum();
        (node.capacity.unwrap_or(total).max(used), used)
    }

    pub(super) fn disks(&self, node: &Node) -> [DiskStat; 2] {
        let total = self.space(node).0 / 2;
        [0, 1].map(|n| {
            let path = node.mounts[n];
            let here =
                node.view.parts.iter().filter(|(_, it)| node.capacity.is_some() && it.disk == path);
            let used = here.map(|(pid, _)| self.usage(*pid).0).sum::<u64>() + node.occupied[n];
            DiskStat {
                status: 2,
                disk_path: path.to_owned(),
                total,
                used,
                available: total.saturating_sub(used),
                ..DiskStat::default()
            }
        })
    }

    /// As the node counts its free space, if it has a capacity.
    pub(super) fn disks_after_reservations(&self, node: &Node) -> [DiskStat; 2] {
        let mut disks = self.disks(node);
        let replicas = node.capacity.iter().flat_map(|_| &node.replicas);
        let reserving = replicas.filter(|(_, it)| it.is_new && it.reserves);
        for (pid, part) in reserving.filter_map(|(pid, _)| node.view.parts.get_key_value(pid)) {
            // The bytes of its partition count from its creation.
            for disk in disks.iter_mut().filter(|it| it.disk_path == part.disk) {
                disk.available =
                    disk.available.saturating_sub(part.total.saturating_sub(self.usage(*pid).0));
            }
        }
        disks
    }

    /// What a data replica reports: 0 recovering, 1 read-only, 2 writable.
    fn status(&self, pid: u64, part: &Part) -> u8 {
        match part.is_recovering {
            true => 0,
            false => 2 - u8::from(self.usage(pid).1),
        }
    }
}

fn data(state: &State, node: &Node) -> Value {
    let count = node.view.parts.len() as u64;
    let (total, used) = state.space(node);
    json!({
        "Total": total, "Used": used, "Available": total - used, "TotalPartitionSize": count * 120 * GIB,
        "RemainingCapacity": total - used, "CreatedPartitionCnt": count, "MaxCapacity": total, "StartTime": node.started,
        "ZoneName": node.view.zone, "Status": 1, "Result": "",
        "AllDisks": node.mounts, "DiskStats": state.disks_after_reservations(node), "BadDisks": node.bad_disks.iter().map(|bad| &bad["DiskPath"]).collect::<Vec<_>>(),
        "BadDiskStats": node.bad_disks, "LostDisks": null, "cpuUtil": 1.0, "ioUtil": {"/disk1": 0.0, "/disk2": 0.0},
        "BackupDataPartitions": node.backups(), "DiskOpLog": null, "DpOpLog": null, "ReceivedForbidWriteOpOfProtoVer0": false,
    })
}

pub(super) fn data_partition(
    state: &State,
    node: &Node,
    (pid, part): (&u64, &Part),
) -> DataPartitionReport {
    DataPartitionReport {
        vol_name: part.vol.clone(),
        partition_id: PartitionId(*pid),
        partition_status: state.status(*pid, part).into(),
        total: part.total,
        used: state.usage(*pid).0 + open_file_bytes(state, node, *pid),
        disk_path: part.disk.clone(),
        is_leader: leads(state, node, *pid, part),
        extent_count: 64,
        need_compare: true,
        decommission_repair_progress: if part.is_stopped { 0.0 } else { 1.0 },
        local_peers: part.peers.clone().into(),
        is_repairing: part.is_repairing,
        ..Default::default()
    }
}

/// Only an open file makes the reported sizes of replicas differ.
fn open_file_bytes(state: &State, node: &Node, pid: u64) -> u64 {
    let open = state.groups.get(&pid).and_then(|it| it.bypassed.keys().next());
    open.and_then(|(id, _)| node.replicas.get(&pid)?.extents.get(id)).map_or(0, |it| it.size)
}

/// The memory of a meta node, and what it uses of it.
pub(super) fn memory(node: &Node) -> (u64, u64) {
    let replicas = node.view.parts.len() as u64 * node.meta_replica_bytes;
    (64 * GIB, GIB + (replicas + node.occupied.iter().sum::<u64>()).min(63 * GIB))
}

fn meta(node: &Node) -> Value {
    let (total, used) = memory(node);
    json!({
        "ZoneName": node.view.zone, "Total": total, "Used": used, "NodeMemTotal": 64 * GIB, "NodeMemUsed": 2 * GIB, "Status": 1,
        "Result": "", "cpuUtil": 1.5, "ReceivedForbidWriteOpOfProtoVer0": false,
    })
}

fn meta_partition(state: &State, node: &Node, (pid, part): (&u64, &Part)) -> MetaPartitionReport {
    let (uid_info, quota_report_infos) = state.files.usage(&part.vol);
    let cursor = state.files.cursor(*pid);
    MetaPartitionReport {
        partition_id: PartitionId(*pid),
        start: part.start,
        end: part.end,
        // Unavailable without a leader, read-only when no inode number is left.
        status: match state.leader(Kind::Meta, *pid, &part.peers) {
            None if state.repairs => -1,
            _ if node.is_old() && part.peers.iter().all(|it| it.id.0 != node.view.id) => -1,
            _ if cursor >= Some(part.end) => 1,
            _ => 2,
        },
        size: if part.vol == super::EMPTY_VOLUME { 0 } else { 100 },
        max_inode_id: cursor.unwrap_or(part.start.max(1)),
        is_leader: leads(state, node, *pid, part),
        vol_name: part.vol.clone(),
        inode_cnt: 1 + part.names,
        dentry_cnt: part.names,
        uid_info,
        quota_report_infos,
        local_peers: if node.is_old() { Vec::new() } else { part.peers.clone() }.into(),
        store_mode: node.upgraded.as_ref().map(|_| MEMORY_STORE),
        ..Default::default()
    }
}

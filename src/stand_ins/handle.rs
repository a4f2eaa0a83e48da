//! What an admin operation does to a node's partitions, by opcode.

use super::fleet::{Breach, Kind, Part, State};
use super::replica::{Entry, RECONNECTS_AFTER, SECOND};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::release::Release;
use crate::wire::result_code::ResultCode;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};

const GIB: u64 = 1 << 30;
/// An older heartbeat was overtaken by several others.
const HELD_BACK_SECS: i64 = 20;

/// The result of a request on a node.
pub(super) struct Outcome {
    pub code: ResultCode,
    pub data: Bytes,
    /// The task is answered by HTTP with this response too.
    pub post: Option<Post>,
}

/// How often a packet has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    /// A master sent it.
    First,
    /// A master sent it a while ago.
    Late,
    /// A master sent it, and the node's report gets lost ([`super::Mishap::LoseReport`]).
    Unheard,
    /// The world repeats it ([`super::Mishap::Twice`]).
    Again,
}

/// The response that is posted.
pub(super) enum Post {
    /// The state at the time of posting.
    Heartbeat,
    Response(Value),
}

fn ok(data: impl Into<Bytes>) -> Outcome {
    Outcome { code: ResultCode::OK, data: data.into(), post: None }
}

fn refuse(text: String) -> Outcome {
    Outcome { code: ResultCode::ERR, data: text.into(), post: None }
}

fn answer(done: Result<(), String>) -> Outcome {
    done.map_or_else(refuse, |()| ok(""))
}

fn post(post: Post) -> Outcome {
    Outcome { post: Some(post), ..ok("") }
}

fn peer(value: &Value) -> Option<Peer> {
    Peer::deserialize(value).ok()
}

fn peers(value: &Value) -> Vec<Peer> {
    value.as_array().into_iter().flatten().filter_map(peer).collect()
}

/// Executes an operation on the node `addr`. `header_pid` is the packet header's partition.
pub(super) fn handle(
    state: &mut State,
    addr: &str,
    opcode: Opcode,
    header_pid: u64,
    delivery: Delivery,
    request: &Value,
) -> Outcome {
    let Some(node) = state.node(addr) else { return refuse(format!("no node {addr}")) };
    let (kind, own_id, is_loading) = (node.view.kind, node.view.id, node.is_loading);
    if let Some(what) =
        node.upgraded.as_ref().and_then(|_| super::v3_6::check_task(opcode, request).err())
    {
        state.breaches.push(super::Breach { node: addr.to_owned(), what: what.clone() });
        return refuse(what);
    }
    let number = |key: &str| request[key].as_u64();
    let text = |key: &str| request[key].as_str().unwrap_or_default().to_owned();
    // Requests write the key in either case, which Go ignores.
    let Some(pid) = number("PartitionId")
        .or(number("PartitionID"))
        .or(Some(header_pid))
        .filter(|pid| *pid > 0 || !needs_pid(opcode))
    else {
        return refuse("the request specifies no partition".into());
    };
    let holds =
        |state: &mut State| state.node(addr).is_some_and(|node| node.view.parts.contains_key(&pid));
    let repairing = request["RepairingStatus"] == true;
    match opcode {
        Opcode::DATA_NODE_HEARTBEAT if is_loading => refuse("the data node has not started".into()),
        Opcode::DATA_NODE_HEARTBEAT | Opcode::META_NODE_HEARTBEAT => {
            state.pass_time(addr);
            // No master can help a heartbeat that the network has held back.
            let is_old = request["CurrTime"]
                .as_i64()
                .is_some_and(|sent| state.now / SECOND - sent > HELD_BACK_SECS);
            if kind == Kind::Meta && !state.is_late && !is_old {
                state.files.obey(addr, request);
            }
            let mut users = request["UidLimitInfo"].as_array().into_iter().flatten();
            if users.any(|it| it["Enabled"] == true && it["Limited"] == true) {
                let what = "drops the log entries of a limited user that its leader has applied";
                state.breaches.push(Breach { node: addr.to_owned(), what: what.to_owned() });
            }
            // A data node takes an empty list for no change.
            let forbidden: Vec<String> =
                Vec::deserialize(&request["ForbiddenVols"]).unwrap_or_default();
            if let Some(node) = state.node(addr).filter(|_| !forbidden.is_empty()) {
                node.forbidden = forbidden;
            }
            post(Post::Heartbeat)
        }
        Opcode::CREATE_DATA_PARTITION => {
            let part = Part {
                vol: text("VolumeId"),
                peers: peers(&request["Members"]),
                total: number("PartitionSize").unwrap_or_default(),
                hosts: Vec::deserialize(&request["Hosts"]).unwrap_or_default(),
                repl: request["ReplicaNum"].as_i64().unwrap_or_default(),
                ..Part::default()
            };
            let mut avoided = Vec::deserialize(&request["DecommissionedDisks"]).unwrap_or_default();
            // A node puts no partition on a disk that it has lost.
            avoided.extend(state.known_lost_disk(addr));
            let is_new = number("CreateType") == Some(1);
            state.create_data(addr, pid, part, is_new, &avoided).map_or_else(refuse, ok)
        }
        Opcode::CREATE_META_PARTITION => {
            let part = Part {
                vol: text("VolName"),
                peers: peers(&request["Members"]),
                start: number("Start").unwrap_or_default(),
                end: number("End").unwrap_or_default(),
                ..Part::default()
            };
            state.create_meta(addr, pid, part, delivery == Delivery::Again);
            ok("")
        }
        Opcode::DELETE_DATA_PARTITION | Opcode::DELETE_META_PARTITION => {
            let disk = state.node(addr).and_then(|it| Some(it.view.parts.get(&pid)?.disk.clone()));
            state.note_undeleted(addr, pid);
            state.delete_replica(addr, pid, disk.filter(|_| request["Force"] == true));
            ok("")
        }
        Opcode::RECOVER_BACKUP_DATA_REPLICA => {
            answer(state.restore_backup(addr, pid, &text("Disk")))
        }
        Opcode::DELETE_BACKUP_DIRECTORIES => {
            if let Some(node) = state.node(addr) {
                node.delete_backups(|disk| disk == text("DiskPath"));
            }
            ok("")
        }
        Opcode::UPDATE_META_PARTITION => {
            let end = number("End").unwrap_or_default();
            let held = state.node(addr).and_then(|node| node.view.parts.get(&pid));
            let group = held.map(|part| part.peers.clone());
            // The refusal is not reported.
            if let Some(group) = group.filter(|_| state.files.cursor(pid) <= Some(end)) {
                state.each(kind, pid, &group, |part| part.end = end);
            }
            let response = json!({"PartitionID": pid, "VolName": text("VolName"), "End": end, "Status": 1, "Result": ""});
            post(Post::Response(response))
        }
        Opcode::ADD_META_PARTITION_RAFT_MEMBER | Opcode::REMOVE_META_PARTITION_RAFT_MEMBER
            if !holds(state) =>
        {
            refuse(format!("unknown meta partition: {pid}"))
        }
        Opcode::FREEZE_EMPTY_META_PARTITION | Opcode::BACKUP_EMPTY_META_PARTITION => {
            let backs_up = opcode == Opcode::BACKUP_EMPTY_META_PARTITION;
            if !holds(state) {
                return if backs_up {
                    ok("")
                } else {
                    refuse(format!("unknown meta partition: {pid}"))
                };
            }
            let wanted = backs_up || request["Freeze"].as_bool().unwrap_or_default();
            let inodes = super::report::inode_count(state, addr, pid);
            if wanted && inodes > 0 {
                return refuse(format!("inodeCount({inodes}) or dentryCount(0) is not zero"));
            }
            if backs_up {
                state.delete_replica(addr, pid, None);
            }
            ok("")
        }
        Opcode::ADD_DATA_PARTITION_RAFT_MEMBER | Opcode::ADD_META_PARTITION_RAFT_MEMBER => {
            match peer(&request["AddPeer"]) {
                Some(add) => answer(state.add_member(addr, pid, &add, repairing)),
                None => refuse("no peer to add".into()),
            }
        }
        Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER | Opcode::REMOVE_META_PARTITION_RAFT_MEMBER => {
            let is_automatic = request["AutoRemove"] == true;
            let is_strict =
                kind == Kind::Meta && state.node(addr).is_some_and(|it| it.upgraded.is_some());
            let by_force = request["Force"] == true && (kind == Kind::Data || is_strict);
            match peer(&request["RemovePeer"]) {
                Some(remove)
                    if is_strict
                        && !by_force
                        && !is_automatic
                        && !state.knows(addr, pid, &remove) =>
                {
                    refuse(format!("remove peer {} not exist in leader view", remove.id))
                }
                Some(remove)
                    if !by_force
                        && is_automatic
                        && kind == Kind::Data
                        && !state.knows(addr, pid, &remove) =>
                {
                    answer(
                        state.commit(addr, pid, Entry::Marker(repairing)).ok_or("no leader".into()),
                    )
                }
                Some(remove) => {
                    answer(state.remove_member(addr, pid, &remove, by_force, repairing))
                }
                None => refuse("no peer to remove".into()),
            }
        }
        Opcode::DATA_PARTITION_TRY_TO_LEADER if state.has_crashed(addr, header_pid) => {
            refuse("raft is already shutdown.".into())
        }
        Opcode::DATA_PARTITION_TRY_TO_LEADER | Opcode::META_PARTITION_TRY_TO_LEADER => {
            state.try_to_lead(addr, header_pid);
            ok("")
        }
        Opcode::NOTIFY_REPLICAS_TO_REPAIR
        | Opcode::STOP_DATA_PARTITION_REPAIR
        | Opcode::RECOVER_DATA_REPLICA_META
        | Opcode::SET_REPAIRING_STATUS
            if is_loading || !holds(state) =>
        {
            refuse(format!("partition {pid} not exist"))
        }
        Opcode::STOP_DATA_PARTITION_REPAIR => {
            if let Some((replica, _)) = state.replica(addr, pid).filter(|(it, _)| it.is_new) {
                replica.is_paused = request["Stop"] == true;
            }
            ok("")
        }
        Opcode::RECOVER_DATA_REPLICA_META => {
            // No master can avoid a disk that fails while the request is on its way.
            let failed = state.replica(addr, pid).and_then(|(it, _)| it.fails_since);
            if failed.is_some_and(|at| state.now > at + SECOND / 10) {
                let what = format!("panics in the reload of partition {pid} on a failed disk");
                state.breaches.push(Breach { node: addr.to_owned(), what });
            }
            // Members change for the whole group at once, so the log has nothing to add to a list
            // that came late.
            let told = peers(&request["Peers"]);
            let has_log = told.len() > 1 && !state.has_crashed(addr, pid);
            let members =
                state.members(kind, pid, own_id, &told).filter(|_| has_log).unwrap_or(told);
            let now = state.now;
            if let Some((replica, part)) = state.replica(addr, pid) {
                // A group of two commits nothing before that.
                let is_needed = members.len() <= 2;
                replica.reconnects_at = if is_needed { 0 } else { now + RECONNECTS_AFTER };
                part.hosts = Vec::deserialize(&request["Hosts"]).unwrap_or_default();
                part.peers = members;
            }
            state.reload(addr, pid);
            ok("")
        }
        Opcode::SET_REPAIRING_STATUS if state.is_old(addr) => refuse("unknown opcode".into()),
        Opcode::SET_REPAIRING_STATUS if !state.leads(addr, pid) => {
            refuse("raft is not the leader".into())
        }
        Opcode::SET_REPAIRING_STATUS => {
            answer(state.commit(addr, pid, Entry::Repairing(repairing)).ok_or("no leader".into()))
        }
        Opcode::LOAD_DATA_PARTITION => {
            let vol = state
                .node(addr)
                .and_then(|node| node.view.parts.get(&pid))
                .map(|part| part.vol.clone())
                .unwrap_or_default();
            let response = json!({
                "PartitionId": pid, "Used": GIB, "PartitionSnapshot": [], "Status": 1, "PartitionStatus": 2, "Result": "", "VolName": vol,
            });
            post(Post::Response(response))
        }
        Opcode::RECOVER_BAD_DISK => {
            state.recover_disk(addr, &text("DiskPath"));
            ok("")
        }
        Opcode::VERSION_OPERATION => {
            let said = json!({
                "VolumeID": text("VolumeID"), "Addr": addr, "Op": request["Op"], "VerSeq": request["VerSeq"], "Status": 1, "Result": "",
            });
            post(Post::Response(said))
        }
        Opcode::LOAD_META_PARTITION if !holds(state) => {
            refuse(format!("unknown meta partition: {pid}"))
        }
        Opcode::LOAD_META_PARTITION => ok(state.load_meta(addr, pid).to_string()),
        Opcode::META_GET_UNIQ_ID => answer(state.commit_nothing(addr, pid)),
        Opcode::LIST_MULTIPARTS => match state.meta_leader(pid).map(|it| it.uploads) {
            Some(0) => ok(r#"{"mps":null}"#),
            Some(_) => ok(r#"{"mps":[{}]}"#),
            None => refuse("no leader".into()),
        },
        Opcode::META_BATCH_INODE_GET => ok(state.inodes(request).to_string()),
        Opcode::META_EXTENTS_LIST => ok(json!(state.extent_keys(&text("vol"))).to_string()),
        // Every volume is an empty directory.
        Opcode::META_READ_DIR_LIMIT => ok(r#"{"children":null}"#),
        Opcode::META_BATCH_SET_INODE_QUOTA | Opcode::META_BATCH_DELETE_INODE_QUOTA => {
            ok(r#"{"inores":{}}"#)
        }
        Opcode::IS_RAFT_STATUS_OK
            if state.node(addr).is_some_and(|it| it.release < Release::V3_5_1) =>
        {
            refuse("unknown opcode".into())
        }
        Opcode::IS_RAFT_STATUS_OK => ok(json!({"PartitionID": pid, "Ready": true}).to_string()),
        _ => ok(""),
    }
}

/// Operations that need a partition.
fn needs_pid(opcode: Opcode) -> bool {
    matches!(
        opcode,
        Opcode::CREATE_DATA_PARTITION
            | Opcode::DELETE_DATA_PARTITION
            | Opcode::CREATE_META_PARTITION
            | Opcode::DELETE_META_PARTITION
            | Opcode::UPDATE_META_PARTITION
            | Opcode::ADD_DATA_PARTITION_RAFT_MEMBER
            | Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER
            | Opcode::ADD_META_PARTITION_RAFT_MEMBER
            | Opcode::REMOVE_META_PARTITION_RAFT_MEMBER
            | Opcode::FREEZE_EMPTY_META_PARTITION
            | Opcode::BACKUP_EMPTY_META_PARTITION
    )
}

/// The HTTP path on which a kind of node answers.
pub fn response_path(kind: Kind) -> &'static str {
    match kind {
        Kind::Data => "/dataNode/response",
        Kind::Meta => "/metaNode/response",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stand_ins::{Fleet, FleetOptions, Shape};

    #[test]
    fn a_new_member_of_a_raft_group_learns_the_others_from_the_log() {
        let fleet = Fleet::new(
            Vec::new(),
            &Shape { data: 3, meta: 0, zones: 1, hdd: 0, net: 7 },
            FleetOptions::default(),
        );
        let addrs = fleet.addrs();
        let mut state = fleet.lock();
        let peer = |id: usize| json!({"id": id, "addr": addrs[id - 1]});
        for id in 1..=3 {
            let view = &mut state.node(&addrs[id - 1]).expect("a node").view;
            (view.id, view.up) = (id as u64, true);
        }
        let mut ask = |id: usize, opcode, request: Value| {
            let outcome = handle(&mut state, &addrs[id - 1], opcode, 0, Delivery::First, &request);
            assert_eq!(outcome.code, ResultCode::OK);
        };
        ask(1, Opcode::CREATE_DATA_PARTITION, json!({"PartitionId": 9, "Members": [peer(1)]}));
        for (new, members) in [(2, [peer(1), peer(2)]), (3, [peer(1), peer(3)])] {
            ask(
                1,
                Opcode::ADD_DATA_PARTITION_RAFT_MEMBER,
                json!({"PartitionId": 9, "AddPeer": peer(new)}),
            );
            // The last task was written by a master that does not know of the second member.
            ask(new, Opcode::CREATE_DATA_PARTITION, json!({"PartitionId": 9, "Members": members}));
        }
        let members: Vec<u64> = state.node(&addrs[2]).expect("a node").view.parts[&9]
            .peers
            .iter()
            .map(|peer| peer.id.0)
            .collect();
        assert_eq!(members, [1, 2, 3]);
    }
}

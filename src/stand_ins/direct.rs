//! The nodes without sockets and JSON, for the simulation of moves: requests and reports are values.
//! Replicas and raft groups follow the same rules as with packets.

use super::fleet::{Fleet, Kind, Mishap, Node, Part, State};
use super::replica::Entry;
use super::report::{DISKS, data_partition, heartbeat, leads, memory};
use crate::go::json;
use crate::ids::PartitionId;
use crate::wire::peer::Peer;
use crate::wire::report::{
    DataNodeHeartbeatResponse, DataPartitionReport, MetaNodeHeartbeatResponse, MetaPartitionReport,
};

/// A request about one partition.
#[derive(Clone, Debug)]
pub enum Call {
    AddMember(Peer),
    RemoveMember {
        peer: Peer,
        force: bool,
    },
    /// `is_new`: the partition exists already, and this replica is empty.
    Create {
        part: Part,
        is_new: bool,
    },
    Delete,
    Lead,
    /// Fails if the node has no replica.
    Find,
    /// Stands for all requests of a copy: the replica becomes what that of `from` is, and starts raft.
    Copy {
        from: String,
    },
    /// Commits an entry through the raft group.
    Marker,
}

/// A node's response to a heartbeat.
pub enum Heartbeat {
    Data(Box<DataNodeHeartbeatResponse>),
    Meta(Box<MetaNodeHeartbeatResponse>),
}

impl Fleet {
    /// The node's process starts with this id at `now`, unix nanoseconds.
    pub fn switch_on(&self, addr: &str, id: u64, now: i64) {
        let mut state = self.lock();
        state.now = now;
        let Some(node) = state.node(addr) else { return };
        (node.view.up, node.view.id, node.started) = (true, id, now / 1_000_000_000);
        let open = Vec::from_iter(node.replicas.keys().copied());
        open.into_iter().for_each(|pid| state.reload(addr, pid));
    }

    /// Whether the node runs, and its network works.
    pub fn is_reachable(&self, addr: &str) -> bool {
        self.lock().node(addr).is_some_and(|node| node.is_reachable())
    }

    /// Whether a data replica runs raft, and its leader reaches it.
    pub fn follows(&self, addr: &str, pid: u64) -> bool {
        self.lock().follows(addr, pid)
    }

    /// Takes the fault that is planned for this operation, if any.
    pub fn take_mishap(&self, addr: &str, opcode: u8, pid: u64) -> Option<Mishap> {
        self.lock().next_mishap(addr, opcode, pid)
    }

    /// Executes a request at `now`. Returns the disk of a new data replica. `is_late`: it was delayed.
    ///
    /// # Errors
    /// The node refuses it.
    pub fn call(
        &self,
        addr: &str,
        pid: u64,
        call: &Call,
        (now, is_late): (i64, bool),
    ) -> Result<String, String> {
        let kind = self.lock().node(addr).ok_or("no such node")?.view.kind;
        if matches!(call, Call::Delete) {
            self.announce_deletion(addr, kind, pid, true);
        }
        let mut state = self.lock();
        (state.now, state.is_late) = (now, is_late);
        let holds = state.node(addr).is_some_and(|node| node.view.parts.contains_key(&pid));
        match call {
            Call::Create { part, is_new } if kind == Kind::Data => {
                let others =
                    DISKS.into_iter().filter(|it| !part.disk.is_empty() && *it != part.disk);
                let avoided: Vec<String> = others.map(str::to_owned).collect();
                return state.create_data(addr, pid, part.clone(), *is_new, &avoided);
            }
            Call::Create { part, .. } => state.create_meta(addr, pid, part.clone(), false),
            Call::Delete => state.delete_replica(addr, pid, None),
            Call::RemoveMember { peer, force } if holds || kind == Kind::Data => {
                state.remove_member(addr, pid, peer, *force, false)?
            }
            Call::AddMember(peer) if holds => state.add_member(addr, pid, peer, true)?,
            Call::Lead if holds => state.try_to_lead(addr, pid),
            Call::Find if holds => {}
            Call::Copy { from } if holds => {
                state.copy_at_once(from, addr, pid).ok_or("no source")?
            }
            Call::Marker if holds => {
                state.commit(addr, pid, Entry::Members(true)).ok_or("no leader")?
            }
            _ => return Err(format!("partition {pid} not exist")),
        }
        Ok(String::new())
    }

    /// The node's response to a heartbeat at `now`.
    pub fn heartbeat(&self, addr: &str, now: i64) -> Option<Heartbeat> {
        let mut state = self.lock();
        state.now = now;
        state.pass_time(addr);
        let node = state.nodes.iter().find(|node| node.view.addr == addr)?;
        if !node.over.is_empty() || !node.over_part.is_empty() {
            // False members are JSON.
            let kind = node.view.kind;
            let text = String::from_utf8(heartbeat(&mut state, addr)?).ok()?;
            return Some(match kind {
                Kind::Data => Heartbeat::Data(json::from_str(&text).ok()?),
                Kind::Meta => Heartbeat::Meta(json::from_str(&text).ok()?),
            });
        }
        Some(match node.view.kind {
            Kind::Data => Heartbeat::Data(Box::new(of_data_node(&state, node))),
            Kind::Meta => Heartbeat::Meta(Box::new(of_meta_node(&state, node))),
        })
    }
}

fn of_data_node(state: &State, node: &Node) -> DataNodeHeartbeatResponse {
    let (total, used) = state.space(node);
    let replica = |(pid, part): (&u64, &Part)| DataPartitionReport {
        extent_count: 0,
        need_compare: false,
        is_repairing: false,
        ..data_partition(state, node, (pid, part))
    };
    DataNodeHeartbeatResponse {
        total,
        used,
        available: total - used,
        created_partition_cnt: node.view.parts.len() as u32,
        start_time: node.started,
        zone_name: node.view.zone.clone(),
        partition_reports: node.view.parts.iter().map(replica).collect(),
        status: 1,
        all_disks: DISKS.into_iter().map(str::to_owned).collect(),
        disk_stats: state.disks(node).into_iter().collect(),
        ..Default::default()
    }
}

fn of_meta_node(state: &State, node: &Node) -> MetaNodeHeartbeatResponse {
    let replica = |(pid, part): (&u64, &Part)| MetaPartitionReport {
        partition_id: PartitionId(*pid),
        start: part.start,
        end: part.end,
        status: state.leader(Kind::Meta, *pid, &part.peers).map_or(-1, |_| 2),
        max_inode_id: part.start.max(1),
        is_leader: leads(state, node, *pid, part),
        vol_name: part.vol.clone(),
        local_peers: part.peers.clone().into(),
        ..Default::default()
    };
    MetaNodeHeartbeatResponse {
        zone_name: node.view.zone.clone(),
        total: memory(node).0,
        used: memory(node).1,
        meta_partition_reports: node.view.parts.iter().map(replica).collect(),
        status: 1,
        ..Default::default()
    }
}

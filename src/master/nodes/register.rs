//! Registers data nodes and meta nodes.
//!
//! A registration is one transaction. In v3.5.3 a failure may leave an id, zone or node set behind.

use crate::ids::{NodeId, NodeSetId};
use crate::master::Master;
use crate::master::adoption::survey::raise_ids;
use crate::master::group::standby::Heard;
use crate::master::nodes::admission::admit;
use crate::master::nodes::heartbeat::send_heartbeat_now;
use crate::master::settings::zone_or_new;
use crate::model::cubefs::nodes::DEFAULT_RACK;
use crate::model::cubefs::topology::zone_or_default;
use crate::model::{Counter, DataNode, InPool, MediaType, MetaNode, NodeSet, PartitionKind, Zone};
use crate::mutants::mutant;
use crate::plan::cluster::names::twin_zone;
use crate::plan::cluster::records::was_restored;
use crate::plan::cluster::reports::Start;
use crate::plan::placement::node_set::{set_with_most_room, sets_to_make};
use crate::plan::placement::racks::{self, Rack, RackLevel};
use crate::plan::recovery::adoption::may_take_id;
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;
use std::sync::Arc;

/// What a node says of itself when it registers.
#[derive(Clone, Debug, Default)]
pub struct Registration {
    /// `ip:port` of the node's administration port.
    pub addr: String,
    pub heartbeat_port: String,
    pub replica_port: String,
    /// Empty: `default`.
    pub zone: String,
    /// 0: any node set of the zone with room.
    pub node_set: u64,
    /// Unspecified: the cluster's legacy type. Meta nodes have none.
    pub media_type: MediaType,
    /// Empty: the stored one stays.
    pub rack: String,
}

impl Registration {
    fn has_ports(&self) -> bool {
        !self.heartbeat_port.is_empty() && !self.replica_port.is_empty()
    }

    /// Gives a known node the ports that it lacks, and its new rack. False: there is no change.
    fn update(&self, heartbeat: &mut String, replica: &mut String, rack: &mut String) -> bool {
        let gains_ports = self.has_ports() && (heartbeat.is_empty() || replica.is_empty());
        if gains_ports {
            heartbeat.clone_from(&self.heartbeat_port);
            replica.clone_from(&self.replica_port);
        }
        let changes_rack = !self.rack.is_empty() && self.rack != *rack;
        if changes_rack {
            rack.clone_from(&self.rack);
        }
        gains_ports || changes_rack
    }
}

/// After a restore the node may have replicas, so it is not refused.
fn check_zone(state: &State, zone: &str) -> Result<(), ApiError> {
    twin_zone(state, zone).filter(|_| !was_restored(state)).map_or(Ok(()), |twin| {
        let why = format!("zone {zone:?} differs only in case from zone {twin:?}");
        Err(ApiError::internal(why).more("correct zoneName in the node's configuration"))
    })
}

/// Registers a data node and returns its id. A known address keeps its id.
///
/// # Errors
/// The texts of v3.5.3 for a changed zone, media type or node set, a missing media type or
/// port, an unknown node set.
pub async fn register_data_node(master: &Master, mut r: Registration) -> Result<NodeId, ApiError> {
    r.zone = zone_or_default(&r.zone).to_owned();
    master.standby.hear(Heard::Registration);
    let former = admit(master, PartitionKind::Data, &r.addr)?;
    let id = master
        .commit("register data node", |state, txn| {
            let legacy = state.settings.legacy_data_media_type;
            let media = r.media_type.or_legacy(legacy);
            if !media.is_valid() {
                return Err(ApiError::internal(format!(
                    "invalid mediaType({}) in req when adding datanode({}), and cluster LegacyDataMediaType not set",
                    r.media_type.0, r.addr
                ))
                .more("mediaType in the data node's configuration must be 1 (SSD) or 2 (HDD). A node older than v3.5.0 has no such key: set legacyDataMediaType on every master, then request /admin/setNodeInfo?dataMediaType=N"));
            }
            if let Some(node) = txn.data_node_by_addr(&r.addr) {
                let mut node = (*node).clone();
                if r.node_set > 0 && r.node_set != node.node_set_id.0 {
                    let why = format!("the node is in node set {}: move it with /admin/updateNodeSetId", node.node_set_id);
                    return Err(ApiError::internal(format!("addr already in nodeset [{}]", r.addr)).more(why));
                }
                if r.zone != node.zone_name {
                    return Err(ApiError::internal(format!("zoneName not equalt old, new {}, old {}", r.zone, node.zone_name)));
                }
                let known = node.pool(legacy).media();
                if media != known {
                    return Err(ApiError::internal(format!("mediaType not equalt old, new {}, old {}", media.0, known.0)));
                }
                if r.update(&mut node.heartbeat_port, &mut node.replica_port, &mut node.rack) {
                    txn.put(node.clone());
                }
                return Ok(renumber(txn, PartitionKind::Data, &r.addr, former.unwrap_or(node.id)));
            }
            ports_needed(master, &r, "datanode")?;
            check_zone(state, &r.zone)?;
            welcome(master, state, txn, &r.addr);
            let of_zone = claim_zone(txn, &r.zone, media, legacy);
            if of_zone != media {
                let text = format!("zone mediaType not equalt old, new {}, old {}", media.0, of_zone.0);
                let why = format!("the data nodes in zone {} have {} disks: assign this node to another zone", r.zone, of_zone.text());
                return Err(ApiError::internal(text).more(why));
            }
            let set = join_set(master, state, txn, PartitionKind::Data, (&r.zone, &r.rack), r.node_set)?;
            let id = former.unwrap_or_else(|| NodeId(txn.alloc(Counter::Common)));
            let (heartbeat_port, replica_port) = (r.heartbeat_port.clone(), r.replica_port.clone());
            txn.put(DataNode { heartbeat_port, replica_port, rack: r.rack.clone(), ..DataNode::new(id, &r.addr, &r.zone, set, media) });
            Ok(id)
        })
        .await?;
    started(master, PartitionKind::Data, &r.addr, id).await?;
    Ok(id)
}

/// Registers a meta node and returns its id. A known address keeps its id.
///
/// # Errors
/// As [`register_data_node`], without media types; the zone of a known node is not
/// compared.
pub async fn register_meta_node(master: &Master, mut r: Registration) -> Result<NodeId, ApiError> {
    r.zone = zone_or_default(&r.zone).to_owned();
    master.standby.hear(Heard::Registration);
    let former = admit(master, PartitionKind::Meta, &r.addr)?;
    let id = master
        .commit("register meta node", |state, txn| {
            if let Some(node) =
                txn.meta_node_by_addr(&r.addr).filter(|_| !mutant!("known node gets a new id"))
            {
                let mut node = (*node).clone();
                // v3.5.3 compares the node set asked for with the node's own id here; clients
                // rely on the refusal.
                if r.node_set > 0 && r.node_set != node.id.0 {
                    let why = format!(
                        "the node is already registered in node set {}: omit id",
                        node.node_set_id
                    );
                    return Err(ApiError::internal(format!(
                        "addr already in nodeset [{}]",
                        r.addr
                    ))
                    .more(why));
                }
                if r.update(&mut node.heartbeat_port, &mut node.replica_port, &mut node.rack) {
                    txn.put(node.clone());
                }
                return Ok(renumber(txn, PartitionKind::Meta, &r.addr, former.unwrap_or(node.id)));
            }
            ports_needed(master, &r, "metanode")?;
            check_zone(state, &r.zone)?;
            welcome(master, state, txn, &r.addr);
            let set =
                join_set(master, state, txn, PartitionKind::Meta, (&r.zone, &r.rack), r.node_set)?;
            let id = former.unwrap_or_else(|| NodeId(txn.alloc(Counter::Common)));
            let (heartbeat_port, replica_port) = (r.heartbeat_port.clone(), r.replica_port.clone());
            txn.put(MetaNode {
                heartbeat_port,
                replica_port,
                rack: r.rack.clone(),
                ..MetaNode::new(id, &r.addr, &r.zone, set)
            });
            Ok(id)
        })
        .await?;
    started(master, PartitionKind::Meta, &r.addr, id).await?;
    Ok(id)
}

/// Prepares the record of a new node. Its admission is used up.
fn welcome(master: &Master, state: &State, txn: &mut Txn<'_>, addr: &str) {
    raise_ids(master, state, txn);
    state.admissions.get(addr).into_iter().for_each(|admission| txn.remove(&**admission));
}

/// The media type of a zone that a data node enters. A zone without one takes the node's `media`.
fn claim_zone(txn: &mut Txn<'_>, name: &str, media: MediaType, legacy: MediaType) -> MediaType {
    let zone = zone_or_new(txn, name);
    let present = zone.effective_media_type(legacy);
    if present.is_valid() {
        return present;
    }
    txn.put(Zone { data_media_type: media, ..zone });
    media
}

/// Gives the record of a node this id, and returns it.
fn renumber(txn: &mut Txn<'_>, kind: PartitionKind, addr: &str, id: NodeId) -> NodeId {
    match kind {
        PartitionKind::Data => {
            if let Some(node) = txn.data_node_by_addr(addr).filter(|node| node.id != id) {
                txn.remove(&*node);
                txn.put(DataNode { id, ..DataNode::clone(&node) });
            }
        }
        PartitionKind::Meta => {
            if let Some(node) = txn.meta_node_by_addr(addr).filter(|node| node.id != id) {
                txn.remove(&*node);
                txn.put(MetaNode { id, ..MetaNode::clone(&node) });
            }
        }
    }
    id
}

/// Gives a node the record and the id that raft groups know. One that has not reported lies beside the
/// other nodes of its kind until it does. `hdd`: zones without a record that have hard disks.
pub(crate) async fn adopt_node(
    master: &Master,
    kind: PartitionKind,
    node: &Peer,
    hdd: &BTreeSet<String>,
) -> Result<(), ApiError> {
    let (id, addr) = (node.id, node.addr.as_str());
    let visitor = master.reports().newcomers.visitors.get(&(kind, addr.to_owned())).cloned();
    let said = visitor.as_ref().map(|it| zone_or_default(&it.zone));
    master
        .commit("adopt node", |state, txn| {
            if !may_take_id(state, kind, addr, id) {
                return Ok(());
            }
            if state.peer(kind, addr).is_some() {
                renumber(txn, kind, addr, id);
                return Ok(());
            }
            let (heartbeat_port, replica_port) =
                (node.raft_heartbeat.clone(), node.raft_replica.clone());
            match kind {
                PartitionKind::Data => {
                    let beside = state.data_nodes.values().next().cloned().unwrap_or_default();
                    let zone = said.unwrap_or(beside.effective_zone_name());
                    let legacy = state.settings.legacy_data_media_type;
                    let record = zone_or_new(txn, zone);
                    let mut media = record.effective_media_type(legacy);
                    if !media.is_valid() || (hdd.contains(zone) && !state.zones.contains_key(zone))
                    {
                        media = if hdd.contains(zone) { MediaType::HDD } else { beside.media_type };
                        txn.put(Zone { data_media_type: media, ..record });
                    }
                    let set = join_set(master, state, txn, kind, (zone, ""), 0)?;
                    txn.put(DataNode {
                        heartbeat_port,
                        replica_port,
                        ..DataNode::new(id, addr, zone, set, media)
                    });
                }
                PartitionKind::Meta => {
                    let beside = state.meta_nodes.values().next().cloned().unwrap_or_default();
                    let zone = said.unwrap_or(beside.effective_zone_name());
                    let set = join_set(master, state, txn, kind, (zone, ""), 0)?;
                    txn.put(MetaNode {
                        heartbeat_port,
                        replica_port,
                        ..MetaNode::new(id, addr, zone, set)
                    });
                }
            }
            Ok(())
        })
        .await?;
    greet(master, kind, addr);
    Ok(())
}

/// The process of a node has started, and runs with this id.
async fn started(
    master: &Master,
    kind: PartitionKind,
    addr: &str,
    id: NodeId,
) -> Result<(), ApiError> {
    if was_restored(&master.state()) {
        store_running_id(master, kind, addr, id).await?;
    }
    let at = master.env.now().0;
    let start = Start { at, heard_before: master.reports().heard(kind, addr, at).0, id };
    master.live().reports.newcomers.started((kind, addr.to_owned()), start);
    greet(master, kind, addr);
    Ok(())
}

/// A later leader needs it to say which nodes have to restart.
async fn store_running_id(
    master: &Master,
    kind: PartitionKind,
    addr: &str,
    id: NodeId,
) -> Result<(), ApiError> {
    let running_id = Some(id);
    let stored = master.commit("node runs with an id", |_, txn| {
        match kind {
            PartitionKind::Data => {
                if let Some(node) =
                    txn.data_node_by_addr(addr).filter(|it| it.running_id != running_id)
                {
                    txn.put(DataNode { running_id, ..DataNode::clone(&node) });
                }
            }
            PartitionKind::Meta => {
                if let Some(node) =
                    txn.meta_node_by_addr(addr).filter(|it| it.running_id != running_id)
                {
                    txn.put(MetaNode { running_id, ..MetaNode::clone(&node) });
                }
            }
        }
        Ok(())
    });
    stored.await
}

/// A node that was just recorded gets its first heartbeat at once.
fn greet(master: &Master, kind: PartitionKind, addr: &str) {
    let wall_secs = master.env.wall().secs();
    match kind {
        PartitionKind::Data => master.live().reports.data_node_registered(addr, wall_secs),
        PartitionKind::Meta => master.live().reports.meta_node_registered(addr),
    }
    send_heartbeat_now(master, kind, addr);
}

/// Moves a data node that reports another zone into a node set of that zone.
pub(crate) async fn move_data_node(
    master: &Master,
    addr: &str,
    zone: &str,
) -> Result<(), ApiError> {
    master
        .commit("data node changed its zone", |state, txn| {
            let Some(node) =
                txn.data_node_by_addr(addr).filter(|n| n.effective_zone_name() != zone)
            else {
                return Ok(());
            };
            let legacy = state.settings.legacy_data_media_type;
            let media = node.pool(legacy).media();
            if claim_zone(txn, zone, media, legacy) != media {
                return Err(ApiError::internal(format!(
                    "the media type of zone {zone} differs from that of {addr}"
                )));
            }
            let node_set_id =
                join_set(master, state, txn, PartitionKind::Data, (zone, &node.rack), 0)?;
            txn.put(DataNode { zone_name: zone.to_owned(), node_set_id, ..(*node).clone() });
            Ok(())
        })
        .await
}

/// As [`move_data_node`], without media types.
pub(crate) async fn move_meta_node(
    master: &Master,
    addr: &str,
    zone: &str,
) -> Result<(), ApiError> {
    master
        .commit("meta node changed its zone", |state, txn| {
            let Some(node) =
                txn.meta_node_by_addr(addr).filter(|n| n.effective_zone_name() != zone)
            else {
                return Ok(());
            };
            let node_set_id =
                join_set(master, state, txn, PartitionKind::Meta, (zone, &node.rack), 0)?;
            txn.put(MetaNode { zone_name: zone.to_owned(), node_set_id, ..(*node).clone() });
            Ok(())
        })
        .await
}

fn ports_needed(master: &Master, r: &Registration, kind: &str) -> Result<(), ApiError> {
    if !master.config.raft_partition_can_use_different_port || r.has_ports() {
        return Ok(());
    }
    Err(ApiError::internal(format!(
        "when master enable raftPartitionCanUseDifferentPort, only allow new {kind} with valid heartbeatPort and replicaPort to register. \
         {kind}({}, heartbeatPort:{}, replicaPort:{}) may need to upgrade",
        r.addr, r.heartbeat_port, r.replica_port
    )))
}

/// The node set of the zone that a node joins: `wanted`, or for 0 the one with most room. If
/// none has any, one is made. With fault domains over few zones more are made, so that a group
/// can be built of them.
fn join_set(
    master: &Master,
    state: &State,
    txn: &mut Txn,
    kind: PartitionKind,
    (zone, rack): (&str, &str),
    wanted: u64,
) -> Result<NodeSetId, ApiError> {
    let is_there = |set: &Arc<NodeSet>| set.effective_zone_name() == zone;
    if wanted != 0 && !state.node_sets.get(&NodeSetId(wanted)).is_some_and(is_there) {
        return Err(ApiError::internal(format!("nodeset {wanted} not found"))
            .more(format!("zone {zone} has no such node set")));
    }
    let rules = master.rules_of(state);
    let live = master.live();
    let cluster = master.view_of(state, &rules, &live.reports);
    let has_rack =
        racks::name_or_default(rack) != DEFAULT_RACK && RackLevel::of(state) != RackLevel::None;
    let set = match wanted {
        0 if has_rack && !rules.fault_domain => {
            racks::set_for(&cluster, kind, Rack { zone, name: rack })
        }
        0 => set_with_most_room(&cluster, zone, kind),
        _ => Some(NodeSetId(wanted)),
    };
    if let Some(id) = set {
        // Two registrations at once conflict by this counter, so no set is overfilled.
        txn.node_set(id);
        return Ok(id);
    }
    let mut last = NodeSetId(0);
    for _ in 0..sets_to_make(&cluster, zone) {
        last = NodeSetId(txn.alloc(Counter::Common));
        txn.put(NodeSet::new(last, master.config.node_set_cap, zone));
    }
    Ok(last)
}

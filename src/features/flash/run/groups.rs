//! Flash groups: their nodes and their slots.

use super::nodes::{flash_node, no_flash_node};
use crate::env::Purpose;
use crate::features::flash::rules::groups::{NewGroup, Step, create, remove_gradually, step};
use crate::go::{self, Time};
use crate::limits;
use crate::master::Master;
use crate::model::{
    ClusterValue, Counter, FlashEviction, FlashGroup, FlashGroupStatus, FlashNode, Key, Record,
    SlotStatus,
};
use crate::state::{State, Txn};
use crate::wire::reply::ApiError;
use std::sync::Arc;

/// Which nodes enter or leave a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nodes<'a> {
    One(&'a str),
    OfZone { zone: &'a str, count: i64 },
}

/// The error for an unknown group.
pub fn no_group(id: u64) -> ApiError {
    ApiError::internal(format!("flashGroup[{id}] is not found"))
}

fn group(txn: &mut Txn<'_>, id: u64) -> Result<Arc<FlashGroup>, ApiError> {
    txn.read(&Key::FlashGroup(id).to_string()).ok_or_else(|| no_group(id))
}

/// Deletes a group and takes its nodes out of it.
fn dissolve(state: &State, txn: &mut Txn<'_>, group: &FlashGroup, wall_secs: i64) {
    txn.remove(group);
    for node in state.flash_nodes_of_group(group.id) {
        leave(txn, &node.addr, wall_secs);
    }
}

/// Takes a node out of its group. Its cache is emptied 65 s later.
fn leave(txn: &mut Txn<'_>, addr: &str, wall_secs: i64) {
    if let Some(node) = flash_node(txn, addr) {
        txn.put(FlashNode { flash_group_id: 0, ..(*node).clone() });
        txn.put(FlashEviction {
            addr: addr.to_owned(),
            asked: wall_secs,
            ..FlashEviction::default()
        });
    }
}

/// Creates a group without nodes, which clients do not use yet.
///
/// # Errors
/// The change could not be committed.
pub async fn create_group(
    master: &Master,
    actor: &str,
    new: &NewGroup,
) -> Result<FlashGroup, ApiError> {
    master
        .commit(actor, |state, txn| {
            let id = txn.alloc(Counter::Common);
            let group =
                create(state, id, new, || master.env.entropy.next_u64(Purpose::Placement) as u32);
            let slots = group.slots.len() + group.pending_slots.len();
            if let Some(step) = new.step.filter(|step| *step as usize > slots) {
                return Err(ApiError::param(format!(
                    "the step size({step}) is larger than the {slots} slots of the flashGroup"
                )));
            }
            txn.put(group.clone());
            Ok(group)
        })
        .await
}

/// Removes a group, at once or by `step` slots each minute. Returns the slots that it had and
/// the number of nodes that it still has.
///
/// # Errors
/// No such group, or it is losing its slots already.
pub async fn remove_group(
    master: &Master,
    actor: &str,
    id: u64,
    step: Option<u32>,
) -> Result<(Vec<u32>, usize), ApiError> {
    let wall = master.env.wall().secs();
    master.commit(actor, |state, txn| {
        let group = group(txn, id)?;
        if group.slot_status == SlotStatus::DELETING {
            let text = format!("the flashGroup({id}) is in slotDeleting status, it cannot be deleted repeatedly");
            return Err(ApiError::internal(text));
        }
        let left = match step.and_then(|step| remove_gradually(&group, step)) {
            Some(going) => {
                txn.put(going);
                state.flash_nodes_of_group(id).count()
            }
            None => {
                dissolve(state, txn, &group, wall);
                0
            }
        };
        Ok((group.slots.to_vec(), left))
    })
    .await
}

/// Switches a group on or off for clients.
///
/// # Errors
/// No such group.
pub async fn enable_group(
    master: &Master,
    actor: &str,
    id: u64,
    enable: bool,
) -> Result<(), ApiError> {
    let status = if enable { FlashGroupStatus::ACTIVE } else { FlashGroupStatus::INACTIVE };
    master
        .commit(actor, |_, txn| {
            let group = group(txn, id)?;
            if group.status != status {
                txn.put(FlashGroup { status, ..(*group).clone() });
            }
            Ok(())
        })
        .await
}

/// Shows clients the flash groups, or an empty list.
///
/// # Errors
/// The change could not be committed.
pub async fn turn_groups(master: &Master, actor: &str, on: bool) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let cluster = txn
                .cluster()
                .ok_or_else(|| ApiError::internal("the cluster record does not exist"))?;
            if cluster.flash_groups_off == on {
                txn.put(ClusterValue { flash_groups_off: !on, ..(*cluster).clone() });
            }
            Ok(())
        })
        .await
}

/// Adds nodes to a group.
///
/// # Errors
/// The texts of v3.5.3: no such group or node, a node is in a group or silent, a zone has not
/// enough of them.
pub async fn join_group(
    master: &Master,
    actor: &str,
    id: u64,
    nodes: Nodes<'_>,
) -> Result<(), ApiError> {
    let now = master.env.now().0;
    master.commit(actor, |state, txn| {
        group(txn, id)?;
        let addrs = match nodes {
            Nodes::One(addr) => {
                let node = flash_node(txn, addr).ok_or_else(|| no_flash_node(addr))?;
                if node.flash_group_id != 0 {
                    let text = format!("flashNode[{addr}] FlashGroupID[{}] can not add to flash group:{id}", node.flash_group_id);
                    return Err(ApiError::internal(text).more(format!("the node is in group {}", node.flash_group_id)));
                }
                heard_lately(master, addr)?;
                vec![addr.to_owned()]
            }
            Nodes::OfZone { zone, count } => {
                zone_exists(state, zone)?;
                let live = master.live();
                let free = state.flash_nodes.values().filter(|node| node.zone_name == zone && live.features.flash.may_join(node, now));
                let wanted = usize::try_from(count).unwrap_or(0);
                let found: Vec<String> = free.take(wanted).map(|node| node.addr.clone()).collect();
                if found.len() as i64 != count {
                    let (found, detail) = (found.len(), go::text::list(found));
                    let text = format!("expect count:{count} newHostsCount:{found},detail:{detail},excludeHosts:[]");
                    return Err(ApiError::internal(text).more("only live flash nodes that are not in a group are eligible"));
                }
                found
            }
        };
        for addr in &addrs {
            let node = flash_node(txn, addr).ok_or_else(|| no_flash_node(addr))?;
            txn.put(FlashNode { flash_group_id: id, ..(*node).clone() });
        }
        Ok(())
    })
    .await
}

fn heard_lately(master: &Master, addr: &str) -> Result<(), ApiError> {
    let live = master.live();
    if live.features.flash.is_active(addr, master.env.now().0) {
        return Ok(());
    }
    let heard = live
        .features
        .flash
        .report(addr)
        .map_or(Time::ZERO.unix_secs(), |report| report.heard_wall_secs);
    let heard = go::date::time_text(heard);
    Err(ApiError::internal(format!("flashNode[{addr}] is inactive lastReportTime:{heard}")))
}

/// Takes nodes out of a group. Their caches are emptied 65 s later.
///
/// # Errors
/// The texts of v3.5.3: no such group or node, the node is in another group, a zone has not
/// enough of them.
pub async fn leave_group(
    master: &Master,
    actor: &str,
    id: u64,
    nodes: Nodes<'_>,
) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    master.commit(actor, |state, txn| {
        group(txn, id)?;
        let addrs = match nodes {
            Nodes::One(addr) => {
                let node = flash_node(txn, addr).ok_or_else(|| no_flash_node(addr))?;
                if node.flash_group_id != id {
                    let text = format!("flashNode[{addr}] FlashGroupID[{}] not equal to target flash group:{id}", node.flash_group_id);
                    return Err(ApiError::internal(text));
                }
                vec![addr.to_owned()]
            }
            Nodes::OfZone { zone, count } => {
                let members = state.flash_nodes_of_group(id).filter(|node| node.zone_name == zone);
                let mut found: Vec<String> = members.map(|node| node.addr.clone()).collect();
                if (found.len() as i64) < count {
                    let (number, hosts) = (found.len(), go::text::list(found));
                    let text = format!("flashNodeHostsCount:{number} less than expectCount:{count},flashNodeHosts:{hosts}");
                    return Err(ApiError::internal(text).more(format!("the group has {number} flash nodes in zone {zone}")));
                }
                found.truncate(usize::try_from(count).unwrap_or(0));
                found
            }
        };
        addrs.iter().for_each(|addr| leave(txn, addr, wall));
        Ok(())
    })
    .await
}

/// Moves slots in the background: gradually, and when groups lose or regain all their nodes.
pub(crate) async fn move_slots(master: &Master) -> Result<(), ApiError> {
    const ACTOR: &str = "flash slots";
    let state = master.state();
    let (now, wall) = (master.env.now().0, master.env.wall().secs());
    let (due, moved) = {
        let mut live = master.live();
        (
            live.features.flash.steps_due(&state, now),
            live.features.flash.slots_to_move(&state, now, wall),
        )
    };
    for id in due {
        master
            .commit(ACTOR, |state, txn| {
                let Ok(group) = group(txn, id) else { return Ok(()) };
                match step(state, &group) {
                    Some(Step::Changed(next)) => txn.put(next),
                    Some(Step::Gone) => dissolve(state, txn, &group, wall),
                    None => {}
                }
                Ok(())
            })
            .await?;
    }
    for batch in moved.chunks(limits::records_per_commit_max()) {
        master
            .commit(ACTOR, |_, txn| {
                for next in batch {
                    // A group that was changed meanwhile is left to the next round.
                    let same = |present: &FlashGroup| {
                        state.flash_groups.get(&next.id).is_some_and(|seen| **seen == *present)
                    };
                    if txn.read::<FlashGroup>(&next.key()).is_some_and(|present| same(&present)) {
                        txn.put(next.clone());
                    }
                }
                Ok(())
            })
            .await?;
    }
    Ok(())
}

fn zone_exists(state: &State, zone: &str) -> Result<(), ApiError> {
    if zone.is_empty() {
        return Err(ApiError::internal("zone name is empty"));
    }
    let exists = state.flash_nodes.values().any(|node| node.zone_name == zone);
    exists.then_some(()).ok_or_else(|| ApiError::internal(format!("zone[{zone}] not found")))
}

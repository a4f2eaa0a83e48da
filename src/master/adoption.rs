//! Brings the records of a backup up to date with what the nodes hold (`plan/adoption.rs`).

use super::Master;
use crate::limits;
use crate::master::heartbeat::send_heartbeat_now;
use crate::master::leaders::ask_to_lead;
use crate::master::register::adopt_node;
use crate::model::{DataPartition, Few, Key, MetaPartition, PartitionKind, Restored};
use crate::plan::adoption::{plan, Group, Plan, Step};
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::{fault, Fault};

/// What the records lack, as far as the nodes have told.
pub fn missing(master: &Master) -> Plan {
    let moment = master.moment();
    let live = master.live();
    plan(&moment.view(&live.reports))
}

/// Takes the steps of a plan.
///
/// # Errors
/// One could not be committed. Those before it stand.
pub async fn adopt(master: &Master, plan: &Plan) -> Result<(), Fault> {
    for step in &plan.steps {
        if let Step::Node { kind, node } = step {
            adopt_node(master, *kind, node).await?;
        }
    }
    for (of, node) in plan.to_lead.iter().take(limits::moves_at_a_time()) {
        ask_to_lead(master, *of, node).await;
        send_heartbeat_now(master, of.0, node);
    }
    for steps in plan.steps.chunks(limits::records_per_commit_max()) {
        master
            .commit("adopt partitions", |state, txn| {
                steps.iter().try_for_each(|step| take(state, txn, step))
            })
            .await?;
    }
    Ok(())
}

/// From now on the records count: moves, repairs and deletions go on.
///
/// # Errors
/// It could not be committed.
pub async fn end(master: &Master) -> Result<(), Fault> {
    let ended = master.commit("end restore", |_, txn| {
        txn.delete::<Restored>(&Key::Restored.to_string());
        Ok(())
    });
    ended.await?;
    master.moves.wake();
    Ok(())
}

fn take(state: &State, txn: &mut Txn<'_>, step: &Step) -> Result<(), Fault> {
    let members = |kind, group: &Group| -> Few<Peer> {
        let recorded =
            |member: &Peer| state.peer(kind, &member.addr).filter(|it| it.id == member.id);
        group.members.iter().map(|it| recorded(it).unwrap_or_else(|| it.clone())).collect()
    };
    match step {
        Step::Node { .. } => {}
        Step::Change { of: (PartitionKind::Data, id), group } => {
            let Some(record) = txn.data_partition(*id) else { return Ok(()) };
            let mut record = DataPartition::clone(&record);
            record.peers = members(PartitionKind::Data, group);
            record.hosts = hosts(&record.hosts, &record.peers);
            record.replicas.retain(|replica| record.hosts.contains(&replica.addr));
            txn.put(record);
        }
        Step::Change { of: (PartitionKind::Meta, id), group } => {
            let Some(record) = txn.meta_partition(*id) else { return Ok(()) };
            let mut record = MetaPartition::clone(&record);
            record.peers = members(PartitionKind::Meta, group);
            record.hosts = hosts(&record.hosts, &record.peers);
            (record.start, record.end) = group.range;
            txn.put(record);
        }
        Step::New { of: (kind, id), volume, group } => {
            let volume = txn.volume(*volume).ok_or(fault::VOL_NOT_EXISTS)?;
            let peers = members(*kind, group);
            let (hosts, peers) = (hosts(&Few::default(), &peers).to_vec(), peers.to_vec());
            match kind {
                PartitionKind::Data => {
                    let first = state.data_node_by_addr(&hosts[0]);
                    let media = first.map(|node| node.media_type).unwrap_or_default();
                    txn.put(DataPartition::new(*id, &volume, hosts, peers, media));
                }
                PartitionKind::Meta => {
                    let (start, end) = group.range;
                    txn.put(MetaPartition::new(*id, start, end, &volume, hosts, peers));
                }
            }
        }
    }
    Ok(())
}

/// The hosts that stay, in their order, then the new ones.
fn hosts(before: &Few<String>, members: &Few<Peer>) -> Few<String> {
    let is_member = |host: &&String| members.iter().any(|member| member.addr == **host);
    let new = members.iter().map(|member| &member.addr).filter(|addr| !before.contains(addr));
    before.iter().filter(is_member).chain(new).cloned().collect()
}

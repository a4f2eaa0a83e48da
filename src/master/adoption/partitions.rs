//! Gives partitions the records that their raft groups call for.

use crate::ids::Term;
use crate::limits;
use crate::master::Master;
use crate::master::moves::backups::edit_scrub;
use crate::master::moves::replicas::{asked_now, start};
use crate::model::own::overdue::Restart;
use crate::model::{
    Actor, DataPartition, InternedList, Key, MetaPartition, Move, PartitionKey, PartitionKind,
    Phase, Task,
};
use crate::plan::recovery::adoption::{ACTOR, Group, Step};
use crate::state::{State, Txn};
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors};

/// Takes the steps that concern partitions. Those of one partition are one transaction, so that an
/// unfinished replica never counts.
pub(super) async fn take(master: &Master, steps: &[Step]) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let together: Vec<&[Step]> = steps
        .chunk_by(|a, b| subject(a) == subject(b))
        .filter(|it| subject(&it[0]).is_some())
        .collect();
    for steps in together.chunks(limits::records_per_commit_max()) {
        let wall = master.env.wall().secs();
        let taken = master.commit(ACTOR, |state, txn| {
            let steps = || steps.iter().copied().flatten();
            steps().try_for_each(|step| take_one(state, txn, step, wall, term))?;
            owe_scrubs(state, txn, steps(), wall);
            Ok(())
        });
        taken.await?;
    }
    master.moves.wake();
    Ok(())
}

/// No master has watched these replicas. They may have lost power together, so their majority proves nothing.
fn owe_scrubs<'a>(
    state: &State,
    txn: &mut Txn<'_>,
    steps: impl Iterator<Item = &'a Step>,
    wall: i64,
) {
    let adopted = Vec::from_iter(steps.filter_map(|step| match step {
        Step::Change { of: (PartitionKind::Data, id), group }
        | Step::New { of: (PartitionKind::Data, id), group, .. } => Some((id.0, group)),
        _ => None,
    }));
    if adopted.is_empty() {
        return;
    }
    let hosts = adopted.iter().flat_map(|(_, group)| &group.members).map(|it| &it.addr);
    // With all nodes in it, each entry replaces the one before.
    let nodes = state.data_nodes.values().map(|it| &it.addr).chain(hosts).cloned().collect();
    let restart = Restart { nodes, is_adoption: true, ..Restart::default() };
    let ids = adopted.iter().map(|(id, _)| *id..id + 1).collect();
    edit_scrub(txn, |it| it.overdue.add_restart_of(restart, ids, wall));
}

fn subject(step: &Step) -> Option<PartitionKey> {
    match step {
        Step::Change { of, .. } | Step::New { of, .. } | Step::TakeBack { of, .. } => Some(*of),
        _ => None,
    }
}

fn take_one(
    state: &State,
    txn: &mut Txn<'_>,
    step: &Step,
    wall: i64,
    term: Term,
) -> Result<(), ApiError> {
    let members = |kind, group: &Group| -> InternedList<Peer> {
        let recorded =
            |member: &Peer| state.peer(kind, &member.addr).filter(|it| it.id == member.id);
        group.members.iter().map(|it| recorded(it).unwrap_or_else(|| it.clone())).collect()
    };
    // A move that has begun since the plan was made knows better.
    if let Some((kind, id)) = subject(step)
        && txn.read::<Move>(&Key::Move(kind, id).to_string()).is_some()
    {
        return Ok(());
    }
    match step {
        Step::Change { of: (PartitionKind::Data, id), group } => {
            let Some(record) = txn.data_partition(*id) else { return Ok(()) };
            let mut record = DataPartition::clone(&record);
            record.peers = members(PartitionKind::Data, group);
            record.hosts = hosts(&record.hosts, &record.peers);
            record.replicas.retain(|replica| record.hosts.contains(&replica.addr));
            record.is_discard &= state.restored.is_none();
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
        Step::New { of: (kind, id), volume, group, hosts } => {
            let volume = txn.volume(*volume).ok_or(errors::VOL_NOT_EXISTS)?;
            let (hosts, peers) = (hosts.clone(), members(*kind, group).to_vec());
            match kind {
                PartitionKind::Data => {
                    let first = hosts.iter().find_map(|host| state.data_node_by_addr(host));
                    let media = first.map(|node| node.media_type).unwrap_or_default();
                    txn.put(DataPartition::new(*id, &volume, hosts, peers, media));
                }
                PartitionKind::Meta => {
                    let (start, end) = group.range;
                    txn.put(MetaPartition::new(*id, start, end, &volume, hosts, peers));
                }
            }
        }
        Step::TakeBack { of: (kind, id), node, volume } => {
            let mv = Move {
                kind: *kind,
                partition: *id,
                volume: *volume,
                task: Task::Add,
                phase: Phase::Retracting,
                to: node.clone(),
                why: "the lost masters had not finished this replica".into(),
                doubtful: true,
                cancelled: true,
                ..asked_now(&Actor::task(ACTOR), wall, term)
            };
            start(txn, mv).map_err(|()| ApiError::internal("a replica is being moved"))?;
        }
        _ => {}
    }
    Ok(())
}

/// The hosts that stay, in their order, then the new ones.
fn hosts(before: &InternedList<String>, members: &InternedList<Peer>) -> InternedList<String> {
    let is_member = |host: &&String| members.iter().any(|member| member.addr == **host);
    let new = members.iter().map(|member| &member.addr).filter(|addr| !before.contains(addr));
    before.iter().filter(is_member).chain(new).cloned().collect()
}

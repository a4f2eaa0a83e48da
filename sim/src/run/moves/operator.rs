//! Requests for moves. They pass the checks of the real routes; most refusals are as they should be.

use super::Scene;
use crate::nodes::Kind;
use crate::run::clients::history::{Op, Way};
use crate::run::clients::moving::one_of;
use crate::run::setup::workload::Step;
use cfs_master::master::moves::{Deletion, MetaMove};
use cfs_master::model::{DecommissionType, PartitionKey, PartitionKind};
use cfs_master::plan::moves::mark::DecommissionRequest;
use cfs_master::state::State;
use cfs_master::wire::reply::ApiError;

/// Partitions that leave a node at a time.
const OFF_A_NODE: usize = 8;
/// An operator forces a replica off a node that has been down for so many seconds.
const FORCED_AFTER_SECS: i64 = 25;

/// What is asked for: a partition, the way, and the node.
type Wish = (PartitionKey, Way, String);

pub async fn work(scene: Scene, steps: Vec<Step>) {
    for step in steps {
        scene.world.sleep_until(step.at).await;
        if scene.leader.lock().expect("lock").is_none() {
            continue;
        }
        match &step.op {
            Op::Grow { volume } => super::creation::grow(&scene, volume),
            Op::Alter { number } => super::alterations::alter(&scene, *number),
            _ => {}
        }
        let state = scene.state();
        if let Op::EndMove { number } = step.op {
            for key in one_of(&state.moves.keys().collect::<Vec<_>>(), number).into_iter().copied()
            {
                scene.note(format!("{:?} partition {}: the move is cancelled", key.0, key.1));
                let _ = scene.commit(|it, txn| {
                    it.cancel(txn, *key);
                    Ok(())
                });
            }
        }
        for wish @ ((kind, id), way, addr) in &wishes(&scene, &state, &step.op).unwrap_or_default()
        {
            if request(&scene, wish).is_ok() && state.applied != scene.state().applied {
                scene.note(format!("{kind:?} partition {id}: requested {way:?} {addr}"));
            }
        }
    }
}

fn wishes(scene: &Scene, state: &State, op: &Op) -> Option<Vec<Wish>> {
    let nodes = |kind: Kind| {
        scene.fleet.kinds().into_iter().filter(move |(of, _)| *of == kind).map(|(_, addr)| addr)
    };
    let wish = match op {
        Op::Move { volume, kind, number, way } => {
            let volume = state.volume_by_name(volume)?.id;
            let all: Vec<_> = match kind {
                Kind::Data => {
                    let all = state.data_partitions_of_volume(volume);
                    all.map(|it| {
                        ((PartitionKind::Data, it.partition_id), &it.hosts, it.replica_num)
                    })
                    .collect()
                }
                Kind::Meta => {
                    let all = state.meta_partitions_of_volume(volume);
                    all.map(|it| {
                        ((PartitionKind::Meta, it.partition_id), &it.hosts, it.replica_num)
                    })
                    .collect()
                }
            };
            let is_lost = |host: &String| scene.fleet.down_for(host) > Some(FORCED_AFTER_SECS);
            let fit: Vec<_> = all
                .into_iter()
                .filter(|(_, hosts, wanted)| match way {
                    Way::Drop => hosts.len() > usize::from(*wanted),
                    Way::Force => hosts.iter().any(is_lost),
                    Way::Off | Way::Add => true,
                })
                .collect();
            let (key, hosts, _) = one_of(&fit, *number)?;
            let choice: Vec<String> = match way {
                Way::Add => nodes(*kind).filter(|addr| !hosts.contains(addr)).collect(),
                Way::Force => hosts.iter().filter(|host| is_lost(host)).cloned().collect(),
                Way::Off | Way::Drop => hosts.to_vec(),
            };
            (*key, *way, one_of(&choice, number >> 8)?.clone())
        }
        Op::MoveBack { number } => {
            let lately: Vec<_> = state
                .past_moves
                .values()
                .rev()
                .filter(|it| !it.last.from.is_empty())
                .take(3)
                .collect();
            let past = one_of(&lately, *number)?;
            ((past.kind, past.partition), Way::Add, past.last.from.clone())
        }
        Op::EmptyDisk { node } => {
            let addr = one_of(&nodes(Kind::Data).collect::<Vec<_>>(), *node)?.clone();
            let some = state.data_partitions_on(&addr).take(OFF_A_NODE);
            return Some(
                some.map(|it| ((PartitionKind::Data, it.partition_id), Way::Off, addr.clone()))
                    .collect(),
            );
        }
        _ => return None,
    };
    Some(vec![wish])
}

fn request(scene: &Scene, ((kind, id), way, addr): &Wish) -> Result<(), ApiError> {
    match (kind, way) {
        (PartitionKind::Data, Way::Off | Way::Force) => {
            let (from, raft_force) = (addr.clone(), *way == Way::Force);
            let request = DecommissionRequest {
                from,
                raft_force,
                kind: DecommissionType::MANUAL,
                ..Default::default()
            };
            scene.commit(|it, txn| Ok(it.decommission(txn, *id, &request))).map(drop)
        }
        (PartitionKind::Data, Way::Add) => {
            scene.commit(|it, txn| it.add_data(txn, *id, addr, ("", false))).map(drop)
        }
        (PartitionKind::Data, Way::Drop) => {
            scene.commit(|it, txn| it.delete_data(txn, *id, addr, Deletion::default())).map(drop)
        }
        (PartitionKind::Meta, Way::Off | Way::Force) => {
            let request = MetaMove { partition: *id, from: addr.clone(), to: String::new() };
            let to = scene.decide(|it| it.meta_target(&request))?;
            scene.commit(|it, txn| it.migrate_meta(txn, &request, &to)).map(drop)
        }
        (PartitionKind::Meta, Way::Add) => {
            scene.commit(|it, txn| it.add_meta(txn, *id, addr)).map(drop)
        }
        (PartitionKind::Meta, Way::Drop) => {
            scene.commit(|it, txn| it.delete_meta(txn, *id, addr, false)).map(drop)
        }
    }
}

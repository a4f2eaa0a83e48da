//! Deletes what unfinished work left on storage nodes.
//!
//! A partition whose creation failed becomes a tombstone. It names the hosts that may hold a
//! replica, and stays until all have confirmed the deletion and no delayed packet can create one
//! again. Ids are never reused, so a tombstone cannot name a live partition.

use crate::env::Mono;
use crate::ids::{PartitionId, Term, VolumeId};
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::live::Live;
use crate::master::volumes::volume::remove_unborn_volume;
use crate::model::{CreateIntent, Key, PartitionKey, PartitionKind, Tombstone};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::moves::gate::permit_deletion;
use crate::state::{State, Txn};
use crate::wire::opcode::Opcode;
use crate::wire::request::{DeleteDataPartitionRequest, MetaPartitionRequest};
use crate::wire::task::Subject;
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};

/// A backlog of deletions is worked off without waiting for the next round, while the nodes keep up.
const BATCHES_PER_ROUND_MAX: usize = 4;

/// The leader's progress in deleting the replicas that tombstones name.
#[derive(Default)]
pub(crate) struct Tombstones {
    /// Replicas whose hosts have confirmed the deletion.
    deleted: BTreeSet<(PartitionKind, PartitionId, String)>,
    /// Where the next round of deletions begins, when there are too many for one.
    cursor: usize,
    /// When this leader first saw each tombstone.
    seen_at: BTreeMap<(PartitionKind, PartitionId), Mono>,
}

/// One round: gives up abandoned creations, then asks the hosts of tombstones to delete.
pub(crate) async fn cleanup_round(master: &Master, term: Term) {
    let state = master.state();
    for intent in state.create_intents.values() {
        if intent.term != term
            || !master.live().in_flight.new_partitions.contains((intent.kind, intent.id))
        {
            Branch::CreationAbandoned.reach();
            tracing::info!(partition = intent.id.0, kind = ?intent.kind, "partition creation aborted: its hosts will delete their replicas");
            abandon(master, intent.kind, intent.id).await;
        }
    }
    for intent in state.volume_intents.values() {
        let unseen =
            intent.term != term || !master.live().in_flight.new_volumes.contains(intent.volume);
        if unseen && !mutant!("unfinished volume stays") {
            Branch::VolumeAbandoned.reach();
            tracing::info!(volume = intent.name.as_str(), "volume creation aborted");
            remove_unborn_volume(master, intent.volume).await;
        }
    }
    for _ in 0..BATCHES_PER_ROUND_MAX {
        if !bury(master, term).await {
            break;
        }
    }
}

/// Turns the intent of a creation that failed into a tombstone.
pub(crate) async fn abandon(master: &Master, kind: PartitionKind, id: PartitionId) {
    let done = master
        .commit("give up creation", |_, txn| {
            let key = Key::CreateIntent(kind, id).to_string();
            if let Some(intent) = txn.read::<CreateIntent>(&key) {
                txn.delete::<CreateIntent>(&key);
                if !mutant!("creation given up without a tombstone") {
                    txn.put(Tombstone {
                        kind,
                        id,
                        volume: intent.volume,
                        hosts: intent.hosts.clone(),
                        force: true,
                        ..Default::default()
                    });
                }
            }
            Ok(())
        })
        .await;
    if let Err(why) = done {
        tracing::warn!(partition = id.0, ?kind, %why, "failed to abort a partition creation: will retry");
    }
}

/// Puts a tombstone for the hosts that did not confirm the deletion of a partition. Nothing
/// when all did.
pub(crate) fn put_tombstone(
    txn: &mut Txn,
    volume: VolumeId,
    (kind, id): PartitionKey,
    hosts: Vec<String>,
) {
    if !hosts.is_empty() {
        txn.put(Tombstone { kind, id, volume, hosts, ..Default::default() });
    }
}

/// A node reported a replica. If it was told to delete it, it is told again.
pub(crate) fn reported(
    live: &mut Live,
    state: &State,
    kind: PartitionKind,
    id: PartitionId,
    addr: &str,
) {
    if state.tombstones.get(&(kind, id)).is_some_and(|t| t.hosts.iter().any(|h| h == addr)) {
        live.tombstones.deleted.remove(&(kind, id, addr.to_owned()));
    }
    live.moves.reported((kind, id), addr);
}

/// One batch of deletions. True if it was full, and all were confirmed.
async fn bury(master: &Master, term: Term) -> bool {
    let state = master.state();
    let mut due = Vec::new();
    {
        let live = master.live();
        for tomb in state.tombstones.values() {
            for host in &tomb.hosts {
                let asleep = live.is_inactive(tomb.kind, host, master.env.now());
                if !live.tombstones.deleted.contains(&(tomb.kind, tomb.id, host.clone())) && !asleep
                {
                    due.push((tomb.kind, tomb.id, host.clone()));
                }
            }
        }
    }
    // Nodes that do not confirm must not keep the others waiting for ever.
    if due.len() > limits::deletions_per_round_max() {
        let mut live = master.live();
        let first = live.tombstones.cursor % due.len();
        due.rotate_left(first);
        due.truncate(limits::deletions_per_round_max());
        live.tombstones.cursor = first + due.len();
    }
    let mut confirmed = 0;
    if !due.is_empty() && still_leads(master, term).await {
        let mut sends = stream::iter(due)
            .map(|(kind, id, host)| async move {
                delete_replica(master, &master.state(), kind, id, &host, true)
                    .await
                    .then_some((kind, id, host))
            })
            .buffer_unordered(limits::deletions_at_a_time());
        while let Some(buried) = sends.next().await {
            if let Some(buried) = buried {
                master.live().tombstones.deleted.insert(buried);
                confirmed += 1;
            }
        }
    }
    remove_tombstones(master, &state).await;
    confirmed == limits::deletions_per_round_max()
}

/// Deletes tombstones that all hosts have confirmed, once no delayed packet can create a
/// replica again. Measured by the monotonic clock, because the wall clock may jump.
async fn remove_tombstones(master: &Master, state: &State) {
    let now = master.env.now();
    let done: Vec<PartitionKey> = {
        let mut live = master.live();
        for key in state.tombstones.keys() {
            live.tombstones.seen_at.entry(*key).or_insert(now);
        }
        let confirmed = |t: &Tombstone, h: &String| {
            live.tombstones.deleted.contains(&(t.kind, t.id, h.clone()))
                || state.peer(t.kind, h).is_none()
        };
        let old = |t: &Tombstone| {
            live.tombstones
                .seen_at
                .get(&(t.kind, t.id))
                .is_some_and(|since| now >= *since + limits::tombstone_kept())
        };
        let goes = |t: &Tombstone| old(t) || mutant!("tombstone goes at once");
        let over = state
            .tombstones
            .values()
            .filter(|t| goes(t) && t.hosts.iter().all(|h| confirmed(t, h)));
        over.map(|t| (t.kind, t.id)).take(limits::records_per_commit_max()).collect()
    };
    if done.is_empty() {
        return;
    }
    let removed = master
        .commit("remove tombstones", |_, txn| {
            for (kind, id) in &done {
                txn.delete::<Tombstone>(&Key::Tombstone(*kind, *id).to_string());
            }
            Ok(())
        })
        .await;
    if removed.is_ok() {
        let mut live = master.live();
        live.tombstones.deleted.retain(|(kind, id, _)| !done.contains(&(*kind, *id)));
        live.tombstones.seen_at.retain(|key, _| !done.contains(key));
    }
}

/// Asks a host to delete its replica. True when it confirmed; a missing replica counts.
pub(crate) async fn delete_replica(
    master: &Master,
    state: &State,
    kind: PartitionKind,
    id: PartitionId,
    host: &str,
    force: bool,
) -> bool {
    // A removed node never answers.
    if state.peer(kind, host).is_none() {
        return true;
    }
    let Ok(permit) = permit_deletion(state, (kind, id), host) else { return false };
    let host = permit.node();
    let id = PartitionId(id.0 - u64::from(mutant!("the neighbour is deleted")));
    let answer = match kind {
        PartitionKind::Data => {
            let request =
                DeleteDataPartitionRequest { partition_id: id, force, ..Default::default() };
            master
                .call(host, Opcode::DELETE_DATA_PARTITION, Subject::DataPartition(id), request)
                .await
        }
        PartitionKind::Meta => {
            let request = MetaPartitionRequest { partition_id: id };
            master
                .call(host, Opcode::DELETE_META_PARTITION, Subject::MetaPartition(id), request)
                .await
        }
    };
    match answer {
        Ok(_) => true,
        Err(CallError::Unknown { .. }) if mutant!("time-out read as deleted") => true,
        Err(why) => {
            tracing::debug!(partition = id.0, ?kind, host, %why, "node did not confirm the deletion of a replica: will retry");
            false
        }
    }
}

/// Confirms with a quorum that this master still leads in `term`: asked before nodes are told
/// to change something.
pub(crate) async fn still_leads(master: &Master, term: Term) -> bool {
    let deadline = master.env.now() + limits::CONFIRM_LEADERSHIP_TIMEOUT;
    mutant!("nodes obey who may lead no more")
        || master.confirm_leadership(deadline).await.is_ok() && master.ready_term() == Some(term)
}

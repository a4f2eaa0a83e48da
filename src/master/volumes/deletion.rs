//! Deletes volumes that are marked deleted: replicas first, then the records of the partitions, and
//! the volume's record last. In v3.5.3 the volume's record goes first, and a crash leaves orphans.
//! Here a new leader goes on, because what is left is still in the state.

use crate::ids::{Term, VolumeId};
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::access::users;
use crate::master::moves::changes::may_come_back;
use crate::master::replicas::cleanup::{delete_replica, put_tombstone, still_leads};
use crate::master::volumes::marking::release_due_deletions;
use crate::master::volumes::mounts::may_be_mounted;
use crate::master::volumes::volume::volume_name;
use crate::model::{
    Counter, DataPartition, Key, MetaPartition, PartitionKey, PartitionKind, Volume,
};
use crate::mutants::mutant;
use crate::plan::cluster::records::may_be_removed;
use crate::state::{State, Txn};
use futures::future::join_all;

/// One round over all volumes marked deleted.
pub(crate) async fn delete_volumes(master: &Master, term: Term) {
    release_due_deletions(master).await;
    let state = master.state();
    for id in state.volumes.values().filter(|v| may_be_removed(v)).map(|v| v.id) {
        if still_leads(master, term).await {
            delete_partitions_of(master, id, term).await;
        }
    }
}

async fn delete_partitions_of(master: &Master, id: VolumeId, term: Term) {
    if mutant!("volume's record removed first") {
        return delete_volume_record(master, id).await;
    }
    loop {
        let state = master.state();
        let meta: Vec<_> = state
            .meta_partitions_of_volume(id)
            .take(limits::deletions_at_a_time())
            .cloned()
            .collect();
        let room = limits::deletions_at_a_time() - meta.len();
        let data: Vec<_> = state.data_partitions_of_volume(id).take(room).cloned().collect();
        if meta.is_empty() && data.is_empty() {
            return delete_volume_record(master, id).await;
        }
        let mut batch = Vec::new();
        batch.extend(meta.iter().map(|p| (PartitionKind::Meta, p.partition_id, p.hosts.to_vec())));
        batch.extend(data.iter().map(|p| (PartitionKind::Data, p.partition_id, p.hosts.to_vec())));
        let left = join_all(
            batch
                .iter()
                .map(|(kind, pid, hosts)| delete_replicas(master, &state, *kind, *pid, hosts)),
        )
        .await;
        if !still_leads(master, term).await {
            return;
        }
        let removed = master
            .commit("delete partitions", |now, txn| {
                for ((kind, pid, asked), silent) in batch.iter().zip(&left) {
                    let hosts = match kind {
                        PartitionKind::Meta => txn.meta_partition(*pid).map(|mp| mp.hosts.to_vec()),
                        PartitionKind::Data => txn.data_partition(*pid).map(|dp| dp.hosts.to_vec()),
                    };
                    match kind {
                        PartitionKind::Meta => {
                            txn.delete::<MetaPartition>(&Key::MetaPartition(id, *pid).to_string())
                        }
                        PartitionKind::Data => {
                            txn.delete::<DataPartition>(&Key::DataPartition(id, *pid).to_string())
                        }
                    }
                    // Hosts that joined during the deletion were not asked, or had no replica
                    // then.
                    let moved = has_moved((*kind, *pid), &state, now);
                    let late = hosts
                        .into_iter()
                        .flatten()
                        .filter(|host| !silent.contains(host) && (moved || !asked.contains(host)));
                    put_tombstone(
                        txn,
                        id,
                        (*kind, *pid),
                        silent.iter().cloned().chain(late).collect(),
                    );
                }
                Ok(())
            })
            .await;
        if let Err(why) = removed {
            tracing::warn!(volume = id.0, %why, "failed to remove the partitions of a deleted volume: will retry");
            return;
        }
        let mut live = master.live();
        meta.iter().for_each(|it| live.reports.forget_meta_partition(it.partition_id));
        data.iter().for_each(|it| live.reports.forget_data_partition(it));
    }
}

/// Asks the hosts that are up. Returns all that did not confirm or whose replica may come back.
async fn delete_replicas(
    master: &Master,
    state: &State,
    kind: PartitionKind,
    id: crate::ids::PartitionId,
    hosts: &[String],
) -> Vec<String> {
    let asks = hosts.iter().map(|host| async move {
        let down = master.live().is_inactive(kind, host, master.env.now());
        let confirmed = !down && delete_replica(master, state, kind, id, host, false).await;
        let (rules, live) = (master.rules_of(state), master.live());
        let cluster = master.view_of(state, &rules, &live.reports);
        (!confirmed || may_come_back(&cluster, (kind, id), host)).then(|| host.clone())
    });
    join_all(asks).await.into_iter().flatten().collect()
}

async fn delete_volume_record(master: &Master, id: VolumeId) {
    if master.state().volumes.get(&id).is_some_and(|it| may_be_mounted(master, it)) {
        return;
    }
    let name = volume_name(master, id);
    let removed = master
        .commit("delete volume", |state, txn| {
            if let Some(volume) = txn.volume(id).filter(|v| may_be_removed(v)) {
                remove_volume(state, txn, &volume);
            }
            Ok(())
        })
        .await;
    match removed {
        Ok(()) => {
            Branch::VolumeRemoved.reach();
            tracing::info!(volume = name.as_str(), "volume deleted");
            master.cached.forget_volume(id);
        }
        Err(why) => {
            tracing::warn!(volume = name.as_str(), %why, "failed to remove the record of a deleted volume: will retry")
        }
    }
}

/// Removes the record of a volume, and what goes by its name: the next volume of this name is somebody
/// else's.
pub(crate) fn remove_volume(state: &State, txn: &mut Txn<'_>, volume: &Volume) {
    txn.remove(volume);
    // Permissions can be granted on a volume that is already marked deleted.
    users::drop_volume_if_used(txn, &volume.name);
    let owners = state.rights.values().filter(|right| right.volume == volume.name);
    owners.for_each(|right| txn.remove(&**right));
    state.lc_configurations.get(&volume.name).into_iter().for_each(|rules| txn.remove(&**rules));
}

/// Was a replica of the partition being moved at some time between these two states?
fn has_moved(key: PartitionKey, before: &State, now: &State) -> bool {
    let mut since = now.past_moves.range(before.counter(Counter::Move) + 1..);
    before.moves.contains_key(&key)
        || now.moves.contains_key(&key)
        || since.any(|(_, past)| (past.kind, past.partition) == key)
}

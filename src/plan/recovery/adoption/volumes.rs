//! Volumes whose record and whose partitions do not fit. Nodes know a volume by its name alone, so
//! only an operator can tell which one it is, and whose.

use super::sightings::{Sighting, reports};
use crate::cluster::Cluster;
use crate::ids::VolumeId;
use crate::model::Members;
use crate::model::cubefs::volume::usual_count;
use crate::model::{PartitionKey, PartitionKind, Volume};
use crate::recovery::unrecorded::record_of;
use crate::state::State;

/// Why a volume needs a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Nodes hold it, and it has no record.
    Unrecorded,
    /// Nodes hold a later volume of the recorded one's name.
    Recreated,
    /// Its record says deleted, which may have been taken back.
    Marked,
    /// Its record says deleted, but nodes hold later partitions of that name. They may be another
    /// volume's, so it is not deleted on this evidence.
    Revived,
    /// It has a record, and no node holds anything of it.
    Gone,
}

/// What an operator has decided about a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// What the nodes hold is the volume of this user.
    Owner(String),
    /// Its deletion is taken back.
    Keep,
    /// Its records go. Nothing is deleted on the nodes.
    Drop,
    /// Its records go, and what nodes hold of it.
    Delete,
}

/// What the nodes hold under one name.
pub type Held<'a> = [(PartitionKey, &'a Sighting)];

/// The recorded partitions of a volume, with their hosts.
pub fn recorded(
    state: &State,
    id: VolumeId,
) -> impl Iterator<Item = (PartitionKey, Vec<String>)> + '_ {
    let data = state.data_partitions_of_volume(id);
    let data = data.map(|it| ((PartitionKind::Data, it.partition_id), it.hosts.to_vec()));
    let meta = state.meta_partitions_of_volume(id);
    data.chain(meta.map(|it| ((PartitionKind::Meta, it.partition_id), it.hosts.to_vec())))
}

/// The newest meta partition with the first inode: each volume begins with one.
pub fn root<'a>(held: &Held<'a>) -> Option<(PartitionKey, &'a Sighting)> {
    let is_root = |(of, seen): &&(PartitionKey, &Sighting)| {
        of.0 == PartitionKind::Meta && seen.group.range.0 == 0
    };
    held.iter().filter(is_root).max_by_key(|(of, _)| *of).copied()
}

/// Two working meta partitions have the first inode: the name was used again while nodes were away.
pub(crate) fn has_earlier_root(held: &Held<'_>) -> bool {
    let works = |seen: &Sighting| seen.group.range.0 == 0 && seen.has_leader;
    held.iter().filter(|(of, seen)| of.0 == PartitionKind::Meta && works(seen)).count() > 1
}

/// Why the volume needs a decision, if it does.
pub fn doubt(cluster: &Cluster<'_>, record: Option<&Volume>, held: &Held<'_>) -> Option<Doubt> {
    let Some(volume) = record else { return (!held.is_empty()).then_some(Doubt::Unrecorded) };
    let state = cluster.state;
    let is_recorded = |of: PartitionKey| record_of(state, of, "").is_some();
    let mut old = held.iter().filter(|(of, _)| is_recorded(*of));
    let last_meta = state.meta_partitions_of_volume(volume.id).map(|it| it.partition_id).max();
    // Of each partition most hosts would report it, if it was still there.
    let is_looked_for = recorded(state, volume.id).all(|((kind, _), hosts)| {
        let hosts = Members::of_voters(hosts.iter().map(String::as_str));
        hosts.quorum(|host| reports(cluster, kind, host)).holds()
    });
    let has_records = recorded(state, volume.id).next().is_some();
    let is_missed = old.clone().next().is_none() && is_looked_for;
    let has_new_root = root(held).is_some_and(|(of, _)| last_meta.is_some_and(|last| of.1 > last))
        && !old.any(|(of, seen)| of.0 == PartitionKind::Meta && seen.has_leader);
    if has_new_root || (is_missed && !held.is_empty() && (has_records || volume.is_deleted())) {
        Some(Doubt::Recreated)
    } else if volume.is_deleted() && held.iter().any(|(of, _)| !is_recorded(*of)) {
        Some(Doubt::Revived)
    } else if volume.is_deleted() {
        (!is_missed).then_some(Doubt::Marked)
    } else {
        (is_missed && has_records).then_some(Doubt::Gone)
    }
}

/// Replicas that most partitions of this kind have.
pub(crate) fn usual_replicas(held: &Held<'_>, kind: PartitionKind) -> Option<u8> {
    let of_kind = held.iter().filter(|(of, _)| of.0 == kind);
    usual_count(of_kind.map(|(_, seen)| seen.group.members.len()).collect())
}

//! Partitions as the nodes report them, whatever the records say.

use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, is_reported};
use crate::cluster::reports::Replica;
use crate::model::{PartitionKey, PartitionKind};
use crate::recovery::strays::{Stray, is_visitor, live_strays};
use crate::recovery::unrecorded::{record_of, unrecorded};
use crate::wire::peer::Peer;
use std::collections::{BTreeMap, BTreeSet};

/// What a raft group reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// Data nodes list them in the order in which they have joined, meta nodes by ID.
    pub members: Vec<Peer>,
    pub vol_name: String,
    /// First and last inode of a meta partition.
    pub range: (u64, u64),
}

/// One partition.
#[derive(Clone, Debug, Default)]
pub struct Sighting {
    /// By its leader; without one, by the replica that holds most.
    pub group: Group,
    pub has_leader: bool,
    /// What that replica holds and may hold, as [`Stray::fill`].
    pub fill: (u64, u64),
    /// What the replica on each node holds.
    pub on: BTreeMap<String, u64>,
    /// Nodes whose replica is being repaired.
    pub filling: BTreeSet<String>,
}

impl Sighting {
    fn add(&mut self, replica: Stray<'_>) {
        let is_better = (replica.is_leader, replica.fill.0) > (self.has_leader, self.fill.0);
        if !replica.members.is_empty() && (is_better || self.group.members.is_empty()) {
            self.group.members = replica.members.to_vec();
            (self.group.range, self.has_leader) = (replica.range, replica.is_leader);
            self.fill = replica.fill;
        }
        replica.vol_name.clone_into(&mut self.group.vol_name);
        self.on.insert(replica.on.to_owned(), replica.fill.0);
        self.filling.extend(replica.is_filling.then(|| replica.on.to_owned()));
    }

    /// Members whose nodes report, but not this partition.
    pub fn lacking<'a>(
        &'a self,
        cluster: &'a Cluster<'_>,
        kind: PartitionKind,
    ) -> impl Iterator<Item = &'a Peer> {
        let lacks =
            move |it: &&Peer| !self.on.contains_key(&it.addr) && reports(cluster, kind, &it.addr);
        self.group.members.iter().filter(lacks)
    }
}

/// The node is up and has told what it holds.
pub fn reports(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    cluster.reports.liveness(kind, addr, cluster.now).is_active() || is_visitor(cluster, kind, addr)
}

/// All partitions that are reported.
#[derive(Default)]
pub struct Sightings {
    pub all: BTreeMap<PartitionKey, Sighting>,
    /// Replicas whose id another volume's partition has: their volume and node.
    pub clashes: BTreeSet<(PartitionKey, String, String)>,
}

impl Sightings {
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let (state, mut seen) = (cluster.state, Self::default());
        for dp in state.data_partitions.values() {
            seen.add_recorded(cluster, &**dp, &dp.vol_name, |it| {
                ((0, 0), (it.contents.used, it.contents.total), !it.is_repaired())
            });
        }
        for mp in state.meta_partitions.values() {
            seen.add_recorded(cluster, &**mp, &mp.vol_name, |it| {
                let held = &it.contents;
                ((held.start, held.end), (held.max_inode_id, held.end), false)
            });
        }
        // A replica that has just got its record is among the strays until its node reports again.
        let is_new = |it: &Stray<'_>| record_of(state, it.of, it.on) == Some((it.vol_name, true));
        for stray in unrecorded(cluster).chain(live_strays(cluster).filter(is_new)) {
            let recorded = record_of(state, stray.of, stray.on).map(|(volume, _)| volume);
            let volume =
                recorded.or_else(|| Some(seen.all.get(&stray.of)?.group.vol_name.as_str()));
            if volume.is_some_and(|volume| volume != stray.vol_name) {
                seen.clashes.insert((stray.of, stray.vol_name.to_owned(), stray.on.to_owned()));
            } else if !state.tombstones.contains_key(&stray.of) {
                seen.all.entry(stray.of).or_default().add(stray);
            }
        }
        seen
    }

    /// `says`: the range and the fill of a replica, and whether it is being repaired.
    fn add_recorded<P: Partition>(
        &mut self,
        cluster: &Cluster<'_>,
        partition: &P,
        vol_name: &str,
        says: impl Fn(&Replica<P::Contents>) -> ((u64, u64), (u64, u64), bool),
    ) {
        let replicas = partition.on_hosts(cluster.reports);
        for replica in replicas.filter(|it| is_reported(cluster, partition, &it.addr)) {
            let members = replica.local_peers.list(partition.peers()).map(|it| it.to_vec());
            let (of, (range, fill, is_filling)) = ((P::KIND, partition.id()), says(replica));
            let (on, is_leader, members) =
                (&*replica.addr, replica.is_leader, &members.unwrap_or_default());
            let told = Stray { of, vol_name, on, is_leader, members, range, fill, is_filling };
            self.all.entry(of).or_default().add(told);
        }
    }
}

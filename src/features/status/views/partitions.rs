//! Partitions. There may be a million, so the master selects, sorts and pages them.

use super::first_word;
use crate::ids::VolumeId;
use crate::model::{DataPartition, MetaPartition, PartitionKey, PartitionKind, PartitionStatus};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::is_broken;
use crate::plan::cluster::partition::{Partition, is_reported, is_stuck, lives};
use crate::plan::cluster::replica_life::Life;
use crate::plan::integrity::copies::{is_complete, is_condemned};
use crate::plan::volumes::findings::{Assessment, Found, assessed_life};
use crate::plan::volumes::volume::Facts;
use crate::plan::volumes::{data_partition, meta_partition};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PartitionRow {
    /// `data` or `meta`.
    pub kind: String,
    #[serde(rename = "ID")]
    pub id: u64,
    pub volume: String,
    /// `discarded`, `no quorum`, `unknown`, `no leader`, `degraded`, `writable`, `read-only`, `repairing` or `unavailable`.
    pub state: String,
    /// Bytes of a data partition.
    pub used: u64,
    /// Of a meta partition.
    pub inodes: u64,
    pub replicas_wanted: u8,
    pub replicas: Vec<ReplicaRow>,
    /// The number of its move in progress.
    #[serde(rename = "Move")]
    pub move_number: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ReplicaRow {
    pub node: String,
    pub zone: String,
    pub disk: String,
    /// `unknown`, `down`, `copying`, `missing`, `unavailable`, `damaged`, `differs`, `broken disk`, `leader` or `follower`.
    pub state: String,
}

/// The reply of `/status/partitions`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PartitionList {
    /// How many match.
    pub count: usize,
    pub partitions: Vec<PartitionRow>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// The worst first.
    State,
    Id,
    Volume,
    Used,
}

pub(crate) struct Selection<'a> {
    pub volume: Option<VolumeId>,
    pub node: Option<&'a str>,
    pub only_degraded: bool,
    /// An ID, or part of a volume's name or a host's address.
    pub search: &'a str,
    pub order: Order,
    pub is_reversed: bool,
    pub offset: usize,
    pub count: usize,
}

impl Selection<'_> {
    fn candidates<'a>(
        &self,
        cluster: &Cluster<'a>,
    ) -> (Vec<&'a DataPartition>, Vec<&'a MetaPartition>) {
        fn all<'a, P>(records: impl Iterator<Item = &'a std::sync::Arc<P>>) -> Vec<&'a P> {
            records.map(|it| &**it).collect()
        }
        let state = cluster.state;
        match (self.volume, self.node) {
            (Some(id), _) => {
                (all(state.data_partitions_of_volume(id)), all(state.meta_partitions_of_volume(id)))
            }
            (_, Some(addr)) => {
                (all(state.data_partitions_on(addr)), all(state.meta_partitions_on(addr)))
            }
            _ => (all(state.data_partitions.values()), all(state.meta_partitions.values())),
        }
    }

    fn matching<'a, P: Partition>(
        &self,
        partition: &P,
        volume: &'a str,
    ) -> Option<(PartitionKey, &'a str)> {
        let part = self.search.as_bytes();
        let is_in_name = part.is_empty()
            || volume.as_bytes().windows(part.len()).any(|it| it.eq_ignore_ascii_case(part));
        let is_found = is_in_name
            || match self.search.parse::<u64>() {
                Ok(id) => partition.id().0 == id,
                Err(_) => partition.hosts().iter().any(|it| it.contains(self.search)),
            };
        (is_found && self.node.is_none_or(|it| partition.has_host(it)))
            .then(|| ((P::KIND, partition.id()), volume))
    }
}

impl PartitionList {
    pub(crate) fn of(cluster: &Cluster<'_>, found: &Found, selection: &Selection<'_>) -> Self {
        let troubled = found.iter().flat_map(|((kind, _), it)| {
            it.troubled.iter().map(|it| ((*kind, it.id), it.trouble as u64))
        });
        let troubles: BTreeMap<PartitionKey, u64> = troubled.collect();
        let (data, meta) = selection.candidates(cluster);
        let data = data.into_iter().filter_map(|it| selection.matching(it, &it.vol_name));
        let meta = meta.into_iter().filter_map(|it| selection.matching(it, &it.vol_name));
        let all = data
            .chain(meta)
            .filter(|(key, _)| !selection.only_degraded || troubles.contains_key(key));
        let ranked = all.map(|(key, volume)| match selection.order {
            Order::State => (troubles.get(&key).copied().unwrap_or(u64::MAX), None, key),
            Order::Id => (0, None, key),
            Order::Volume => (0, Some(volume), key),
            Order::Used => (used(cluster, key), None, key),
        });
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort();
        if selection.is_reversed {
            ranked.reverse();
        }
        let page = ranked.iter().skip(selection.offset).take(selection.count);
        Self {
            count: ranked.len(),
            partitions: page.filter_map(|it| PartitionRow::of(cluster, it.2)).collect(),
        }
    }
}

fn used(cluster: &Cluster<'_>, (kind, id): PartitionKey) -> u64 {
    cluster
        .reports
        .data_partition(id)
        .filter(|_| kind == PartitionKind::Data)
        .map_or(0, |it| it.used())
}

impl PartitionRow {
    pub(crate) fn of(cluster: &Cluster<'_>, (kind, id): PartitionKey) -> Option<Self> {
        let state = cluster.state;
        if kind == PartitionKind::Meta {
            let mp = &**state.meta_partitions.get(&id)?;
            let seen = meta_partition::assess_one(cluster, mp);
            let inodes = cluster.reports.meta_partition(id).map_or(0, |it| it.inode_count());
            return Some(Self { inodes, ..Self::assessed(cluster, mp, &mp.vol_name, &seen) });
        }
        let dp = &**state.data_partitions.get(&id)?;
        let facts =
            state.volumes.get(&dp.vol_id).map(|it| Facts::of(cluster, it)).unwrap_or_default();
        let mut row =
            Self::assessed(cluster, dp, &dp.vol_name, &data_partition::assess(cluster, dp, &facts));
        row.replicas
            .iter_mut()
            .for_each(|it| it.disk = dp.disk_on(&it.node).unwrap_or_default().into());
        row.state = first_word([(dp.is_discard, "discarded")], &row.state);
        Some(Self { used: used(cluster, (kind, id)), ..row })
    }

    fn assessed<P: Partition>(
        cluster: &Cluster<'_>,
        partition: &P,
        volume: &str,
        seen: &Assessment,
    ) -> Self {
        let mv = cluster.state.moves.get(&(P::KIND, partition.id()));
        let (zones, _) = cluster.places(P::KIND, partition.hosts());
        let is_new = |host: &str| mv.is_some_and(|it| it.unverified() == Some(host));
        let key = (P::KIND, partition.id());
        let dp =
            cluster.state.data_partitions.get(&key.1).filter(|_| P::KIND == PartitionKind::Data);
        let findings = dp.and(cluster.state.damage.get(&key.1)).map_or(&[][..], |it| &it.findings);
        let replica = |((host, life), zone): ((&str, Life), String)| {
            let states = [
                (life == Life::Unknown, "unknown"),
                (!cluster.reports.liveness(P::KIND, host, cluster.now).is_active(), "down"),
                (is_new(host), "copying"),
                (life == Life::Dead && !is_reported(cluster, partition, host), "missing"),
                (is_stuck(cluster, partition, host), "stuck"),
                (life == Life::Dead, "unavailable"),
                (is_condemned(cluster.state, key, host), "damaged"),
                (findings.iter().flat_map(|it| &it.nodes).any(|it| it == host), "differs"),
                (dp.is_some_and(|dp| is_broken(cluster, dp, host)), "broken disk"),
                (seen.leader.as_deref() == Some(host), "leader"),
            ];
            ReplicaRow {
                node: host.into(),
                zone,
                disk: String::new(),
                state: first_word(states, "follower"),
            }
        };
        let complete = lives(cluster, partition)
            .filter(|(host, life)| *life == Life::Live && is_complete(cluster.state, key, host));
        let may_live = |host: &str| assessed_life::<P>(cluster, &seen.replicas, host) != Life::Dead;
        let states = [
            (!partition.members().quorum(may_live).holds(), "no quorum"),
            (seen.unknown > 0, "unknown"),
            (seen.leader.is_none(), "no leader"),
            (complete.count() < partition.replica_num().into(), "degraded"),
            (seen.status == PartitionStatus::READ_WRITE, "writable"),
            (seen.status == PartitionStatus::READ_ONLY, "read-only"),
            (seen.status == PartitionStatus::RECOVERING, "repairing"),
        ];
        Self {
            kind: P::KIND.word().to_owned(),
            id: partition.id().0,
            volume: volume.into(),
            state: first_word(states, "unavailable"),
            replicas_wanted: partition.replica_num(),
            replicas: lives(cluster, partition).zip(zones).map(replica).collect(),
            move_number: mv.map(|it| it.number),
            ..Self::default()
        }
    }
}

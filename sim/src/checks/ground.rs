//! The ground truth that choices and waits are judged by: what the nodes really hold, beside the records
//! that only masters have.
//!
//! A choice is wrong only if it is clearly barred, and a node is spare only if it is clearly free. The
//! master may decide either way in between.

use crate::nodes::{Fleet, Kind};
use cfs_master::ids::{NodeSetId, PartitionId};
use cfs_master::limits::GIB;
use cfs_master::model::InPool;
use cfs_master::model::{MediaType, Move, PartitionKey, PartitionKind, QuietKind, Volume};
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A disk keeps this free.
pub const RESERVE: u64 = 10 * GIB;
/// Reports are seconds old, so a disk may look this much fuller than it is.
const UNREPORTED: u64 = 15 * GIB;
const DATA_PARTITION_SIZE: u64 = 120 * GIB;

#[derive(Clone, Copy)]
pub struct Ground<'a> {
    pub state: &'a State,
    pub fleet: &'a Fleet,
    pub rules: &'a Rules,
    /// The leader's wall clock, unix seconds.
    pub wall: i64,
    /// The nodes that have been well and unchanged for so long that the leader must know how they are.
    pub known: &'a BTreeSet<String>,
    /// Until when the leader may count a whole partition size against a node that was given a replica.
    pub reserving: &'a BTreeMap<String, Duration>,
    /// The bytes that `balance` has started to move, by the fake nodes' sizes.
    pub balanced: u64,
}

/// A node as placement sees it.
pub struct Site<'a> {
    pub kind: PartitionKind,
    pub addr: &'a str,
    pub zone: &'a str,
    pub set: NodeSetId,
    pub rack: (&'a str, &'a str),
    pub media: MediaType,
    /// It is read-only, or being drained.
    pub is_closed: bool,
    pub closed_disks: &'a [String],
    pub partitions_max: u64,
}

pub fn machine(addr: &str) -> &str {
    addr.split(':').next().unwrap_or_default()
}

pub fn is_in_maintenance(state: &State, wall: i64, addr: &str, zone: &str) -> bool {
    let is_quiet = |kind, name: &str| {
        state.quiets.get(&(kind, name.to_owned())).is_some_and(|it| it.until > wall)
    };
    is_quiet(QuietKind::Node, addr) || is_quiet(QuietKind::Zone, zone)
}

pub fn distinct<T: Ord>(all: impl IntoIterator<Item = T>) -> usize {
    BTreeSet::from_iter(all).len()
}

impl<'a> Ground<'a> {
    pub fn site(&self, kind: PartitionKind, addr: &str) -> Option<Site<'a>> {
        let or = |own: u64, cluster: u64| if own == 0 { cluster } else { own };
        let rack = |name: &'a str| if name.is_empty() { "default" } else { name };
        match kind {
            PartitionKind::Data => self.state.data_node_by_addr(addr).map(|it| Site {
                kind,
                addr: &it.addr,
                zone: it.effective_zone_name(),
                set: it.node_set_id,
                rack: (it.effective_zone_name(), rack(&it.rack)),
                media: it.pool(self.rules.legacy_media_type).media(),
                is_closed: it.rd_only || it.to_be_offline,
                closed_disks: &it.decommissioned_disks,
                partitions_max: or(it.max_dp_cnt_limit, self.rules.data_partitions_per_node),
            }),
            PartitionKind::Meta => self.state.meta_node_by_addr(addr).map(|it| Site {
                kind,
                addr: &it.addr,
                zone: it.effective_zone_name(),
                set: it.node_set_id,
                rack: (it.effective_zone_name(), rack(&it.rack)),
                media: MediaType::UNSPECIFIED,
                is_closed: it.rd_only || self.state.empty_nodes.contains_key(addr),
                closed_disks: &[],
                partitions_max: or(it.partition_limit, self.rules.meta_partitions_per_node),
            }),
        }
    }

    pub fn sites(&self, kind: PartitionKind) -> Vec<Site<'a>> {
        let data = self.state.data_nodes.values().map(|it| &it.addr);
        let all = data.chain(self.state.meta_nodes.values().map(|it| &it.addr));
        all.filter_map(|addr| self.site(kind, addr)).collect()
    }

    /// The hosts of a partition, without those on these nodes.
    pub fn hosts(&self, (kind, id): PartitionKey, besides: &[&str]) -> Vec<Site<'a>> {
        let hosts = match kind {
            PartitionKind::Data => self.state.data_partitions.get(&id).map(|it| &it.hosts),
            PartitionKind::Meta => self.state.meta_partitions.get(&id).map(|it| &it.hosts),
        };
        let hosts = hosts.into_iter().flatten().filter(|it| !besides.contains(&it.as_str()));
        hosts.filter_map(|addr| self.site(kind, addr)).collect()
    }

    pub fn leader(&self, (kind, id): PartitionKey) -> Option<String> {
        let kind = if kind == PartitionKind::Data { Kind::Data } else { Kind::Meta };
        self.fleet.leader_of(kind, id.0)
    }

    pub fn has_leader(&self, key: PartitionKey) -> bool {
        self.leader(key).is_some()
    }

    pub fn size(&self, (kind, id): PartitionKey) -> u64 {
        if kind == PartitionKind::Data { self.fleet.usage(id.0).0 } else { 0 }
    }

    pub fn rack_level(&self) -> u64 {
        self.state.settings.rack_aware_level.into()
    }

    /// The node or its zone is in maintenance, or the zone is disabled.
    pub fn is_avoided(&self, site: &Site<'_>) -> bool {
        is_in_maintenance(self.state, self.wall, site.addr, site.zone)
            || self.state.zones.get(site.zone).is_some_and(|it| it.closed)
    }

    /// The path, size and use of each disk, without the replicas that it may not have reported yet.
    pub fn settled_disks(&self, site: &Site<'_>) -> Vec<(String, u64, u64)> {
        let mut new = self.fleet.held(site.addr);
        new.retain(|id, _| {
            let key = (site.kind, PartitionId(*id));
            !super::copies::counted(self.state, key).iter().any(|it| it == site.addr)
        });
        let disk = |it: cfs_master::wire::report::DiskStat| {
            let here = new.iter().filter(|(_, disk)| **disk == it.disk_path);
            let bytes: u64 = here.map(|(id, _)| self.size((site.kind, PartitionId(*id)))).sum();
            (it.disk_path, it.total, it.used.saturating_sub(bytes))
        };
        self.fleet.disks(site.addr).into_iter().map(disk).collect()
    }

    /// Whether every rule lets the node take a replica of this size, with a wide margin.
    pub fn is_free(&self, site: &Site<'_>, size: u64) -> bool {
        let state = self.state;
        let incoming = state.moves.iter().filter(|(_, mv)| mv.to.addr == site.addr);
        // A node reserves the whole size of a partition while its new replica is paused.
        let reserved =
            |mv: &Move| state.volumes.get(&mv.volume).map_or(0, |it| it.data_partition_size);
        let lingering =
            if self.reserving.contains_key(site.addr) { DATA_PARTITION_SIZE } else { 0 };
        let (count, bytes) =
            incoming.fold((0, size + lingering), |sum, (_, mv)| (sum.0 + 1, sum.1 + reserved(mv)));
        let has_room = |total: u64, used: u64| match site.kind {
            PartitionKind::Data => used + bytes + UNREPORTED < total / 4 * 3,
            PartitionKind::Meta => used < total / 8,
        };
        // The autopilot avoids a target at which three moves have failed.
        let failures = || {
            state
                .past_moves
                .values()
                .filter(|it| it.last.attempts.first().is_some_and(|it| it.to == site.addr))
        };
        self.known.contains(site.addr)
            && !site.is_closed
            && site.closed_disks.is_empty()
            && !self.is_avoided(site)
            && state.survey.is_none()
            && state.restored.is_none()
            && self.fleet.held(site.addr).len() as u64 + count + 5 < site.partitions_max
            && self.fleet.disks(site.addr).iter().all(|it| has_room(it.total, it.used))
            && failures().count() < 3
    }

    /// The free nodes in the node set of `from` that share no machine or rack with the other hosts.
    pub fn spares(&self, key: PartitionKey, from: &str) -> Vec<Site<'a>> {
        let (staying, set) = (self.hosts(key, &[from]), self.site(key.0, from).map(|it| it.set));
        let mut all = self.sites(key.0);
        all.retain(|it| {
            let is_beside = |host: &Site<'_>| {
                machine(host.addr) == machine(it.addr)
                    || (self.rack_level() > 0 && host.rack == it.rack)
            };
            Some(it.set) == set
                && it.addr != from
                && !staying.iter().any(is_beside)
                && !self.state.leftovers.contains_key(&(key.0, key.1, it.addr.to_owned()))
                && self.is_free(it, self.size(key))
        });
        all
    }

    /// How many of these replicas are outside the volume's zones, or how many zones they lack.
    pub fn zone_flaws(&self, volume: &Volume, hosts: &[&Site<'_>]) -> usize {
        let Some(first) = hosts.first().filter(|_| !self.rules.fault_domain) else { return 0 };
        let is_named = |zone: &str| {
            volume.zone_name.is_empty() || volume.zone_name.split(',').any(|it| it == zone)
        };
        let zones = self
            .sites(first.kind)
            .into_iter()
            .filter(|it| it.media == first.media)
            .map(|it| it.zone);
        let zones = distinct(zones.filter(|it| is_named(it)));
        let inside: Vec<&str> =
            hosts.iter().map(|it| it.zone).filter(|it| zones == 0 || is_named(it)).collect();
        let span = if volume.cross_zone {
            zones.min(self.rules.fault_domain_zones.max(2)).min(hosts.len())
        } else {
            0
        };
        (hosts.len() - inside.len()).max(span.saturating_sub(distinct(inside)))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::nodes::{FleetOptions, Shape};
    use cfs_master::ids::{Index, NodeId, VolumeId};
    use cfs_master::model::{DataNode, DataPartition, StorageClass};
    use cfs_master::state::Txn;
    use std::sync::Arc;

    /// Eight data nodes take turns over two zones. Partition 1 of a volume in `z1` has the first three there.
    pub struct Stage {
        pub balanced: u64,
        pub state: State,
        pub fleet: Arc<Fleet>,
        rules: Rules,
        known: BTreeSet<String>,
    }

    pub const KEY: PartitionKey = (PartitionKind::Data, PartitionId(1));

    pub fn addr(n: usize) -> String {
        format!("127.0.7.{}:17310", 101 + n)
    }

    /// From the first node to this one.
    pub fn move_to(n: usize) -> Move {
        let mut mv = Move {
            kind: KEY.0,
            partition: KEY.1,
            volume: VolumeId(1),
            from: addr(0),
            ..Move::default()
        };
        mv.to.addr = addr(n);
        mv
    }

    impl Stage {
        pub fn new() -> Self {
            let shape = Shape { data: 8, meta: 0, zones: 2, hdd: 0, net: 7 };
            let fleet = Fleet::new(Vec::new(), &shape, FleetOptions::default());
            let known = fleet.addrs().into_iter().collect();
            let mut it = Self {
                state: State::new(),
                fleet: fleet.clone(),
                rules: Rules::default(),
                known,
                balanced: 0,
            };
            let volume = Volume {
                zone_name: "z1".into(),
                ..Volume::new(VolumeId(1), "v", "o", 1, StorageClass::REPLICA_SSD)
            };
            let hosts = [0, 2, 4].map(addr).to_vec();
            it.change(|txn| {
                for (id, node) in (1..).zip(fleet.dump()) {
                    let set = NodeSetId(id % 2);
                    txn.put(DataNode::new(NodeId(id), &node.addr, &node.zone, set, MediaType::SSD));
                    fleet.switch_on(&node.addr, id, 0);
                }
                txn.put(DataPartition::new(
                    KEY.1,
                    &volume,
                    hosts.clone(),
                    Vec::new(),
                    MediaType::SSD,
                ));
                txn.put(volume);
            });
            let create = crate::nodes::Call::Create { part: Default::default(), is_new: false };
            hosts.iter().for_each(|host| drop(fleet.call(host, 1, &create, (0, false))));
            it
        }

        pub fn change(&mut self, build: impl FnOnce(&mut Txn<'_>)) {
            let base = self.state.clone();
            let mut txn = Txn::new(&base);
            build(&mut txn);
            self.state.apply(Index(base.applied.0 + 1), &txn.finish("test", 0));
        }

        pub fn close(&mut self, n: usize) {
            let node = DataNode::clone(self.state.data_node_by_addr(&addr(n)).unwrap());
            self.change(|txn| txn.put(DataNode { rd_only: true, ..node }));
        }

        pub fn ground(&self) -> Ground<'_> {
            Ground {
                state: &self.state,
                fleet: &self.fleet,
                rules: &self.rules,
                wall: 0,
                known: &self.known,
                reserving: const { &BTreeMap::new() },
                balanced: self.balanced,
            }
        }
    }
}

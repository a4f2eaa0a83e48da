//! What the rules judge: a node, and the replica that looks for one.

use crate::cluster::liveness::Liveness;
use crate::cluster::partition::{Partition, is_lost, leader, life};
use crate::cluster::replica_life::Life;
use crate::cluster::reports::{DataNodeReport, MetaNodeReport};
use crate::cluster::{Cluster, broken};
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::integrity::copies::is_condemned;
use crate::model::{
    DataNode, DataPartition, Duty, MetaNode, MetaPartition, PartitionKind, Pool, Volume,
};
use crate::placement::meta_size::MetaSizes;
use crate::placement::racks::{Rack, RackLevel, name_or_default};
use crate::placement::room::{Incoming, size_of};
use crate::placement::{ZoneMap, domain, machine};

/// A storage node, and where it stands.
#[derive(Clone, Copy, Debug)]
pub struct Site<'a> {
    pub kind: PartitionKind,
    pub id: NodeId,
    pub addr: &'a str,
    pub zone: &'a str,
    pub set: NodeSetId,
    /// `None` while racks do not matter.
    pub rack: Option<Rack<'a>>,
    pub pool: Pool,
    pub facts: Facts<'a>,
}

/// The record of a node, its last report, and its liveness.
#[derive(Clone, Copy, Debug)]
pub enum Facts<'a> {
    Data(&'a DataNode, &'a DataNodeReport, Liveness),
    Meta(&'a MetaNode, &'a MetaNodeReport, Liveness),
}

impl<'a> Site<'a> {
    /// `None`: the node is not registered.
    pub fn of(cluster: &Cluster<'a>, kind: PartitionKind, addr: &str) -> Option<Self> {
        match kind {
            PartitionKind::Data => {
                Some(Self::data(cluster, cluster.state.data_node_by_addr(addr)?))
            }
            PartitionKind::Meta => {
                Some(Self::meta(cluster, cluster.state.meta_node_by_addr(addr)?))
            }
        }
    }

    pub fn data(cluster: &Cluster<'a>, node: &'a DataNode) -> Self {
        let ((report, liveness), zone) =
            (cluster.heard_data_node(&node.addr), node.effective_zone_name());
        Self {
            kind: PartitionKind::Data,
            id: node.id,
            addr: &node.addr,
            zone,
            set: node.node_set_id,
            rack: rack(cluster, zone, &node.rack),
            pool: cluster.pool_of(node),
            facts: Facts::Data(node, report, liveness),
        }
    }

    pub fn meta(cluster: &Cluster<'a>, node: &'a MetaNode) -> Self {
        let ((report, liveness), zone) =
            (cluster.heard_meta_node(&node.addr), node.effective_zone_name());
        Self {
            kind: PartitionKind::Meta,
            id: node.id,
            addr: &node.addr,
            zone,
            set: node.node_set_id,
            rack: rack(cluster, zone, &node.rack),
            pool: cluster.pool_of(node),
            facts: Facts::Meta(node, report, liveness),
        }
    }

    pub fn liveness(&self) -> Liveness {
        match self.facts {
            Facts::Data(.., liveness) | Facts::Meta(.., liveness) => liveness,
        }
    }

    /// Used and total bytes: of a data node's disks, or of a meta node's memory.
    pub(crate) fn usage(&self) -> (u64, u64) {
        match self.facts {
            Facts::Data(_, report, _) => report.net_space(),
            Facts::Meta(_, report, _) => (report.used, report.total),
        }
    }

    pub fn shares_rack(&self, other: &Site<'_>) -> bool {
        self.rack.is_some() && self.rack == other.rack
    }
}

fn rack<'a>(cluster: &Cluster<'_>, zone: &'a str, stored: &'a str) -> Option<Rack<'a>> {
    (RackLevel::of(cluster.state) != RackLevel::None)
        .then(|| Rack { zone, name: name_or_default(stored) })
}

/// Who picks the node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Chooser {
    /// The master, for a new partition.
    #[default]
    Creation,
    /// The master, for a drain, a migration or a meta plan.
    Drain,
    /// The request names the node.
    Request,
    /// The autopilot.
    Duty(Duty),
}

/// How to tell whether a node has room for the replica, beside those on their way to it.
#[derive(Clone, Copy)]
pub enum Room<'a> {
    Data(&'a Incoming, u64),
    Meta(&'a MetaSizes, &'a MetaPartition),
    /// A balance plan has reserved memory itself.
    Planned(&'a dyn Fn(&Site<'_>) -> bool),
}

/// A replica that needs a node. The default is the first one of any new partition.
#[derive(Clone, Default)]
pub struct NewReplica<'a> {
    pub chooser: Chooser,
    pub volume: Option<&'a Volume>,
    /// `None` for a new partition.
    pub partition: Option<PartitionId>,
    pub pool: Pool,
    /// The node whose replica it replaces.
    pub from: Option<Site<'a>>,
    /// That node does not get the replica back, even after the old one has left.
    pub avoids_source: bool,
    /// The request has named a node set.
    pub set: Option<NodeSetId>,
    /// The nodes of the partition's other replicas, including those that are only chosen so far.
    pub staying: Vec<Site<'a>>,
    /// It replaces no working replica, so any node is better than none.
    pub is_repair: bool,
    /// No choice of hosts on different machines has been found.
    pub may_share_machine: bool,
    /// `None`: it is empty, or the chooser projects the use of nodes itself.
    pub room: Option<Room<'a>>,
    /// Saves collecting the zones for each node that is judged.
    pub zones: Option<&'a ZoneMap<'a>>,
}

impl<'a> NewReplica<'a> {
    /// The data replica that replaces the one on `from`. If that is empty, one is added.
    pub fn data(cluster: &Cluster<'a>, chooser: Chooser, dp: &DataPartition, from: &str) -> Self {
        let is_broken = || {
            let mut disks = broken::disks(cluster.state, cluster.data_node(from));
            disks.any(|it| dp.disk_on(from) == Some(it)) || broken::is_broken(cluster, dp, from)
        };
        let it = Self::of(cluster, chooser, dp, from);
        Self {
            volume: cluster.state.volumes.get(&dp.vol_id).map(|it| &**it),
            pool: cluster.pool_of(dp),
            is_repair: it.is_repair || is_broken(),
            ..it
        }
    }

    /// The same for a meta replica.
    pub fn meta(cluster: &Cluster<'a>, chooser: Chooser, mp: &MetaPartition, from: &str) -> Self {
        let volume = cluster.state.volumes.get(&mp.vol_id).map(|it| &**it);
        let it = Self::of(cluster, chooser, mp, from);
        // A sound meta replica reports itself as unavailable while it knows no leader.
        let is_only_leaderless = mp.has_host(from)
            && leader(cluster, mp).is_none()
            && cluster.heard_meta_node(from).1.is_active()
            && !is_lost(cluster, mp, from);
        Self {
            volume,
            pool: cluster.pool_of(mp),
            is_repair: it.is_repair && !is_only_leaderless,
            ..it
        }
    }

    fn of<P: Partition>(
        cluster: &Cluster<'a>,
        chooser: Chooser,
        partition: &P,
        from: &str,
    ) -> Self {
        let staying = partition.hosts().iter().filter(|host| *host != from);
        Self {
            chooser,
            partition: Some(partition.id()),
            from: Site::of(cluster, P::KIND, from),
            staying: staying.filter_map(|host| Site::of(cluster, P::KIND, host)).collect(),
            is_repair: !partition.has_host(from)
                || life(cluster, partition, from) == Life::Dead
                || is_condemned(cluster.state, (P::KIND, partition.id()), from),
            ..Self::default()
        }
    }

    /// The same, for a search that has found no other machine. `None`: that search would fail too.
    pub fn sharing(&self, cluster: &Cluster<'_>) -> Option<Self> {
        let may_help =
            cluster.rules.several_replicas_per_machine && cluster.state.has_shared_machine();
        may_help.then(|| Self { may_share_machine: true, ..self.clone() })
    }

    /// The node near which it belongs.
    pub(crate) fn home(&self) -> Option<&Site<'a>> {
        self.from.as_ref().or(self.staying.first())
    }

    /// The only node set that may take it: the requested one, or the one that a fault domain has chosen.
    pub(crate) fn required_set(&self, cluster: &Cluster<'_>) -> Option<NodeSetId> {
        let is_in_domain = self.partition.is_some()
            && self.volume.is_some_and(|it| domain::is_used_by(cluster, it));
        self.set.or(self.home().filter(|_| is_in_domain).map(|it| it.set))
    }

    /// Another replica is on the machine of this node.
    pub(crate) fn is_beside(&self, node: &Site<'_>) -> bool {
        self.staying.iter().any(|it| machine(it.addr) == machine(node.addr))
    }

    /// A data replica that needs room for its partition's bytes.
    pub fn beside(self, cluster: &Cluster<'_>, incoming: &'a Incoming) -> Self {
        let bytes = self.partition.map_or(0, |id| size_of(cluster, id));
        Self { room: Some(Room::Data(incoming, bytes)), ..self }
    }
}

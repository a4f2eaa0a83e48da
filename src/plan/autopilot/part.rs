//! A data or meta partition as the autopilot sees it, and what it needs.

use super::layout::{Layout, Node};
use crate::cluster::partition::{Partition, is_lost, is_stuck, life_of};
use crate::cluster::records::may_be_removed;
use crate::cluster::replica_life::Life;
use crate::ids::PartitionId;
use crate::integrity::copies::is_condemned;
use crate::model::{
    Cause, DecommissionStatus, Duty, Freeze, InternedList, Members, PartitionKey, PartitionKind,
    Phase, Pool, RestoreReplica, Volume,
};
use crate::moves::disks::has_failed;
use crate::moves::precedence::{Rank, yields};
use crate::mutants::mutant;
use crate::placement::eligibility::{Chooser, NewReplica, Site};
use crate::placement::racks::RackLevel;
use crate::placement::room::size_of;
use crate::placement::{Fit, Policy, shared_machines};
use crate::quorum::Quorum;
use crate::state::State;
use crate::wire::peer::Peer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Replica {
    /// Its position among the hosts.
    host: usize,
    pub node: usize,
    pub disk: Option<usize>,
    pub is_live: bool,
    /// It is new, and counts as live although no report has it.
    pub is_assumed: bool,
    /// It is not live, because it takes no part in raft.
    pub is_stuck: bool,
    pub leads: bool,
    /// Why it has to be replaced.
    pub fault: Option<Cause>,
}

impl Replica {
    pub fn is_healthy(&self) -> bool {
        self.is_live && self.fault.is_none()
    }

    /// It can be copied, although its disk may have errors elsewhere.
    pub fn is_readable(&self) -> bool {
        self.is_live && self.fault != Some(Cause::Damaged)
    }
}

pub(super) struct Part<'a> {
    pub key: PartitionKey,
    pub volume: &'a Volume,
    pub pool: Pool,
    /// Bytes on disk, or an estimate of a meta replica's memory.
    pub size: u64,
    hosts: &'a InternedList<String>,
    peers: &'a InternedList<Peer>,
    /// In the order of the hosts.
    pub replicas: Vec<Replica>,
    /// How many its record asks for.
    pub count: usize,
    /// Nothing of an operation or a scrub is left on it.
    pub is_plain: bool,
    /// Its replica count may change: at most the mark of a failed decommission is on it.
    pub may_resize: bool,
    /// It may gain a missing replica: a queued move or a scrub's findings are no obstacle either.
    pub may_grow: bool,
}

impl Part<'_> {
    pub fn healthy(&self) -> usize {
        self.replicas.iter().filter(|it| it.is_healthy()).count()
    }

    /// Its raft group, if such replicas count as up.
    pub fn quorum(&self, is_up: impl Fn(&Replica) -> bool) -> Quorum {
        Members::new(self.hosts, self.peers)
            .quorum(|addr| self.replicas.iter().any(|it| self.hosts[it.host] == addr && is_up(it)))
    }

    pub fn on(&self, node: usize) -> Option<Replica> {
        self.replicas.iter().find(|it| it.node == node).copied()
    }

    pub fn leader(&self) -> Option<usize> {
        self.replicas.iter().find(|it| it.leads).map(|it| it.node)
    }

    /// The replicas that it has all work.
    pub fn works(&self) -> bool {
        self.healthy() == self.replicas.len() && self.leader().is_some()
    }

    /// It can afford a move that is no repair.
    pub fn is_whole(&self) -> bool {
        self.is_plain && self.works() && self.replicas.len() >= self.count
    }

    /// Missing replicas are healed before the count rises.
    pub fn may_change_count(&self) -> bool {
        let is_lowered = self.count > self.volume.dp_replica_num.into();
        self.may_resize && self.works() && (is_lowered || self.replicas.len() >= self.count)
    }

    /// A single replica takes no writes while it is copied, so it moves only on request.
    pub fn may_move(&self) -> bool {
        self.is_whole() && self.count > 1 && self.replicas.len() == self.count
    }
}

/// The first key of a scan.
pub(super) const FIRST: PartitionKey = (PartitionKind::Data, PartitionId(0));

/// The partitions from this one on, data partitions first.
pub(super) fn keys_from(
    state: &State,
    (kind, id): PartitionKey,
) -> impl Iterator<Item = PartitionKey> + '_ {
    let is_data = kind == PartitionKind::Data;
    let data = state.data_partitions.range(id..).take_while(move |_| is_data);
    let meta = state.meta_partitions.range(if is_data { FIRST.1 } else { id }..);
    data.map(|(id, _)| (PartitionKind::Data, *id))
        .chain(meta.map(|(id, _)| (PartitionKind::Meta, *id)))
}

impl<'a> Layout<'a> {
    /// `None` for a partition that is discarded, being created or deleted, or on an unknown node.
    pub fn part(&self, key @ (kind, id): PartitionKey) -> Option<Part<'a>> {
        let (state, part) = (self.cluster.state, self.any_part(key)?);
        let dp = state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
        let is_managed = dp.is_none_or(|it| !it.is_discard && it.partition_type == 0)
            && part.replicas.len() == part.hosts.len()
            && !may_be_removed(part.volume)
            && !state.volume_intents.contains_key(&part.volume.id);
        is_managed.then_some(part)
    }

    /// Also one that the duties leave alone. Its replicas on unknown nodes are left out.
    pub fn any_part(&self, key @ (kind, id): PartitionKey) -> Option<Part<'a>> {
        let (cluster, state) = (&self.cluster, self.cluster.state);
        Some(match kind {
            PartitionKind::Data => {
                let dp = state.data_partitions.get(&id)?;
                // A failed addition leaves its flag, which as in v3.5.3 blocks only the next request.
                let is_left_over = dp.restore_replica == RestoreReplica::FORBIDDEN
                    && !state.moves.contains_key(&key);
                let is_unmarked = dp.decommission_status == DecommissionStatus::INITIAL;
                let is_at_rest = (is_unmarked || has_failed(state, dp))
                    && (dp.restore_replica == RestoreReplica::STOP || is_left_over)
                    && !dp.is_recover;
                let may_resize = is_at_rest && !state.damage.contains_key(&id);
                Part {
                    key,
                    volume: state.volumes.get(&dp.vol_id)?,
                    pool: cluster.pool_of(dp),
                    size: size_of(cluster, id),
                    hosts: &dp.hosts,
                    peers: &dp.peers,
                    replicas: self.replicas(&**dp, |host| dp.disk_on(host).unwrap_or_default()),
                    count: dp.replica_num.into(),
                    is_plain: may_resize && is_unmarked,
                    may_resize,
                    may_grow: is_at_rest
                        || state.moves.get(&key).is_some_and(|mv| mv.phase == Phase::Waiting),
                }
            }
            PartitionKind::Meta => {
                let mp = state.meta_partitions.get(&id)?;
                let is_plain = mp.freeze == Freeze::NONE && !mp.is_recover;
                Part {
                    key,
                    volume: state.volumes.get(&mp.vol_id)?,
                    pool: cluster.pool_of(mp),
                    size: self.memory.of(cluster, mp),
                    hosts: &mp.hosts,
                    peers: &mp.peers,
                    replicas: self.replicas(&**mp, |_| ""),
                    count: mp.replica_num.into(),
                    is_plain,
                    may_resize: is_plain,
                    may_grow: is_plain,
                }
            }
        })
    }

    fn replicas<'p, P: Partition>(
        &self,
        partition: &P,
        disk_on: impl Fn(&str) -> &'p str,
    ) -> Vec<Replica> {
        let (cluster, id) = (&self.cluster, partition.id());
        let reported = partition.reported(cluster.reports);
        let replica = |(position, host): (usize, &String)| {
            let (at, path) = (self.position(P::KIND, host)?, disk_on(host));
            let (node, report) = (&self.nodes[at], reported.and_then(|it| it.replica(host)));
            let is_up = node.is_up && life_of::<P>(cluster, report, host) == Life::Live;
            let is_stuck = is_up && is_stuck(cluster, partition, host);
            let is_live = is_up && !is_stuck;
            let fault = if !node.is_up {
                node.is_lost.then_some(Cause::NodeLost)
            } else if is_live && is_condemned(cluster.state, (P::KIND, id), host) {
                Some(Cause::Damaged)
            } else if node.broken_disks.contains(&path) || node.failing.contains(&id.0) {
                Some(Cause::DiskBroken)
            } else if is_stuck {
                let stuck = cluster.reports.probed.stuck(partition.key(), host);
                stuck.filter(|it| it.is_expendable).map(|_| Cause::ReplicaLost)
            } else {
                // A meta replica also reports itself as unavailable while it knows no leader.
                (!is_live && (P::KIND == PartitionKind::Data || is_lost(cluster, partition, host)))
                    .then_some(Cause::ReplicaLost)
            };
            let leads = is_live && report.is_some_and(|it| it.is_leader);
            let is_assumed = is_live && report.is_some_and(|it| it.assumed);
            Some(Replica {
                host: position,
                node: at,
                disk: node.disk(path),
                is_live,
                is_assumed,
                is_stuck,
                leads,
                fault,
            })
        };
        partition.hosts().iter().enumerate().filter_map(replica).collect()
    }

    /// The replica that is replaced first: a dead one.
    pub fn faulty(&self, part: &Part<'_>) -> Option<Replica> {
        let is_due = |it: &&Replica| {
            it.fault.is_some_and(|why| why == Cause::NodeLost || !self.nodes[it.node].is_spared)
        };
        part.replicas.iter().filter(is_due).min_by_key(|it| it.is_live).copied()
    }

    /// The node of that replica, if the replica is dead although the node runs.
    pub fn dead_on(&self, part: &Part<'_>) -> Option<&Node<'a>> {
        self.faulty(part)
            .filter(|it| !it.is_live && !it.is_stuck)
            .map(|it| &self.nodes[it.node])
            .filter(|it| it.is_up)
    }

    /// The partition has a move, and that does not make way for a repair that it needs.
    pub fn is_occupied(&self, key: PartitionKey) -> bool {
        let state = self.cluster.state;
        let Some(mv) = state.moves.get(&key) else { return false };
        let part = (mv.phase == Phase::Waiting).then(|| self.part(key)).flatten();
        !part.is_some_and(|part| {
            let replaced = self.faulty(&part).map_or("", |it| self.nodes[it.node].addr);
            self.need(&part)
                .is_some_and(|cause| yields(state, mv, Rank::of_duty(cause.duty()), replaced))
        })
    }

    /// The most urgent reason for a move.
    pub fn need(&self, part: &Part<'_>) -> Option<Cause> {
        if let Some(replica) = self.faulty(part) {
            return replica.fault;
        }
        let fit = self.fit(part, self.staying(part, None));
        let wanted = match part.key.0 {
            PartitionKind::Data => part.volume.dp_replica_num.into(),
            PartitionKind::Meta => part.count,
        };
        if part.volume.is_deleted() {
            None
        } else if part.replicas.len() < part.count.min(wanted) {
            (!self.cluster.state.may_lack_replicas()).then_some(Cause::TooFewReplicas)
        } else if part.count < wanted || (part.count > wanted && part.volume.removes_replicas) {
            Some(Cause::MoreReplicas)
        } else if fit.zones > 0 {
            Some(Cause::WrongZones)
        } else if fit.machines > 0 {
            Some(Cause::SameMachine)
        } else if fit.racks > 0 && self.should_spread(part) {
            Some(if mutant!("a shared rack is blamed on zones") {
                Cause::WrongZones
            } else {
                Cause::SameRack
            })
        } else {
            (fit.sets > 0).then_some(Cause::SeveralSets)
        }
    }

    /// At the weak level, replicas may share a rack if their node set has no other.
    fn should_spread(&self, part: &Part<'_>) -> bool {
        let hosts = self.staying(part, None);
        let mut sharing =
            hosts.clone().filter(|a| hosts.clone().any(|b| a.addr != b.addr && a.shares_rack(b)));
        RackLevel::of(self.cluster.state) == RackLevel::Strong
            || sharing.any(|host| {
                let all = self.racks.range((host.kind, host.set, None)..).map(|it| it.0);
                all.take_while(|it| (it.0, it.1) == (host.kind, host.set))
                    .any(|of| hosts.clone().all(|it| it.rack != of.2))
            })
    }

    /// How the partition would fit its volume's policy on these hosts.
    pub fn fit<'s>(
        &self,
        part: &Part<'_>,
        hosts: impl Iterator<Item = &'s Site<'s>> + Clone,
    ) -> Fit {
        Policy::of(&self.cluster, part.volume, part.pool).fit(&self.cluster, &self.zones, hosts)
    }

    /// The replica that a duty would put in the place of `from`.
    pub fn new_replica<'s>(
        &'s self,
        duty: Duty,
        part: &Part<'s>,
        from: Option<Replica>,
    ) -> NewReplica<'s> {
        let staying = part.replicas.iter().filter(|it| Some(it.node) != from.map(|it| it.node));
        let replica = NewReplica {
            chooser: Chooser::Duty(duty),
            volume: Some(part.volume),
            partition: Some(part.key.1),
            pool: part.pool,
            from: from.map(|it| self.nodes[it.node].site),
            staying: staying.map(|it| self.nodes[it.node].site).collect(),
            is_repair: duty == Duty::Heal,
            zones: Some(&self.zones),
            ..NewReplica::default()
        };
        let is_no_worse = replica.from.is_some_and(|it| replica.is_beside(&it));
        let may_share_machine = match duty {
            Duty::Space | Duty::Balance => is_no_worse,
            Duty::Placement => {
                is_no_worse && shared_machines(&self.cluster, self.staying(part, None), 0) == 0
            }
            _ => false,
        };
        NewReplica { may_share_machine, ..replica }
    }

    /// The hosts besides `leaving`.
    pub fn staying<'s>(
        &'s self,
        part: &'s Part<'_>,
        leaving: Option<usize>,
    ) -> impl Iterator<Item = &'s Site<'s>> + Clone {
        let nodes: &'s [Node<'s>] = &self.nodes;
        part.replicas
            .iter()
            .filter(move |it| Some(it.node) != leaving)
            .map(move |it| &nodes[it.node].site)
    }
}

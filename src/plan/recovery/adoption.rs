//! What records from a backup lack: the members and inode ranges that raft groups have got since, and
//! volumes, partitions and nodes that are new. The leaders of the raft groups tell it.
//!
//! Invariant: no step deletes data that an operator has not named.

mod ranges;
mod running_id;
mod sightings;
#[cfg(test)]
mod tests;
mod volumes;

pub use super::unrecorded::former_id;
pub use running_id::with_wrong_id;
pub use sightings::{Group, Sighting};
pub use volumes::{Decision, Doubt};

use super::strays::{Stray, strays, unloaded_strays};
use super::unrecorded::{is_unrecorded, own_id, record_of, recorded_ids, unrecorded};
use crate::cluster::partition::{Partition, may_be_loading};
use crate::cluster::records::was_restored;
use crate::cluster::reports::NodeKey;
use crate::cluster::{Cluster, capability};
use crate::ids::{NodeId, PartitionId, VolumeId};
use crate::limits::{GIB, NODE_LOADS_WITHIN};
use crate::model::{Members, PartitionKey, PartitionKind, Volume};
use crate::mutants::mutant;
use crate::state::State;
use crate::wire::peer::Peer;
use ranges::Fit;
use sightings::{Sightings, reports};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use volumes::Held;

/// The actor of the moves that carry out [`Step::TakeBack`].
pub const ACTOR: &str = "adopt partitions";

/// A change that brings the records closer to what the nodes hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A member of raft groups has no record, or one with another id.
    Node { kind: PartitionKind, node: Peer },
    /// A partition has other members, or another range, than in its record.
    Change { of: PartitionKey, group: Group },
    /// A partition of a known volume has no record. Its hosts are in the order of `hosts`.
    New { of: PartitionKey, volume: VolumeId, group: Group, hosts: Vec<String> },
    /// The lost masters had begun to move a replica to this node. Nobody knows how far it has come.
    TakeBack { of: PartitionKey, volume: VolumeId, node: Peer },
    /// A volume gets a record.
    Volume(NewVolume),
    /// A volume is not deleted, and belongs to this user.
    Keep { volume: VolumeId, name: String, owner: String },
    /// The data partitions of a volume have got more replicas.
    Replicas { volume: VolumeId, name: String, count: u8 },
    /// The records of a volume go. These nodes delete these replicas.
    Forget {
        volume: Option<VolumeId>,
        name: String,
        delete: BTreeMap<PartitionKey, BTreeSet<String>>,
    },
}

/// What the nodes tell of a volume without a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewVolume {
    pub name: String,
    pub owner: String,
    pub data_replicas: u8,
    pub meta_replicas: u8,
    /// GiB.
    pub capacity: u64,
    pub data_hosts: BTreeSet<String>,
}

/// What an operator has said.
#[derive(Clone, Debug, Default)]
pub struct Orders {
    /// By the name of the volume.
    pub decisions: BTreeMap<String, Decision>,
    /// Nodes that do not report are given up.
    pub force: bool,
}

/// What is to be done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub steps: Vec<Step>,
    /// What is not known yet, and may need further steps.
    pub open: Vec<Open>,
    /// Volumes that wait for a decision.
    pub doubts: BTreeMap<String, Doubt>,
    /// Partitions of each volume that has no record: they are kept until it is decided.
    pub unknown: BTreeMap<String, usize>,
    /// Partitions whose leader does not report, each with a node that can lead instead: the leader may
    /// lie on a node without a record.
    pub to_lead: Vec<(PartitionKey, String)>,
    /// The leader is new, or has just dropped records and their reports: nodes have yet to report.
    pub is_early: bool,
    /// The records have begun to count with this plan: what is open has been given up.
    pub has_ended: bool,
}

impl Plan {
    /// Whether the records may count from now on. Even by `force` no deletion goes on unconfirmed,
    /// and no volume keeps the record of another.
    pub fn is_complete(&self, force: bool) -> bool {
        let can_wait = |doubt: &Doubt| matches!(doubt, Doubt::Unrecorded | Doubt::Gone);
        let is_decided = self.doubts.values().all(|doubt| force && can_wait(doubt));
        self.steps.is_empty() && !self.is_early && is_decided && (force || self.open.is_empty())
    }
}

/// Something that the nodes have not told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Open {
    /// These nodes hold partitions, and have not reported.
    Nodes(Vec<String>),
    /// These nodes have registered, or ask to, and have not reported: they may hold anything.
    Starting(Vec<String>),
    /// Nodes hold an earlier volume with the name of this one.
    Twin(String),
    /// No raft leader of these partitions of a volume reports, or they have no record and have just been moved.
    Leaderless(String, Vec<PartitionKey>),
    /// The inode ranges of this volume's meta partitions do not join.
    Ranges(String),
    /// These nodes run with another id than their raft groups know.
    Restart(Vec<String>),
    /// These meta nodes have not loaded all their replicas.
    Loading(Vec<String>),
    /// Nodes ask for these data partitions, and none that is known reports them.
    Unseen(Vec<PartitionId>),
    /// A replica of this volume on this node has the id of another volume's partition.
    Clash(PartitionKey, String, String),
    /// Raft groups know this node by the id of another one.
    SameId(Peer),
}

/// The raft groups whose leaders report.
pub fn groups(cluster: &Cluster<'_>) -> BTreeMap<PartitionKey, Group> {
    let led = Sightings::of(cluster).all.into_iter().filter(|(_, seen)| seen.has_leader);
    led.map(|(of, seen)| (of, seen.group)).collect()
}

/// Compares the records with what the nodes report.
pub fn plan(cluster: &Cluster<'_>) -> Plan {
    plan_with(cluster, &Orders::default())
}

/// The same with an operator's decisions. Once the records count, it looks only at volumes of which
/// nodes hold more than the records say.
pub fn plan_with(cluster: &Cluster<'_>, orders: &Orders) -> Plan {
    let state = cluster.state;
    if !was_restored(state) {
        return Plan::default();
    }
    let is_restored = state.restored.is_some();
    // Meta nodes that started while a volume had no record do not report its replicas.
    let lacks_root = |it: &&Volume| {
        !it.is_deleted()
            && !state.volume_intents.contains_key(&it.id)
            && state.meta_partitions_of_volume(it.id).next().is_none()
    };
    let bare = state.volumes.values().map(|it| &**it).filter(|it| !orders.force && lacks_root(it));
    let late: BTreeSet<&str> =
        unrecorded(cluster).map(|it| it.vol_name).chain(bare.map(|it| it.name.as_str())).collect();
    let is_comparing = is_restored || !late.is_empty();
    let seen = if is_comparing { Sightings::of(cluster) } else { Sightings::default() };
    let mut held: BTreeMap<&str, Vec<(PartitionKey, &Sighting)>> = BTreeMap::new();
    let is_compared = |name: &str| is_restored || late.contains(name);
    let names = state.volumes.values().map(|volume| volume.name.as_str());
    held.extend(names.filter(|name| is_compared(name)).map(|name| (name, Vec::new())));
    for (of, it) in seen.all.iter().filter(|(_, it)| is_compared(&it.group.vol_name)) {
        held.entry(&it.group.vol_name).or_default().push((*of, it));
    }
    let is_early = ((is_comparing || state.has_gaps()) && cluster.reports.presumes(cluster.now))
        || cluster.nodes().any(|(kind, addr, _)| {
            cluster.reports.liveness(kind, addr, cluster.now).is_active()
                && is_outdated(cluster, kind, addr)
        });
    // A replica stays unresolved while its node is down or restarts.
    let is_up = |it: &Stray<'_>| reports(cluster, it.of.0, it.on);
    let on_silent = strays(cluster).chain(unloaded_strays(cluster)).filter(|it| !is_up(it));
    let on_loading =
        unloaded_strays(cluster).filter(|it| is_up(it) && may_be_loading(cluster, it.of.0, it.on));
    let mut making = Making {
        cluster,
        orders,
        plan: Plan { is_early, ..Plan::default() },
        silent: awaited_nodes(cluster, on_silent),
        loading: awaited_nodes(cluster, on_loading),
    };
    making.nodes(held.values().flatten().copied());
    held.iter().for_each(|(name, held)| making.volume(name, held));
    let Making { mut plan, silent, loading, .. } = making;
    let is_unseen = |id: &&PartitionId| {
        let of = (PartitionKind::Data, **id);
        is_restored && !seen.all.contains_key(&of) && !state.tombstones.contains_key(&of)
    };
    let unseen: Vec<PartitionId> =
        cluster.reports.newcomers.asked_for.iter().filter(is_unseen).copied().collect();
    let newcomers = &cluster.reports.newcomers;
    let held = newcomers.held(cluster.now).filter_map(|(kind, addr)| Some(((*kind)?, addr)));
    let starting = newcomers
        .starts
        .keys()
        .map(|(kind, addr)| (*kind, addr))
        .chain(held)
        .filter(|(kind, addr)| !reports(cluster, *kind, addr) && !silent.contains(*addr))
        .map(|(_, addr)| addr.clone());
    let starting: Vec<String> = starting.filter(|_| is_restored).collect();
    let first = [
        (!starting.is_empty()).then_some(Open::Starting(starting)),
        (!silent.is_empty()).then(|| Open::Nodes(silent.into_iter().collect())),
        to_restart(cluster),
        (!loading.is_empty()).then(|| Open::Loading(loading.into_iter().collect())),
        (!unseen.is_empty()).then_some(Open::Unseen(unseen)),
    ];
    plan.open.splice(0..0, first.into_iter().flatten());
    plan.open.extend(seen.clashes.into_iter().map(|(of, volume, on)| Open::Clash(of, volume, on)));
    plan
}

/// The nodes of those `replicas` that a recorded volume has yet to adopt.
fn awaited_nodes<'a>(
    cluster: &Cluster<'_>,
    replicas: impl Iterator<Item = Stray<'a>>,
) -> BTreeSet<String> {
    let is_awaited = |it: &Stray<'_>| {
        cluster.state.volume_by_name(it.vol_name).is_some_and(|volume| !volume.is_deleted())
            && is_unrecorded(cluster, it)
            && !mutant!("adoption forgets the replicas of a restarting node")
    };
    replicas.filter(is_awaited).map(|it| it.on.to_owned()).collect()
}

fn to_restart(cluster: &Cluster<'_>) -> Option<Open> {
    let nodes: Vec<String> = with_wrong_id(cluster).map(str::to_owned).collect();
    (!nodes.is_empty()).then_some(Open::Restart(nodes))
}

/// Whether the record of a node may get this id. A partition that was placed on it with its present id
/// would lose the replica.
pub fn may_take_id(state: &State, kind: PartitionKind, addr: &str, id: NodeId) -> bool {
    let other = match kind {
        PartitionKind::Data => state.data_nodes.get(&id).map(|it| &it.addr),
        PartitionKind::Meta => state.meta_nodes.get(&id).map(|it| &it.addr),
    };
    let is_free = state.restored.is_some()
        || state.peer(kind, addr).is_none()
        || recorded_ids(state, kind, addr).all(|recorded| recorded == id);
    other.is_none_or(|other| other == addr) && is_free
}

/// A plan under construction.
struct Making<'a> {
    cluster: &'a Cluster<'a>,
    orders: &'a Orders,
    plan: Plan,
    silent: BTreeSet<String>,
    loading: BTreeSet<String>,
}

impl Making<'_> {
    fn nodes<'s>(&mut self, seen: impl Iterator<Item = (PartitionKey, &'s Sighting)>) {
        let (cluster, state) = (self.cluster, self.cluster.state);
        let mut newest: BTreeMap<NodeKey, &Peer> = BTreeMap::new();
        for ((kind, _), seen) in seen {
            // A replica without a leader may count members that have left long ago.
            let counts = |it: &&Peer| seen.has_leader || seen.on.contains_key(&it.addr);
            for member in seen.group.members.iter().filter(counts) {
                let known = newest.entry((kind, member.addr.clone())).or_insert(member);
                *known = if member.id > known.id { member } else { known };
            }
        }
        for ((kind, addr), member) in newest {
            let node =
                Peer { id: own_id(cluster, kind, &addr).unwrap_or(member.id), ..member.clone() };
            if state.peer(kind, &addr).is_some_and(|recorded| recorded.id == node.id) {
                continue;
            }
            match may_take_id(state, kind, &addr, node.id) {
                true => self.plan.steps.push(Step::Node { kind, node }),
                false => self.plan.open.push(Open::SameId(node)),
            }
        }
    }

    fn volume(&mut self, name: &str, held: &Held<'_>) {
        let state = self.cluster.state;
        let record = state.volume_by_name(name).map(|it| &**it);
        let is_restored = state.restored.is_some();
        if !is_restored && record.is_some_and(Volume::is_deleted) {
            return;
        }
        if !is_restored && record.is_some() && volumes::has_earlier_root(held) {
            return self.plan.open.push(Open::Twin(name.to_owned()));
        }
        let doubt = volumes::doubt(self.cluster, record, held).filter(|doubt| {
            *doubt == Doubt::Unrecorded || !mutant!("partitions join the record of their name")
        });
        let decision = self.orders.decisions.get(name).filter(|_| !self.plan.is_early);
        let is_intact = volumes::root(held).is_some_and(|(_, root)| root.has_leader);
        let forget =
            |delete| Step::Forget { volume: record.map(|it| it.id), name: name.to_owned(), delete };
        let keep = |volume: &Volume, owner: &str| Step::Keep {
            volume: volume.id,
            name: name.to_owned(),
            owner: owner.to_owned(),
        };
        let step = match (doubt, decision, record) {
            (Some(Doubt::Unrecorded), Some(Decision::Owner(owner)), _) => {
                Step::Volume(new_volume(name, owner, held))
            }
            (Some(Doubt::Recreated), Some(Decision::Owner(_)), _)
            | (Some(Doubt::Gone), Some(Decision::Drop), _) => forget(BTreeMap::new()),
            (Some(Doubt::Marked | Doubt::Revived), Some(Decision::Owner(owner)), Some(volume)) => {
                keep(volume, owner)
            }
            (Some(Doubt::Marked | Doubt::Revived), Some(Decision::Keep), Some(volume)) => {
                keep(volume, &volume.owner)
            }
            (Some(Doubt::Marked), Some(Decision::Delete), _) => {
                forget(replicas(state, record, held))
            }
            // What is left of a deletion under way. A volume that works is adopted, and deleted as usual.
            (None | Some(Doubt::Unrecorded), Some(Decision::Delete), _)
                if !is_intact && self.has_all_meta_nodes() && (is_restored || record.is_none()) =>
            {
                forget(replicas(state, record, held))
            }
            (Some(doubt), ..) => {
                self.plan.doubts.insert(name.to_owned(), doubt);
                self.plan.unknown.extend(record.is_none().then(|| (name.to_owned(), held.len())));
                return;
            }
            (None, _, Some(volume)) if !volume.is_deleted() || !held.is_empty() => {
                return self.partitions(volume, held);
            }
            (None, ..) => return,
        };
        self.plan.steps.push(step);
    }

    /// No meta node that could hold the first partition of a volume is silent, unless it is given up.
    fn has_all_meta_nodes(&self) -> bool {
        let is_meta = |(kind, _): (PartitionKind, &str)| kind == PartitionKind::Meta;
        self.orders.force || !super::unrecorded::silent_hosts(self.cluster).any(is_meta)
    }

    /// The partitions of a volume whose record is the right one.
    fn partitions(&mut self, volume: &Volume, held: &Held<'_>) {
        let (cluster, state, force) = (self.cluster, self.cluster.state, self.orders.force);
        let (id, name) = (volume.id, volume.name.clone());
        let is_restored = state.restored.is_some();
        if is_restored && !volume.is_deleted() && !state.volume_users.contains_key(&name) {
            // The backup was made while it was being created, or the records were rebuilt.
            self.plan.steps.push(Step::Keep {
                volume: id,
                name: name.clone(),
                owner: volume.owner.clone(),
            });
        }
        let usual = volumes::usual_replicas(held, PartitionKind::Data).unwrap_or_default();
        if is_restored && usual > volume.dp_replica_num {
            return self.plan.steps.push(Step::Replicas { volume: id, name, count: usual });
        }
        let (ranges, mut fit) = ranges::of(state, id, held, force);
        // The record of a moving partition is not changed, so its successor has to wait.
        if ranges::shortened(state, &ranges)
            .any(|it| !is_at_rest(cluster, (PartitionKind::Meta, it.partition_id)))
        {
            fit = Fit::Overlap;
        }
        if fit != Fit::Overlap {
            self.plan.steps.extend(ranges::of_abandoned(state, held, &ranges));
        }
        // Those that were being moved when their record was dropped are adopted once they rest.
        let waits =
            |of: &PartitionKey| !is_at_rest(cluster, *of) && record_of(state, *of, "").is_none();
        let mut leaderless: Vec<_> = held.iter().map(|(of, _)| *of).filter(waits).collect();
        for (of, seen) in held.iter().filter(|(of, _)| is_at_rest(cluster, *of)) {
            let (kind, is_recorded) = (of.0, record_of(state, *of, "").is_some());
            let members = seen.group.members.iter();
            self.silent.extend(
                members.filter(|it| !reports(cluster, kind, &it.addr)).map(|it| it.addr.clone()),
            );
            // A member only seems to lack it, if its report went with an earlier record.
            if let Some(member) =
                seen.lacking(cluster, kind).find(|it| is_outdated(cluster, kind, &it.addr))
            {
                self.silent.insert(member.addr.clone());
                continue;
            }
            let mut group = seen.group.clone();
            // Most of its members lack it, so it elects no leader: `recover` makes it work again.
            let may_hold = |addr: &str| seen.lacking(cluster, kind).all(|it| it.addr != addr);
            let is_remnant = !Members::of_peers(&group.members).quorum(may_hold).holds();
            let takes_any =
                kind == PartitionKind::Data && (force || is_remnant) && !group.members.is_empty();
            if !seen.has_leader && (is_recorded || !takes_any) {
                if !is_remnant || (kind == PartitionKind::Meta && is_recorded) {
                    leaderless.push(*of);
                    // An old node would not show the outcome of an election.
                    let shows_leader =
                        |on: &&String| !capability::members(kind).is_missing(cluster.reports, on);
                    self.plan
                        .to_lead
                        .extend(seen.on.keys().find(shows_leader).map(|on| (*of, on.clone())));
                }
                continue;
            }
            if kind == PartitionKind::Meta {
                let Some(range) = ranges.get(&of.1) else { continue };
                if fit == Fit::Overlap || (fit == Fit::Gap && !force) {
                    continue;
                }
                group.range = *range;
            }
            let wanted = match kind {
                PartitionKind::Data => volume.dp_replica_num,
                PartitionKind::Meta => volume.replica_num,
            };
            // Its leader tells later whether the member that has joined last is complete.
            if !seen.has_leader && !is_remnant {
                group.members.truncate(wanted.into());
            }
            // A record with another id than the node's would make its raft group remove it.
            if self
                .plan
                .open
                .iter()
                .any(|it| matches!(it, Open::SameId(node) if group.members.contains(node)))
            {
                continue;
            }
            let agrees = agrees(state, *of, &group);
            let unfinished = match kind {
                PartitionKind::Data => unfinished(cluster, seen, wanted, agrees),
                PartitionKind::Meta => surplus(cluster, seen, wanted, force),
            };
            let unfinished = unfinished.filter(|_| {
                (is_restored || !agrees) && !mutant!("a replica that was being moved counts")
            });
            if kind == PartitionKind::Meta {
                let loading = seen.lacking(cluster, kind).filter(|it| Some(*it) != unfinished);
                self.loading.extend(loading.map(|it| it.addr.clone()));
            }
            if !is_recorded {
                let mut hosts: Vec<String> =
                    group.members.iter().map(|it| it.addr.clone()).collect();
                // Clients write to the first host, and it repairs the others.
                hosts.sort_by_key(|host| {
                    (unfinished.is_some_and(|it| it.addr == *host), Reverse(seen.on.get(host)))
                });
                self.plan.steps.push(Step::New { of: *of, volume: id, group, hosts });
            } else if !agrees {
                self.plan.steps.push(Step::Change { of: *of, group });
            }
            self.plan.steps.extend(unfinished.map(|node| Step::TakeBack {
                of: *of,
                volume: id,
                node: node.clone(),
            }));
        }
        let is_discarded = |of: PartitionKey| {
            of.0 == PartitionKind::Data
                && state.data_partitions.get(&of.1).is_some_and(|it| it.is_discard)
        };
        let seen: BTreeSet<PartitionKey> = held.iter().map(|(of, _)| *of).collect();
        for (of, hosts) in
            volumes::recorded(state, id).filter(|(of, _)| is_restored && !seen.contains(of))
        {
            self.silent.extend(
                hosts.into_iter().filter(|it| !is_discarded(of) && !reports(cluster, of.0, it)),
            );
            leaderless.push(of);
        }
        leaderless.retain(|of| !is_discarded(*of));
        leaderless.sort_unstable();
        self.plan
            .open
            .extend((!leaderless.is_empty()).then(|| Open::Leaderless(name.clone(), leaderless)));
        self.plan.open.extend((fit != Fit::Whole).then_some(Open::Ranges(name)));
    }
}

/// The node has not reported since records were dropped.
fn is_outdated(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let (heard, _) = cluster.reports.heard(kind, addr, cluster.now);
    heard.is_some() && heard <= cluster.reports.newcomers.dropped_at
}

/// No move of these masters explains why record and reports differ.
fn is_at_rest(cluster: &Cluster<'_>, of: PartitionKey) -> bool {
    let state = cluster.state;
    let lately = cluster.wall_secs.saturating_sub(NODE_LOADS_WITHIN.as_secs() as i64);
    let mut past = state.past_moves.values().rev().take_while(|it| it.ended > lately);
    !state.moves.contains_key(&of)
        && (state.restored.is_some()
            || (state.leftovers_of(of.0, of.1).next().is_none()
                && !past.any(|it| (it.kind, it.partition) == of)))
}

/// The surplus member of a meta partition. Meta nodes sort members by ID, so the order does not show
/// which has joined last: it is the one that holds least.
fn surplus<'a>(
    cluster: &'a Cluster<'_>,
    seen: &'a Sighting,
    wanted: u8,
    force: bool,
) -> Option<&'a Peer> {
    let members = &seen.group.members;
    let least = members.iter().rev().min_by_key(|it| seen.on.get(&it.addr));
    let is_known = force || seen.on.len() >= members.len();
    let has_surplus = seen.has_leader && members.len() > usize::from(wanted).max(1);
    let empty = seen.lacking(cluster, PartitionKind::Meta).last();
    empty.or(least.filter(|_| is_known)).filter(|_| has_surplus)
}

/// The data replica that a move of the lost masters had added and not finished. It has joined last.
fn unfinished<'a>(
    cluster: &Cluster<'_>,
    seen: &'a Sighting,
    wanted: u8,
    is_recorded: bool,
) -> Option<&'a Peer> {
    let members = &seen.group.members;
    let last = members.last().filter(|_| members.len() > 1 && seen.has_leader)?;
    let is_empty = !is_recorded && seen.lacking(cluster, PartitionKind::Data).eq([last]);
    let is_unfinished =
        members.len() > usize::from(wanted) || seen.filling.contains(&last.addr) || is_empty;
    is_unfinished.then_some(last)
}

/// Whether the record of a partition says what its raft group says.
fn agrees(state: &State, (kind, id): PartitionKey, group: &Group) -> bool {
    fn has<P: Partition>(partition: &P, group: &Group) -> bool {
        let is_recorded = |it: &Peer| {
            partition.has_host(&it.addr)
                && partition.peers().iter().any(|peer| (peer.id, &peer.addr) == (it.id, &it.addr))
        };
        let count = group.members.len();
        (partition.hosts().len(), partition.peers().len()) == (count, count)
            && group.members.iter().all(is_recorded)
    }
    match kind {
        // The discard of a partition that works may have been taken back.
        PartitionKind::Data => state
            .data_partitions
            .get(&id)
            .is_some_and(|dp| has(&**dp, group) && !(dp.is_discard && state.restored.is_some())),
        PartitionKind::Meta => state
            .meta_partitions
            .get(&id)
            .is_some_and(|mp| has(&**mp, group) && (mp.start, mp.end) == group.range),
    }
}

fn new_volume(name: &str, owner: &str, held: &Held<'_>) -> NewVolume {
    let data = held.iter().filter(|(of, _)| of.0 == PartitionKind::Data).map(|(_, seen)| seen);
    let bytes = crate::cluster::reports::sum(data.clone().map(|seen| seen.fill.1));
    NewVolume {
        name: name.to_owned(),
        owner: owner.to_owned(),
        data_replicas: volumes::usual_replicas(held, PartitionKind::Data).unwrap_or(3),
        meta_replicas: volumes::usual_replicas(held, PartitionKind::Meta).unwrap_or(3),
        capacity: bytes.div_ceil(GIB).max(1),
        data_hosts: data.flat_map(|seen| &seen.group.members).map(|it| it.addr.clone()).collect(),
    }
}

/// The nodes that may hold each partition of a volume.
fn replicas(
    state: &State,
    record: Option<&Volume>,
    held: &Held<'_>,
) -> BTreeMap<PartitionKey, BTreeSet<String>> {
    let recorded = record.into_iter().flat_map(|it| volumes::recorded(state, it.id));
    let mut all: BTreeMap<_, BTreeSet<String>> =
        recorded.map(|(of, hosts)| (of, hosts.into_iter().collect())).collect();
    for (of, seen) in held {
        let members = seen.group.members.iter().map(|it| &it.addr);
        all.entry(*of).or_default().extend(members.chain(seen.on.keys()).cloned());
    }
    all
}

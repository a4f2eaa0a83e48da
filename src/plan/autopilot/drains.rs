//! The planner's choices for drains: where a replica goes, and whether its copy may start now.
//!
//! A drain has the room rule and the budgets of `heal`, whatever the modes and brakes of the duties. While
//! `heal` has work, the drain of a sound replica uses only idle nodes.

use super::correct::Choice;
use super::history::History;
use super::layout::{Layout, Load};
use super::part::{Part, Replica};
use super::planner::{Place, Planner, fill_limit};
use super::record_of;
use crate::cluster::Cluster;
use crate::model::{Autopilot, Duty, FailedAttempt, PartitionKey, PartitionKind};
use crate::mutants::mutant;
use crate::placement::eligibility::{Force, NewReplica, OF_REPLICAS, ZONE_CLOSED};
use crate::placement::racks::RackLevel;
use crate::wire::reply::{ApiError, Lack};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A drain's moves pause between their own attempts, so no past move rules anything out.
pub(super) static NO_HISTORY: LazyLock<History> = LazyLock::new(History::default);

/// Why a replica gets no target now.
#[derive(Clone, Debug, PartialEq)]
pub enum Refusal {
    /// Its source, or each of its best targets, has as many copies in flight as it may.
    Busy,
    NoTarget(ApiError),
}

/// The choices of one moment. Each counts against the room and the budgets of the later ones.
pub struct Drains<'a> {
    cluster: Cluster<'a>,
    /// Built for the first choice.
    planner: Option<Planner<'a>>,
    has_budgets: bool,
    chosen: BTreeMap<PartitionKey, Place>,
}

impl<'a> Drains<'a> {
    pub fn new(cluster: &Cluster<'a>) -> Self {
        Self { cluster: *cluster, planner: None, has_budgets: true, chosen: BTreeMap::new() }
    }

    /// For a preview, and for a request that says how many replicas move at once.
    pub fn without_budgets(cluster: &Cluster<'a>) -> Self {
        Self { has_budgets: false, ..Self::new(cluster) }
    }

    /// The node for the new `replica` of a partition. The targets of `failed` attempts come last. `None`: no node
    /// is eligible, however much room it had, and the search of `placement` can say why.
    pub fn target(
        &mut self,
        key: PartitionKey,
        replica: NewReplica<'_>,
        failed: &[FailedAttempt],
    ) -> Option<Result<String, Refusal>> {
        let cluster = self.cluster;
        let planner = self.planner.get_or_insert_with(|| planner_of(cluster));
        planner.record.settings = record_of(cluster.state).settings.clone();
        let is_healing = planner.record.allows(Duty::Heal) && planner.record.healing.is_healing;
        let settings = &mut planner.record.settings;
        if !self.has_budgets || mutant!("a drain has no budgets") {
            settings.node_copies = u32::MAX;
            settings.disk_copies = u32::MAX;
        } else if is_healing && !replica.is_repair {
            settings.node_copies = 1;
        }
        let planner = &*planner;
        let part = planner.layout.part(key)?;
        let replica = NewReplica { zones: Some(&planner.layout.zones), ..replica };
        let found = planner.drain_target(&part, &replica, failed)?;
        Some(found.map(|place| {
            self.chosen.insert(key, place);
            planner.layout.nodes[place.0].addr.to_owned()
        }))
    }

    /// Counts the copy to the partition's last [`Self::target`], if it had one.
    pub fn take(&mut self, key: PartitionKey) {
        let Some((planner, &(node, disk))) = self.planner.as_mut().zip(self.chosen.get(&key))
        else {
            return;
        };
        let Some(part) = planner.layout.part(key) else { return };
        let source = planner.sources(&part, false).next();
        planner.count_copy(&part, source, (node, Some(disk)), part.size);
    }

    /// The disk on that target.
    pub fn disk(&self, key: PartitionKey) -> Option<&'a str> {
        let (node, disk) = *self.chosen.get(&key)?;
        Some(self.planner.as_ref()?.layout.nodes[node].disks[disk].path)
    }
}

fn planner_of(cluster: Cluster<'_>) -> Planner<'_> {
    let record = Autopilot::clone(&record_of(cluster.state));
    let mut layout = Layout::of(cluster, &record, &NO_HISTORY);
    layout.admit_last_resorts();
    Planner::new(layout, record, &NO_HISTORY, 0)
}

impl Planner<'_> {
    fn drain_target(
        &self,
        part: &Part<'_>,
        replica: &NewReplica<'_>,
        failed: &[FailedAttempt],
    ) -> Option<Result<Place, Refusal>> {
        let layout = &self.layout;
        let from = replica.from.and_then(|it| part.on(layout.position(it.kind, it.addr)?));
        let choices = self.drain_choices(part, replica, from);
        let is_avoided = |at: usize| {
            let node = &layout.nodes[at];
            node.is_unsteady || failed.iter().any(|it| it.to == node.addr)
        };
        let ranks = choices.chunk_by(|a, b| a.0 == b.0).map(|it| it.iter().map(|it| &it.1));
        let source_is_free = self
            .sources(part, false)
            .all(|it| self.has_slot(Duty::Heal, (it.node, it.disk), |it| it.reads));
        match self.best_place(Duty::Heal, part, ranks, &[(from, replica.clone())], is_avoided) {
            Ok(Some((_, place))) if source_is_free => Some(Ok(place)),
            Ok(_) => Some(Err(Refusal::Busy)),
            Err(_) => {
                let mut nodes = choices.iter().flat_map(|it| it.1.nodes);
                let replica = &NewReplica { may_share_machine: true, ..replica.clone() };
                let is_too_full = nodes.any(|at| self.lacks_only_room(part, replica, *at));
                (is_too_full && !mutant!("a drain fills any node"))
                    .then(|| Err(Refusal::NoTarget(no_room(&layout.cluster, part.key.0))))
            }
        }
    }

    /// Those of `heal`, each with its rank. As in v3.5.3 the replica's own node set comes first, unless that costs
    /// it a rack of its own under the strong rule.
    fn drain_choices(
        &self,
        part: &Part<'_>,
        replica: &NewReplica<'_>,
        from: Option<Replica>,
    ) -> Vec<(impl Ord + Copy + use<>, Choice<'_>)> {
        let (layout, cluster) = (&self.layout, &self.layout.cluster);
        let is_strong = RackLevel::of(cluster.state) == RackLevel::Strong;
        let mut ranked = Vec::new();
        for choice in self.choices(Duty::Heal, part, &[from]) {
            let node = &layout.nodes[choice.nodes[0]];
            let shares_rack = is_strong && replica.staying.iter().any(|it| it.shares_rack(node));
            let leaves_set = replica.from.is_some_and(|it| it.set != node.set);
            if replica.on(cluster, node).force_of(&ZONE_CLOSED) == Force::Waived {
                ranked.push(((shares_rack, leaves_set, choice.cost), choice));
            }
        }
        ranked.sort_by_key(|it| it.0);
        ranked
    }

    fn lacks_only_room(&self, part: &Part<'_>, replica: &NewReplica<'_>, at: usize) -> bool {
        let node = &self.layout.nodes[at];
        let has_room = |load: &Load| self.has_room(Duty::Heal, part, load);
        let has_open_disk = node.disks.iter().any(|it| it.is_open);
        let mut disks = node.disks.iter().filter(|it| it.is_open || !has_open_disk);
        node.is_up
            && !node.is_withdrawn
            && part.on(at).is_none()
            && replica.on(&self.layout.cluster, node).passes(OF_REPLICAS)
            && !(has_room(&node.load) && disks.any(|it| has_room(&it.load)))
    }
}

fn no_room(cluster: &Cluster<'_>, kind: PartitionKind) -> ApiError {
    let (limit, reserve) = fill_limit(cluster, kind, Duty::Heal);
    let percent = limit * 100.0;
    let rule = match kind {
        PartitionKind::Data => {
            format!("{percent:.0} % of a disk, and keep {} GiB free", reserve >> 30)
        }
        PartitionKind::Meta => format!("{percent:.0} % of its memory"),
    };
    ApiError::internal(format!(
        "no eligible node has room for the replica: it must stay within {rule}"
    ))
    .more("add nodes, or free space")
    .for_lack_of(Lack::DiskSpace)
}

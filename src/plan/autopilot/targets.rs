//! The targets of operators' moves, and whether their copies may start now.
//!
//! A drain has the room rule and the budgets of `heal`, whatever the modes and brakes of the duties. While
//! `heal` has work, the drain of a sound replica uses only idle nodes. A request for one replica has no budgets,
//! and may use any room that there is.

use super::history::History;
use super::layout::{Layout, Load};
use super::part::{Part, Replica};
use super::planner::{Place, Planner, fill_limit};
use super::search::Choice;
use crate::cluster::Cluster;
use crate::cluster::records::record_of;
use crate::model::{Autopilot, Duty, FailedAttempt, PartitionKey, PartitionKind};
use crate::mutants::mutant;
use crate::placement::eligibility::{Force, NewReplica, OF_REPLICAS, ZONE_CLOSED};
use crate::placement::racks::RackLevel;
use crate::placement::{Fit, excluded_zones, no_target};
use crate::wire::reply::{ApiError, Lack, errors};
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
pub struct Targets<'a> {
    cluster: Cluster<'a>,
    /// Built for the first choice.
    planner: Option<Planner<'a>>,
    has_budgets: bool,
    /// The node, and for a drain its disk.
    chosen: BTreeMap<PartitionKey, (usize, Option<usize>)>,
}

impl<'a> Targets<'a> {
    pub fn new(cluster: &Cluster<'a>) -> Self {
        Self { cluster: *cluster, planner: None, has_budgets: true, chosen: BTreeMap::new() }
    }

    /// For a preview, and for a request that says how many replicas move at once.
    pub fn without_budgets(cluster: &Cluster<'a>) -> Self {
        Self { has_budgets: false, ..Self::new(cluster) }
    }

    /// The node for a replica of a drain. The targets of `failed` attempts come last.
    ///
    /// # Errors
    /// None can take it, or not now.
    pub fn for_drain(
        &mut self,
        key: PartitionKey,
        replica: NewReplica<'_>,
        failed: &[FailedAttempt],
    ) -> Result<String, Refusal> {
        let has_budgets = self.has_budgets && !mutant!("a drain has no budgets");
        let planner = self.planner(has_budgets);
        let is_healing = planner.record.allows(Duty::Heal) && planner.record.healing.is_healing;
        if has_budgets && is_healing && !replica.is_repair {
            planner.record.settings.node_copies = 1;
        }
        let (node, disk) = planner.search(key, replica, failed)?;
        let addr = planner.layout.nodes[node].addr.to_owned();
        self.chosen.insert(key, (node, Some(disk)));
        Ok(addr)
    }

    /// The same for a request, whose `replica` says what room it needs.
    ///
    /// # Errors
    /// None can take it.
    pub fn for_request(
        &mut self,
        key: PartitionKey,
        replica: NewReplica<'_>,
        failed: &[FailedAttempt],
    ) -> Result<String, ApiError> {
        let planner = self.planner(false);
        let replica = NewReplica { avoids_source: true, ..replica };
        let (node, _) = planner.search(key, replica, failed).map_err(|refusal| match refusal {
            Refusal::NoTarget(why) => why,
            Refusal::Busy => unreachable!("no node is busy without budgets"),
        })?;
        let addr = planner.layout.nodes[node].addr.to_owned();
        self.chosen.insert(key, (node, None));
        Ok(addr)
    }

    fn planner(&mut self, has_budgets: bool) -> &mut Planner<'a> {
        let cluster = self.cluster;
        let planner = self.planner.get_or_insert_with(|| planner_of(cluster));
        let settings = &mut planner.record.settings;
        settings.clone_from(&record_of(cluster.state).settings);
        if !has_budgets {
            settings.node_copies = u32::MAX;
            settings.disk_copies = u32::MAX;
        }
        planner
    }

    /// Counts the copy to the partition's last target, if it had one.
    pub fn take(&mut self, key: PartitionKey) {
        let Some((planner, &place)) = self.planner.as_mut().zip(self.chosen.get(&key)) else {
            return;
        };
        let Some(part) = planner.layout.any_part(key) else { return };
        let source = planner.sources(&part, false).next();
        planner.count_copy(&part, source, place, part.size);
    }

    /// Counts bytes that a balance plan will put on a meta node.
    pub fn reserve(&mut self, addr: &str, bytes: u64) {
        let layout = &mut self.planner(false).layout;
        if let Some(at) = layout.position(PartitionKind::Meta, addr) {
            layout.nodes[at].change(Some(0), |load| load.used = load.used.saturating_add(bytes));
        }
    }

    /// The disk on the last target of a drain.
    pub fn disk(&self, key: PartitionKey) -> Option<&'a str> {
        let (node, disk) = *self.chosen.get(&key)?;
        Some(self.planner.as_ref()?.layout.nodes[node].disks[disk?].path)
    }
}

fn planner_of(cluster: Cluster<'_>) -> Planner<'_> {
    let record = Autopilot::clone(&record_of(cluster.state));
    let mut layout = Layout::of(cluster, &record, &NO_HISTORY);
    layout.admit_last_resorts();
    Planner::new(layout, record, &NO_HISTORY, 0)
}

/// As in v3.5.3 the replica's own node set comes first, unless that costs it a rack of its own under the strong
/// rule. Less is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    shares_rack: bool,
    leaves_set: bool,
    fit: Fit,
    changes_zone: bool,
}

impl Planner<'_> {
    fn search(
        &self,
        key: PartitionKey,
        replica: NewReplica<'_>,
        failed: &[FailedAttempt],
    ) -> Result<Place, Refusal> {
        let layout = &self.layout;
        let part = &layout.any_part(key).ok_or(Refusal::NoTarget(errors::VOL_NOT_EXISTS))?;
        let replica = &NewReplica { zones: Some(&layout.zones), ..replica };
        let from = replica.from.and_then(|it| part.on(layout.position(it.kind, it.addr)?));
        let choices = self.ranked_choices(part, replica, from);
        let is_avoided = |at: usize| {
            let node = &layout.nodes[at];
            node.is_unsteady || failed.iter().any(|it| it.to == node.addr)
        };
        let ranks = choices
            .chunk_by(|(a, _), (b, _)| a == b)
            .map(|rank| rank.iter().map(|(_, choice)| choice));
        let source_is_free = self
            .sources(part, false)
            .all(|it| self.has_slot(Duty::Heal, (it.node, it.disk), |load| load.reads));
        match self.best_place(Duty::Heal, part, ranks, &[(from, replica.clone())], is_avoided) {
            Ok(Some((_, place))) if source_is_free => Ok(place),
            Ok(_) => Err(Refusal::Busy),
            Err(_) => {
                let mut nodes = choices.iter().flat_map(|(_, choice)| choice.nodes);
                let sharing = &NewReplica { may_share_machine: true, ..replica.clone() };
                if replica.room.is_none()
                    && nodes.any(|at| self.lacks_only_room(part, sharing, *at))
                {
                    return Err(Refusal::NoTarget(no_room(&layout.cluster, key.0)));
                }
                Err(Refusal::NoTarget(no_target(&layout.cluster, replica)))
            }
        }
    }

    /// The best first.
    fn ranked_choices(
        &self,
        part: &Part<'_>,
        replica: &NewReplica<'_>,
        from: Option<Replica>,
    ) -> Vec<(Rank, Choice<'_>)> {
        let (layout, cluster) = (&self.layout, &self.layout.cluster);
        let is_strong = RackLevel::of(cluster.state) == RackLevel::Strong;
        let outside_domains = excluded_zones(cluster);
        let may_enter = |zone: &str| {
            !cluster.rules.fault_domain
                || replica.set.is_some()
                || (outside_domains.contains(&zone) && !cluster.reports.zone_unavailable(zone))
        };
        let mut ranked = Vec::new();
        for choice in self.choices(part, from, replica) {
            let node = &layout.nodes[choice.nodes[0]];
            let is_closed = replica.on(cluster, node).force_of(&ZONE_CLOSED) > Force::Waived;
            if is_closed || (choice.changes_zone && !may_enter(node.zone)) {
                continue;
            }
            let mut rank = Rank {
                shares_rack: is_strong && replica.staying.iter().any(|it| it.shares_rack(node)),
                leaves_set: replica.from.is_some_and(|it| it.set != node.set),
                fit: choice.fit,
                changes_zone: choice.changes_zone,
            };
            if mutant!("a decommission ignores racks") {
                rank = Rank { shares_rack: false, fit: Fit { racks: 0, ..rank.fit }, ..rank };
            }
            ranked.push((rank, choice));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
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

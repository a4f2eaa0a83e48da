//! Runs the planner to its end on a copy of the layout, as if its duties were on and no brake held them.
//!
//! [`Snapshot::preview`] is an estimate that is kept for the released library. The master rehearses its plans.

use super::backlog::Backlog;
use super::history::History;
use super::layout::{Disk, Layout, Load, Node};
use super::leaders::Pass;
use super::planner::Planner;
use super::status::{Progress, Proposal, Spread};
use super::{LOOKS_MAX, MOVING, Pilot, record_of};
use crate::cluster::Cluster;
use crate::eligibility::Site;
use crate::ids::NodeSetId;
use crate::model::{Autopilot, Duty, PartitionKind};
use crate::reports::sum;
use std::collections::BTreeMap;

/// Rounds that a preview plans at most. It bounds the CPU time of a request to seconds.
const ROUNDS_MAX: usize = 2_000;
/// So many fruitless searches in a row end a duty.
const MISSES_MAX: usize = 20;

#[derive(Clone, Debug, Default)]
pub struct WhatIf {
    pub duties: Vec<Duty>,
    /// Nodes that are lost, besides those that are unreachable now.
    pub without: Vec<String>,
    /// Empty data nodes that join, each like the newest one of its zone.
    pub add: usize,
    /// Their zone; empty: each zone in turn.
    pub zone: String,
}

#[derive(Clone, Debug, Default)]
pub struct Preview {
    /// All moves of each duty are in [`Progress::next`].
    pub duties: BTreeMap<Duty, Progress>,
    pub before: Vec<Spread>,
    pub after: Vec<Spread>,
    /// More moves would follow.
    pub is_truncated: bool,
}

/// What a preview needs of the leader's memory.
pub struct Snapshot(Backlog, History);

impl Pilot {
    pub fn snapshot(&self) -> Snapshot {
        Snapshot(self.backlog.clone(), self.history.clone())
    }
}

impl Snapshot {
    pub fn preview(self, cluster: &Cluster<'_>, what_if: &WhatIf) -> Preview {
        let (Self(mut backlog, history), record) =
            (self, Autopilot::clone(&record_of(cluster.state)));
        let names: Vec<String> = (1..=what_if.add).map(|n| format!("new-{n}")).collect();
        let mut layout = Layout::of(*cluster, &record, &history);
        join(&mut layout, &names, &what_if.zone);
        for node in &mut layout.nodes {
            let is_failed = record.outages.contains_key(node.addr) && !node.is_spared;
            if is_failed || what_if.without.iter().any(|it| it == node.addr) {
                (node.is_up, node.is_lost, node.vacancies) = (false, true, 0);
            }
        }
        backlog.follow(&layout, None);
        backlog.rescan();
        backlog.refresh(&layout, usize::MAX);
        let mut planner = Planner::new(layout, record, &history, 0);
        planner.is_preview = true;
        let (mut preview, mut rounds) =
            (Preview { before: planner.spread(), ..Preview::default() }, 0);
        for duty in
            MOVING.into_iter().filter(|it| *it == Duty::Replicas || what_if.duties.contains(it))
        {
            let (mut progress, mut misses, mut widest) = (Progress::default(), 0, 1);
            while misses < MISSES_MAX && rounds < ROUNDS_MAX {
                planner.finish_moves(&mut backlog);
                let moves = planner.work(duty, &mut backlog);
                (rounds, widest) = (rounds + 1, widest.max(moves.len() as u64));
                misses = match (moves.is_empty(), planner.looks) {
                    (false, _) => 0,
                    (true, 0) => misses + usize::from(backlog.queue(duty).nth(LOOKS_MAX).is_none()),
                    (true, _) => MISSES_MAX,
                };
                planner.turn += usize::from(moves.is_empty());
                progress.next.extend(moves);
            }
            backlog.count(duty, &mut progress);
            progress.bytes_left = sum(progress.next.iter().map(|it| it.bytes));
            let pauses = (progress.next.len() as u64).saturating_sub(1) / widest;
            progress.secs_left = Some(planner.secs_for(duty, progress.bytes_left, widest, pauses));
            preview.duties.insert(duty, progress);
        }
        planner.finish_moves(&mut backlog);
        if what_if.duties.contains(&Duty::Leaders) {
            preview.duties.insert(
                Duty::Leaders,
                Progress { next: transfers(&planner.layout), ..Progress::default() },
            );
        }
        Preview { after: planner.spread(), is_truncated: rounds >= ROUNDS_MAX, ..preview }
    }
}

fn transfers(layout: &Layout<'_>) -> Vec<Proposal> {
    let mut pass = Pass::new(layout);
    while !pass.is_planned() {
        pass.advance(layout);
    }
    pass.proposals(layout, usize::MAX)
}

/// Adds empty data nodes. They fill the node sets of their zone, and then open new ones.
fn join<'a>(layout: &mut Layout<'a>, names: &'a [String], zone: &str) {
    let (state, rules) = (layout.cluster.state, layout.cluster.rules);
    let models = layout.nodes.iter().filter(|it| {
        it.kind == PartitionKind::Data && it.is_up && (zone.is_empty() || it.zone == zone)
    });
    let models: BTreeMap<&str, Node<'a>> = models.map(|it| (it.zone, it.clone())).collect();
    for (addr, model) in names.iter().zip(models.values().cycle()) {
        let open = layout.sets.iter().find(|((kind, id), nodes)| {
            let capacity = state.node_sets.get(id).map_or(rules.node_set_capacity, |it| {
                it.effective_capacity(rules.node_set_capacity)
            });
            *kind == PartitionKind::Data
                && layout.nodes[nodes[0]].zone == model.zone
                && nodes.len() < capacity as usize
        });
        let empty = |it: &Disk<'a>| Disk {
            path: it.path,
            load: Load::new(it.load.total, 0),
            is_open: true,
            is_full: false,
        };
        let set = open.map_or(NodeSetId(u64::MAX - layout.sets.len() as u64), |(of, _)| of.1);
        layout.add(Node {
            site: Site {
                kind: PartitionKind::Data,
                addr,
                zone: model.zone,
                set,
                media: model.media,
                ..Site::default()
            },
            load: Load::new(model.load.total, 0),
            disks: model.disks.iter().map(empty).collect(),
            vacancies: rules.data_partitions_per_node,
            is_up: true,
            ..Node::default()
        });
    }
}

impl Planner<'_> {
    /// Imagines that all moves have ended.
    fn finish_moves(&mut self, backlog: &mut Backlog) {
        for (key, replicas) in std::mem::take(&mut self.taken) {
            self.layout.imagined.insert(key, replicas);
            backlog.examine(&self.layout, key);
        }
        for node in &mut self.layout.nodes {
            node.is_settled = true;
            for load in node.disks.iter_mut().map(|it| &mut it.load).chain([&mut node.load]) {
                *load = Load::new(load.total, load.used);
            }
        }

        self.budgets = Default::default();
        self.find_uneven();
    }
}

//! `leaders`: gives each node its fair share of raft leaders, which is a third of its partitions of three replicas.
//!
//! A pass counts the leaders, plans the transfers, and makes a few of them in each round.

use super::LOOKS_MAX;
use super::backlog::SCAN_INTERVAL;
use super::layout::Layout;
use super::part::{FIRST, Part, keys_from};
use super::status::{Progress, Proposal};
use crate::ids::NodeId;
use crate::model::{Autopilot, Brake, Cause, Duty, DutyMode, PartitionKey};
use std::collections::VecDeque;
use std::time::Duration;

/// A pass makes transfers only if a node is further from its share than both of these.
const UNEVEN_SHARE: f64 = 0.05;
const UNEVEN_LEADERS: f64 = 2.0;
/// Each transfer is an election, which clients notice.
const TRANSFERS_MAX: usize = 8;
/// The pause between passes, in waits for an unreachable node.
const PAUSE_WAITS: u64 = 3;
/// Steps of the search for transfers in one round.
const STEPS_MAX: usize = 1_000_000;

/// A partition, its leader and its next leader.
type Transfer = (PartitionKey, usize, usize);

#[derive(Clone, Default)]
struct Tally {
    share: f64,
    /// Its leaders minus its share.
    excess: f64,
    /// The partitions that it leads and that have no transfer yet, each with two of its followers.
    led: Vec<(PartitionKey, [u32; 2])>,
    /// No chain of transfers relieves it.
    is_stuck: bool,
}

pub(super) struct Pass {
    /// The nodes that positions refer to.
    ids: Vec<NodeId>,
    scan: Option<PartitionKey>,
    /// Empty once all transfers are planned.
    nodes: Vec<Tally>,
    transfers: VecDeque<Transfer>,
}

#[derive(Default)]
pub(super) struct Leaders {
    pass: Option<Pass>,
    began_at: Option<Duration>,
    /// Leaders may have changed since then.
    is_stale: bool,
    /// An operator has asked for the present pass.
    is_ordered: bool,
}

impl Leaders {
    pub fn is_busy(&self, record: &Autopilot) -> bool {
        self.pass.as_ref().is_some_and(|it| !it.is_planned() || record.allows(Duty::Leaders))
    }

    /// One round. If the duty is on, the caller makes the transfers in [`Progress::next`].
    pub fn work(
        &mut self,
        layout: &Layout<'_>,
        record: &mut Autopilot,
        brake: Option<Brake>,
        has_changed: bool,
    ) -> Progress {
        let (now, mode) = (layout.cluster.now, record.mode(Duty::Leaders));
        let mut progress = Progress { brake, ..Progress::default() };
        let is_outdated =
            self.pass.as_ref().is_some_and(|it| !layout.nodes.iter().map(|it| &it.id).eq(&it.ids));
        if brake.is_some() || mode == DutyMode::Off || is_outdated {
            *self = Self::default();
            return progress;
        }
        let has_restarted =
            layout.cluster.reports.newcomers.starts.values().any(|it| Some(it.at) > self.began_at);
        self.is_stale |= has_changed || has_restarted;
        let pause = if self.is_stale {
            Duration::from_secs(PAUSE_WAITS * record.settings.wait_secs)
        } else {
            SCAN_INTERVAL
        };
        let is_ordered = record.passes.contains(&Duty::Leaders);
        if (is_ordered && !self.is_ordered)
            || (!self.is_busy(record) && self.began_at.is_none_or(|at| now >= at + pause))
        {
            *self = Self {
                pass: Some(Pass::new(layout)),
                began_at: Some(now),
                is_stale: false,
                is_ordered,
            };
        }
        let Some(pass) = &mut self.pass else { return progress };
        pass.advance(layout);
        (progress.waiting, progress.next) =
            (pass.transfers.len(), pass.proposals(layout, TRANSFERS_MAX));
        self.is_stale |= progress.waiting > 0;
        if mode == DutyMode::On {
            pass.transfers.drain(..progress.waiting.min(TRANSFERS_MAX));
        }
        if pass.is_planned() && progress.waiting == 0 {
            (self.pass, self.began_at, self.is_ordered) = (None, Some(now), false);
            record.passes.remove(&Duty::Leaders);
        }
        progress
    }
}

/// A partition whose leader may change. The duty `slow` places the leaders of those on slow nodes.
fn steady<'a>(layout: &Layout<'a>, key: PartitionKey) -> Option<Part<'a>> {
    let is_calm = |it: &Part<'_>| it.replicas.iter().all(|it| !layout.nodes[it.node].is_unsteady);
    layout
        .part(key)
        .filter(|it| it.may_move() && is_calm(it) && !layout.cluster.state.moves.contains_key(&key))
}

impl Pass {
    pub fn new(layout: &Layout<'_>) -> Self {
        let ids: Vec<NodeId> = layout.nodes.iter().map(|it| it.id).collect();
        Self {
            nodes: vec![Tally::default(); ids.len()],
            ids,
            scan: Some(FIRST),
            transfers: VecDeque::new(),
        }
    }

    pub fn is_planned(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Those of the next transfers that are still valid.
    pub fn proposals(&self, layout: &Layout<'_>, count: usize) -> Vec<Proposal> {
        let proposal = |&(key, from, to): &Transfer| {
            steady(layout, key).filter(|it| it.leader() == Some(from))?.on(to)?;
            let [from, to] = [from, to].map(|at| layout.nodes[at].addr.to_owned());
            Some(Proposal {
                cause: Cause::UnevenLeaders,
                key,
                from,
                to,
                to_disk: String::new(),
                source: String::new(),
                bytes: 0,
            })
        };
        self.transfers.iter().take(count).filter_map(proposal).collect()
    }

    /// Counts or plans for one round.
    pub fn advance(&mut self, layout: &Layout<'_>) {
        if let Some(mut rest) = self.scan.map(|from| keys_from(layout.cluster.state, from)) {
            rest.by_ref()
                .take(LOOKS_MAX)
                .filter_map(|key| steady(layout, key))
                .for_each(|it| self.count(&it));
            self.scan = rest.next();
            let is_even =
                |it: &Tally| it.excess.abs() <= UNEVEN_LEADERS.max(it.share * UNEVEN_SHARE);
            if self.scan.is_none() && self.nodes.iter().all(is_even) {
                self.nodes.clear();
            }
        }
        let mut steps = 0;
        while self.scan.is_none() && steps < STEPS_MAX {
            let over =
                self.nodes.iter().enumerate().filter(|(_, it)| it.excess > 0.0 && !it.is_stuck);
            let Some((busiest, _)) = over.max_by(|a, b| a.1.excess.total_cmp(&b.1.excess)) else {
                return self.nodes.clear();
            };
            steps += 2 * self.nodes.len() + self.relieve(busiest);
        }
    }

    fn count(&mut self, part: &Part<'_>) {
        let Some(leader) = part.leader() else { return };
        let share = 1.0 / part.replicas.len() as f64;
        for replica in &part.replicas {
            self.nodes[replica.node].share += share;
            self.nodes[replica.node].excess -= share;
        }
        let mut followers = part.replicas.iter().map(|it| it.node).filter(|it| *it != leader);
        self.nodes[leader].excess += 1.0;
        self.nodes[leader]
            .led
            .push((part.key, [(); 2].map(|()| followers.next().unwrap_or(leader) as u32)));
    }

    /// Plans the shortest chain of transfers from a node to one below its share. Returns the steps that it took.
    fn relieve(&mut self, busiest: usize) -> usize {
        // Rounding must not make a swap look like a gain.
        let wanted = (self.nodes[busiest].excess - 1.001).min(0.0);
        let mut reached_by: Vec<Option<(usize, usize)>> = vec![None; self.nodes.len()];
        let (mut frontier, mut steps) = (vec![busiest], 0);
        while !frontier.is_empty() {
            for from in std::mem::take(&mut frontier) {
                steps += self.nodes[from].led.len();
                for (at, (_, followers)) in self.nodes[from].led.iter().enumerate() {
                    for to in followers.map(|it| it as usize) {
                        if to != busiest && reached_by[to].is_none() && !self.nodes[to].is_stuck {
                            reached_by[to] = Some((from, at));
                            frontier.push(to);
                        }
                    }
                }
            }
            let idlest = frontier
                .iter()
                .copied()
                .min_by(|a, b| self.nodes[*a].excess.total_cmp(&self.nodes[*b].excess));
            if let Some(mut to) = idlest.filter(|it| self.nodes[*it].excess < wanted) {
                self.nodes[to].excess += 1.0;
                self.nodes[busiest].excess -= 1.0;
                while let Some((from, at)) = reached_by[to] {
                    self.transfers.push_back((self.nodes[from].led.swap_remove(at).0, from, to));
                    to = from;
                }
                return steps;
            }
        }
        // The nodes that it reaches have less excess, so nothing relieves them either.
        self.nodes.iter_mut().zip(reached_by).for_each(|(node, by)| node.is_stuck |= by.is_some());
        self.nodes[busiest].is_stuck = true;
        steps
    }
}

//! Which partitions are probed, and when. Meta partitions need no rotation, because the leader loads them anyway.

use super::is_at_ease;
use crate::ids::{PartitionId, Term, VolumeId};
use crate::model::{Members, PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::Partition;
use crate::plan::integrity::overdue;
use crate::state::State;
use imbl::ordmap::DiffItem;
use std::collections::BTreeMap;
use std::f64::consts::GOLDEN_RATIO;
use std::sync::Arc;
use std::time::Duration;

/// Each partition is probed this often, or as often as [`ROTATED_A_SECOND`] allows.
const ROTATION_SECS: f64 = 600.0;
const ROTATED_A_SECOND: f64 = 20.0;
/// A probe is repeated after a quarter of the time for which it has been due, within these limits.
const AGAIN_AFTER: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(60)];
/// Waiting partitions that one round looks at.
const LOOKS_MAX: usize = 50_000;
/// Nodes that start within this time may have lost their power together, seconds.
const TOGETHER_SECS: u64 = 90;

/// The reasons for probes, as far as this leader has seen them.
#[derive(Clone, Default)]
pub(super) struct Causes {
    state: Option<Arc<State>>,
    /// The last [start](start_of) of each node.
    starts: imbl::OrdMap<(PartitionKind, String), i64>,
    pub last_restart: u64,
    /// Where the rotation goes on, and how many probes it is behind.
    rotation: (Option<PartitionId>, f64),
}

impl Causes {
    /// The partitions that have become due. To be called once a second.
    pub fn follow(
        &mut self,
        cluster: &Cluster<'_>,
        state: &Arc<State>,
        term: Term,
    ) -> Vec<PartitionKey> {
        let overdue = &state.scrubber().overdue;
        let gone = Vec::from_iter(self.state.iter().flat_map(|before| deleted(before, state)));
        let mut due = Vec::from_iter(overdue::restarted_after(state, self.last_restart));
        self.last_restart = overdue.last_restart;
        if let Some(before) = self.state.replace(state.clone()) {
            due.extend(moved(&before, state));
            let partitions = |volume| state.data_partitions_of_volume(volume);
            due.extend(unbanned(&before, state).flat_map(partitions).map(|it| it.partition_id));
        } else {
            let marked = state.data_partitions.values().filter(|it| it.stale.is_some());
            due.extend(marked.map(|it| it.partition_id));
        }
        if !cluster.reports.presumes(cluster.now) {
            due.extend(self.rotate(cluster, term));
        }
        due.into_iter().map(|id| (PartitionKind::Data, id)).chain(gone).collect()
    }

    /// The partitions of the nodes that have just started, and whether most of their hosts have been down. A restart
    /// takes seconds to get on record, and clients may lose overwrites meanwhile.
    pub fn started(&mut self, cluster: &Cluster<'_>) -> Vec<(PartitionKey, bool)> {
        // A partition that is newer than the last look has lost nothing.
        let (mut due, Some(before)) = (Vec::new(), &self.state) else { return Vec::new() };
        for node @ (kind, addr) in cluster.reports.newcomers.starts.keys() {
            let start =
                start_of(cluster, *kind, addr).filter(|it| self.starts.get(node) != Some(it));
            let Some(start) = start else { continue };
            self.starts.insert(node.clone(), start);
            let was_down = |host: &str| {
                !cluster.reports.liveness(*kind, host, cluster.now).is_active()
                    || start_of(cluster, *kind, host)
                        .is_some_and(|it| it.abs_diff(start) < TOGETHER_SECS)
            };
            let were_most_down = |members: Members<'_>| members.quorum(was_down).holds();
            due.extend(
                before.data_partitions_on(addr).map(|it| (it.key(), were_most_down(it.members()))),
            );
            due.extend(
                before.meta_partitions_on(addr).map(|it| (it.key(), were_most_down(it.members()))),
            );
        }
        due
    }

    fn rotate(&mut self, cluster: &Cluster<'_>, term: Term) -> Vec<PartitionId> {
        let (all, (next, owed)) = (&cluster.state.data_partitions, &mut self.rotation);
        let Some((last, _)) = all.get_max() else { return Vec::new() };
        *owed += ROTATED_A_SECOND.min(all.len() as f64 / ROTATION_SECS);
        // Leaders that change often must not all begin at the same partition.
        let from = next.unwrap_or(PartitionId(
            (last.0 as f64 * (term.0 as f64 * GOLDEN_RATIO).fract()) as u64,
        ));
        let mut due =
            Vec::from_iter(all.range(from..).chain(all).take(*owed as usize).map(|it| *it.0));
        *owed = owed.fract();
        *next = Some(due.last().map_or(from, |it| PartitionId(it.0 + 1)));
        due.retain(|id| is_at_ease(cluster, &all[id]));
        due
    }
}

/// When a node that has reported since was started, seconds. Only a data node says so itself.
fn start_of(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Option<i64> {
    match kind {
        PartitionKind::Data => Some(cluster.data_node(addr).start_time).filter(|it| *it != 0),
        PartitionKind::Meta => {
            let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()))?;
            let heard = cluster.reports.meta_node(addr)?.heard_at?;
            (heard >= start.at).then(|| start.at.as_secs().cast_signed())
        }
    }
}

/// The last probe of a partition drops what the others have kept about it.
fn deleted<'a>(before: &'a State, now: &'a State) -> impl Iterator<Item = PartitionKey> + 'a {
    let data = removed(&before.data_partitions, &now.data_partitions);
    let meta = removed(&before.meta_partitions, &now.meta_partitions);
    data.map(|id| (PartitionKind::Data, id)).chain(meta.map(|id| (PartitionKind::Meta, id)))
}

fn moved<'a>(before: &'a State, now: &'a State) -> impl Iterator<Item = PartitionId> + 'a {
    removed(&before.moves, &now.moves).filter(|it| it.0 == PartitionKind::Data).map(|it| it.1)
}

fn removed<'a, K: Ord + Copy, V: PartialEq>(
    before: &'a imbl::OrdMap<K, V>,
    now: &'a imbl::OrdMap<K, V>,
) -> impl Iterator<Item = K> + 'a {
    before.diff(now).filter_map(|it| match it {
        DiffItem::Remove(key, _) => Some(*key),
        _ => None,
    })
}

fn unbanned<'a>(before: &'a State, now: &'a State) -> impl Iterator<Item = VolumeId> + 'a {
    before.volumes.diff(&now.volumes).filter_map(|it| match it {
        DiffItem::Update { old, new } if old.1.forbidden && !new.1.forbidden => Some(*new.0),
        _ => None,
    })
}

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Turn {
    since: Duration,
    at: Duration,
}

/// The partitions that await a probe which finds nothing.
#[derive(Default)]
pub(super) struct Queue {
    turns: BTreeMap<PartitionKey, Turn>,
    /// Where the next round begins.
    next: Option<PartitionKey>,
}

impl Queue {
    pub fn has(&self, key: PartitionKey) -> bool {
        self.turns.contains_key(&key)
    }

    pub fn add(&mut self, key: PartitionKey, now: Duration) -> Turn {
        let turn = Turn { since: now, at: now };
        self.turns.insert(key, turn);
        turn
    }

    pub fn ready(&mut self, most: usize, now: Duration) -> Vec<(PartitionKey, Turn)> {
        let next = self.next.unwrap_or((PartitionKind::Data, PartitionId(0)));
        let (later, earlier) = (self.turns.range(next..), self.turns.range(..next));
        let looked = later.chain(earlier).take(LOOKS_MAX).inspect(|it| self.next = Some(*it.0));
        looked.filter(|it| it.1.at <= now).take(most).map(|(key, it)| (*key, *it)).collect()
    }

    /// A partition that has become due again during its probe stays so.
    pub fn end(&mut self, key: PartitionKey, turn: Turn, is_done: bool, now: Duration) {
        if self.turns.get(&key) != Some(&turn) {
            return;
        }
        let pause = (now.saturating_sub(turn.since) / 4).clamp(AGAIN_AFTER[0], AGAIN_AFTER[1]);
        match is_done {
            true => self.turns.remove(&key),
            false => self.turns.insert(key, Turn { at: now + pause, ..turn }),
        };
    }
}

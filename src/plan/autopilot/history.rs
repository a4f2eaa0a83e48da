//! What recent moves rule out. A new leader reads it from the records of past moves.

use super::{DAY_SECS, HOUR_SECS};
use crate::cluster::Cluster;
use crate::cluster::changed::changes;
use crate::ids::NodeId;
use crate::limits::GIB;
use crate::model::{Duty, Ending, PartitionKey, PartitionKind, PastMove};
use crate::state::State;
use std::collections::BTreeMap;

/// A node's reports show a deleted replica's space as free by then, at the longest report interval.
pub(super) const SETTLES_SECS: u64 = 75;
/// A meta node frees all its garbage when it deletes a replica. Its use is typical again after several collections.
const MEMORY_SETTLES_SECS: u64 = 600;
/// The pause after a request that has not become a move, and after a repair that has failed.
const RETRY_SECS: u64 = 60;
/// The pause after a cancelled repair, and of a target with [`FAILURES_MAX`] failed attempts in an hour.
const PAUSE_SECS: u64 = 300;
const FAILURES_MAX: usize = 3;
/// For so long `balance` does not move a partition back to a node that it has taken it from.
const NO_RETURN_SECS: u64 = 14 * DAY_SECS;
/// The speed of a copy until one has been measured, bytes a second.
const COPY_RATE: u64 = 100 << 20;

/// Times are monotonic seconds, and negative before this process started.
#[derive(Clone, Default)]
pub(super) struct History {
    now: i64,
    pruned_at: i64,
    /// When and how each partition's last move ended; `None`: it has only been requested.
    partitions: BTreeMap<PartitionKey, (i64, Option<Ending>)>,
    /// When `balance` took a partition from a node.
    left: BTreeMap<(PartitionKey, NodeId), i64>,
    /// Until when the use of each node may include a replica that it has lost.
    relieved: BTreeMap<String, i64>,
    failures: Vec<(i64, String)>,
    rate: Option<u64>,
}

impl History {
    pub fn follow(&mut self, cluster: &Cluster<'_>, before: Option<&State>) {
        let (now, all) = (cluster.now.as_secs() as i64, &cluster.state.past_moves);
        self.now = now;
        let known = before.map(|it| it.past_moves.clone()).unwrap_or_default();
        for past in changes(known.diff(all)).filter(|it| all.contains_key(&it.number)) {
            let age = if before.is_some() {
                0
            } else {
                cluster.wall_secs.saturating_sub(past.ended).max(0)
            };
            self.note(past, now - age);
        }
        self.failures.retain(|(at, _)| now.abs_diff(*at) < HOUR_SECS);
        self.relieved.retain(|_, until| now < *until);
        if now.abs_diff(self.pruned_at) >= HOUR_SECS {
            self.pruned_at = now;
            self.left.retain(|_, at| now.abs_diff(*at) < NO_RETURN_SECS);
            self.partitions.retain(|_, (at, _)| now.abs_diff(*at) < DAY_SECS);
        }
    }

    fn note(&mut self, past: &PastMove, at: i64) {
        let mv = &past.last;
        self.partitions.insert((past.kind, past.partition), (at, Some(past.ending)));
        if (mv.duty, past.ending) == (Some(Duty::Balance), Ending::Done) {
            self.left.insert(((past.kind, past.partition), mv.from_id), at);
        }
        let frees_memory = past.kind == PartitionKind::Meta
            && matches!(mv.duty, Some(Duty::Space | Duty::Balance));
        let until = at + if frees_memory { MEMORY_SETTLES_SECS } else { SETTLES_SECS } as i64;
        self.relieved.entry(mv.from.clone()).and_modify(|it| *it = until.max(*it)).or_insert(until);
        self.failures.extend(mv.attempts.first().map(|it| (at, it.to.clone())));
        if mv.duty.is_some() && mv.attempts.is_empty() && mv.transfer.bytes_copied >= GIB {
            let rate = mv.transfer.bytes_copied / past.ended.abs_diff(mv.asked).max(1);
            self.rate = Some(self.rate.map_or(rate, |old| old - old / 8 + rate / 8));
        }
    }

    pub fn requested(&mut self, key: PartitionKey) {
        self.partitions.insert(key, (self.now, None));
    }

    /// The partition's last move has failed or was cancelled too recently.
    pub fn backs_off(&self, key: PartitionKey, duty: Duty) -> bool {
        self.backoff_secs(key, duty) > 0
    }

    /// What is left of that pause.
    pub fn backoff_secs(&self, key: PartitionKey, duty: Duty) -> u64 {
        self.partitions.get(&key).map_or(0, |(at, ending)| {
            let pause = match ending {
                Some(Ending::Done) => 0,
                None => RETRY_SECS,
                Some(Ending::Failed) if duty == Duty::Heal => RETRY_SECS,
                Some(_) if duty <= Duty::Replicas => PAUSE_SECS,
                Some(_) => HOUR_SECS,
            };
            pause.saturating_sub(self.now.abs_diff(*at))
        })
    }

    pub fn has_moved_today(&self, key: PartitionKey) -> bool {
        self.partitions
            .get(&key)
            .is_some_and(|(at, ending)| ending.is_some() && self.now.abs_diff(*at) < DAY_SECS)
    }

    pub fn has_left(&self, key: PartitionKey, node: NodeId) -> bool {
        self.left.contains_key(&(key, node))
    }

    pub fn is_barred(&self, addr: &str) -> bool {
        let mut failures = self.failures.iter().filter(|(_, to)| to == addr);
        failures.clone().count() >= FAILURES_MAX
            && failures.any(|(at, _)| self.now.abs_diff(*at) < PAUSE_SECS)
    }

    pub fn is_settled(&self, addr: &str) -> bool {
        !self.relieved.contains_key(addr)
    }

    /// Bytes a second of one copy, including its verification.
    pub fn rate(&self) -> u64 {
        self.rate.unwrap_or(COPY_RATE).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::PartitionId;
    use crate::model::{FailedAttempt, Move, PartitionKind};
    use crate::world::World;

    const KEY: PartitionKey = (PartitionKind::Data, PartitionId(7));

    /// What a new leader knows of moves that failed at one target so many seconds ago.
    fn after_failures(ages: &[i64]) -> History {
        let (mut world, mut history) = (World::new(), History::default());
        for (number, age) in (1..).zip(ages) {
            let attempts = vec![FailedAttempt { to: "target".into(), ..Default::default() }];
            world.put(PastMove {
                number,
                kind: KEY.0,
                partition: KEY.1,
                ending: Ending::Failed,
                ended: world.wall() - age,
                last: Move { attempts, from: "source".into(), ..Move::default() },
                ..PastMove::default()
            });
        }
        history.follow(&world.view(), None);
        history
    }

    #[test]
    fn the_less_urgent_a_duty_the_longer_it_backs_off() {
        let backing_off = |age| {
            [Duty::Heal, Duty::Replicas, Duty::Balance]
                .map(|it| after_failures(&[age]).backs_off(KEY, it))
        };
        assert_eq!(backing_off(59), [true, true, true]);
        assert_eq!(backing_off(60), [false, true, true]);
        assert_eq!(backing_off(300), [false, false, true]);
        assert_eq!(backing_off(3_600), [false, false, false]);
    }

    #[test]
    fn a_source_is_settled_once_it_has_reported_the_free_space() {
        assert_eq!(
            [74, 75, 76].map(|age| after_failures(&[age]).is_settled("source")),
            [false, true, true]
        );
    }

    #[test]
    fn three_failures_in_an_hour_bar_a_target_for_five_minutes() {
        let cases =
            [([3_599, 900, 299], true), ([3_600, 900, 299], false), ([3_599, 900, 300], false)];
        for (ages, is_barred) in cases {
            assert_eq!(after_failures(&ages).is_barred("target"), is_barred, "{ages:?}");
        }
    }
}

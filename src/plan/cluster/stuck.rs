//! What probes have found out about partitions. A node reports a replica as healthy even if its raft has stopped,
//! or takes no entries from the others. Such a replica is *stuck*. It commits nothing, but a data replica takes appends.

use crate::model::{Actor, PartitionKey, PartitionKind, Phase};
use crate::state::State;
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::time::Duration;

/// A replica that applies nothing for this long is not just slow.
const STUCK_AFTER: Duration = Duration::from_secs(15);
/// An election is over by then, and a node has learned that a volume is no longer forbidden.
const FAILING_AFTER: Duration = Duration::from_secs(15);

/// How a replica shows that it is stuck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// It applies no entries, and no other replica on its node has since.
    CutOff,
    /// It applies no entries, although others on its node do.
    Behind,
    /// Its node says that its raft has stopped.
    Stopped,
    /// It has committed entries that the others have lost, so it rejects theirs. Only meta nodes show that.
    Forked,
}

impl Sign {
    pub fn text(self) -> &'static str {
        match self {
            Self::CutOff => "it applies no raft entries: check the raft ports of its node",
            Self::Behind => "it applies no raft entries, although other replicas on its node do",
            Self::Stopped => "its raft has stopped",
            Self::Forked => "its raft log has entries that the others have lost",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stuck {
    pub sign: Sign,
    /// The first and the last probe that has found it so.
    pub since: Duration,
    pub seen: Duration,
    /// The markers that end the skipping of overwrites are in the log for it.
    pub has_markers: bool,
    /// An election was started to find the cause.
    pub was_asked: bool,
    /// Its log has forked. Or a restart explains it, and the other replicas have every extent at least as long.
    pub is_expendable: bool,
    /// It may lack overwrites of clients.
    pub is_stale: bool,
}

impl Stuck {
    pub fn lasts(&self) -> Duration {
        self.seen.saturating_sub(self.since)
    }
}

/// What a probe has seen of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    Applies,
    /// It has taken none of the probe's entries.
    Lags(Sign),
    Stopped,
    /// An election has shown no cause.
    Inconclusive,
}

/// What one probe has seen.
#[derive(Debug, Default)]
pub struct Seen {
    pub hosts: Vec<(String, Response)>,
    /// Why a client's write would fail.
    pub failure: Option<String>,
}

/// Writes fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub since: Duration,
    seen: Duration,
    pub why: String,
    /// No replica has applied the probe.
    pub commits_nothing: bool,
}

/// What is wrong with a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Faults {
    stuck: BTreeMap<String, Stuck>,
    failure: Option<Failure>,
}

impl Faults {
    fn is_empty(&self) -> bool {
        self.stuck.is_empty() && self.failure.is_none()
    }

    fn stuck(&self) -> impl Iterator<Item = (&str, Stuck)> {
        let all = self.stuck.iter().map(|(host, it)| (host.as_str(), *it));
        all.filter(|(_, it)| it.lasts() >= STUCK_AFTER)
    }

    fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref().filter(|it| it.seen >= it.since + FAILING_AFTER)
    }
}

/// A replica after a further response.
fn after(known: Option<Stuck>, response: Response, now: Duration) -> Option<Stuck> {
    let new = |sign| Stuck {
        sign,
        since: now,
        seen: now,
        has_markers: false,
        was_asked: false,
        is_expendable: false,
        is_stale: false,
    };
    let proven = known.map(|it| it.sign).filter(|it| matches!(it, Sign::Stopped | Sign::Forked));
    match response {
        Response::Applies => None,
        Response::Lags(sign) => {
            let (sign, known) = (proven.unwrap_or(sign), known.unwrap_or(new(sign)));
            let is_expendable = known.is_expendable || sign == Sign::Forked;
            Some(Stuck { sign, seen: now, has_markers: true, is_expendable, ..known })
        }
        Response::Stopped => {
            let sign = Sign::Stopped;
            Some(Stuck { sign, seen: now, was_asked: true, ..known.unwrap_or(new(sign)) })
        }
        Response::Inconclusive => {
            known.filter(|it| it.sign != Sign::Stopped).map(|it| Stuck { was_asked: true, ..it })
        }
    }
}

/// The partitions whose last probes have found a fault.
#[derive(Clone, Debug, Default)]
pub struct Probed(OrdMap<PartitionKey, Faults>);

impl Probed {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has_faults(&self, key: PartitionKey) -> bool {
        self.0.contains_key(&key)
    }

    /// What the last probe found. The replica may only be slow.
    pub fn suspect(&self, key: PartitionKey, host: &str) -> Option<Stuck> {
        self.0.get(&key)?.stuck.get(host).copied()
    }

    /// A replica is suspect, and not stuck yet.
    pub fn is_in_doubt(&self, key: PartitionKey) -> bool {
        self.0.get(&key).is_some_and(|it| it.stuck().count() < it.stuck.len())
    }

    pub fn has_suspect_on(&self, host: &str) -> bool {
        self.0.values().any(|it| it.stuck.contains_key(host))
    }

    pub fn stuck(&self, key: PartitionKey, host: &str) -> Option<Stuck> {
        self.stuck_in(key).find_map(|(addr, it)| (addr == host).then_some(it))
    }

    pub fn stuck_in(&self, key: PartitionKey) -> impl Iterator<Item = (&str, Stuck)> {
        self.0.get(&key).into_iter().flat_map(Faults::stuck)
    }

    pub fn all_stuck(&self) -> impl Iterator<Item = (PartitionKey, &str, Stuck)> {
        self.0.iter().flat_map(|(key, it)| it.stuck().map(|(host, stuck)| (*key, host, stuck)))
    }

    pub fn failure(&self, key: PartitionKey) -> Option<&Failure> {
        self.0.get(&key)?.failure()
    }

    pub fn all_failing(&self) -> impl Iterator<Item = (PartitionKey, &Failure)> {
        self.0.iter().filter_map(|(key, it)| Some((*key, it.failure()?)))
    }

    /// Takes in a probe. It adds no fault while the partition [is moving](is_moving).
    pub fn note(&mut self, state: &State, key: PartitionKey, seen: Seen, now: Duration) {
        let (mut faults, is_moving) =
            (self.0.remove(&key).unwrap_or_default(), is_moving(state, key));
        let commits_nothing = seen.hosts.iter().all(|it| it.1 != Response::Applies);
        for (host, response) in seen.hosts {
            let known = faults.stuck.remove(&host);
            let stuck = after(known, response, now).filter(|_| known.is_some() || !is_moving);
            faults.stuck.extend(stuck.map(|it| (host, it)));
        }
        let since = faults.failure.as_ref().map_or(now, |it| it.since);
        let failure = |why| Failure { since, seen: now, why, commits_nothing };
        faults.failure = seen.failure.filter(|_| !is_moving).map(failure);
        self.0.extend((!faults.is_empty()).then_some((key, faults)));
    }

    pub fn suspect_mut(&mut self, key: PartitionKey, host: &str) -> Option<&mut Stuck> {
        self.0.get_mut(&key)?.stuck.get_mut(host)
    }

    /// Without a quorum no probe can clear a replica, and it may be the last one.
    pub fn forget_lags(&mut self, key: PartitionKey) {
        let Some(mut faults) = self.0.remove(&key) else { return };
        faults.stuck.retain(|_, it| it.sign == Sign::Stopped);
        self.0.extend((!faults.is_empty()).then_some((key, faults)));
    }

    pub fn forget(&mut self, key: PartitionKey) {
        self.0.remove(&key);
    }

    /// Forgets the replicas that have left: their nodes may get new ones.
    pub fn prune(&mut self, state: &State) {
        for (key @ (kind, id), faults) in &self.0.clone() {
            let hosts = match kind {
                PartitionKind::Data => {
                    state.data_partitions.get(id).filter(|it| !it.is_discard).map(|it| &it.hosts)
                }
                PartitionKind::Meta => state.meta_partitions.get(id).map(|it| &it.hosts),
            };
            let stays = |host: &String| hosts.is_some_and(|all| all.contains(host));
            if hosts.is_some() && faults.stuck.keys().all(stays) {
                continue;
            }
            let mut left = self.0.remove(key).filter(|_| hosts.is_some()).unwrap_or_default();
            left.stuck.retain(|host, _| stays(host));
            self.0.extend((!left.is_empty()).then_some((*key, left)));
        }
    }
}

/// A move of a data replica stops replicas and elections on purpose. One that a Go master began may have done so
/// while it is queued.
pub fn is_moving(state: &State, key: PartitionKey) -> bool {
    let mv = state.moves.get(&key).filter(|it| it.kind == PartitionKind::Data);
    mv.is_some_and(|it| it.phase != Phase::Waiting || it.actor == Actor::GoMaster)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::partition::{Partition, life};
    use crate::cluster::replica_life::Life;
    use crate::model::{DataPartition, PartitionStatus};
    use crate::volumes::data_partition::assess;
    use crate::volumes::volume::Facts;
    use crate::world::World;

    fn see(world: &mut World, dp: &DataPartition, secs: u64, response: Option<Response>) {
        world.pass(secs);
        world.hear_data_partitions(&[dp]);
        let seen = Seen {
            hosts: Vec::from_iter(response.map(|it| (dp.hosts[2].clone(), it))),
            failure: None,
        };
        let now = world.view().now;
        world.reports.probed.note(&world.state, dp.key(), seen, now);
    }

    #[test]
    fn a_stuck_replica_is_down_but_takes_appends() {
        let (mut world, volume, dp) = World::with_data_partition(3);
        let mut after = |secs, response| {
            see(&mut world, &dp, secs, response);
            let cluster = world.view();
            let seen = assess(&cluster, &dp, &Facts::of(&cluster, &volume));
            assert_eq!(seen.status, PartitionStatus::READ_WRITE);
            (life(&cluster, &dp, &dp.hosts[2]), seen.live)
        };
        let lags = Some(Response::Lags(Sign::CutOff));
        assert_eq!(after(600, lags), (Life::Live, 3));
        assert_eq!(after(14, lags), (Life::Live, 3));
        assert_eq!(after(1, None), (Life::Live, 3), "that probe has not seen it");
        assert_eq!(after(0, lags), (Life::Dead, 2));
        assert_eq!(after(1, Some(Response::Inconclusive)), (Life::Dead, 2));
        assert_eq!(after(1, Some(Response::Applies)), (Life::Live, 3));
        assert_eq!(after(60, lags), (Life::Live, 3));
    }

    #[test]
    fn a_replica_that_has_left_is_forgotten() {
        let (mut world, _, mut dp) = World::with_data_partition(3);
        see(&mut world, &dp, 0, Some(Response::Stopped));
        world.reports.probed.prune(&world.state);
        assert!(world.reports.probed.has_faults(dp.key()));
        dp.hosts.truncate(2);
        world.put(dp);
        world.reports.probed.prune(&world.state);
        assert!(world.reports.probed.is_empty());
    }
}

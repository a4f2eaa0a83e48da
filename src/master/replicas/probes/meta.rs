//! Commits an entry in one meta partition, as a client would, and sees which replicas take it.
//!
//! The entry allocates no unique IDs, so it changes only the applied index.
//!
//! A meta node syncs its snapshots, but not its raft log. A power cut can leave two things:
//! * A replica returns with a longer log after the others have elected a leader. It rejects all their entries.
//! * The log ends before a snapshot. The node stores no new one until the log has passed that index, and after a
//!   restart it skips all entries up to there. So the probe fills the log that far.

use super::{FIRST_PAUSE, Progress, in_time, note, progress};
use crate::go;
use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::leaders::ask_to_lead;
use crate::master::replicas::loading::load_meta_replica;
use crate::master::replicas::replica::STALLED_AFTER;
use crate::model::{MetaPartition, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::capability::RAFT_STATUS;
use crate::plan::cluster::partition::Partition;
use crate::plan::cluster::records::may_be_removed;
use crate::plan::cluster::stuck::{Response, Seen, Sign};
use crate::plan::integrity::copies::unverified;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::report::{MetaPartitionLoadResponse as Loaded, RaftStatus};
use crate::wire::request::GetUniqIdRequest;
use futures::future::join_all;
use futures::stream::{self, TryStreamExt};
use std::collections::BTreeMap;
use std::time::Duration;

/// One probe fills a log for so long, with so many entries at a time.
const FILLS_FOR: Duration = Duration::from_secs(2);
const FILLED_AT_A_TIME: usize = 4;
const ELECTED_WITHIN: Duration = Duration::from_secs(1);

/// A meta node keeps so many entries of a log by default.
const ENTRIES_RETAINED: u64 = 40_000;

/// The last snapshot of a partition that was ahead of its replica's log.
#[derive(Clone, Copy)]
pub(super) struct Snapshot {
    index: u64,
    /// How far the log has to be filled. `None`: no leader has been seen since.
    goal: Option<u64>,
}

impl Snapshot {
    /// A new replica would replay a log that was never truncated, and so lack what only the snapshots have.
    fn set_goal(&mut self, leader: &RaftStatus) {
        let is_lost = leader.index <= self.index;
        self.goal.get_or_insert(if is_lost { self.index.max(ENTRIES_RETAINED) } else { 0 });
    }
}

/// The rafts of the replicas that have responded.
type Rafts = BTreeMap<String, RaftStatus>;

/// Two loads of a partition call for a probe. An idle partition gets none otherwise, because each entry makes its
/// nodes store a whole snapshot.
pub(crate) fn is_suspicious(before: &[Loaded], now: &[Loaded]) -> bool {
    let index = |it: &Loaded| it.running_raft().map(|it| it.index);
    let leader = now.iter().filter_map(Loaded::running_raft).find(|it| it.leads());
    let stands_still = |it: &Loaded| {
        index(it).zip(leader).is_some_and(|(own, leader)| own != leader.index)
            && before.iter().any(|old| old.addr == it.addr && index(old) == index(it))
    };
    now.iter().any(|it| it.is_ahead_of_log() || stands_still(it))
}

pub(super) async fn probe(master: &Master, term: Term, id: PartitionId) -> Progress {
    let (moment, reports, key) = (master.moment(), master.reports(), (PartitionKind::Meta, id));
    let (cluster, state) = (moment.view(&reports), &moment.state);
    let is_probed = |mp: &MetaPartition| {
        state.volumes.get(&mp.vol_id).is_some_and(|it| !may_be_removed(it))
            && RAFT_STATUS.require(&reports, &mp.hosts).is_ok()
    };
    let Some(mp) = state.meta_partitions.get(&id).filter(|it| is_probed(it)) else {
        master.live().reports.probed.forget(key);
        master.live().probes.snapshots.remove(&id);
        return Progress::Complete;
    };
    let is_up = |host: &&String| {
        reports.liveness(key.0, host, cluster.now).is_active()
            && unverified(state, key) != Some(host)
    };
    let probe = Probe { master, mp, hosts: mp.hosts.iter().filter(is_up).collect() };
    let (mut seen, mut rafts) = probe.run().await;
    let is_to_try = |host: &str| {
        reports.probed.stuck(key, host).is_some_and(|it| !it.was_asked && it.sign != Sign::Forked)
    };
    if let Some(heir) = heir(&seen, &rafts, is_to_try).filter(|_| !state.moves.contains_key(&key))
        && still_leads(master, term).await
    {
        (seen, rafts) = probe.after_election(heir, &rafts).await;
    }
    let is_new_fork = |(host, it): &(String, Response)| {
        *it == Response::Lags(Sign::Forked)
            && reports.probed.suspect(key, host).is_none_or(|it| it.sign != Sign::Forked)
    };
    if seen.hosts.iter().any(is_new_fork) {
        master.live().probes.note_lost_log(key);
    }
    let progress = match leader(&rafts).filter(|_| seen.failure.is_none()) {
        Some(leader) if probe.pass_snapshot(leader).await => progress(&cluster, &**mp, &seen),
        _ => Progress::Failed,
    };
    note(master, &**mp, mp.vol_id, seen);
    progress
}

fn leader(rafts: &Rafts) -> Option<(&String, &RaftStatus)> {
    rafts.iter().filter(|it| it.1.leads()).max_by_key(|it| it.1.term)
}

/// The follower that is to lead, if only a new term can tell a forked log from a closed port.
///
/// A leader takes a forked replica's commit index for its vote on its own entries. So beyond that index alone do
/// the other followers have all that is committed.
fn heir<'a>(seen: &'a Seen, rafts: &Rafts, is_to_try: impl Fn(&str) -> bool) -> Option<&'a str> {
    let (leader, own) = leader(rafts).filter(|_| seen.failure.is_none())?;
    let (following, lagging): (Vec<_>, Vec<_>) =
        seen.hosts.iter().partition(|it| it.1 == Response::Applies);
    let is_open = |host: &str| is_to_try(host) && own.has_reached(rafts[host].node_id);
    let is_safe = lagging.iter().all(|it| rafts[&it.0].commit < own.commit);
    let heir = following.into_iter().find(|it| it.0 != *leader)?;
    (is_safe && lagging.iter().any(|it| is_open(&it.0))).then_some(&heir.0)
}

struct Probe<'a> {
    master: &'a Master,
    mp: &'a MetaPartition,
    hosts: Vec<&'a String>,
}

impl Probe<'_> {
    /// Also returns the rafts afterwards, which include each host that it has seen.
    async fn run(&self) -> (Seen, Rafts) {
        let before = self.look().await;
        let Some((leader, own)) = leader(&before) else {
            let may_elect = self.mp.members().quorum(|host| before.contains_key(host)).holds();
            let failure = may_elect.then(|| "it has no raft leader".to_owned());
            return (Seen { failure, ..Seen::default() }, before);
        };
        let failure = self.write(leader).await.err();
        let after = self.follow(&before).await;
        // Without a new entry in the same term, nothing was tried.
        let sender = after.get(leader).filter(|it| it.term == own.term && it.index > own.index);
        let response = |(host, raft): (&String, &RaftStatus)| {
            let (old, sender) = (before.get(host)?, sender?);
            let has_more = old.term == sender.term && old.commit > sender.index;
            let response = match raft.index == old.index {
                false => Response::Applies,
                true if has_more => Response::Lags(Sign::Forked),
                true => Response::Lags(Sign::CutOff),
            };
            Some((host.clone(), response))
        };
        (Seen { hosts: after.iter().filter_map(response).collect(), failure }, after)
    }

    /// A replica that responds to a new leader's append, and still takes no entry, has a forked log.
    async fn after_election(&self, heir: &str, old: &Rafts) -> (Seen, Rafts) {
        ask_to_lead(self.master, self.mp.key(), heir).await;
        self.master.env.sleep(ELECTED_WITHIN).await;
        let (mut seen, rafts) = self.run().await;
        let term = |it: &Rafts| leader(it).map(|it| it.1.term);
        let new = leader(&rafts).filter(|_| term(&rafts) > term(old) && seen.failure.is_none());
        let mut tried = Vec::new();
        for (host, response) in seen.hosts.iter_mut().filter(|it| it.1 != Response::Applies) {
            let is_reached = new.is_some_and(|it| it.1.has_reached(rafts[host].node_id));
            let is_unchanged = old.get(host).is_some_and(|it| it.index == rafts[host].index);
            if (is_reached || mutant!("a closed port is a forked log")) && is_unchanged {
                *response = Response::Lags(Sign::Forked);
            }
            tried.extend(new.map(|_| (host.clone(), Response::Inconclusive)));
        }
        seen.hosts.extend(tried);
        (seen, rafts)
    }

    /// Remembers a snapshot that is ahead of its log, because only the first look may show it.
    async fn look(&self) -> Rafts {
        let (master, id) = (self.master, self.mp.partition_id);
        let loads = self.hosts.iter().map(|it| in_time(master, load_meta_replica(master, id, it)));
        let all = Vec::from_iter(join_all(loads).await.into_iter().flatten().flatten());
        let raft = |it: &Loaded| Some((it.addr.clone(), it.running_raft()?.clone()));
        let (rafts, probes) = (all.iter().filter_map(raft).collect(), &mut master.live().probes);
        let ahead = all.iter().filter(|it| it.is_ahead_of_log()).map(|it| it.apply_id).max();
        if let Some(index) = ahead.filter(|_| ahead > probes.snapshots.get(&id).map(|it| it.index))
        {
            probes.snapshots.insert(id, Snapshot { index, goal: None });
            probes.note_lost_log(self.mp.key());
        }
        if let Some((snapshot, leader)) = probes.snapshots.get_mut(&id).zip(leader(&rafts)) {
            snapshot.set_goal(leader.1);
        }
        rafts
    }

    async fn write(&self, leader: &str) -> Result<(), String> {
        let id = self.mp.partition_id;
        let request = GetUniqIdRequest { vol: self.mp.vol_name.clone(), pid: id, num: 0 };
        let body = go::json::to_vec(&request).expect("a text and numbers");
        let packet = Packet::request(Opcode::META_GET_UNIQ_ID, 0, id, body.into());
        match in_time(self.master, self.master.call_plain(leader, packet)).await {
            Some(response) => response.map(drop).map_err(|why| format!("{leader}: {why}")),
            None => Err(format!("raft commits nothing on {leader}")),
        }
    }

    /// Gives the replicas time to take an entry.
    async fn follow(&self, before: &Rafts) -> Rafts {
        let env = &self.master.env;
        let (until, mut pause) = (env.now() + STALLED_AFTER, FIRST_PAUSE);
        loop {
            let (is_last, now) = (env.now() >= until, self.look().await);
            let lags = |(host, it): (&String, &RaftStatus)| {
                before.get(host).is_some_and(|old| old.index == it.index)
            };
            if is_last || !now.iter().any(lags) {
                return now;
            }
            env.clock.sleep_until(until.min(env.now() + pause)).await;
            pause *= 2;
        }
    }

    /// Fills the log to its goal. If that takes longer, the partition is due again.
    /// Returns whether the log has passed the known snapshots, which is all that clients need.
    async fn pass_snapshot(&self, (leader, raft): (&String, &RaftStatus)) -> bool {
        let (master, id) = (self.master, self.mp.partition_id);
        let known = master.live().probes.snapshots.get(&id).copied();
        let Some(Snapshot { index, goal: Some(goal) }) =
            known.filter(|_| !mutant!("a meta log stays behind its snapshot"))
        else {
            return true;
        };
        let until = master.env.now() + FILLS_FOR;
        let entries = (raft.index..=goal).take_while(|_| master.env.now() < until);
        let filled = stream::iter(entries.map(Ok))
            .try_for_each_concurrent(FILLED_AT_A_TIME, |_| self.write(leader))
            .await;
        let now = master.env.now();
        if filled.is_ok() && now >= until {
            master.live().probes.queue.add(self.mp.key(), now.0);
        }
        filled.is_ok() && (now < until || raft.index > index)
    }
}

//! Clients that write to the data partitions whose replicas move, and the checks of what the replicas
//! hold. A client keeps its list of hosts for a while, as those of v3.5.3 do.

use crate::checks::exemptions::Exemption;
use crate::checks::{Violation, copies};
use crate::nodes::{Fleet, Kind, NodeView, Write};
use crate::world::entropy::Stream;
use cfs_master::ids::PartitionId;
use cfs_master::model::{Actor, Move, PartitionKey, PartitionKind, Phase, Task};
use cfs_master::plan::volumes::fence;
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Pause between two writes to a partition.
pub const WRITE_EVERY: Duration = Duration::from_millis(200);
/// A meta node, which deletes extents, asks for the hosts this often. Clients do so every minute.
const VIEW_KEPT_FOR: Duration = Duration::from_mins(2);
/// A partition is written for this long after its last move.
const FOLLOWED_FOR: Duration = Duration::from_secs(150);
/// Partitions that are followed at a time.
const FOLLOWED_MAX: usize = 12;
/// Nobody overwrites one partition in so many.
const IDLE_ONE_IN: u64 = 4;
/// Overwrites continue through the verification of one move in so many. In the others they end with
/// the copy: a partition has few pages, so they would soon repair what the copy has lost.
const BUSY_ONE_IN: u64 = 3;
/// One partition in so many has a [`Log`], with this pause and so many appends.
const LOG_ONE_IN: u64 = 3;
const APPEND_EVERY: Duration = Duration::from_secs(4);
const LOG_PAGES: u64 = 60;
/// A move that is older when it is first followed has waited for room among the followed.
const NOTICED_WITHIN_SECS: u64 = 3;

struct Followed {
    /// The hosts as the client knows them, and since when.
    view: (Vec<String>, Duration),
    /// The replicas that counted as complete at the last look.
    counted: Vec<String>,
    /// A replaced node has served it since the copy was declared verified. Its replica may be deleted by now.
    has_returned: bool,
    moved_at: Duration,
    /// Replicas that a scrub has condemned or a Go master has expelled, which may leave before their replacement is complete.
    condemned: BTreeSet<String>,
    log: Option<Log>,
}

impl Followed {
    fn new(fleet: &Fleet, state: &State, mv: &Move, (now, wall): (Duration, i64)) -> Self {
        let key = (mv.kind, mv.partition);
        let counted = copies::counted(state, key);
        // Otherwise no client has got these hosts without the fence.
        let is_new = mv.asked.abs_diff(wall / 1_000_000_000) <= NOTICED_WITHIN_SECS
            && (mv.task == Task::Add || counted.contains(&mv.from));
        // A Go master shows a copy to clients, and expels the old replica only after that copy has ended.
        let is_expelled = was_expelled(fleet, mv);
        let known = state.data_partitions.get(&mv.partition).filter(|_| is_expelled);
        let known = known.map_or(counted.clone(), |dp| dp.hosts.to_vec());
        let has_log = is_new
            && !is_expelled
            && mv.kind == PartitionKind::Data
            && mv.partition.0.is_multiple_of(LOG_ONE_IN)
            && counted.iter().all(|host| fleet.is_old(host));
        let log = || Log { hosts: counted.clone(), appends_at: now, pages_left: LOG_PAGES };
        Self {
            has_returned: false,
            view: (view(&known, !is_new && is_fenced(state, key)), now),
            log: has_log.then(log),
            counted,
            moved_at: now,
            condemned: is_expelled.then(|| mv.from.clone()).into_iter().collect(),
        }
    }
}

/// The old replica of an inherited move has left the raft group already.
fn was_expelled(fleet: &Fleet, mv: &Move) -> bool {
    let lacks_it = |node: &NodeView| {
        let part = node.parts.get(&mv.partition.0).filter(|_| node.kind == Kind::Data);
        part.is_some_and(|it| it.peers.iter().all(|peer| peer.addr != mv.from))
    };
    mv.actor == Actor::GoMaster && fleet.dump().iter().any(lacks_it)
}

fn is_fenced(state: &State, (kind, id): PartitionKey) -> bool {
    let dp = state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
    dp.is_some_and(|dp| fence::is_fenced(state, dp))
}

fn view(hosts: &[String], is_fenced: bool) -> Vec<String> {
    if is_fenced { fence::around(hosts).to_vec() } else { hosts.to_vec() }
}

/// A file on old nodes that gets appends all the time. It keeps its hosts until one fails.
struct Log {
    hosts: Vec<String>,
    appends_at: Duration,
    /// 0: it is closed.
    pages_left: u64,
}

impl Log {
    fn append(&mut self, fleet: &Fleet, id: u64, now: Duration) {
        if self.pages_left > 0 && now >= self.appends_at {
            self.appends_at = now + APPEND_EVERY;
            self.pages_left =
                if fleet.append_to_log(id, &self.hosts) { self.pages_left - 1 } else { 0 };
        }
    }
}

pub struct Writer {
    stream: Stream,
    followed: BTreeMap<PartitionKey, Followed>,
    logs: BTreeSet<PartitionId>,
    /// Writes that were acknowledged while a replica of their partition moved.
    pub written: u64,
    /// Without it clients only overwrite.
    pub appends: bool,
}

impl Writer {
    pub fn new(seed: u64) -> Self {
        Self {
            stream: Stream::new(seed, &["writer"]),
            followed: BTreeMap::new(),
            logs: BTreeSet::new(),
            written: 0,
            appends: true,
        }
    }

    /// A file in this data partition was appended to throughout a move.
    pub fn has_had_log(&self, id: PartitionId) -> bool {
        self.logs.contains(&id)
    }

    /// Writes once to each partition that moves or has just moved, and judges its replicas. `wall`:
    /// the nodes' time, unix nanoseconds. `is_calm`: no fault has made a node look dead.
    pub fn write(
        &mut self,
        fleet: &Fleet,
        state: &State,
        (now, wall): (Duration, i64),
        is_calm: bool,
    ) -> Result<(), Violation> {
        self.followed.retain(|_, it| now < it.moved_at + FOLLOWED_FOR);
        for (key, mv) in &state.moves {
            if self.followed.len() < FOLLOWED_MAX || self.followed.contains_key(key) {
                let first = || {
                    let mut it = Followed::new(fleet, state, mv, (now, wall));
                    // A duty's move waits until the file is closed.
                    it.log.take_if(|_| self.logs.contains(&mv.partition));
                    it
                };
                self.followed.entry(*key).or_insert_with(first).moved_at = now;
            }
        }
        for (key @ (kind, id), it) in &mut self.followed {
            let (counted, mv) = (copies::counted(state, *key), state.moves.get(key));
            if let Some(damage) = state.damage.get(id).filter(|_| *kind == PartitionKind::Data) {
                it.condemned
                    .extend(it.counted.iter().filter(|host| damage.condemns(host)).cloned());
            }
            if let Some(mv) = mv.filter(|mv| is_calm && it.counted.contains(&mv.from)) {
                let stays = copies::old_one_stays(mv, &counted);
                let closes_log = it.log.is_some() && counted.len() >= 2;
                let stays = Exemption::OpenFile.excuses(stays, closes_log);
                Exemption::Condemned.excuses(stays, it.condemned.contains(&mv.from))?;
            }
            let is_fenced = is_fenced(state, *key);
            if now >= it.view.1 + VIEW_KEPT_FOR {
                it.view = (view(&counted, is_fenced), now);
            }
            let verifying = mv.filter(|it| it.phase == Phase::Verifying);
            if *kind == PartitionKind::Data {
                if let Some(log) = it.log.as_mut().filter(|_| self.appends) {
                    log.append(fleet, id.0, now);
                    self.logs.insert(*id);
                }
                let write = match self.stream.below(20) {
                    0 if self.appends => Write::Append,
                    1 if self.appends => Write::Delete,
                    _ => Write::Overwrite,
                };
                let draw = self.stream.below(u64::MAX);
                let keeps_evidence = verifying.is_some_and(|it| it.number % BUSY_ONE_IN != 0);
                let is_idle =
                    write == Write::Overwrite && (id.0 % IDLE_ONE_IN == 0 || keeps_evidence);
                let is_written = !is_idle && fleet.write(wall, id.0, &it.view.0, write, draw);
                self.written += u64::from(is_written && mv.is_some());
            }
            // A log bypasses the fence, and so do old views if a replaced node returns. The verdict then stands
            // only after the last poll.
            let verified = verifying.filter(|mv| copies::is_declared_verified(mv));
            it.has_returned = verified.is_some_and(|mv| {
                let is_back = is_fenced && mv.task == Task::Replace && fleet.serves(&mv.from, id.0);
                it.has_returned || is_back
            });
            let verified = verified.filter(|_| it.log.is_none() && !it.has_returned);
            let judged =
                Vec::from_iter(counted.iter().chain(verified.map(|it| &it.to.addr)).cloned());
            copies::are_complete(*key, &judged, |kind, host| {
                fleet.lost_without_fault(kind, host, id.0)
            })?;
            it.counted = counted;
        }
        Ok(())
    }
}

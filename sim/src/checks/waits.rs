//! L5: what work says that it waits for is true, and lasts no longer than the manual says.
//!
//! Work that truly waits for something that does not end by itself *stands*. A run does not wait for it.

use super::Violation;
use super::autopilot::is_in_window;
use super::ground::Ground;
use super::slots::is_paused;
use crate::checks::Invariant;
use cfs_master::limits::GIB;
use cfs_master::master::moves::LeftoverKey;
use cfs_master::model::{Brake, Duty, Move, PartitionKey, PartitionKind, Phase, QuietKind};
use cfs_master::plan::cluster::records::record_of;
use cfs_master::plan::waits::{Awaits, Obstacle, Reason};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};
use std::time::Duration;

/// For the requests that follow a wait before the next one is shown, seconds.
const SLACK: u64 = 45;
/// A reason that has stopped being true is shown no longer than this: nodes have reported and elected by
/// then, and late requests to them are over.
const OUTDATED_FOR: u64 = 180;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Move(PartitionKey),
    Leftover(LeftoverKey),
    /// The replicas of a node that is down, until the autopilot has declared it lost.
    Outage(String),
    /// One of them afterwards, until it has a move.
    Repair(PartitionKey, String),
    Duty(Duty),
}

/// What a leader says of some work. Without a reason it claims to be busy with it.
pub type Stated = (Work, Option<Reason>);

/// What the ground truth makes of a reason.
#[derive(Clone, Copy, PartialEq)]
enum Truth {
    /// It ends by itself after so many seconds, by the manual.
    Timer(u64),
    /// Requests are being sent.
    Busy,
    /// It is true while other moves run.
    Behind,
    Stands,
}

fn truth(ground: &Ground<'_>, work: &Work, reason: &Reason) -> Truth {
    use Reason::*;
    let (state, record) = (ground.state, record_of(ground.state));
    let key = match work {
        Work::Move(key) | Work::Repair(key, _) => *key,
        Work::Leftover((kind, id, _)) => (*kind, *id),
        Work::Outage(_) | Work::Duty(_) => PartitionKey::default(),
    };
    let (mv, wait) = (state.moves.get(&key), record.settings.wait_secs);
    let node = match work {
        Work::Leftover((.., addr)) | Work::Outage(addr) | Work::Repair(_, addr) => addr.as_str(),
        _ => mv.map_or("", |it| &it.from),
    };
    let unless = |is_true: bool, secs| if is_true { Truth::Stands } else { Truth::Timer(secs) };
    let given = |is_true| unless(is_true, OUTDATED_FOR);
    let is_down = |addr: &str| ground.fleet.down_for(addr).is_some();
    let lacks_another =
        || ground.hosts(key, &[node]).iter().any(|it| !ground.fleet.serves(it.addr, key.1.0));
    let is_damaged = key.0 == PartitionKind::Data && state.damage.contains_key(&key.1);
    let has_no_spare = || {
        let named = mv.filter(|it| it.to_given && matches!(work, Work::Move(_)));
        let is_wanted = |addr: &str| named.is_none_or(|it| it.to.addr == addr);
        mv.is_some_and(|it| it.to_set.0 > 0)
            // No node may join beside a surplus replica. Only a move without a named target removes that.
            || (named.is_some() && has_surplus(ground, key))
            || !ground.spares(key, node).iter().any(|it| is_wanted(it.addr))
    };
    let is_leaderless = |kind, id| !ground.has_leader((kind, id));
    match reason {
        Election => Truth::Timer(3),
        SortedByWeight => Truth::Timer(5),
        NextTarget { .. } | LateCopy | MemberDisputed { .. } => Truth::Timer(30),
        NewMasterLeader | Flush { .. } | SourceDown { .. } => Truth::Timer(60),
        LateReopening | LatePacket => Truth::Timer(120),
        ViewsLackFence { .. } => Truth::Timer(135),
        ViewsLackTarget { .. } | ViewsHaveTarget { .. } => {
            Truth::Timer(130 + dated_ahead(ground, key).min(130))
        }
        LocalClients { .. } => Truth::Timer(140),
        LocalClientsAndRestart => Truth::Timer(300 + 80),
        SlowFlush { .. } | PrimingTurn { .. } => Truth::Timer(600),
        Crcs { .. } => Truth::Timer(180),
        Backoff { .. } | OutdatedReport { .. } => Truth::Timer(300),
        NodeMayReturn { .. } => Truth::Timer(wait + 60),
        // A wall clock that was set back can double these.
        WriteBudget { moving: 0 } => Truth::Timer(2 * 210),
        NextAttempt { .. } => Truth::Timer(2 * 300),
        NextSearch { .. } => unless(has_no_spare(), 2 * 300),
        LeftoverOn { .. } | LeftoverInZone | Leftover { .. } => Truth::Timer(2 * 180),

        Retry { .. }
        | Copying { .. }
        | Verifying { .. }
        | Comparing { .. }
        | Scrub
        | LeftoverInUse => Truth::Busy,
        NoTarget { .. } | Obstacle(self::Obstacle::NoTarget) => given(has_no_spare()),
        // Elsewhere the volume gets new partitions.
        OnlyWritable => unless(state.settings.disable_auto_allocate, 2 * 210),
        Paused => given(mv.is_some_and(|it| is_paused(it))),
        OnlyVersion { .. } => given(is_damaged),
        DutyNotOn { duty, mode } => given(record.mode(*duty) == *mode),
        LeftoverNodeDown => given(is_down(node)),
        DutyHeld { brake, .. } | NodeHeld { brake, .. } => match brake {
            Brake::Hold => given(record.hold.is_some()),
            Brake::Restore => given(state.restored.is_some() || state.survey.is_some()),
            Brake::NewLeader => Truth::Timer(OUTDATED_FOR),
            // A planned restart holds for ten minutes.
            Brake::Maintenance => unless(
                state
                    .quiets
                    .values()
                    .any(|it| it.kind != QuietKind::Code && it.until > ground.wall),
                600,
            ),
            Brake::CommonCause => {
                given(record.outages.keys().filter(|it| !ground.known.contains(*it)).count() > 1)
            }
            Brake::SecondOpinion => given(
                state
                    .data_partitions_on(node)
                    .any(|it| is_leaderless(PartitionKind::Data, it.partition_id))
                    || state
                        .meta_partitions_on(node)
                        .any(|it| is_leaderless(PartitionKind::Meta, it.partition_id)),
            ),
            Brake::Fuse => {
                given(!record.given_up.is_empty() || record.outages.values().any(|it| it.is_lost))
            }
            Brake::HealFirst => unless(!record.outages.is_empty(), wait + 60),
            Brake::Window => {
                given(record.settings.window.is_some_and(|it| !is_in_window(it, ground.wall)))
            }
            Brake::Budget => given(is_budget_spent(ground)),
        },
        Obstacle(obstacle) => match obstacle {
            self::Obstacle::NoQuorum => given(
                lacks_another() || ground.hosts(key, &[node]).len() < 2 || !ground.has_leader(key),
            ),
            self::Obstacle::NoHealthyCopy => given(
                is_damaged
                    || lacks_another()
                    || ground.hosts(key, &[node]).len() < 2
                    // The third host of a pair is only a copy, and the dead one's last size may be unknown.
                    || (is_down(node) && is_pair(ground, key) && has_surplus(ground, key)),
            ),
            self::Obstacle::NotWhole => given(
                lacks_another() || ground.hosts(key, &[node]).len() > 1 && has_surplus(ground, key),
            ),
            self::Obstacle::Forbidden => given(state.settings.forbid_mp_decommission),
            self::Obstacle::MayReturn => Truth::Timer(wait.max(600)),
            self::Obstacle::BackingOff => unless(is_damaged, 2 * 300),
            _ => given(is_damaged || lacks_another()),
        },
        // A target that is down is given up after five minutes.
        TargetDown { to } | NotAvailable { to } if !ground.fleet.serves(to, key.1.0) => {
            Truth::Timer(300)
        }
        _ if reason.awaits() == Awaits::Node => given(
            matches!(work, Work::Leftover(_)) && (lacks_another() || !ground.has_leader(key))
                || is_blocked(ground, work),
        ),
        _ if reason.awaits() == Awaits::Time => unless(is_blocked(ground, work), OUTDATED_FOR),
        _ => Truth::Behind,
    }
}

/// What is left of the daily budget does not suffice for all replicas of some partition.
fn is_budget_spent(ground: &Ground<'_>) -> bool {
    let record = record_of(ground.state);
    let budget = record.settings.balance_gib * GIB;
    // The first move of a partition may pay for all three replicas.
    let recorded: u64 = record.spent.iter().map(|(_, bytes)| bytes).sum();
    let spent = recorded.min(3 * ground.balanced);
    let partitions = ground.state.data_partitions.values();
    let mut costs = partitions
        .map(|it| ground.size((PartitionKind::Data, it.partition_id)) * it.hosts.len() as u64);
    budget > 0 && costs.any(|cost| spent + cost > budget)
}

/// Whether the move holds something that the work says it waits for.
fn holds_up(ground: &Ground<'_>, mv: &Move, (work, reason): &Stated) -> bool {
    let (kind, id) = match work {
        Work::Move(key) | Work::Repair(key, _) => *key,
        Work::Leftover((kind, id, _)) => (*kind, *id),
        Work::Outage(_) | Work::Duty(_) => return false,
    };
    let shares_volume =
        || ground.state.data_partitions.get(&id).is_some_and(|it| it.vol_id == mv.volume);
    mv.kind == kind
        && match reason {
            Some(Reason::NodeLimit { node, .. }) => mv.repaired_from == *node,
            Some(Reason::DiskLimit { node, disk, .. }) => {
                mv.repaired_from == *node && mv.repaired_from_disk == *disk
            }
            Some(Reason::VolumeLimit { .. } | Reason::WriteBudget { .. }) => shares_volume(),
            Some(Reason::SetLimit { set, .. }) => {
                ground.site(kind, &mv.to.addr).is_some_and(|it| it.set == *set)
            }
            // It waits for a slot or room on whichever node will be its target.
            Some(Reason::Queued | Reason::CopyLimit | Reason::Reserved { .. }) => {
                !mv.to.addr.is_empty()
            }
            _ => mv.partition == id,
        }
}

/// By how many seconds a wall clock that was ahead has dated a partition's moves into the future.
fn dated_ahead(ground: &Ground<'_>, key: PartitionKey) -> u64 {
    let past = ground.state.past_moves.values().filter(|it| (it.kind, it.partition) == key);
    let dates = past.map(|it| it.ended).chain(ground.state.moves.get(&key).map(|it| it.since));
    dates.max().and_then(|at| (at - ground.wall).try_into().ok()).unwrap_or(0)
}

/// How many replicas the partition should have. `None`: it does not exist.
fn wanted(ground: &Ground<'_>, (kind, id): PartitionKey) -> Option<u8> {
    match kind {
        PartitionKind::Data => ground.state.data_partitions.get(&id).map(|it| it.replica_num),
        PartitionKind::Meta => ground.state.meta_partitions.get(&id).map(|it| it.replica_num),
    }
}

fn is_pair(ground: &Ground<'_>, key: PartitionKey) -> bool {
    key.0 == PartitionKind::Data && wanted(ground, key) == Some(2)
}

fn has_surplus(ground: &Ground<'_>, key: PartitionKey) -> bool {
    ground.hosts(key, &[]).len() > wanted(ground, key).unwrap_or_default().into()
}

/// No master can finish this work before nodes return.
fn is_blocked(ground: &Ground<'_>, work: &Work) -> bool {
    let (key, mv) = match work {
        Work::Move(key) => (*key, ground.state.moves.get(key).map(|it| &**it)),
        Work::Leftover((kind, id, _)) => ((*kind, *id), None),
        _ => return false,
    };
    let to = mv.map_or("", |it| &it.to.addr);
    let (live, out): (Vec<_>, Vec<_>) =
        ground.hosts(key, &[to]).into_iter().partition(|it| ground.fleet.serves(it.addr, key.1.0));
    // The hosts of a data partition can drop a new member by force.
    let is_meta = key.0 == PartitionKind::Meta;
    let members = live.len() + out.len() + usize::from(is_meta && !to.is_empty());
    // No replica leaves beside a dead one.
    let is_beside = |mv: &Move| {
        matches!(mv.phase, Phase::Waiting | Phase::Leaving)
            && out.iter().any(|it| it.addr != mv.from)
    };
    (!out.is_empty() && (live.len() * 2 <= members || mv.is_none_or(is_beside)))
        || (is_meta && !ground.has_leader(key))
}

/// The waits of one leader.
#[derive(Default)]
pub struct Waits {
    /// Since when each timer runs, and its limit. An operator may shorten that afterwards.
    timers: BTreeMap<Work, (Shown, Duration, u64)>,
    pub standing: BTreeSet<Work>,
    /// The other work, but for duties.
    pub open: Vec<Stated>,
}

type Shown = (Option<i64>, Option<Discriminant<Reason>>, Option<Brake>);

impl Waits {
    /// Another move takes this one's place, so its wait ends, whether or not a look falls into that time.
    pub fn interrupt(&mut self, key: PartitionKey) {
        self.timers.remove(&Work::Move(key));
    }

    /// Judges what the leader shows while no fault delays it. Returns when the last timer ends.
    pub fn observe(
        &mut self,
        now: Duration,
        ground: &Ground<'_>,
        all: Vec<Stated>,
    ) -> Result<Duration, Violation> {
        super::ran("waits");
        let (before, mut ends, mut behind) =
            (std::mem::take(self).timers, Duration::ZERO, Vec::new());
        let runs = |key: &PartitionKey| {
            ground
                .state
                .moves
                .get(key)
                .is_some_and(|it| it.phase != Phase::Waiting || it.duty.is_some())
        };
        // A queued move keeps its share of the limits while it waits for local clients.
        let holds_slots = |(_, reason): &&Stated| {
            matches!(reason, Some(Reason::LocalClients { .. } | Reason::LocalClientsAndRestart))
        };
        let running = ground.state.moves.keys().filter(|it| runs(it)).count()
            + all.iter().filter(holds_slots).count();

        for (work, reason) in all {
            let truth = match reason.as_ref().map(|it| truth(ground, &work, it)) {
                None if matches!(work, Work::Repair(..)) => Truth::Timer(OUTDATED_FOR),
                Some(Truth::Behind) if running == 0 => Truth::Timer(OUTDATED_FOR),
                truth => truth.unwrap_or(Truth::Busy),
            };
            if let Truth::Timer(limit) = truth {
                let shown = shown(ground, &work, reason.as_ref());
                let (since, limit) = before
                    .get(&work)
                    .filter(|it| it.0 == shown)
                    .map_or((now, limit), |it| (it.1, it.2.max(limit)));
                let secs = (now - since).as_secs();
                if secs > limit + SLACK {
                    let reason = reason.map_or("nothing".to_owned(), |it| it.to_string());
                    return Err(Violation::late(
                        Invariant::L5,
                        format!("{work:?} has said for {secs} s, not {limit}: {reason}"),
                    ));
                }
                // Duties come last, and do not hold up other work.
                if !matches!(work, Work::Duty(_)) || self.open.is_empty() {
                    ends = ends.max(since + Duration::from_secs(limit));
                }
                self.timers.insert(work.clone(), (shown, since, limit));
            }
            match truth {
                _ if matches!(work, Work::Duty(_)) => {}
                _ if truth == Truth::Stands || is_blocked(ground, &work) => {
                    _ = self.standing.insert(work)
                }
                Truth::Behind => behind.push((work, reason)),
                _ => self.open.push((work, reason)),
            }
        }
        let moves = ground.state.moves.iter();
        let stuck =
            moves.filter(|(key, _)| runs(key) && self.standing.contains(&Work::Move(**key)));
        let stuck = Vec::from_iter(stuck.map(|(_, mv)| mv));
        for stated in behind {
            if stuck.iter().any(|mv| holds_up(ground, mv, &stated)) {
                self.standing.insert(stated.0);
            } else {
                self.open.push(stated);
            }
        }
        Ok(ends)
    }
}

/// A wait begins again when this changes. A search for a target goes on over its attempts.
fn shown(ground: &Ground<'_>, work: &Work, reason: Option<&Reason>) -> Shown {
    let mv = if let Work::Move(key) = work { ground.state.moves.get(key) } else { None };
    let brake = match reason {
        Some(Reason::DutyHeld { brake, .. } | Reason::NodeHeld { brake, .. }) => Some(*brake),
        _ => None,
    };
    // Each move renews a reservation at the date of its end, which a wrong clock may have put in the future.
    let ended = ground
        .state
        .past_moves
        .values()
        .filter(|it| it.ended <= ground.wall && it.last.phase != Phase::Waiting);
    let round = |mv: &Move| match reason {
        Some(Reason::NextSearch { .. }) => 0,
        Some(Reason::Reserved { .. }) => ended.map(|it| it.ended).max().unwrap_or_default(),
        // A target that has restarted may have lost the copy, so its disk gets the whole time again.
        Some(Reason::Flush { to } | Reason::SlowFlush { to }) => {
            ground.fleet.started(to).unwrap_or_default() + i64::from(mv.failures)
        }
        _ => mv.failures.into(),
    };
    let renewed = match work {
        // A restart of its node can lose another request, and a host that was down gets a forced removal of its own.
        Work::Leftover((kind, id, addr)) => {
            let hosts = ground.hosts((*kind, *id), &[]);
            let starts = hosts.iter().filter_map(|it| ground.fleet.started(it.addr));
            ground.fleet.epoch(addr).map(|it| starts.fold(it.0, i64::max))
        }
        // Each planned restart renews its brake.
        _ if brake == Some(Brake::Maintenance) => record_of(ground.state).healing.restart_prepared,
        _ => None,
    };
    (mv.map(|it| round(it)).or(renewed), reason.map(discriminant), brake)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::ground::tests::{KEY, Stage, addr, move_to};
    use cfs_master::model::Autopilot;

    /// Whether a move may show this reason for so many seconds, and whether it stands then.
    fn judged(stage: &mut Stage, reason: Reason, secs: u64) -> Option<bool> {
        stage.change(|txn| txn.put(Move { to: Default::default(), ..move_to(0) }));
        let (mut waits, all) = (Waits::default(), vec![(Work::Move(KEY), Some(reason))]);
        for at in [0, secs] {
            waits.observe(Duration::from_secs(at), &stage.ground(), all.clone()).ok()?;
        }
        Some(!waits.standing.is_empty())
    }

    #[test]
    fn a_timer_ends_whatever_the_nodes_do() {
        let mut stage = Stage::new();
        stage.fleet.down(&addr(2));
        assert!(
            judged(&mut stage, Reason::Election, 48).is_some()
                && judged(&mut stage, Reason::Election, 49).is_none()
        );
    }

    #[test]
    fn a_wait_for_nodes_or_room_stands_only_if_they_are_lacking() {
        let (mut stage, no_room) = (Stage::new(), || Reason::NoTarget { why: String::new() });
        assert_eq!(judged(&mut stage, no_room(), 1_000), None);
        assert_eq!(judged(&mut stage, Reason::NoLeader, 1_000), None);
        stage.close(6);
        assert_eq!(judged(&mut stage, no_room(), 1_000), Some(true));
        stage.fleet.down(&addr(2));
        assert_eq!(judged(&mut stage, Reason::NoLeader, 1_000), Some(true));
    }

    #[test]
    fn an_open_window_and_an_unspent_budget_hold_nothing() {
        for (window, spent, stands) in [((0, 60), 0, None), ((60, 120), 99 * GIB, Some(true))] {
            let mut stage = Stage::new();
            stage.balanced = spent;
            let mut record = Autopilot { spent: vec![(0, 99 * GIB)], ..Autopilot::default() };
            record.settings.window = Some(window);
            record.settings.balance_gib = 100;
            stage.change(|txn| txn.put(record));
            for brake in [Brake::Window, Brake::Budget] {
                let reason = Reason::DutyHeld { duty: Duty::Balance, brake };
                assert_eq!(judged(&mut stage, reason, 1_000), stands, "{brake:?}");
            }
        }
    }

    #[test]
    fn a_standing_move_excuses_only_the_work_that_it_holds_up() {
        let stage = Stage::new();
        let mv = Move { repaired_from: addr(0), ..move_to(6) };
        let behind = |n| (Work::Move(KEY), Some(Reason::NodeLimit { node: addr(n), used: 1 }));
        assert_eq!([0, 2].map(|n| holds_up(&stage.ground(), &mv, &behind(n))), [true, false]);
    }
}

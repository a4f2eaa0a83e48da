//! Draws faults: their kind, host and duration.

use crate::nodes::Mishap;
use crate::run::faults::crash_point::{self, CrashPoint};
use crate::run::faults::fault::{Aim, Disk, Fault, Hostile, Planned, Reach, Target, WrongReport};
use crate::world::entropy::Stream;
use cfs_master::limits;
use cfs_master::marks::Branch;
use cfs_master::model::{Phase, Task};
use cfs_master::plan::moves::{IN_DOUBT_FOR, LATE_MAX, RETRY_AFTER_SECS, meta};
use std::time::Duration;

/// Opcodes that change what a node holds: create, delete, add and remove a member, both kinds of
/// partition.
pub const CHANGES: [u8; 8] = [0x60, 0x61, 0x67, 0x68, 0x40, 0x42, 0x46, 0x47];
/// Heartbeats of both kinds of node.
const HEARTBEATS: [u8; 2] = [0x63, 0x41];

/// Steps of moves at which a crash may wait for the leader, each with its weight: larger for rare
/// and for short steps. The next leader has to go on from there.
const STEPS_OF_MOVES: [(u64, Task, Phase); 14] = [
    (1, Task::Replace, Phase::Leaving),
    (2, Task::Relay, Phase::Priming),
    (2, Task::Relay, Phase::Repairing),
    (3, Task::Relay, Phase::Verifying),
    (1, Task::Relay, Phase::Joining),
    (2, Task::Relay, Phase::Creating),
    (2, Task::Relay, Phase::Electing),
    (2, Task::Relay, Phase::Leaving),
    (2, Task::Relay, Phase::Retracting),
    (1, Task::Add, Phase::Joining),
    (1, Task::Add, Phase::Creating),
    (1, Task::Add, Phase::Retracting),
    (1, Task::Remove, Phase::Leaving),
    (4, Task::Remove, Phase::Deleting),
];

fn secs(stream: &mut Stream, from: u64, to: u64) -> Duration {
    stream.millis(Duration::from_secs(from), Duration::from_secs(to))
}

fn target(stream: &mut Stream) -> Target {
    match stream.below(10) {
        0..=5 => Target::Leader,
        6..=8 => Target::Follower(stream.below(2)),
        _ => Target::Master(stream.below(3) as usize),
    }
}

fn two(stream: &mut Stream) -> (usize, usize) {
    let a = stream.below(3) as usize;
    (a, (a + 1 + stream.below(2) as usize) % 3)
}

fn reach(stream: &mut Stream) -> Reach {
    *stream.pick(&[Reach::Masters, Reach::Nodes, Reach::Clients])
}

fn step_of_moves(stream: &mut Stream) -> (Task, Phase) {
    let mut number = stream.below(STEPS_OF_MOVES.iter().map(|(weight, ..)| weight).sum());
    for (weight, task, phase) in STEPS_OF_MOVES {
        match number.checked_sub(weight) {
            Some(rest) => number = rest,
            None => return (task, phase),
        }
    }
    unreachable!("it is less than the sum")
}

/// The program's own timeouts and periods.
const TIMEOUTS: [Duration; 12] = [
    // The shortest and the longest election timeout of the default configuration.
    Duration::from_secs(2),
    Duration::from_millis(2_500),
    limits::CONFIRM_LEADERSHIP_TIMEOUT,
    limits::HEARTBEAT_INTERVAL,
    meta::FOUND_WITHIN,
    limits::NODE_TIMEOUT,
    limits::PROPOSAL_DEADLINE,
    limits::NODE_REPLY_TIMEOUT,
    IN_DOUBT_FOR,
    LATE_MAX,
    Duration::from_secs(RETRY_AFTER_SECS.unsigned_abs()),
    limits::NODE_LOADS_WITHIN,
];

/// A duration within a fifth of one of these, below `most`. `None`: all are longer.
pub fn around_a_timeout(stream: &mut Stream, most: Duration) -> Option<Duration> {
    let fitting: Vec<_> = TIMEOUTS.into_iter().filter(|it| *it * 6 / 5 < most).collect();
    let timeout = *crate::run::clients::moving::one_of(&fitting, stream.next_u64())?;
    Some(stream.millis(timeout * 4 / 5, timeout * 6 / 5))
}

/// Whether the fault is an outage that may last for any time.
pub fn is_outage(fault: Fault) -> bool {
    use Fault::*;
    matches!(
        fault,
        Kill { .. }
            | Isolate { .. }
            | CutFromMasters { .. }
            | CutPair { .. }
            | Pause { .. }
            | KillNode { .. }
            | IsolateNode { .. }
            | PauseNode { .. }
    )
}

/// In two of three cases the fault spends the pause before it waiting for a mark.
pub fn aim(stream: &mut Stream, planned: Planned, pause: Duration) -> Planned {
    // These have a client that starts a move on time.
    let has_its_moment = match planned.fault {
        Fault::CrashInMove { .. } => true,
        Fault::KillNode { .. } => planned.lasts > limits::NODE_REPLY_TIMEOUT,
        _ => false,
    };
    if has_its_moment || pause.is_zero() || stream.chance(333) {
        return planned;
    }
    let mark = stream.chance(300).then(|| *stream.pick(Branch::ALL));
    let aim = Some(Aim { mark, within: pause });
    Planned { at: planned.at - pause, lasts: planned.lasts + pause, aim, ..planned }
}

/// Seconds.
const HOUR: u64 = 3_600;

/// A fault of the masters, and how long it lasts.
pub fn of_masters(stream: &mut Stream) -> (Fault, Duration) {
    let who = target(stream);
    let power = stream.chance(700);
    match stream.below(100) {
        0..=8 => (Fault::Kill { who, power }, secs(stream, 1, 15)),
        9..=11 => (Fault::Panic { who, task: stream.below(1_000) }, secs(stream, 3, 15)),
        12..=24 => {
            let (task, phase) = step_of_moves(stream);
            (Fault::CrashInMove { task, phase, sent: stream.chance(500) }, secs(stream, 15, 25))
        }
        25..=36 => crash(stream, who),
        37..=46 => of_disks(stream, who, power),
        47..=55 => partition(stream, who),
        56..=61 => {
            let (held, outgoing, returns) = (reach(stream), stream.chance(500), stream.chance(500));
            (
                Fault::Handover {
                    who: Target::Leader,
                    held,
                    outgoing,
                    commits: stream.below(4),
                    returns,
                },
                secs(stream, 2, 20),
            )
        }
        62..=66 => delay(stream),
        67..=78 => of_streams(stream),
        79..=84 => (Fault::Pause { who }, secs(stream, 1, 25)),
        85..=88 => {
            let (millis, asked) = (stream.range(500, 8_000), stream.chance(500));
            (Fault::RollingRestart { millis, asked }, secs(stream, 3, 20))
        }
        89..=92 => (Fault::Replace { who, emptied: stream.chance(500) }, secs(stream, 1, 8)),
        93..=95 => (
            Fault::Drift { who, ppm: stream.range(0, 200_000) as i64 - 100_000 },
            secs(stream, 5, 30),
        ),
        96..=97 => {
            let most = *stream.pick(&[HOUR, 60 * 24 * HOUR]);
            let seconds = stream.range(0, 2 * most) as i64 - most as i64;
            (Fault::Jump { who, seconds }, secs(stream, 5, 30))
        }
        _ => (Fault::CrashLoop { who, times: stream.range(2, 6) }, secs(stream, 3, 12)),
    }
}

/// Draws a fault for a run in which a leader stays. Half of these faults interrupt a snapshot,
/// after which the same leader has to send another one.
pub fn of_masters_in_calm(stream: &mut Stream) -> (Fault, Duration) {
    if stream.chance(500) {
        return of_masters(stream);
    }
    let point = *stream.pick(&[CrashPoint::BeforeInstall, CrashPoint::AfterInstall]);
    (
        Fault::CrashAt { who: Target::Follower(stream.below(2)), point, after: 0 },
        secs(stream, 8, 18),
    )
}

/// Draws a fault for a long run. In every third one the leader pauses for longer than the next
/// leader remembers its possible requests.
pub fn of_masters_at_length(stream: &mut Stream) -> (Fault, Duration) {
    match stream.below(6) {
        0 => (Fault::Pause { who: Target::Leader }, secs(stream, 125, 170)),
        1 => (Fault::AsleepAndCut { who: Target::Leader }, secs(stream, 170, 220)),
        _ => of_masters(stream),
    }
}

/// Draws a crash: most at syncs, where a missing one shows, and where a snapshot replaces log and
/// state.
fn crash(stream: &mut Stream, who: Target) -> (Fault, Duration) {
    let point = match stream.below(20) {
        0..=7 => *stream.pick(&[CrashPoint::BeforeLogSync, CrashPoint::AfterLogSync]),
        8..=11 => *stream.pick(&[
            CrashPoint::BeforeInstall,
            CrashPoint::AfterInstall,
            CrashPoint::BeforeSnapshot,
        ]),
        _ => *stream.pick(crash_point::ALL),
    };
    // A master needs a snapshot only after a long absence.
    let (after, lasts) = match point {
        _ if point.is_of_install() || point == CrashPoint::BeforeSnapshot => {
            (0, secs(stream, 8, 18))
        }
        _ if point.is_of_start() || point.is_of_snapshot() => {
            (stream.below(2), secs(stream, 4, 10))
        }
        _ => (stream.below(12), secs(stream, 1, 10)),
    };
    (Fault::CrashAt { who, point, after: after as u32 }, lasts)
}

fn of_disks(stream: &mut Stream, who: Target, power: bool) -> (Fault, Duration) {
    match stream.below(16) {
        14..=15 => {
            let (number, lost) = (stream.below(1_000), stream.chance(500));
            (Fault::LostRecord { who, number, lost, unsealed: false }, secs(stream, 2, 20))
        }
        12..=13 => (Fault::DiskHangs { who }, secs(stream, 3, 60)),
        0 => (Fault::DiskFails { who }, secs(stream, 1, 6)),
        1 => (Fault::DiskFull { who }, secs(stream, 1, 8)),
        2 => (
            Fault::DiskStalls {
                who,
                millis: stream.range(50, 4_000),
                times: stream.range(1, 20) as u32,
            },
            secs(stream, 2, 12),
        ),
        3..=4 => (Fault::BadValue { who, number: stream.below(1_000) }, secs(stream, 2, 8)),
        5..=7 => {
            let disk = match stream.below(4) {
                0..=1 => Disk::Empty,
                2 => Disk::Other(stream.below(2)),
                _ => Disk::Former,
            };
            (Fault::LostDisk { who, disk }, secs(stream, 2, 10))
        }
        8..=9 => {
            let who = Target::Follower(stream.below(2));
            (Fault::PowerAfterKill { who, millis: stream.range(100, 900) }, secs(stream, 4, 8))
        }
        _ => (Fault::KillAll { power }, secs(stream, 1, 5)),
    }
}

fn partition(stream: &mut Stream, who: Target) -> (Fault, Duration) {
    let (a, b) = two(stream);
    match stream.below(18) {
        0..=3 => (Fault::Isolate { who }, secs(stream, 2, 25)),
        4..=7 => (Fault::CutFromMasters { who }, secs(stream, 2, 25)),
        8..=9 => (Fault::CutFromOthers { who }, secs(stream, 2, 20)),
        10..=12 => (Fault::OneWay { who, deaf: stream.chance(500) }, secs(stream, 2, 20)),
        13 => (Fault::AsleepAndCut { who }, secs(stream, 5, 20)),
        // By then the next leader has finished a move and begun another one.
        14..=15 => (Fault::AsleepAndCut { who: Target::Leader }, secs(stream, 40, 60)),
        _ => (Fault::CutPair { a, b }, secs(stream, 2, 20)),
    }
}

fn delay(stream: &mut Stream) -> (Fault, Duration) {
    let (a, b) = two(stream);
    match stream.below(6) {
        0 => (Fault::Slow { millis: stream.range(50, 1_500) }, secs(stream, 2, 15)),
        1 => (Fault::SlowPair { a, b, millis: stream.range(100, 3_000) }, secs(stream, 2, 15)),
        2 => (
            Fault::TwoModes { millis: stream.range(100, 2_000), per_mille: stream.range(10, 300) },
            secs(stream, 2, 15),
        ),
        3..=4 => (Fault::Flap { a, b }, secs(stream, 3, 15)),
        _ => (Fault::Clog { order: stream.next_u64() >> 40 }, secs(stream, 4, 20)),
    }
}

fn of_streams(stream: &mut Stream) -> (Fault, Duration) {
    let (a, b) = two(stream);
    match stream.below(12) {
        0..=1 => {
            (Fault::Stall { reach: reach(stream), bytes: stream.below(400) }, secs(stream, 2, 12))
        }
        2..=3 => {
            (Fault::ResetAt { reach: reach(stream), bytes: stream.below(200) }, secs(stream, 2, 10))
        }
        4 => (Fault::Reset { a, b }, Duration::from_millis(1)),
        5..=6 => (
            Fault::Chop { reach: reach(stream), bytes: stream.range(1, 40) as usize },
            secs(stream, 2, 8),
        ),
        7..=8 => (Fault::Flip { one_in: stream.range(1, 50) }, secs(stream, 2, 10)),
        _ => (Fault::ReplayRaft { a, b }, secs(stream, 1, 10)),
    }
}

/// A fault of a storage node, and how long it lasts.
pub fn of_nodes(stream: &mut Stream) -> (Fault, Duration) {
    // Half of the faults hit the same two nodes, so that they overlap.
    let node = if stream.chance(500) { stream.below(2) } else { stream.below(1_000) };
    let power = stream.chance(500);
    match stream.below(22) {
        20..=21 => (Fault::Rot { node }, Duration::from_millis(1)),
        0..=1 => (Fault::KillNode { node, power }, secs(stream, 2, 40)),
        2 => (Fault::IsolateNode { node }, secs(stream, 2, 30)),
        3 => (Fault::FlapNode { node }, secs(stream, 5, 30)),
        4 => (Fault::PauseNode { node }, secs(stream, 2, 30)),
        5 => (Fault::KillZone { zone: stream.below(4), power }, secs(stream, 2, 20)),
        6..=8 => (Fault::WrongReport { node, what: wrong_report(stream) }, secs(stream, 5, 30)),
        // Long enough for a balance plan to relieve the node.
        9 => (Fault::WrongReport { node, what: WrongReport::NearlyFull }, secs(stream, 40, 70)),
        10..=11 => {
            (Fault::ReplayReports { node, master: stream.below(3) as usize }, secs(stream, 7, 25))
        }
        _ => {
            let near =
                around_a_timeout(stream, Duration::from_secs(45)).filter(|_| stream.chance(500));
            let late = near.unwrap_or_else(|| secs(stream, 1, 45));
            let mishap = match stream.below(11) {
                0 => Mishap::Refuse,
                1 => Mishap::AnswerLate(late),
                2 => Mishap::DoLate(late),
                3 => Mishap::LoseReply,
                4 => Mishap::LoseRequest,
                5 => Mishap::LoseReport,
                6 => Mishap::DoOnceBack(late),
                7 => Mishap::AnswerOfAnother,
                8 => Mishap::Twice,
                9 => Mishap::Restart,
                _ => Mishap::Crash,
            };
            let times = stream.range(1, if mishap == Mishap::LoseReport { 10 } else { 4 }) as u32;
            // Changes are rare: most mishaps wait for the next change on any node.
            let (node, opcode) = match stream.below(10) {
                0..=6 => (None, *stream.pick(&CHANGES)),
                7..=8 => (Some(node), *stream.pick(&CHANGES)),
                _ => (Some(node), *stream.pick(&HEARTBEATS)),
            };
            // Changes by moves are even rarer than those for new volumes.
            let of_moves = node.is_none() && stream.chance(500);
            (Fault::Mishap { node, opcode, of_moves, mishap, times }, Duration::from_millis(1))
        }
    }
}

/// A fault that makes the leader fall behind, and how long it lasts.
pub(crate) fn of_reports(stream: &mut Stream) -> (Fault, Duration) {
    let node = stream.chance(333).then(|| stream.below(1_000));
    let fault = match stream.chance(600) {
        true => Fault::DelayReports { node, millis: stream.range(1_000, 30_000) },
        false => Fault::Starve { millis: stream.range(300, 4_000) },
    };
    (fault, secs(stream, 5, 45))
}

pub fn wrong_report(stream: &mut Stream) -> WrongReport {
    let odd = WrongReport::Odd((stream.next_u64() & stream.next_u64()) as u32);
    *stream.pick(&[
        odd,
        odd,
        odd,
        WrongReport::NoSpace,
        WrongReport::HugeSpace,
        WrongReport::NoPartitions,
        WrongReport::StrangePartition,
        WrongReport::LostDisk,
        WrongReport::BadDisk,
    ])
}

/// A hostile client, and how long it stays.
pub fn of_clients(stream: &mut Stream) -> (Fault, Duration) {
    let what = *stream.pick(&[
        Hostile::Garbage,
        Hostile::RaftGarbage,
        Hostile::HalfHead,
        Hostile::HugeHead,
        Hostile::HugeBody,
        Hostile::HalfBodies,
        Hostile::NeverReads,
        Hostile::Abandons,
        Hostile::OddParameters,
        Hostile::Crowd,
        Hostile::Impatient,
        Hostile::Throng,
    ]);
    let lasts = if what == Hostile::Crowd { secs(stream, 10, 60) } else { secs(stream, 1, 15) };
    (Fault::Hostile { master: stream.below(3) as usize, what }, lasts)
}

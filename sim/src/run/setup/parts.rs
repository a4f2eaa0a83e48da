//! The options of runs that simulate one part of a master: its moves, or its consensus.

use super::options::{BUFFER_BYTES, Options, Profile, small_limits};
use crate::nodes::{Kind, Mishap};
use crate::run::clients::history::{Op, Way};
use crate::run::faults::draw::{self, CHANGES};
use crate::run::faults::fault::{Fault, Loss, Planned, Reach, Target};
use crate::run::setup::swarm;
use crate::run::setup::workload::Step;
use crate::world::entropy::Stream;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// The volumes of a run of moves. By their names they have 1, 2, 3 and 3 data replicas.
pub const VOLUMES: [&str; 4] = ["kept-7", "kept-0", "kept-1", "kept-2"];

/// The planner's promises hold for requests that are executed at most this late.
pub const LATE_MAX: Duration = Duration::from_secs(85);

/// Many moves for some minutes, with faults in the second and the last quarter.
pub fn of_moves(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "moves"]);
    let length = SEC * stream.range(400, 1_200) as u32;
    let (zones, is_scarce) = (*stream.pick(&[1, 1, 2, 3]), stream.chance(500));
    // In a scarce world a zone has one spare node, or none.
    let (data, meta) = if is_scarce {
        (stream.range(3, 5), stream.range(3, 4))
    } else {
        (stream.range(5, 8), stream.range(4, 6))
    };
    let hdd_nodes = if stream.chance(200) { 4 } else { 0 };
    let (data_nodes, meta_nodes) = (data as usize * zones + hdd_nodes, meta as usize * zones);
    let mut faults = Vec::new();
    // A swarm: each run has some of the kinds.
    for kind in (0..7).filter(|_| stream.chance(650)).collect::<Vec<_>>() {
        let pause_max = SEC * *stream.pick(&[5, 20, 60]);
        for burst in [length / 4..length / 2, length * 3 / 4..length] {
            let mut at = burst.start;
            loop {
                let pause = stream.millis(SEC, pause_max);
                at += pause;
                let left = burst.end.saturating_sub(at);
                let (fault, lasts) = fault_of_moves(&mut stream, kind, left);
                if lasts >= left {
                    break;
                }
                faults.push(draw::aim(&mut stream, Planned { at, lasts, fault, aim: None }, pause));
                at += lasts;
            }
        }
    }
    faults.sort_by_key(|planned| planned.at);
    let (mut steps, mut at) = (Vec::new(), SEC * 10);
    while at < length {
        steps.push(Step { at, client: 0, master: 0, op: move_of(&mut stream) });
        at += stream.millis(SEC / 1_000, SEC);
    }
    let node = stream.below((data_nodes + meta_nodes) as u64) as usize;
    Options {
        seed,
        profile: Profile::Moves,
        masters: 1,
        data_nodes,
        hdd_nodes,
        meta_nodes,
        zones,
        length,
        large: stream.range(30, 90) as usize,
        loss: stream.chance(200).then_some(Loss::Node { node }),
        writes_min: 10,
        faults,
        steps,
        ..Options::empty()
    }
}

fn fault_of_moves(stream: &mut Stream, kind: u8, left: Duration) -> (Fault, Duration) {
    let near = draw::around_a_timeout(stream, left).filter(|_| stream.chance(400));
    let lasts = near.unwrap_or_else(|| stream.millis(SEC / 10, SEC * 10));
    let (node, who, at_once) = (stream.below(1_000), Target::Leader, SEC / 1_000);
    match kind {
        0 => (Fault::KillNode { node, power: false }, lasts),
        1 => (Fault::IsolateNode { node }, lasts),
        2 => (Fault::Kill { who, power: true }, stream.millis(SEC / 10, SEC * 5)),
        4 => (Fault::WrongReport { node, what: draw::wrong_report(stream) }, lasts),
        3 if stream.chance(200) => {
            (Fault::Jump { who, seconds: stream.range(0, 7_200) as i64 - 3_600 }, lasts)
        }
        3 => (Fault::DiskStalls { who, millis: 0, times: stream.range(1, 3) as u32 }, at_once),
        _ => {
            let late = lasts.min(LATE_MAX);
            let mishap = *stream.pick(&[
                Mishap::Refuse,
                Mishap::AnswerLate(late),
                Mishap::DoLate(late),
                Mishap::DoLate(late),
                Mishap::LoseReply,
                Mishap::LoseRequest,
                Mishap::Twice,
                Mishap::Crash,
            ]);
            let (opcode, times) = (*stream.pick(&CHANGES), stream.range(1, 3) as u32);
            (Fault::Mishap { node: None, opcode, of_moves: false, mishap, times }, at_once)
        }
    }
}

fn move_of(stream: &mut Stream) -> Op {
    let (number, volume) = (stream.below(1 << 16), (*stream.pick(&VOLUMES)).to_owned());
    let kind = if stream.chance(300) { Kind::Meta } else { Kind::Data };
    let way = match stream.below(105) {
        0..=49 => Way::Off,
        50..=61 => Way::Add,
        62..=84 => Way::Drop,
        85..=89 => Way::Force,
        90..=94 => return Op::MoveBack { number },
        95 => return Op::EmptyDisk { node: number },
        100..=103 => return Op::Alter { number },
        104 => return Op::Grow { volume },
        _ => return Op::EndMove { number },
    };
    Op::Move { volume, kind, number, way }
}

/// Concurrent transactions and reads, under a swarm of faults of the masters.
pub fn of_raft(seed: u64) -> Options {
    let mut stream = Stream::new(seed, &["options", "raft"]);
    let (bursts, length) = swarm::bursts(&mut stream, SEC * 3, 10..25);
    let any = |stream: &mut Stream| {
        let (fault, lasts) = draw::of_masters(stream);
        let is_of_others = match fault {
            Fault::CrashInMove { .. } | Fault::CutFromOthers { .. } => true,
            Fault::Stall { reach, .. }
            | Fault::Handover { held: reach, .. }
            | Fault::ResetAt { reach, .. }
            | Fault::Chop { reach, .. } => reach != Reach::Masters,
            _ => false,
        };
        (!is_of_others).then_some((fault, lasts))
    };
    let odd = *stream.pick(&[3, 3, 3, 5]);
    let masters = if Stream::new(seed, &["options", "even"]).chance(150) { 4 } else { odd };
    let (mut steps, mut at) = (Vec::new(), SEC);
    while at < length {
        // Those of one moment are prepared on each other.
        for _ in 0..*stream.pick(&[1, 1, 2, 6]) {
            let op = match stream.chance(700) {
                true => Op::Transact { number: stream.below(u32::MAX.into()) },
                false => Op::ReadRecords,
            };
            steps.push(Step { at, client: 0, master: stream.below(masters) as usize, op });
        }
        let is_calm = (bursts[0].end..bursts[1].start).contains(&at);
        at += stream.millis(SEC / 1_000, if is_calm { SEC * 3 } else { SEC / 2 });
    }
    Options {
        seed,
        profile: Profile::Raft,
        masters: masters as usize,
        length,
        retain_logs: *stream.pick(&[1, 1, 5, 20_000]),
        buffer: if stream.chance(200) { stream.range(200, 4_000) as usize } else { BUFFER_BYTES },
        limits: small_limits(seed),
        writes_min: 5,
        faults: swarm::faults(&mut stream, &any, &bursts),
        steps,
        ..Options::empty()
    }
}

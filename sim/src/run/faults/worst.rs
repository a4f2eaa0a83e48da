//! Moves at the worst moments: while a storage node has been down for long, and just before one is
//! lost permanently. By chance they hardly ever meet.

use crate::nodes::{Kind, Mishap};
use crate::run::clients::history::{Op, Way};
use crate::run::clients::routes::named;
use crate::run::faults::fault::{Fault, Loss, Planned};
use crate::run::setup::options::{Options, QUIET_START};
use crate::run::setup::workload::Step;
use crate::world::entropy::Stream;
use cfs_master::wire::opcode::Opcode;
use std::time::Duration;

/// The masters know by then that a node is down.
const KNOWN_DOWN_AFTER: Duration = Duration::from_secs(31);
/// Of so many such nodes in a thousand an operator takes a replica by force, after this time.
const FORCED_PER_MILLE: u64 = 400;
const FORCED_AFTER: Duration = Duration::from_secs(25);
/// A volume is created so long before the fault that is to meet its move.
const CREATED_BEFORE: Duration = Duration::from_secs(20);
/// A move is asked for at most so long before a node is lost.
const ASKED_BEFORE: Duration = Duration::from_secs(6);
/// The steps at which it may be held up.
const STEPS: [Opcode; 4] = [
    Opcode::CREATE_DATA_PARTITION,
    Opcode::CREATE_DATA_PARTITION,
    Opcode::ADD_DATA_PARTITION_RAFT_MEMBER,
    Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER,
];

/// Gives a run a client who asks for such moves.
pub fn add(options: &mut Options) {
    let mut stream = Stream::new(options.seed, &["options", "worst"]);
    let is_long_down = |planned: &&Planned| {
        matches!(planned.fault, Fault::KillNode { .. }) && planned.lasts > KNOWN_DOWN_AFTER
    };
    let downs: Vec<Planned> = options.faults.iter().filter(is_long_down).cloned().collect();
    let mut moves: Vec<_> =
        downs.iter().map(|down| (down.at, down.at + KNOWN_DOWN_AFTER)).collect();
    if let Some(Loss::InMove { .. }) = options.loss {
        let from = options.length - ASKED_BEFORE;
        moves.push((from, from + stream.millis(Duration::ZERO, ASKED_BEFORE)));
        let mishap = match stream.below(6) {
            0..=1 => Some(Mishap::Refuse),
            2 => Some(Mishap::LoseReply),
            3 => Some(Mishap::DoLate(ASKED_BEFORE * 2)),
            _ => None,
        };
        options.faults.extend(mishap.map(|mishap| {
            let opcode = stream.pick(&STEPS).0;
            let fault = Fault::Mishap { node: None, opcode, of_moves: true, mishap, times: 100 };
            Planned { at: from, lasts: Duration::from_millis(1), fault, aim: None }
        }));
    }
    let client = options.clients;
    options.clients += usize::from(!moves.is_empty());
    for (fault_at, move_at) in moves {
        let volume = format!("worst-{}", stream.below(100));
        let of = |way, number| Op::Move { volume: volume.clone(), kind: Kind::Data, number, way };
        let ops = [
            (created_before(fault_at), Op::Create { volume: volume.clone() }),
            (move_at, of(Way::Off, stream.below(1 << 16))),
            (move_at, of(Way::Add, stream.below(1 << 16))),
        ];
        for (at, op) in ops {
            let master = stream.below(options.masters as u64) as usize;
            options.steps.push(Step { at, client, master, op });
        }
    }
    for down in downs {
        if stream.chance(FORCED_PER_MILLE) {
            force_out(options, &mut stream, &down, client);
        }
    }
    options.faults.sort_by_key(|planned| planned.at);
    options.steps.sort_by_key(|step| (step.at, step.client));
}

/// An operator takes a replica off a data node that is down, by force. Each other host has to forget
/// the member alone, and one of them refuses to.
fn force_out(options: &mut Options, stream: &mut Stream, down: &Planned, client: usize) {
    let Fault::KillNode { node, .. } = down.fault else { return };
    let node = node as usize % (options.data_nodes + options.meta_nodes);
    if node >= options.data_nodes {
        return;
    }
    let volume = format!("open-{}", stream.range(1, 4));
    let (id, addr) = (format!("dp:{volume}:{}", stream.below(1_000)), format!("data:{node}"));
    let by_force = [("id", &*id), ("addr", &addr), ("raftForceDel", "true")];
    let at = down.at + FORCED_AFTER;
    // The first request about the volume creates it.
    for (at, request) in [
        (created_before(down.at), named("/admin/getVol", &[("name", &volume)])),
        (at, named("/dataPartition/decommission", &by_force)),
    ] {
        let master = stream.below(options.masters as u64) as usize;
        options.steps.push(Step { at, client, master, op: Op::Any(request) });
    }
    let opcode = Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER.0;
    let fault =
        Fault::Mishap { node: None, opcode, of_moves: false, mishap: Mishap::Refuse, times: 1 };
    options.faults.push(Planned { at, lasts: Duration::from_millis(1), fault, aim: None });
}

fn created_before(fault_at: Duration) -> Duration {
    fault_at.saturating_sub(CREATED_BEFORE).max(QUIET_START / 2)
}

/// An operator scrubs soon after a replica has rotted, and mostly has it repaired.
pub fn scrub_after_rot(options: &mut Options) {
    let mut stream = Stream::new(options.seed, &["options", "scrubs"]);
    let is_rot = |it: &Planned| matches!(it.fault, Fault::Rot { .. });
    options.faults.retain(|it| !is_rot(it) || options.large == 0);
    let mut times: Vec<Duration> =
        options.faults.iter().filter(|it| is_rot(it)).map(|it| it.at + it.lasts).collect();
    times.dedup_by(|next, last| *next < *last + CREATED_BEFORE);
    let client = options.clients;
    options.clients += usize::from(!times.is_empty());
    for at in times {
        let request = named(
            "/scrub/start",
            &[("deep", "true"), ("repair", &stream.chance(700).to_string()), ("format", "json")],
        );
        let master = stream.below(options.masters as u64) as usize;
        options.steps.push(Step { at, client, master, op: Op::Any(request) });
    }
    options.steps.sort_by_key(|step| (step.at, step.client));
}

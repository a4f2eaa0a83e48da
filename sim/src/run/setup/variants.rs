//! What some runs have on top of their faults and operations, and the directions in which a run is
//! unkind.

use crate::nodes::Mishap;
use crate::run::clients::history::Op;
use crate::run::clients::routes;
use crate::run::faults::draw::{self, CHANGES};
use crate::run::faults::fault::{Fault, Planned, Target};
use crate::run::setup::conditions::Condition;
use crate::run::setup::options::{
    BUFFER_BYTES, Disaster, Options, Profile, QUIET_START, WRITES_AT_WORST,
};
use crate::run::setup::workload::{self, Step};
use crate::world::entropy::Stream;
use serde_json::json;
use std::time::Duration;

/// The data partitions of a large run. At its price of work they weigh as much as 100,000.
const LARGE: usize = 3_000;
const WORK_WHEN_LARGE: Duration = Duration::from_micros(50);

/// Nodes are slow for the last part of a run. Further clients ask for changes in its first half.
const SLOW_FOR: Duration = Duration::from_secs(50);
const CLIENTS_WHEN_SLOW: usize = 6;
const ASKS_EVERY: Duration = Duration::from_secs(1);
/// Besides changes: loading a meta partition, and taking the lead of either kind.
const SLOW_TOO: [u8; 3] = [0x44, 0x48, 0x69];

/// Masters find out within this that one of them has another state, and replace it.
const NOTICED_WITHIN: Duration = Duration::from_secs(15);

/// Draws them.
pub fn add(options: &mut Options) {
    let mut stream = Stream::new(options.seed, &["options", "variants"]);
    let has_quotas = options.config.get("maxQuotaNumPerVol").is_none_or(|most| most != 0);
    options.files = stream.chance(333) && has_quotas;
    match stream.below(100) {
        0..=9 => restart_in_turn(options, &mut stream),
        10..=17 => slow_down(options, &mut stream),
        18..=19 => enlarge(options),
        20..=39 => unseal(options, &mut stream),
        40..=46 => strike(options, Disaster::Restore, &mut stream),
        47..=48 => strike(options, Disaster::Rebuild, &mut stream),
        49..=51 => strike(options, Disaster::Recover, &mut stream),
        52..=66 => overload(options, &mut stream),
        _ => {}
    }
}

/// Two runs of three begin with all duties on, and give an unreachable node only a minute.
pub(super) fn with_autopilot(mut options: Options) -> Options {
    if options.disaster.is_none()
        && Stream::new(options.seed, &["options", "autopilot"]).chance(667)
    {
        options.config.insert("autopilot".into(), "all".into());
        options.limits.push("autopilot_wait_secs".into());
    }
    options
}

/// The run becomes a disaster. In small node sets, nodes that join later share nothing with the others.
pub(super) fn strike(options: &mut Options, disaster: Disaster, stream: &mut Stream) {
    let config = json!({
        "nodeSetCap": if matches!(disaster, Disaster::Recover | Disaster::Rebuild) { 18 } else { *stream.pick(&[3, 3, 18]) },
        "enableDirectDeleteVol": stream.chance(500),
        "disableAutoCreate": true,
    });
    *options = Options {
        seed: options.seed,
        profile: options.profile,
        masters: *stream.pick(&[1, 1, 1, 3]),
        data_nodes: stream.range(6, 9) as usize,
        meta_nodes: stream.range(4, 6) as usize,
        length: options.length,
        retain_logs: 20_000,
        config: config.as_object().cloned().unwrap_or_default(),
        limits: vec!["ids_since_backup_max".to_owned()],
        disaster: Some(disaster),
        ..Options::empty()
    };
    options.faults = (0..*stream.pick(&[0, 1, 2, 6]))
        .filter_map(|_| in_a_disaster(stream, options.masters))
        .collect();
    options.faults.sort_by_key(|planned| planned.at);
}

/// Its time counts from the start of the recovery. The disaster alone decides which disks and nodes are lost.
fn in_a_disaster(stream: &mut Stream, masters: usize) -> Option<Planned> {
    let fits = |fault: &Fault| {
        use Fault::{IsolateNode, Kill, Mishap, Pause, PauseNode};
        fault.class().0.starts_with("FN")
            || matches!(
                fault,
                Kill { .. } | Pause { .. } | IsolateNode { .. } | PauseNode { .. } | Mishap { .. }
            )
    };
    let draw = [draw::of_masters, draw::of_nodes][stream.below(2) as usize];
    let (fault, lasts) = std::iter::repeat_with(|| draw(stream)).find(|it| fits(&it.0))?;
    let fault = if masters == 1 { fault.of_one()? } else { fault };
    let at = stream.millis(Duration::from_secs(1), Duration::from_secs(30));
    Some(draw::aim(stream, Planned { at, lasts, fault, aim: None }, at))
}

/// A long fault of the masters becomes damage that a follower cannot notice by itself. Until the others
/// have, nothing keeps it from leading: so no other fault and no client asks for another leader.
fn unseal(options: &mut Options, stream: &mut Stream) {
    let is_long =
        |planned: &&mut Planned| planned.fault.is_of_masters() && planned.lasts >= NOTICED_WITHIN;
    let is_safe = options.profile == Profile::Survivable && options.masters > 1;
    let Some(planned) = options.faults.iter_mut().find(is_long).filter(|_| is_safe) else { return };
    let (who, number) = (Target::Follower(stream.below(2)), stream.below(1_000));
    planned.aim = None;
    planned.fault = Fault::LostRecord { who, number, lost: stream.chance(500), unsealed: true };
    options.steps.retain(|step| !step.op.asks_for_a_leader());
}

/// Every third fault of the masters becomes a rolling restart.
fn restart_in_turn(options: &mut Options, stream: &mut Stream) {
    let of_masters = options.faults.iter_mut().filter(|planned| planned.fault.is_of_masters());
    for (n, planned) in of_masters.enumerate() {
        if n % 3 == 0 {
            let (millis, asked) = (stream.range(500, 8_000), stream.chance(500));
            planned.fault = Fault::RollingRestart { millis, asked };
        }
    }
}

/// Storage nodes take long over everything but heartbeats, while the masters have no fault.
fn slow_down(options: &mut Options, stream: &mut Stream) {
    let from = options.length - SLOW_FOR;
    options.faults.retain(|planned| planned.at + planned.lasts + QUIET_START < from);
    let mishap = Mishap::AnswerLate(Duration::from_secs(stream.range(8, 35)));
    options.faults.extend(CHANGES.into_iter().chain(SLOW_TOO).map(|opcode| Planned {
        at: from,
        lasts: Duration::from_millis(1),
        fault: Fault::Mishap { node: None, opcode, of_moves: false, mishap, times: u32::MAX },
        aim: None,
    }));
    for (n, client) in (options.clients..).take(CLIENTS_WHEN_SLOW).enumerate() {
        let master = n % options.masters;
        let op =
            Op::Any(routes::named("/admin/getVol", &[("name", &format!("open-{}", n % 4 + 1))]));
        options.steps.push(Step { at: from - QUIET_START / 2, client, master, op });
        for at in (1..20).map(|k| from + ASKS_EVERY * k) {
            options.steps.push(Step {
                at,
                client,
                master,
                op: Op::Any(routes::draw_change(stream)),
            });
        }
    }
    options.steps.sort_by_key(|step| (step.at, step.client));
    options.clients += CLIENTS_WHEN_SLOW;
    options.writes_min = WRITES_AT_WORST;
}

/// Reports are delayed or expensive again and again, beside the other faults. All of them count as large.
fn overload(options: &mut Options, stream: &mut Stream) {
    let mut at = QUIET_START;
    loop {
        let (fault, lasts) = draw::of_reports(stream);
        at += stream.millis(Duration::from_secs(1), Duration::from_secs(20));
        if at + lasts >= options.length {
            break;
        }
        options.faults.push(Planned { at, lasts, fault, aim: None });
        at += lasts;
    }
    options.faults.sort_by_key(|planned| planned.at);
    options.limits.push("http_body_bytes_free".into());
    options.writes_min = WRITES_AT_WORST;
}

/// Megabytes of reports and snapshots get a network that carries them.
fn enlarge(options: &mut Options) {
    (options.large, options.work) = (LARGE, WORK_WHEN_LARGE);
    (options.inherits, options.joins) = (true, Duration::ZERO);
    options.buffer = BUFFER_BYTES;
    options.faults.retain(|planned| !matches!(planned.fault, Fault::Chop { .. }));
}

/// Each direction of the planted bugs, and whether it is open in this run.
pub fn directions(options: &Options) -> [(&'static str, bool); 10] {
    let has = |names: &[&str]| options.faults.iter().any(|it| names.contains(&it.fault.class().1));
    [
        ("nodes", options.files || has(&["kill node", "kill zone"])),
        ("clients", options.insist || workload::names_are_shared(options.seed)),
        ("losses", options.loss.is_some()),
        ("machines", options.connections > 0 || has(&["full disk", "hanging disk", "panic"])),
        ("clocks", has(&["drift", "jump"])),
        ("damage", has(&["bad value", "lost record"])),
        ("work", !options.work.is_zero()),
        ("upgrades", options.has(Condition::Upgrade) || options.inherits),
        (
            "autopilot",
            options.config.contains_key("autopilot") || options.profile == Profile::Operations,
        ),
        ("disasters", options.disaster.is_some()),
    ]
}

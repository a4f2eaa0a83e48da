//! Swarms: a few kinds of faults in dense bursts, and a few routes at a high rate. What is rare among all
//! kinds happens again and again here. Between two bursts the masters must recover.

use crate::run::clients::history::Op;
use crate::run::clients::routes;
use crate::run::faults::draw;
use crate::run::faults::fault::{Fault, Planned};
use crate::run::setup::options::{Options, QUIET_START};
use crate::run::setup::workload::Step;
use crate::world::entropy::Stream;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// The pause between two bursts: the masters settle, and are judged for the rest of it.
const CALM_FOR: Duration = Duration::from_secs(25);
const KINDS_SAMPLED: usize = 200;
const ASKS_EVERY: Duration = Duration::from_millis(600);

/// Draws a fault, or nothing where the run cannot have it.
pub type Draw<'a> = &'a dyn Fn(&mut Stream) -> Option<(Fault, Duration)>;

/// Replaces the faults of a run by a swarm, and adds its client.
pub fn add(options: &mut Options) {
    let mut stream = Stream::new(options.seed, &["options", "swarm"]);
    let (bursts, length) = bursts(&mut stream, QUIET_START, 20..40);
    let is_one = options.masters == 1;
    let any = |stream: &mut Stream| {
        let (fault, lasts) =
            if stream.chance(600) { draw::of_masters(stream) } else { draw::of_nodes(stream) };
        // Marks do its work here.
        let fault = Some(fault).filter(|it| !matches!(it, Fault::CrashInMove { .. }))?;
        Some((if is_one { fault.of_one()? } else { fault }, lasts))
    };
    options.faults = faults(&mut stream, &any, &bursts);
    options.length = length;
    options.joins = options.joins.min(bursts[0].end);
    options.steps.retain(|step| step.at < length);
    options.files =
        stream.chance(333) && options.config.get("maxQuotaNumPerVol").is_none_or(|most| most != 0);

    let paths: Vec<&str> =
        (0..stream.range(4, 8)).map(|_| routes::draw_path(&mut stream)).collect();
    let (client, mut at) = (options.clients, QUIET_START / 2);
    options.clients += 1;
    while at < length {
        let path = *stream.pick(&paths);
        let (op, master) =
            (Op::Any(routes::draw_for(&mut stream, path)), stream.below(options.masters as u64));
        options.steps.push(Step { at, client, master: master as usize, op });
        at += stream.millis(Duration::ZERO, 2 * ASKS_EVERY);
    }
    options.steps.sort_by_key(|step| (step.at, step.client));
}

/// Two bursts of so many seconds each, and the length of their run.
pub fn bursts(
    stream: &mut Stream,
    from: Duration,
    secs: Range<u32>,
) -> ([Range<Duration>; 2], Duration) {
    let mut lasts = || stream.millis(SEC * secs.start, SEC * secs.end);
    let first = from..from + lasts();
    let second = first.end + CALM_FOR..first.end + CALM_FOR + lasts();
    let length = second.end + SEC;
    ([first, second], length)
}

/// Three to five kinds of faults. Those of a kind follow each other; the kinds overlap.
pub fn faults(stream: &mut Stream, any: Draw<'_>, bursts: &[Range<Duration>]) -> Vec<Planned> {
    let next = |stream: &mut Stream, kind: Option<&str>| loop {
        match any(stream) {
            Some((fault, lasts)) if kind.is_none_or(|kind| fault.class().1 == kind) => {
                break (fault, lasts);
            }
            _ => {}
        }
    };
    let mut planned = Vec::new();
    // Rare kinds are chosen about as often as common ones.
    let kinds: BTreeSet<_> = (0..KINDS_SAMPLED).map(|_| next(stream, None).0.class().1).collect();
    let kinds = Vec::from_iter(kinds);
    for _ in 0..stream.range(3, 5) {
        let kind = *stream.pick(&kinds);
        for burst in bursts {
            let mut at = burst.start;
            loop {
                let (fault, usual) = next(stream, Some(kind));
                let pause = stream.millis(SEC / 20, SEC);
                at += pause;
                let left = burst.end.saturating_sub(at);
                let near =
                    stream.chance(60).then(|| draw::around_a_timeout(stream, left)).flatten();
                let lasts = near.unwrap_or_else(|| stream.millis(SEC / 50, SEC)).min(usual);
                if lasts >= left {
                    break;
                }
                planned.push(draw::aim(stream, Planned { at, lasts, fault, aim: None }, pause));
                at += lasts;
            }
        }
    }
    planned.sort_by_key(|planned| planned.at);
    planned
}

#[cfg(test)]
mod tests {
    use crate::run::setup::options::{Options, Profile};
    use std::collections::BTreeSet;

    #[test]
    fn a_swarm_has_many_faults_of_few_kinds() {
        for seed in 0..50 {
            let faults = Options::draw(seed, Profile::Swarm).faults;
            let kinds: BTreeSet<_> = faults.iter().map(|it| it.fault.class()).collect();
            assert!(kinds.len() <= 5 && faults.len() > 50, "seed {seed}: {kinds:?}");
        }
    }
}

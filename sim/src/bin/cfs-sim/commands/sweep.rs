//! Runs many seeds on all cores, and prints their results.

use super::worker::{self, Line};
use super::{again, coverage};
use cfs_sim::run::report::NOT_DETERMINISTIC;
use cfs_sim::run::setup::options::Profile;
use cfs_sim::run::setup::seed;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// One passing seed in so many is replayed in a fresh process.
const REPLAY_ONE_IN: usize = 20;
/// As many are replayed with wall clocks that are so many seconds ahead.
const AHEAD: (&str, &str) = ("SIM_AHEAD", "3600");

pub fn fresh_seeds(count: u64) -> Vec<u64> {
    let now =
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64);
    seed::draw(now, count)
}

/// Runs seeds on all cores, each in a process of its own, and hands over each line as it comes.
/// `false` from `each` ends it.
pub fn spread(
    seeds: &[u64],
    profile: &str,
    environment: &[(&str, &str)],
    each: impl FnMut(Line) -> bool,
) {
    let run = |seed: &u64| {
        let profile = Profile::of_word(profile).unwrap_or_else(|| seed::profile(*seed));
        worker::apart(&["one", profile.word(), &seed.to_string()], *seed, profile, environment)
    };
    on_all_cores(seeds, run, each);
}

/// Hands over the result of each job as it comes. `false` from `each` ends it.
pub fn on_all_cores<J: Sync, R: Send>(
    jobs: &[J],
    run: impl Fn(&J) -> R + Sync,
    mut each: impl FnMut(R) -> bool,
) {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let next = AtomicUsize::new(0);
    let (send, results) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..cores {
            let (send, next, run) = (send.clone(), &next, &run);
            scope.spawn(move || {
                while let Some(job) = jobs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if send.send(run(job)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(send);
        for result in results {
            if !each(result) {
                break;
            }
        }
    });
}

pub struct Swept {
    pub code: u8,
    pub lines: Vec<Line>,
}

/// Runs seeds and prints their results. After SIM_MINUTES, if that is set, it begins no further
/// seed.
pub fn run(seeds: &[u64], profile: &str) -> Swept {
    let start = Instant::now();
    let minutes: Option<u64> = std::env::var("SIM_MINUTES").ok().and_then(|text| text.parse().ok());
    let is_over = || minutes.is_some_and(|minutes| start.elapsed().as_secs() >= 60 * minutes);
    let (mut lines, mut worst) = (Vec::new(), 0);
    spread(seeds, profile, &[], |line| {
        if line.code != 0 {
            println!("{}\n  rerun: {}", line.text, again(line.seed, line.profile));
            worst = worst.max(line.code);
        }
        lines.push(line);
        !is_over()
    });
    let left_out = if is_over() { seeds.len() - lines.len() } else { 0 };
    let (replayed, different) = replay_some(&lines);
    coverage::print(&lines);
    let missing = seeds.len() - lines.len() - left_out;
    let failed = lines.iter().filter(|line| line.code != 0).count();
    let secs: u64 = lines.iter().map(|line| line.secs).sum();
    println!(
        "{} seeds, {secs} virtual seconds in {:.0} s: {} passed, {failed} failed, {missing} without a result; {replayed} replayed, {different} differ",
        seeds.len(),
        start.elapsed().as_secs_f64(),
        lines.len() - failed,
    );
    if left_out > 0 {
        println!("{left_out} of these seeds were skipped: the time limit was reached");
    }
    let code = match (worst, different, missing) {
        (0, 0, 0) => 0,
        (0, 0, _) => 101,
        (0, _, _) => NOT_DETERMINISTIC,
        (worst, _, _) => worst,
    };
    Swept { code, lines }
}

/// Runs every failed seed and some of the others again, and further ones with wall clocks ahead.
/// Returns the number of the first, and how many ended otherwise.
fn replay_some(lines: &[Line]) -> (usize, usize) {
    let is_one_in = |n: usize| n.is_multiple_of(REPLAY_ONE_IN);
    let chosen = |wanted: &dyn Fn(usize, &Line) -> bool| -> Vec<&Line> {
        lines
            .iter()
            .enumerate()
            .filter(|(n, line)| wanted(*n, line))
            .map(|(_, line)| line)
            .collect()
    };
    let again = chosen(&|n, line| line.code != 0 || is_one_in(n));
    let by_the_clock = chosen(&|n, line| line.code == 0 && is_one_in(n + REPLAY_ONE_IN - 1));
    let traces = replay(&again, &[], |first, line| {
        let differs = first.hash != line.hash;
        differs.then(|| format!("different trace in a new process: {}", line.hash))
    });
    let records = replay(&by_the_clock, &[AHEAD], |first, line| {
        let (name, secs) = AHEAD;
        let differs = first.outcome != line.outcome;
        differs.then(|| format!("G8: the outcome depends on the wall clock: {name}={secs}"))
    });
    (again.len(), traces + records)
}

/// Runs these seeds again. Prints and counts those of which `differs` says something.
fn replay(
    lines: &[&Line],
    environment: &[(&str, &str)],
    differs: impl Fn(&Line, &Line) -> Option<String>,
) -> usize {
    let mut different = 0;
    for profile in Profile::ALL {
        let before: BTreeMap<u64, &Line> = lines
            .iter()
            .filter(|line| line.profile == profile)
            .map(|line| (line.seed, *line))
            .collect();
        let seeds: Vec<u64> = before.keys().copied().collect();
        spread(&seeds, profile.word(), environment, |line| {
            if let Some(what) = differs(before[&line.seed], &line) {
                println!("{}\n  {what} {}", line.text, again(line.seed, line.profile));
                different += 1;
            }
            true
        });
    }
    different
}

//! Planted bugs: how many seeds it takes to find each.

use super::again;
use super::sweep::spread;
use super::worker::{self, Line};
use cfs_master::mutants::{DIRECTIONS, Mutant, OF_TESTS};
use cfs_sim::run::setup::options::{Options, Profile};
use cfs_sim::run::setup::variants::directions;

/// Seeds that a planted bug may survive.
const SEEDS_MAX: u64 = 2_000;
/// Characters of a verdict that are printed.
const VERDICT_SHOWN: usize = 120;
/// Stands for all directions but the core.
const UNKIND: &str = "directions";
const SCENARIOS: &str = "sim/scenarios";

/// A seed, and which directions are open in its run.
type Seed = (u64, [(&'static str, bool); 10]);

/// Those that a seed or a scenario catches.
pub fn of_runs() -> impl Iterator<Item = &'static Mutant> {
    DIRECTIONS.iter().flat_map(|(_, mutants)| *mutants)
}

/// The value of `MUTANT`, if it would switch nothing on.
pub fn unknown_choice() -> Option<String> {
    let name = std::env::var("MUTANT").ok().filter(|it| !it.is_empty())?;
    let is_known = of_runs().chain(OF_TESTS).any(|it| it.name == name);
    (!is_known || !cfg!(feature = "mutants")).then_some(name)
}

/// What a failed run says after the hash of its trace; the rest of a long verdict is in the replay.
fn verdict(line: &Line) -> String {
    let verdict = line
        .text
        .split_once(", trace ")
        .and_then(|(_, rest)| rest.split_once(": "))
        .map_or(&*line.text, |(_, verdict)| verdict);
    verdict.chars().take(VERDICT_SHOWN).collect()
}

/// The run has failed with the bug, and passes without it.
fn is_kill(line: &Line, args: &[&str]) -> bool {
    line.code != 0 && {
        let without = worker::apart(args, line.seed, line.profile, &[]);
        if without.code != 0 {
            println!("not counted, since it fails without a planted bug too: {}", without.text);
        }
        without.code == 0
    }
}

/// A seed that finds the bug, and what it says. Those in which its direction is open are tried first:
/// a sweep from seed 1 finds the bug with that seed at the latest.
fn hunt(direction: &str, mutant: &Mutant, all: &[Seed]) -> Option<(u64, String)> {
    let mut seeds: Vec<_> = all.iter().collect();
    seeds.sort_by_key(|(_, open)| open.contains(&(direction, false)));
    let seeds: Vec<u64> = seeds.into_iter().map(|(seed, _)| *seed).collect();
    let mut found = None;
    spread(&seeds, "mixed", &[("MUTANT", mutant.name)], |line| {
        if is_kill(&line, &["one", line.profile.word(), &line.seed.to_string()]) {
            let again = again(line.seed, line.profile);
            let how = format!("{} (MUTANT={:?} {again})", verdict(&line), mutant.name);
            found = Some((line.seed, how));
        }
        found.is_none()
    });
    found
}

/// The first scenario that finds the bug, and what it says.
fn hunt_by_scenario(mutant: &Mutant) -> Option<String> {
    let entries = std::fs::read_dir(SCENARIOS).into_iter().flatten().flatten();
    let mut files: Vec<String> = entries
        .map(|entry| format!("{SCENARIOS}/{}", entry.file_name().to_string_lossy()))
        .collect();
    files.sort();
    files.into_iter().find_map(|file| {
        let line = worker::apart(
            &["one-scenario", &file],
            0,
            Profile::Survivable,
            &[("MUTANT", mutant.name)],
        );
        is_kill(&line, &["one-scenario", &file]).then(|| {
            format!("{} (MUTANT={:?} ci/sim scenario {file})", verdict(&line), mutant.name)
        })
    })
}

pub fn run(limit: Option<u64>, only: Option<&str>) -> u8 {
    if !cfg!(feature = "mutants") {
        eprintln!("built without the feature `mutants`: use ci/sim mutants");
        return 2;
    }
    let seeds_max = limit.unwrap_or(SEEDS_MAX);
    let all = DIRECTIONS.iter().flat_map(|(of, mutants)| mutants.iter().map(move |it| (*of, it)));
    let hunted: Vec<(&str, &Mutant)> = all
        .filter(|(of, mutant)| match only {
            Some(UNKIND) => *of != "core",
            only => only.is_none_or(|only| [*of, mutant.name].contains(&only)),
        })
        .collect();
    if hunted.is_empty() {
        eprintln!("no planted bug or direction has this name: src/mutants.rs lists them");
        return 2;
    }
    let seed =
        |seed| (seed, directions(&Options::draw(seed, cfs_sim::run::setup::seed::profile(seed))));
    let seeds: Vec<Seed> = (1..=seeds_max).map(seed).collect();
    let (mut places, mut by_scenario) = (Vec::new(), 0);
    for (direction, mutant) in &hunted {
        match hunt(direction, mutant, &seeds) {
            Some((place, how)) => {
                println!(
                    "{:<40} seed {place:>4}: {how}; expected {}",
                    mutant.name, mutant.caught_by
                );
                places.push(place);
            }
            None => match hunt_by_scenario(mutant) {
                Some(how) => {
                    println!("{:<40} scenario: {how}; expected {}", mutant.name, mutant.caught_by);
                    by_scenario += 1;
                }
                None => println!(
                    "{:<40} NOT FOUND in {seeds_max} seeds; expected {}",
                    mutant.name, mutant.caught_by
                ),
            },
        }
    }
    places.sort_unstable();
    let median = places.get(places.len() / 2).copied().unwrap_or_default();
    let found = places.len() + by_scenario;
    println!(
        "{found} of {} planted bugs found, {by_scenario} by a scenario only, median {median} seeds",
        hunted.len()
    );
    u8::from(found < hunted.len())
}

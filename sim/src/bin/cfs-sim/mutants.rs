//! Planted bugs: how many seeds it takes to find each.

use crate::again;
use crate::sweep::spread;
use crate::worker::{self, Line};
use cfs_master::mutants::{Mutant, DIRECTIONS};
use cfs_sim::run::options::Profile;

/// Seeds that a planted bug may survive.
const SEEDS_MAX: u64 = 2_000;
/// Characters of a verdict that are printed.
const VERDICT_SHOWN: usize = 120;
const SCENARIOS: &str = "sim/scenarios";

/// What a failed run says after the hash of its trace; the rest of a long verdict is in the replay.
fn verdict(line: &Line) -> String {
    let verdict = line
        .text
        .split_once(", trace ")
        .and_then(|(_, rest)| rest.split_once(": "))
        .map_or(&*line.text, |(_, verdict)| verdict);
    verdict.chars().take(VERDICT_SHOWN).collect()
}

/// The place of the first seed that finds the bug, and what it says.
fn hunt(mutant: &Mutant, seeds_max: u64) -> Option<(u64, String)> {
    let seeds: Vec<u64> = (1..=seeds_max).collect();
    let (mut tried, mut found) = (0, None);
    spread(&seeds, "mixed", &[("MUTANT", mutant.name)], |line| {
        tried += 1;
        if line.code == 0 {
            return true;
        }
        found = Some((
            tried,
            format!(
                "{} (MUTANT={:?} {})",
                verdict(&line),
                mutant.name,
                again(line.seed, line.profile)
            ),
        ));
        false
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
        (line.code != 0).then(|| {
            format!("{} (MUTANT={:?} ci/sim scenario {file})", verdict(&line), mutant.name)
        })
    })
}

pub fn run(limit: Option<&str>, only: Option<&str>) -> u8 {
    if !cfg!(feature = "mutants") {
        eprintln!("built without the feature `mutants`: use ci/sim mutants");
        return 2;
    }
    let seeds_max = limit.map_or(SEEDS_MAX, crate::number);
    let all = DIRECTIONS.iter().flat_map(|(of, mutants)| mutants.iter().map(move |it| (*of, it)));
    let hunted: Vec<&Mutant> = all
        .filter(|(of, mutant)| only.is_none_or(|only| [*of, mutant.name].contains(&only)))
        .map(|(_, mutant)| mutant)
        .collect();
    if hunted.is_empty() {
        eprintln!("no planted bug or direction has this name: src/mutants.rs lists them");
        return 2;
    }
    let (mut places, mut by_scenario) = (Vec::new(), 0);
    for mutant in &hunted {
        match hunt(mutant, seeds_max) {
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

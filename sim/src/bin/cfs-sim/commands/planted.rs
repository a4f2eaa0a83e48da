//! Proves that a planted bug is still caught: its stored run fails with an expected code, and
//! passes without the bug. A change of timing can blind a check, and nothing else would show that.

use super::sweep::on_all_cores;
use super::worker::{self, Line};
use super::{mutants, replay, stored};
use cfs_master::mutants::Mutant;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::setup::{scenario, seed};
use std::collections::BTreeMap;
use std::sync::Mutex;

const FILE: &str = "sim/planted.txt";
const HEADING: &str = "\
# Each planted bug, and the seed or scenario that catches it. src/mutants.rs has the expected codes.
# `ci/sim planted` runs this file, and with --store rewrites it.
";
/// Where a scenario that replaces a drifted run is written, and where `--store` keeps it.
const TRIED: &str = "target/planted";
const KEPT: &str = "sim/planted";
/// After a drift, so many runs with the same faults and operations but other timing are tried.
/// As many other seeds follow.
const SEARCHES_MAX: u64 = 30;

/// A seed, or the path of a scenario.
type Run = String;

pub fn run(only: Option<&str>, stores: bool) -> u8 {
    check_all(only, stores).unwrap_or_else(|why| {
        eprintln!("{why}");
        2
    })
}

fn check_all(only: Option<&str>, stores: bool) -> Result<u8, String> {
    let text = std::fs::read_to_string(FILE).map_err(|why| why.to_string());
    let before = text.and_then(|it| parse(&it)).map_err(|why| format!("{FILE}: {why}"))?;
    let bugs =
        Vec::from_iter(mutants::of_runs().filter(|it| only.is_none_or(|name| name == it.name)));
    if bugs.is_empty() {
        return Err("no planted bug has this name: src/mutants.rs lists them".into());
    }
    if let Some(bug) = bugs.iter().find(|it| !before.contains_key(it.name)) {
        return Err(format!("{FILE} has no run for {:?}: find one with ci/sim mutants", bug.name));
    }
    let prover = Prover::default();
    let mut drifted = Vec::new();
    let mut failed = 0;
    on_all_cores(
        &bugs,
        |bug| (bug.name, prover.find(bug, &before[bug.name])),
        |(name, found)| {
            match found {
                Ok(run) if run == before[name] => println!("caught   {name}"),
                Ok(run) => {
                    println!("drifted  {name}: now caught by {run}");
                    drifted.push((name, run));
                }
                Err(why) => {
                    println!("MISSED   {name}: {why}");
                    failed += 1;
                }
            }
            true
        },
    );
    if stores {
        store(before, drifted).map_err(|why| format!("cannot store the runs: {why}"))?;
    } else if !drifted.is_empty() {
        println!("to save these searches next time: ci/sim planted --store");
    }
    println!("planted: {} passed, {failed} failed", bugs.len() - failed);
    Ok(u8::from(failed > 0))
}

fn parse(text: &str) -> Result<BTreeMap<String, Run>, String> {
    let entry = |line: &str| {
        let known =
            line.split_once(':').filter(|(name, _)| mutants::of_runs().any(|it| it.name == *name));
        let (name, run) = known.ok_or_else(|| format!("{line:?} is not PLANTED BUG: RUN"))?;
        Ok((name.to_owned(), run.trim().to_owned()))
    };
    stored::entries(text).map(entry).collect()
}

fn store(mut runs: BTreeMap<String, Run>, drifted: Vec<(&str, Run)>) -> std::io::Result<()> {
    for (name, run) in drifted {
        let kept = run.replace(TRIED, KEPT);
        if kept != run {
            std::fs::copy(&run, &kept)?;
        }
        runs.insert(name.to_owned(), kept);
    }
    let lines: String = runs.iter().map(|(name, run)| format!("{name}: {run}\n")).collect();
    std::fs::write(FILE, HEADING.to_owned() + &lines)
}

#[derive(Default)]
struct Prover {
    /// Whether a run passes without a bug, by the text of its scenario. Many bugs share a run.
    passes: Mutex<BTreeMap<String, bool>>,
}

impl Prover {
    /// The stored run if it still catches the bug, or else another one.
    fn find(&self, bug: &Mutant, stored: &Run) -> Result<Run, String> {
        if self.catches(bug, stored)? {
            return Ok(stored.clone());
        }
        let options = options(stored)?;
        let file =
            format!("{TRIED}/{}.txt", bug.name.replace(|it: char| !it.is_alphanumeric(), "-"));
        for n in 1..=SEARCHES_MAX {
            let varied = Options { seed: options.seed.wrapping_add(n), ..options.clone() };
            std::fs::create_dir_all(TRIED)
                .and_then(|()| std::fs::write(&file, scenario::write(&varied)))
                .map_err(|why| format!("{file}: {why}"))?;
            if self.catches(bug, &file)? {
                return Ok(file);
            }
        }
        let seeds = (1..).filter(|it| seed::profile(*it) == options.profile);
        for seed in seeds.take(SEARCHES_MAX as usize).map(|it| it.to_string()) {
            if self.catches(bug, &seed)? {
                return Ok(seed);
            }
        }
        Err(format!(
            "neither {stored} nor {} other runs fail with {}",
            2 * SEARCHES_MAX,
            bug.caught_by
        ))
    }

    fn catches(&self, bug: &Mutant, run: &Run) -> Result<bool, String> {
        let options = options(run)?;
        if !is_expected(bug, &execute(run, &options, bug.name).word) {
            return Ok(false);
        }
        let key = scenario::write(&options);
        let known = self.passes.lock().expect("no panic").get(&key).copied();
        let passes = known.unwrap_or_else(|| execute(run, &options, "").code == 0);
        self.passes.lock().expect("no panic").insert(key, passes);
        // That is a real bug, which no search may hide.
        passes.then_some(true).ok_or_else(|| format!("{run} fails without a planted bug too"))
    }
}

fn options(run: &Run) -> Result<Options, String> {
    match run.parse() {
        Ok(seed) => Ok(Options::draw(seed, seed::profile(seed))),
        Err(_) => replay::read(run).map_err(|why| format!("{run}: {why}")),
    }
}

fn execute(run: &str, options: &Options, bug: &str) -> Line {
    let arguments: &[&str] = match run.parse::<u64>() {
        Ok(_) => &["one", "mixed", run],
        Err(_) => &["one-scenario", run],
    };
    worker::apart(arguments, options.seed, options.profile, &[("MUTANT", bug)])
}

/// `verdict` is a word such as `safety/T6`.
fn is_expected(bug: &Mutant, verdict: &str) -> bool {
    let code = match verdict.split_once('/') {
        Some((_, code)) => code,
        None if verdict == "panic" => "assertion",
        None => return false,
    };
    bug.caught_by.split([' ', ',']).any(|it| it == code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_code_catches_a_bug() {
        let bug = Mutant { name: "", caught_by: "R12, T1 or T6" };
        assert!(["safety/R12", "progress/T6"].iter().all(|it| is_expected(&bug, it)));
        for other in ["safety/R1", "passed", "panic", "crash", "quiet", "cpu-limit"] {
            assert!(!is_expected(&bug, other), "{other}");
        }
    }

    #[test]
    fn a_file_names_only_planted_bugs() {
        assert_eq!(
            parse("\u{feff}# Runs.\r\nvote not synced: 8\r\n").unwrap()["vote not synced"],
            "8"
        );
        assert!(parse("no such bug: 8").is_err() && parse("vote not synced").is_err());
    }
}

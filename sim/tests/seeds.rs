//! `cargo sim`: seeds 1 to SIM_SEEDS (20) keep every invariant, and a seed does the same in every
//! process.
//!
//! Each seed runs in a process of its own (see `sim/src/bin/cfs-sim/commands/worker.rs`).
#![cfg(madsim)]

use std::process::Command;

/// The line of a run: seed, profile, trace hash, exit code, virtual seconds, report.
fn run(seed: u64) -> String {
    let run = Command::new(env!("CARGO_BIN_EXE_cfs-sim"))
        .args(["one", "mixed", &seed.to_string()])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .output()
        .expect("the simulation starts");
    let line = String::from_utf8_lossy(&run.stdout).lines().last().map(str::to_owned);
    line.unwrap_or_else(|| panic!("seed {seed}: {}", String::from_utf8_lossy(&run.stderr)))
}

#[test]
fn seeds_keep_every_invariant() {
    let count: u64 = std::env::var("SIM_SEEDS")
        .ok()
        .map_or(20, |text| text.parse().expect("SIM_SEEDS is a number"));
    let lines: Vec<String> = (1..=count).map(run).collect();
    lines.iter().for_each(|line| println!("{line}"));
    let failed: Vec<&String> =
        lines.iter().filter(|line| line.split(' ').nth(3) != Some("0")).collect();
    assert!(
        failed.is_empty(),
        "{} of {count} seeds failed; again with ci/sim SEED [KIND]:\n{failed:#?}",
        failed.len()
    );
}

#[test]
fn a_run_that_exceeds_its_cpu_limit_has_a_verdict_of_its_own() {
    let large = "sim/scenarios/0014-a-volume-of-100000-partitions.txt";
    let run = |command| {
        Command::new(env!("CARGO_BIN_EXE_cfs-sim"))
            .args([command, large])
            .env("SIM_CPU_SECS", "0")
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
            .output()
            .expect("the simulation starts")
    };
    assert_eq!(run("scenario").status.code(), Some(114));
    let line = String::from_utf8(run("one-scenario").stdout).expect("text");
    assert!(line.contains(" 114 cpu-limit ") && line.contains("CPU LIMIT"), "{line}");
}

#[test]
fn a_seed_has_the_same_trace_in_every_process() {
    let hashes = || [1, 2, 3].map(|seed| run(seed).split(' ').nth(2).map(str::to_owned));
    assert_eq!(hashes(), hashes());
}

//! Every scenario of `sim/scenarios` passes. Each one once failed, or shows something that must
//! keep working.
#![cfg(madsim)]

use std::path::Path;
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The line of a run: seed, profile, trace hash, exit code, verdict, virtual seconds, and so on.
fn run(file: &str, bug: &str) -> String {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_cfs-sim"));
    let run = sim
        .args(["one-scenario", file])
        .env("MUTANT", bug)
        .current_dir(ROOT)
        .output()
        .expect("it starts");
    String::from_utf8_lossy(&run.stdout).into_owned()
}

/// The round over all partitions would remove it too, but only after 300 s.
#[test]
fn a_wrong_clock_does_not_delay_the_removal_of_a_forgotten_member() {
    for (bug, is_prompt) in [("", true), ("recent moves go by the wall clock", false)] {
        let line = run("sim/scenarios/0028-a-move-ends-while-the-clock-is-wrong.txt", bug);
        let seconds: u64 = line.split(' ').nth(5).unwrap().parse().unwrap();
        assert_eq!(seconds < 120, is_prompt, "{line}");
    }
}

#[test]
fn every_scenario_passes() {
    let mut files: Vec<String> = std::fs::read_dir(Path::new(ROOT).join("sim/scenarios"))
        .expect("there are scenarios")
        .map(|entry| {
            format!("sim/scenarios/{}", entry.expect("an entry").file_name().to_string_lossy())
        })
        .filter(|name| name.ends_with(".txt"))
        .collect();
    files.sort();
    assert!(!files.is_empty());
    let failed: Vec<String> = files
        .iter()
        .filter_map(|file| {
            let line = run(file, "");
            println!("{file}: {line}");
            (line.split(' ').nth(3) != Some("0"))
                .then(|| format!("{line}  rerun: ci/sim scenario {file}"))
        })
        .collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

//! Runs in a process of their own, which prints one line for its parent.

use super::replay::{capsule, with};
use cfs_sim::run::setup::options::{Options, Profile};
use cfs_sim::run::setup::seed;
use cfs_sim::run::{cpu_limit, execute};
use std::io::Write as _;
use std::process::{Command, Stdio};

/// The count of a run's CPU time.
pub const CPU_MILLIS: &str = "cpu-ms";

/// The line of a worker about its run.
#[derive(Clone, Debug)]
pub struct Line {
    pub seed: u64,
    pub profile: Profile,
    pub hash: String,
    pub outcome: String,
    pub code: u8,
    /// The kind of verdict in one word.
    pub word: String,
    pub secs: u64,
    /// Faults by class, crash points hit and the like: `name=count`.
    pub counts: Vec<(String, u64)>,
    pub text: String,
}

impl Line {
    pub fn parse(line: &str) -> Option<Self> {
        let mut words = line.splitn(9, ' ');
        let (seed, profile, hash) = (
            words.next()?.parse().ok()?,
            Profile::of_word(words.next()?)?,
            words.next()?.to_owned(),
        );
        let (code, word, secs) =
            (words.next()?.parse().ok()?, words.next()?.to_owned(), words.next()?.parse().ok()?);
        let outcome = words.next()?.to_owned();
        let counts = words.next()?.split(',').filter_map(|pair| {
            let (name, count) = pair.split_once('=')?;
            Some((name.to_owned(), count.parse().ok()?))
        });
        let counts = counts.collect();
        let text = words.next()?.to_owned();
        Some(Self { seed, profile, hash, outcome, code, word, secs, counts, text })
    }
}

/// Runs a seed in a process of its own and returns its line. Libraries draw from counters of their
/// process (tokio's watch does), which must not depend on earlier runs.
pub fn apart(args: &[&str], seed: u64, profile: Profile, environment: &[(&str, &str)]) -> Line {
    let program = std::env::current_exe().expect("a program has a path");
    let ran = Command::new(program)
        .args(args)
        .envs(environment.iter().copied())
        .stderr(Stdio::inherit())
        .output()
        .expect("a run's process starts");
    let said = String::from_utf8_lossy(&ran.stdout).lines().last().and_then(Line::parse);
    said.unwrap_or_else(|| Line {
        seed,
        profile,
        hash: "0".into(),
        outcome: "0".into(),
        code: 101,
        word: "crash".into(),
        secs: 0,
        counts: Vec::new(),
        text: format!("seed {seed}: its process exited with {}", ran.status),
    })
}

/// Runs one seed and prints its line.
pub fn one(profile: &str, text: &str) -> u8 {
    let seed = seed::parse(text);
    let profile = Profile::of_word(profile).unwrap_or_else(|| seed::profile(seed));
    print_line(&Options::draw(seed, profile), true)
}

/// Runs a scenario and prints its line.
pub fn scenario(file: &str) -> u8 {
    with(file, |options| print_line(&options, false))
}

fn print_line(options: &Options, keep: bool) -> u8 {
    let (seed, profile) = (options.seed, options.profile);
    cpu_limit::enforce(move |verdict| {
        let (word, code) = (profile.word(), cpu_limit::EXIT_CODE);
        let text = format!("seed {seed} {profile:?}: {verdict}");
        let _ = writeln!(std::io::stdout(), "{seed} {word} 0 {code} cpu-limit 0 0 - {text}");
        std::process::exit(0);
    });
    let finished = execute(options);
    let report = &finished.report;
    let code = report.verdict.exit_code();
    if code != 0 && keep {
        capsule(&finished);
    }
    let counts: Vec<String> = report
        .counts()
        .into_iter()
        .chain([(CPU_MILLIS.to_owned(), cpu_limit::used().as_millis() as u64)])
        .map(|(name, count)| format!("{}={count}", name.replace(' ', "-")))
        .collect();
    let counts = if counts.is_empty() { "-".to_owned() } else { counts.join(",") };
    let (hash, word, secs) =
        (report.trace_hash, report.verdict.word(), report.virtual_time.as_secs());
    // The parent may have stopped reading.
    let _ = writeln!(
        std::io::stdout(),
        "{} {} {hash:016x} {code} {word} {secs} {:016x} {counts} {report}",
        options.seed,
        options.profile.word(),
        report.outcome,
    );
    0
}

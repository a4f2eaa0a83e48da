//! Replays one run for a person: prints options, story and verdict, and writes the capsule of a
//! failed run.

use super::again;
use cfs_sim::run::observers::glimpse::{self, Column};
use cfs_sim::run::setup::options::{Options, Profile};
use cfs_sim::run::setup::scenario as text;
use cfs_sim::run::{Finished, cpu_limit, execute};
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Instant;

pub fn seed(seed: u64, profile: Profile) -> u8 {
    replay(&Options::draw(seed, profile), &again(seed, profile))
}

pub fn show(seed: u64, profile: Profile) -> u8 {
    print!("{}", text::write(&Options::draw(seed, profile)));
    0
}

pub fn scenario(file: &str) -> u8 {
    with(file, |options| replay(&options, &format!("ci/sim scenario {file}")))
}

/// Reads a scenario's file and runs `then` on it; exit code 2 if it cannot be read.
pub fn with(file: &str, then: impl FnOnce(Options) -> u8) -> u8 {
    match read(file) {
        Ok(options) => then(options),
        Err(error) => {
            eprintln!("{file}: {error}");
            2
        }
    }
}

pub fn read(file: &str) -> Result<Options, String> {
    std::fs::read_to_string(file)
        .map_err(|error| error.to_string())
        .and_then(|lines| text::parse(&lines))
}

fn replay(options: &Options, again: &str) -> u8 {
    print!("{options}");
    if std::env::var_os("RUST_LOG").is_some() {
        // The program's own log lines, at virtual time.
        madsim::runtime::init_logger();
    }
    cpu_limit::enforce(|verdict| {
        println!("{verdict}");
        std::process::exit(cpu_limit::EXIT_CODE.into());
    });
    let start = Instant::now();
    let finished = execute(options);
    let took = start.elapsed().as_secs_f64();
    print!("{}", story(&finished));
    print!("{}", about(&finished));
    println!("{}", finished.report);
    println!("{:.0} virtual seconds per second", finished.report.virtual_time.as_secs_f64() / took);
    let code = finished.report.verdict.exit_code();
    if code != 0 {
        println!("failure bundle: {}", capsule(&finished).display());
        println!("minimize: {}", again.replacen("ci/sim ", "ci/sim shrink ", 1));
        println!("rerun: {again}");
    }
    code
}

/// What happened to the things that a violation names, and its verdict; empty without one.
fn about(finished: &Finished) -> String {
    if finished.about.is_empty() {
        return String::new();
    }
    let (end, verdict) = (finished.report.virtual_time.as_secs_f64(), &finished.report.verdict);
    let lines = finished.about.join("\n");
    format!("\nwhat happened\n{lines}\n{end:>9.3}s {verdict}\n\n")
}

/// The story of a run: a row for each important event, with role, term and applied index of each
/// master.
pub fn story(finished: &Finished) -> String {
    let masters = finished.report.options.masters;
    let names: Vec<String> =
        (1..=masters).map(|n| format!("{:<11}", format!("master {n}"))).collect();
    let mut out = format!("{:>11} {} {:<18} event\n", "time", names.join(" "), "where");
    for event in &finished.story {
        let host = event
            .host
            .and_then(|host| finished.hosts.get(usize::from(host.0)))
            .map_or("", String::as_str);
        let row = glimpse::at(&finished.rows, masters, event.at);
        let columns: Vec<String> =
            row.into_iter().map(|glimpse| Column(glimpse).to_string()).collect();
        let _ = writeln!(
            out,
            "{:>11.4} {} {host:<18} {}",
            event.at.as_secs_f64(),
            columns.join(" "),
            event.what
        );
    }
    out
}

/// Everything about a failed run in one file.
pub fn capsule(finished: &Finished) -> PathBuf {
    let report = &finished.report;
    let dir = PathBuf::from("target/capsules");
    let path =
        dir.join(format!("{}-{}.capsule", report.options.seed, report.options.profile.word()));
    let commit = std::process::Command::new("git").args(["rev-parse", "HEAD"]).output();
    let commit = commit
        .map(|out| String::from_utf8_lossy(&out.stdout).trim().to_owned())
        .unwrap_or_default();
    let mut out = format!(
        "{report}\ncommit {commit}\n{}\nscenario\n{}\ntimeline\n{}\nclient history\n",
        about(finished),
        text::write(&report.options),
        story(finished)
    );
    finished.history.iter().for_each(|event| {
        let _ = writeln!(out, "{event}");
    });
    out.push_str("\nlast events\n");
    finished.last_events.iter().for_each(|event| {
        let _ = writeln!(out, "{event}");
    });
    let written = std::fs::create_dir_all(&dir).and_then(|()| std::fs::write(&path, out));
    if let Err(error) = written {
        eprintln!("{}: {error}", path.display());
    }
    path
}

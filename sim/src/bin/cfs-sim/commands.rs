//! The command line, and the commands: all that needs madsim.

mod coverage;
mod mutants;
mod replay;
mod scale;
mod shrink;
mod stored;
mod sweep;
mod worker;

use cfs_sim::run::options::{Options, Profile};
use cfs_sim::run::seed;

/// A run allocates all the time, on one thread. What it holds is counted.
#[global_allocator]
static ALLOCATOR: alloc_metrics::MetricAlloc<mimalloc::MiMalloc> =
    alloc_metrics::MetricAlloc::new(mimalloc::MiMalloc);

const RENEWED_FROM: u64 = 1_000;

const USAGE: &str = "\
ci/sim SEED [KIND]         replay one seed and print its options, timeline and verdict; exit codes: 101 panic, 110 safety, 111 progress, 113 too few writes, 114 CPU limit
ci/sim shrink SEED [KIND]  minimize a failing seed and write the result as a scenario
ci/sim shrink scenario FILE  minimize a scenario, for example to continue an earlier shrink
ci/sim scenario FILE       replay a scenario
ci/sim show SEED [KIND]    print a seed as a scenario
ci/sim sweep N [FROM]      run N seeds on all cores, starting at FROM or chosen at random; one in 20 is replayed in a new process (exit code 112 if the trace differs)
ci/sim sweep N KIND        the same with N random seeds of one kind
ci/sim check N             run the seeds 1 to N; SIM_MINUTES=M stops after M minutes
ci/sim stored              run the seeds in sim/seeds.txt, as CI does
ci/sim renew [N]           sweep N random seeds (default 1,000), and store a few that have the same coverage
ci/sim mutants [N [NAME]]  measure how soon each planted bug is found, within N seeds (default 2,000); NAME is one bug, one direction, or `directions` for all directions
ci/sim autopilot N [NAME]  run the autopilot's benchmarks with N seeds; exit code 1 if a goal is missed
ci/sim replay …            run any of these from an incremental build, which compiles faster but runs slower
With RUST_LOG=cfs_master=info a replay shows the program's log lines too; SIM_TRACE=FILE writes every event to FILE.
A seed is a number or any word, such as a commit hash. KIND is survivable (the default), storm, swarm, moves, raft or operations; in a sweep the last digit of a seed selects it.";

pub fn main() -> u8 {
    cfs_sim::world::memory::count_by(|| alloc_metrics::thread_metrics().allocated_bytes);
    let args: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["one", profile, seed] => worker::one(profile, seed),
        ["one-scenario", file] => worker::scenario(file),
        ["shrink", "scenario", file] => replay::with(file, shrink::run),
        ["shrink", run @ ..] => {
            with_seed(run, |seed, profile| shrink::run(Options::draw(seed, profile)))
        }
        ["autopilot", count] => scale::run(number(count), None),
        ["autopilot", count, name] => scale::run(number(count), Some(name)),
        ["scenario", file] => replay::scenario(file),
        ["show", run @ ..] => with_seed(run, replay::show),
        ["sweep", count, word] if Profile::of_word(word).is_some() => {
            sweep::run(&sweep::fresh_seeds(number(count)), word).code
        }
        ["sweep", count] => sweep::run(&sweep::fresh_seeds(number(count)), "mixed").code,
        ["sweep", count, from] => {
            sweep::run(
                &(0..number(count)).map(|n| seed::parse(from).wrapping_add(n)).collect::<Vec<_>>(),
                "mixed",
            )
            .code
        }
        ["check", count, ..] => sweep::run(&Vec::from_iter(1..=number(count)), "mixed").code,
        ["stored"] => stored::run(),
        ["renew"] => stored::renew(RENEWED_FROM),
        ["renew", count] => stored::renew(number(count)),
        ["costs"] => {
            cfs_sim::costs::run(count_as);
            0
        }
        ["mutants"] => mutants::run(None, None),
        ["mutants", limit] => mutants::run(Some(limit), None),
        ["mutants", limit, name] => mutants::run(Some(limit), Some(name)),
        run => with_seed(run, replay::seed),
    }
}

/// Runs `then` on the seed and the profile that these words name.
fn with_seed(words: &[&str], then: impl FnOnce(u64, Profile) -> u8) -> u8 {
    let named = match words {
        [text] if !text.starts_with('-') && *text != "help" => Some((text, Profile::Survivable)),
        [text, word] => Profile::of_word(word).map(|profile| (text, profile)),
        _ => None,
    };
    let Some((text, profile)) = named else {
        eprintln!("{USAGE}");
        return 2;
    };
    then(seed::parse(text), profile)
}

fn number(text: &str) -> u64 {
    text.parse().unwrap_or_else(|_| panic!("{text} is not a number"))
}

/// The command that runs a seed again.
fn again(seed: u64, profile: Profile) -> String {
    match profile {
        Profile::Survivable => format!("ci/sim {seed}"),
        _ => format!("ci/sim {seed} {}", profile.word()),
    }
}

/// `ci/costs` counts the instructions from one call to the next.
#[inline(never)]
fn count_as(name: &str) {
    println!("{name}");
}

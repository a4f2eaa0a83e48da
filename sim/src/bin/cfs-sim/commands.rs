//! The command line, and the commands: all that needs madsim.

mod coverage;
mod mutants;
mod planted;
mod replay;
mod scale;
mod shrink;
mod stored;
mod sweep;
mod worker;

use cfs_sim::run::setup::options::{Options, Profile};
use cfs_sim::run::setup::{incidents, seed};
use clap::{Args, Parser, Subcommand};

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
ci/sim faults [N]          run every single fault at every step as a run of bytes, or every Nth
ci/sim stored              run the seeds in sim/seeds.txt, as CI does
ci/sim renew [N]           sweep N random seeds (default 1,000), and store a few that have the same coverage
ci/sim planted [NAME]      prove that planted bugs are caught by their runs in sim/planted.txt, as CI does; --store saves the runs that replace drifted ones
ci/sim mutants [N [NAME]]  measure how soon each planted bug is found, within N seeds (default 2,000); NAME is one bug, one direction, or `directions` for all directions
ci/sim autopilot N [NAME]  run the autopilot's benchmarks with N seeds; exit code 1 if a goal is missed
ci/sim replay …            run any of these from an incremental build, which compiles faster but runs slower
With RUST_LOG=cfs_master=info a replay shows the program's log lines too; SIM_TRACE=FILE writes every event to FILE.
A seed is a number or any word, such as a commit hash. KIND is survivable (the default), storm, swarm, moves, raft, bytes or operations; in a sweep the last digits of a seed select it.";

#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: Option<Run>,
}

#[derive(Args)]
struct Run {
    #[arg(value_parser = parse_seed)]
    seed: u64,
    #[arg(value_parser = parse_kind, default_value = "survivable")]
    kind: Profile,
}

#[derive(Subcommand)]
enum Command {
    One {
        kind: String,
        seed: String,
    },
    OneScenario {
        file: String,
    },
    Shrink(Shrink),
    Scenario {
        file: String,
    },
    Show(Run),
    Sweep {
        count: u64,
        from_or_kind: Option<String>,
    },
    Check(Check),
    Stored,
    Faults {
        every: Option<std::num::NonZeroUsize>,
    },
    Renew {
        count: Option<u64>,
    },
    Planted {
        name: Option<String>,
        #[arg(long)]
        store: bool,
    },
    Mutants {
        count: Option<u64>,
        name: Option<String>,
    },
    Autopilot {
        count: u64,
        name: Option<String>,
    },
    Costs,
}

#[derive(Args)]
struct Check {
    count: u64,
    #[arg(allow_hyphen_values = true)]
    _ignored: Vec<String>,
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
struct Shrink {
    #[command(subcommand)]
    from: Option<Saved>,
    #[command(flatten)]
    run: Option<Run>,
}

#[derive(Subcommand)]
enum Saved {
    Scenario { file: String },
}

fn parse_seed(word: &str) -> Result<u64, &'static str> {
    (word != "help").then(|| seed::parse(word)).ok_or("not a seed")
}

fn parse_kind(word: &str) -> Result<Profile, &'static str> {
    Profile::of_word(word).ok_or("not a kind of run")
}

pub fn main() -> u8 {
    cfs_sim::world::memory::count_by(|| alloc_metrics::thread_metrics().allocated_bytes);
    if let Some(name) = mutants::unknown_choice() {
        eprintln!("MUTANT={name:?} is not a planted bug of this build: src/mutants.rs lists them");
        return 2;
    }
    match Arguments::try_parse() {
        Ok(Arguments { command: Some(command), .. }) => dispatch(command),
        Ok(Arguments { run, .. }) => {
            let run = run.expect("clap requires a seed");
            replay::seed(run.seed, run.kind)
        }
        // The usage text and the exit code of `help` are released, so clap only names the mistake.
        Err(error) => {
            if error.use_stderr() {
                eprintln!("{}\n", error.to_string().split("\n\n").next().unwrap_or_default());
            }
            eprintln!("{USAGE}");
            2
        }
    }
}

fn dispatch(command: Command) -> u8 {
    match command {
        Command::One { kind, seed } => worker::one(&kind, &seed),
        Command::OneScenario { file } => worker::scenario(&file),
        Command::Shrink(Shrink { from: Some(Saved::Scenario { file }), .. }) => {
            replay::with(&file, shrink::run)
        }
        Command::Shrink(Shrink { run, .. }) => {
            let run = run.expect("clap requires a seed");
            shrink::run(Options::draw(run.seed, run.kind))
        }
        Command::Scenario { file } => replay::scenario(&file),
        Command::Show(run) => replay::show(run.seed, run.kind),
        Command::Sweep { count, from_or_kind } => match from_or_kind.as_deref() {
            Some(from) if Profile::of_word(from).is_none() => {
                let seeds = (0..count).map(|n| seed::parse(from).wrapping_add(n));
                sweep::run(&Vec::from_iter(seeds), "mixed").code
            }
            kind => sweep::run(&sweep::fresh_seeds(count), kind.unwrap_or("mixed")).code,
        },
        Command::Check(it) => sweep::run(&Vec::from_iter(1..=it.count), "mixed").code,
        Command::Faults { every } => {
            let seeds = (0..incidents::single_faults()).step_by(every.map_or(1, usize::from));
            sweep::run(&Vec::from_iter(seeds), Profile::Bytes.word()).code
        }
        Command::Stored => stored::run(),
        Command::Renew { count } => stored::renew(count.unwrap_or(RENEWED_FROM)),
        Command::Planted { name, store } => planted::run(name.as_deref(), store),
        Command::Mutants { count, name } => mutants::run(count, name.as_deref()),
        Command::Autopilot { count, name } => scale::run(count, name.as_deref()),
        Command::Costs => {
            cfs_sim::costs::run(count_as);
            0
        }
    }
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

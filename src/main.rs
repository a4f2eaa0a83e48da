//! The daemon: command line, configuration, log, signals.
#![forbid(unsafe_code)]

#[macro_use]
mod cli;

use cfs_master::config::Config;
use cfs_master::observe::{ALWAYS, BUILD, log, process};
use cfs_master::{env, start};
use clap::{CommandFactory, Parser};
use cli::config_file::{self, read_text};
use cli::consul::Registration;
use cli::ctl::Ctl;
use cli::init::Init;
use cli::inspect::Inspect;
use cli::stores::{BackUp, Export, Import, Ready, Rebuild, Restore, Takeover};
use cli::{ctl, dev, preflight, stores, version};
use std::future::Future;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use time::UtcOffset;
use tokio::signal::unix::{SignalKind, signal};

/// Records and reports are millions of small allocations, which jemalloc serves faster and with
/// less memory than glibc.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// With fewer open files a cluster of a few hundred nodes and clients has to close idle
/// connections.
const OPEN_FILES_ENOUGH: u64 = 4_096;

/// A master stops within this time, unless a disk hangs.
const STOPS_WITHIN: Duration = Duration::from_secs(20);

/// The master of a CubeFS storage cluster: a replacement for the Go master of v3.5.3.
#[derive(Parser)]
#[command(
    version,
    long_version = version::long(),
    about,
    max_term_width = 100,
    disable_version_flag = true,
    subcommand_negates_reqs = true,
    args_conflicts_with_subcommands = true
)]
struct Arguments {
    /// Print the release. The long form adds the commit and RocksDB.
    #[arg(short = 'v', short_alias = 'V', long = "version", action = clap::ArgAction::Version)]
    version: (),
    /// Configuration file (JSON, with the same keys as v3.5.3).
    #[arg(short = 'c', long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    /// Accepted for compatibility with v3.5.3. The master always runs in the foreground.
    #[arg(short = 'f', long)]
    foreground: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Report on a running cluster of v3.5.3 Go masters, without changing it. Exits 1 if there are problems.
    Inspect(Inspect),
    /// Replace this machine's Go master and run in its place, or give the cluster back. Run it on each master.
    Takeover(Takeover),
    /// Import the store of a stopped master, usually a v3.5.3 Go master, into an empty storeDir.
    Import(Import),
    /// Back up the master metadata of a running cluster to a file.
    Backup(BackUp),
    /// Verify and summarize a backup or a stopped master's storeDir. Exits 1 if a record is
    /// unreadable.
    Check {
        /// Backup file, or the storeDir of a stopped master.
        #[arg(value_name = "BACKUP")]
        path: PathBuf,
    },
    /// Restore a backup into an empty storeDir, after all masters have been lost.
    Restore(Restore),
    /// Rebuild the master metadata from the storage nodes, after all masters and backups have been
    /// lost.
    Rebuild(Rebuild),
    /// Export a store for the v3.5.3 Go masters, to roll back to them.
    Export(Export),
    /// Inspect and administer a running cluster: status, nodes, volumes, masters, recovery and access.
    Ctl(Ctl),
    /// Play failures on a copy of a cluster, and print a timeline. Exits 1 if data would be unavailable, or
    /// redundancy would stay reduced.
    Rehearse(cli::rehearse::Rehearse),
    /// Hash the replicas of this machine's data node for the masters, so that their bytes stay here.
    Verifier(cli::verifier::Verifier),
    /// Generate a configuration file for a new master.
    Init(Init),
    /// Run a test cluster with fake storage nodes in one process, on loopback addresses.
    Dev(dev::Arguments),
    /// Print a shell completion script.
    Completion { shell: clap_complete::Shell },
    /// Generate the man pages.
    Manual {
        /// Output directory.
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
    /// Validate a configuration file and list all problems. Exits 1 if a master would not start
    /// with it on this machine.
    CheckConfig {
        /// Configuration file to validate.
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Skip the checks of certificates, directories and addresses, for a file that is meant for
        /// another machine.
        #[arg(long)]
        file_only: bool,
    },
}

impl Command {
    fn writes_secrets(&self) -> bool {
        use Command::{Export, Import, Rebuild, Restore, Takeover};
        matches!(self, Takeover(_) | Import(_) | Restore(_) | Rebuild(_) | Export(_))
    }
}

fn main() -> ExitCode {
    // The local time zone must be read while there is only one thread.
    let offset = UtcOffset::current_local_offset().unwrap_or(UtcOffset::UTC);
    let arguments = cli::arguments::parse::<Arguments>();
    BUILD.get_or_init(version::short);
    if arguments.command.as_ref().is_none_or(Command::writes_secrets) {
        env::private::create_privately();
    }
    let file = match &arguments.command {
        Some(Command::Init(init)) => return ended(init.run()),
        Some(Command::Dev(arguments)) => return dev::main(arguments),
        Some(Command::Completion { shell }) => {
            let name = env!("CARGO_PKG_NAME");
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Arguments::command(), name, &mut script);
            print!("{}", String::from_utf8_lossy(&script));
            return ExitCode::SUCCESS;
        }
        Some(Command::Manual { dir }) => {
            let written = clap_mangen::generate_to(Arguments::command(), dir);
            return ended(written.map_err(|why| format!("{}: {why}", dir.display())));
        }
        Some(Command::CheckConfig { file, file_only }) => return check_config(file, *file_only),
        Some(Command::Ctl(ctl)) => return verdict(ctl::run(ctl)),
        Some(Command::Inspect(inspect)) => return verdict(inspect.run()),
        Some(Command::Verifier(verifier)) => return verdict(verifier.run()),
        Some(Command::Rehearse(rehearse)) => return verdict(rehearse.run()),
        Some(Command::Takeover(takeover)) => return ended(take_over(takeover, offset)),
        Some(Command::Backup(backup)) => return ended(runtime().block_on(backup.run())),
        Some(Command::Export(export)) => return ended(export.run()),
        Some(Command::Check { path }) => return ended(stores::check(path)),
        Some(Command::Import(import)) => Some(import.config()),
        Some(Command::Restore(restore)) => Some(restore.config()),
        Some(Command::Rebuild(rebuild)) => Some(rebuild.config()),
        None => arguments.config.as_deref(),
    };
    let file = file.expect("clap asks for it");
    let config = match read_text(file).and_then(|text| config_file::parse(file, &text)) {
        Ok(config) => config,
        Err(why) => {
            eprintln!("cfs-master: {why}");
            return ExitCode::from(2);
        }
    };
    let runtime = runtime();
    let outcome = match &arguments.command {
        Some(Command::Import(import)) => runtime.block_on(import.run(&config)),
        Some(Command::Restore(restore)) => runtime.block_on(restore.run(&config)),
        Some(Command::Rebuild(rebuild)) => runtime.block_on(rebuild.run(&config)),
        _ => runtime.block_on(run(Ready { env: env::tokio::production(), config }, offset)),
    };
    runtime.shutdown_timeout(Duration::from_secs(1));
    ended(outcome)
}

fn take_over(takeover: &Takeover, offset: UtcOffset) -> Result<(), String> {
    let runtime = runtime();
    let ready = runtime.block_on(takeover.run())?;
    let outcome = ready.map_or(Ok(()), |it| runtime.block_on(run(it, offset)));
    runtime.shutdown_timeout(Duration::from_secs(1));
    outcome
}

fn ended(outcome: Result<(), String>) -> ExitCode {
    match outcome {
        Ok(()) => {
            log::flush();
            ExitCode::SUCCESS
        }
        Err(why) => {
            tracing::error!("{why}");
            log::flush();
            eprintln!("cfs-master: {why}");
            ExitCode::FAILURE
        }
    }
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .expect("threads can be started")
}

/// Runs a command whose exit code is a verdict. Exits 2 if it reaches none.
fn verdict(command: impl Future<Output = Result<ExitCode, String>>) -> ExitCode {
    runtime().block_on(command).unwrap_or_else(|why| {
        eprintln!("cfs-master: {}", cfs_master::wire::reply::printable(&why));
        ExitCode::from(2)
    })
}

/// `cfs-master check-config`.
fn check_config(file: &Path, file_only: bool) -> ExitCode {
    let name = file.display();
    let complaints = match read_text(file) {
        Ok(text) => {
            let mut all = Config::complaints(&text);
            if let Some((config, _)) = Config::parse("", &text).ok().filter(|_| !file_only) {
                all.extend(runtime().block_on(preflight::complaints(&config)));
            }
            all
        }
        Err(why) => {
            eprintln!("cfs-master: {why}");
            return ExitCode::from(2);
        }
    };
    for complaint in &complaints {
        let line = complaint.line.map(|line| format!(":{line}")).unwrap_or_default();
        println!("{name}{line}: {complaint}");
    }
    if complaints.iter().any(|complaint| complaint.stops) {
        return ExitCode::FAILURE;
    }
    match file_only {
        true => println!(
            "{name}: the file is valid; its certificates, directories and addresses were not checked"
        ),
        false => println!("{name}: the configuration is valid on this machine"),
    }
    ExitCode::SUCCESS
}

async fn run(Ready { env, config }: Ready, offset: UtcOffset) -> Result<(), String> {
    preflight::refuse_superseded(&config.store_dir)?;
    preflight::refuse_go_directories(&config).map_err(|(key, why)| format!("{key} {why}"))?;
    let (dir, consul) = (config_file::log_dir(&config), Registration::of(&config));
    dir.iter().for_each(|it| cfs_master::env::private::make_entries_private(&it.join("master")));
    let options = log::Options {
        dir,
        level: config.log_level,
        rotate_size_mib: config.log_rotate_size_mib,
        head_room_mib: config.log_head_room_mib,
        left_space_ratio: config.log_left_space_ratio,
        offset,
    };
    log::init(options).map_err(|e| format!("logDir: {e}"))?;
    tracing::info!(target: ALWAYS, "cfs-master {}", version::full());
    stores::close_retired_directories(&config);
    let files = process::raise_open_files();
    if files.is_some_and(|files| files < OPEN_FILES_ENOUGH) {
        tracing::warn!(target: ALWAYS, "the open file limit is only {}: raise it (ulimit -n, LimitNOFILE)", files.unwrap_or_default());
    }
    let mut terminate = signal(SignalKind::terminate()).map_err(|e| e.to_string())?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(|e| e.to_string())?;
    let running = start::start(env, config).await.map_err(|e| e.to_string())?;
    let env = &running.master.env;
    if env.network.certificate_ends().is_some_and(|end| end <= env.wall().secs()) {
        tracing::error!(target: ALWAYS, "tlsCert or its CA certificate has expired: clients will reject it");
    }
    let backups = tokio::spawn(stores::back_up_regularly(running.master.clone()));
    let events = tokio::spawn(cli::event_file::keep(running.master.clone()));
    let disks = tokio::spawn(cli::free_space::measure_regularly(running.master.clone()));
    if let Some(consul) = consul {
        tokio::spawn(consul.renew_regularly());
    }
    let failure = tokio::select! {
        biased;
        _ = terminate.recv() => None,
        _ = interrupt.recv() => None,
        why = running.failed() => Some(why),
    };
    tracing::info!("shutting down");
    backups.abort();
    disks.abort();
    events.abort();
    if tokio::time::timeout(STOPS_WITHIN, running.stop()).await.is_err() {
        // A clean shutdown would wait for the disk too. What was acknowledged is on stable storage.
        let why = failure.unwrap_or_else(|| "a disk is unresponsive".to_owned());
        tracing::error!("{why}; exiting without a clean shutdown");
        log::flush();
        eprintln!("cfs-master: {why}");
        process::end(1);
    }
    failure.map_or(Ok(()), Err)
}

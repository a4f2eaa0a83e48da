//! `cfs-master ctl`: inspects and administers a running cluster. Each group of commands has a file.
//!
//! Results go to standard output; previews and progress go to standard error. Every change is sent
//! through `change.rs`, which makes `--dry-run` hold for all commands.

/// The end of a command's `--help`.
macro_rules! example {
    ($($line:literal),+) => { concat!("Example:", $("\n  cfs-master ctl ", $line),+) };
}

mod access;
mod adopt;
mod answer;
mod autopilot;
mod change;
mod connect;
mod delete;
mod diagnose;
mod disk;
mod drain;
mod events;
mod files;
mod master;
mod moves;
mod namespace;
mod node;
mod output;
mod partition;
mod progress;
mod quorum;
mod quota;
mod request;
mod restart;
mod rolling;
mod scrub;
mod settings;
mod status;
mod top;
mod user;
mod verifier;
mod volume;
mod waiting;
mod watch;
mod zone;

use crate::cli::client::ClientOptions;
use clap::{Args, Subcommand};
use std::process::ExitCode;

/// An error means that no master is reachable, or that the request is rejected.
type Outcome = Result<ExitCode, String>;

#[derive(Args)]
#[command(after_help = example!("status", "node drain 10.0.1.1:17310 --wait"))]
pub struct Ctl {
    /// Print JSON.
    #[arg(long, global = true, help_heading = "Global options")]
    json: bool,
    /// Show what the command would change, and change nothing.
    #[arg(long, global = true, help_heading = "Global options")]
    dry_run: bool,
    #[command(flatten)]
    client: ClientOptions,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Show incidents, leader, capacity, counts and running work.
    #[command(after_help = example!("status --watch"))]
    Status(status::Status),
    #[command(flatten)]
    Diagnose(diagnose::Command),
    /// List what has happened: outages, elections, moves, findings, brakes and requests.
    #[command(after_help = example!("events --since 2h --about 10.0.1.7", "events --watch"))]
    Events(events::Events),
    /// List the files that a partition, the loss of nodes, a power cut or scrub findings affect. Exits 1 if the list is incomplete.
    #[command(after_help = example!("files --findings", "files --partition 12", "files --node 10.0.1.7 --volume photos"))]
    Files(files::Files),
    /// Show the busiest volumes, data partitions and disks, in operations per second.
    #[command(after_help = example!("top --watch"))]
    Top(top::Command),
    /// List zones.
    #[command(subcommand, after_help = example!("zone list"))]
    Zone(zone::Command),
    /// List, inspect and drain nodes.
    #[command(subcommand, after_help = example!("node list"))]
    Node(node::Command),
    /// List and drain the disks of data nodes.
    #[command(subcommand, after_help = example!("disk list"))]
    Disk(disk::Command),
    /// List, inspect, create, change and delete volumes.
    #[command(subcommand, after_help = example!("volume list"))]
    Volume(volume::Command),
    /// Manage the users of volumes, their S3 keys and their permissions.
    #[command(subcommand, after_help = example!("user list"))]
    User(user::Command),
    /// Manage directory quotas.
    #[command(subcommand, after_help = example!("quota list photos"))]
    Quota(quota::Command),
    /// List and inspect partitions, and change their replicas.
    #[command(subcommand, after_help = example!("partition show 12"))]
    Partition(partition::Command),
    /// List, inspect and cancel replica moves.
    #[command(subcommand, after_help = example!("move list"))]
    Move(moves::Command),
    /// List, add and remove masters, and transfer leadership.
    #[command(subcommand, after_help = example!("master list"))]
    Master(master::Command),
    /// List the cluster settings with their units, meanings and last changes, or set one.
    #[command(after_help = example!("settings --changed"))]
    Settings(settings::Settings),
    /// Show what the autopilot does and advises, or control it.
    #[command(after_help = example!("autopilot"))]
    Autopilot {
        #[command(subcommand)]
        order: Option<autopilot::Order>,
    },
    /// Compare the replicas of partitions. With --wait, exits 1 if there are findings or skipped partitions.
    #[command(after_help = example!("scrub photos --deep --wait"))]
    Scrub(scrub::Scrub),
    /// Manage verifiers, which hash replicas on the machines of data nodes.
    #[command(subcommand, after_help = example!("verifier list"))]
    Verifier(verifier::Command),
    /// Restart storage nodes and masters one at a time with your own command. Exits 1 at the first problem.
    #[command(name = "restart", after_help = example!("restart --all --state restart.json -- ./restart-node {host} {role}", "restart --rack r1 --machines -- ssh {host} sudo systemctl reboot"))]
    Rolling(rolling::Rolling),
    #[command(flatten)]
    Restart(restart::Command),
    #[command(flatten)]
    Adopt(adopt::Command),
    #[command(flatten)]
    Access(access::Command),
    /// Create a token for a program, and print what its configuration needs.
    #[command(after_help = example!("connect objectnode", "connect cfs-cli --name anna"))]
    Connect(connect::Connect),
    /// Delete a volume or user, decommission a node, or remove a master. Shows the impact and asks
    /// for confirmation first.
    #[command(after_help = example!("delete volume photos --confirm photos"))]
    Delete(delete::Delete),
}

/// The exit code is 1 if the verdict is negative, or if awaited work has failed.
pub async fn run(ctl: &Ctl) -> Outcome {
    ctl.client.check()?;
    let outcome = match &ctl.command {
        Command::Status(it) => it.run(ctl).await,
        Command::Diagnose(it) => it.run(ctl).await,
        Command::Events(it) => output::while_read(it.run(ctl)).await,
        Command::Files(it) => it.run(ctl).await,
        Command::Top(it) => it.run(ctl).await,
        Command::Zone(it) => it.run(ctl).await,
        Command::User(it) => it.run(ctl).await,
        Command::Quota(it) => it.run(ctl).await,
        Command::Node(it) => it.run(ctl).await,
        Command::Disk(it) => it.run(ctl).await,
        Command::Volume(it) => it.run(ctl).await,
        Command::Partition(it) => it.run(ctl).await,
        Command::Move(it) => it.run(ctl).await,
        Command::Master(it) => it.run(ctl).await,
        Command::Settings(it) => it.run(ctl).await,
        Command::Autopilot { order } => autopilot::run(ctl, order.as_ref()).await,
        Command::Verifier(it) => it.run(ctl).await,
        Command::Scrub(it) => it.run(ctl).await,
        Command::Rolling(it) => it.run(ctl).await,
        Command::Restart(it) => it.run(ctl).await,
        Command::Adopt(it) => it.run(ctl).await,
        Command::Access(it) => it.run(ctl).await,
        Command::Connect(it) => it.run(ctl).await,
        Command::Delete(it) => it.run(ctl).await,
    };
    if let Some(secs) = ctl.client.evidence_age_secs() {
        eprintln!("From cfs-master inspect, by evidence at most {secs} s old.");
    }
    outcome
}

#[cfg(test)]
mod tests {
    use crate::Arguments;
    use clap::{CommandFactory, Parser};

    fn check(command: &clap::Command, path: &str) {
        let help = command.get_after_help().expect(path).to_string();
        for line in help.lines().skip(1) {
            assert!(line.trim().starts_with(path), "{path}: {line}");
            assert!(Arguments::try_parse_from(shlex::split(line).unwrap()).is_ok(), "{line}");
        }
        command.get_subcommands().for_each(|it| check(it, &format!("{path} {}", it.get_name())));
    }

    #[test]
    fn every_command_has_an_example_that_parses() {
        check(Arguments::command().find_subcommand("ctl").unwrap(), "cfs-master ctl");
    }
}

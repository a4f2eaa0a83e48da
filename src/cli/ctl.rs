//! `cfs-master ctl`: sends a request to a running master and prints the response.

mod adopt;
mod answer;
mod autopilot;
mod scrub;
mod waiting;

use crate::cli::client::ClientOptions;
use answer::{ask, is_good, show};
use cfs_master::wire::reply::printable;
use clap::{Args, Subcommand, ValueEnum};
use percent_encoding::{utf8_percent_encode, NON_ALPHANUMERIC};
use serde::Deserialize;
use std::io::{stdin, stdout, IsTerminal, Write};
use std::process::ExitCode;
use waiting::Patience;

#[derive(Args)]
pub struct Ctl {
    #[command(flatten)]
    client: ClientOptions,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    question: Question,
}

#[derive(Subcommand)]
enum Question {
    /// List health problems by severity, and how many failures the cluster tolerates. Exits 1 if
    /// there are problems.
    Health,
    /// Check whether these storage nodes and masters can safely be stopped together. Exits 1 if
    /// not.
    OkToStop {
        /// HOST:PORT of a node or master, or HOST for all of them on that machine.
        #[arg(required = true)]
        nodes: Vec<String>,
        /// Wait until it is safe to stop them and every restarted node has loaded its partitions.
        #[arg(long)]
        wait: bool,
        /// Also fail if a volume would be left without a writable partition.
        #[arg(long)]
        keep_writable: bool,
    },
    /// Move raft leaders off a storage node before a restart. Exits 0 if it is safe to restart.
    PrepareRestart {
        /// HOST:PORT of a storage node, or HOST for all storage nodes on that machine.
        #[arg(value_name = "HOST[:PORT]")]
        node: String,
        /// Also fail if a volume would be left without a writable partition.
        #[arg(long)]
        keep_writable: bool,
    },
    /// Put a node or zone into maintenance. While all other nodes are up, `health` does not report
    /// it as down and its disks are not decommissioned automatically.
    Maintenance {
        place: Place,
        /// Address of the node, or name of the zone.
        name: String,
        #[command(flatten)]
        quiet: Quiet,
    },
    /// Temporarily hide a health code from `health`.
    Mute {
        /// Health code, such as NODE_DOWN.
        code: String,
        #[command(flatten)]
        quiet: Quiet,
    },
    /// List the cluster settings, their defaults and who last changed them.
    Settings {
        /// List only settings that were changed or differ from the default.
        #[arg(long)]
        changed: bool,
        /// Revert the change with this number.
        #[arg(long, value_name = "CHANGE", conflicts_with = "changed")]
        undo: Option<u64>,
    },
    /// After a restore, reconcile the metadata with the storage nodes. Exits 0 once the restore is
    /// complete.
    Adopt(adopt::Adopt),
    /// Allow unknown storage nodes to register. Without an address, list the nodes awaiting
    /// admission.
    Admit {
        /// Addresses of the nodes to admit.
        #[arg(value_name = "HOST:PORT")]
        nodes: Vec<String>,
    },
    /// Rebuild data partitions from surviving replicas after permanent loss of nodes or replicas.
    /// Exits 0 once all recoverable data partitions are repaired.
    Recover {
        /// HOST:PORT of each node that is lost or has lost replicas.
        #[arg(required = true)]
        lost: Vec<String>,
        /// Rebuild from the surviving replicas. Data that only the lost nodes had is
        /// lost. The default is a dry run.
        #[arg(long)]
        yes: bool,
    },
    /// Check that master metadata, raft groups and nodes agree on every partition. Exits 1 if not.
    Fsck {
        /// Check this volume only.
        volume: Option<String>,
    },
    /// Compare the replicas of data partitions. With --wait, exits 1 if there are findings or skipped partitions.
    Scrub(scrub::Scrub),
    /// Show what the autopilot does and advises, or control it.
    Autopilot {
        #[command(subcommand)]
        order: Option<autopilot::Order>,
    },
    /// Explain the state of a partition, volume, node or replica move.
    Why {
        what: What,
        /// Partition ID, volume name, node address or move number.
        which: String,
    },
    /// Show your identity and roles, as the masters see them.
    Whoami,
    /// Show the access control mode and the requests that lacked permission, or set the mode.
    Protect {
        mode: Option<Mode>,
        /// Enforce access control even if storage nodes would be denied.
        #[arg(long, requires = "mode")]
        force: bool,
    },
    /// Create, list and revoke access tokens. A token gives its role to any caller that presents
    /// it.
    Token {
        #[command(subcommand)]
        what: Token,
    },
    /// Grant a role to an IP address, an address range or a certificate name.
    Grant {
        #[command(flatten)]
        whom: Whom,
        #[command(flatten)]
        role: Role,
    },
    /// Revoke the role of an IP address, an address range or a certificate name.
    Revoke {
        #[command(flatten)]
        whom: Whom,
        /// Revoke the role even if storage nodes would be denied.
        #[arg(long)]
        force: bool,
    },
    /// Show the audit log of changes, oldest first.
    Audit {
        /// Show only entries newer than this, such as 24h.
        #[arg(long, value_name = "TIME")]
        since: Option<String>,
        /// Filter by the caller's address, or by part of its token or certificate name.
        #[arg(long)]
        who: Option<String>,
        /// Filter by volume.
        #[arg(long)]
        volume: Option<String>,
    },
    /// Delete a volume or user, decommission a node, or remove a master. Shows the impact and asks
    /// for confirmation first.
    Delete {
        thing: Thing,
        /// Name of the volume or user, or address of the node or master.
        name: String,
        /// Confirm without a prompt by repeating the name or address.
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
        /// Cancel a delayed volume deletion or the decommission of a data node.
        #[arg(long, conflicts_with = "confirm")]
        undo: bool,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Mode {
    /// Do not check permissions.
    Off,
    /// Allow requests that lack permission, but log and count them.
    Warn,
    /// Deny requests that lack permission.
    Enforce,
}

#[derive(Subcommand)]
enum Token {
    /// Create a token and print it. It cannot be displayed again.
    Create {
        /// Name of the token: letters, digits, '-' and '_'.
        name: String,
        #[command(flatten)]
        role: Role,
    },
    /// Revoke a token.
    Withdraw { name: String },
    /// List all tokens, addresses and certificate names that have a role.
    List,
}

#[derive(Args)]
struct Role {
    /// One of reader, node, owner, object, operator or admin.
    #[arg(long)]
    role: String,
    /// Volume that the owner role applies to.
    #[arg(long, default_value = "")]
    volume: String,
    /// Days until the role expires; 0 means never.
    #[arg(long, default_value_t = 0)]
    days: u64,
}

impl Role {
    fn parameters(&self) -> String {
        let Self { role, volume, days } = self;
        format!("role={}&volume={}&days={days}&", encoded(role), encoded(volume))
    }
}

#[derive(Args)]
#[group(required = true, multiple = false)]
struct Whom {
    /// IP address or CIDR range, such as 10.0.1.7 or 10.0.1.0/24.
    #[arg(long)]
    address: Option<String>,
    /// Name in a client certificate.
    #[arg(long)]
    certificate: Option<String>,
}

impl Whom {
    fn parameters(&self) -> String {
        match (&self.address, &self.certificate) {
            (Some(address), _) => format!("address={}&", encoded(address)),
            (None, name) => {
                format!("certificate={}&", encoded(name.as_deref().unwrap_or_default()))
            }
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Thing {
    Volume,
    User,
    /// Decommission a data node or meta node: drain it, then remove it.
    Node,
    Master,
}

impl Thing {
    /// The parameter of `/deletion`.
    fn parameter(self) -> &'static str {
        match self {
            Self::Volume => "volume",
            Self::User => "user",
            Self::Node => "node",
            Self::Master => "master",
        }
    }
}

/// The answer of `/deletion`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Deletion {
    what: String,
    hits: Vec<String>,
    word: String,
    request: String,
    undo: String,
}

#[derive(Clone, Copy, ValueEnum)]
enum Place {
    Node,
    Zone,
}

#[derive(Args)]
struct Quiet {
    /// Duration, such as 40m, 4h or 2d.
    #[arg(long = "for", value_name = "TIME", default_value = "1h")]
    time: String,
    /// Reason to display in `health`.
    #[arg(long, default_value = "")]
    reason: String,
    /// End the maintenance or mute now.
    #[arg(long)]
    end: bool,
}

impl Quiet {
    fn parameters(&self) -> String {
        let Self { time, reason, end } = self;
        format!("for={}&reason={}&end={end}&", encoded(time), encoded(reason))
    }
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Addresses of nodes as one parameter. People also type them as URLs, and with commas.
fn listed(addrs: &[String]) -> String {
    let all = addrs.iter().flat_map(|it| it.split(',')).map(str::trim).filter(|it| !it.is_empty());
    let bare =
        all.map(|it| it.split_once("://").map_or(it, |(_, rest)| rest).trim_end_matches('/'));
    encoded(&bare.collect::<Vec<_>>().join(","))
}

#[derive(Clone, Copy, ValueEnum)]
enum What {
    DataPartition,
    MetaPartition,
    Volume,
    Node,
    Move,
}

impl What {
    /// The parameter of `/why`.
    fn parameter(self) -> &'static str {
        match self {
            Self::DataPartition => "dataPartition",
            Self::MetaPartition => "metaPartition",
            Self::Volume => "volume",
            Self::Node => "node",
            Self::Move => "move",
        }
    }
}

/// Sends the request and prints the response. Returns 1 if the verdict is negative, else 0.
///
/// # Errors
/// No master is reachable, or the request is rejected.
pub async fn run(ctl: &Ctl) -> Result<ExitCode, String> {
    ctl.client.check()?;
    if let Question::Delete { thing, name, confirm, undo } = &ctl.question {
        return delete(ctl, *thing, name, confirm.as_deref(), *undo).await;
    }
    if let Question::Scrub(scrub) = &ctl.question {
        return scrub.run(ctl).await;
    }
    let format = if ctl.json { "json" } else { "text" };
    let target = |force: bool| {
        let question = match &ctl.question {
            Question::Health => "/health?".to_owned(),
            Question::OkToStop { nodes, keep_writable, .. } => {
                format!("/okToStop?addr={}&keepWritable={keep_writable}&", listed(nodes))
            }
            Question::PrepareRestart { node, keep_writable } => {
                format!(
                    "/prepareRestart?addr={}&keepWritable={keep_writable}&",
                    listed(std::slice::from_ref(node))
                )
            }
            Question::Admit { nodes } => format!("/admit?addr={}&", listed(nodes)),
            Question::Maintenance { place, name, quiet } => {
                let place = if matches!(place, Place::Node) { "node" } else { "zone" };
                format!("/maintenance?{place}={}&{}", encoded(name), quiet.parameters())
            }
            Question::Mute { code, quiet } => {
                format!("/mute?code={}&{}", encoded(code), quiet.parameters())
            }
            Question::Settings { undo: Some(number), .. } => {
                format!("/settings/undo?number={number}&")
            }
            Question::Settings { changed, .. } => format!("/settings?changed={changed}&"),
            Question::Adopt(adopt) => adopt.target(force),
            Question::Recover { lost, yes } => {
                format!("/recover?addr={}&yes={yes}&", listed(lost))
            }
            Question::Fsck { volume: None } => "/fsck?".to_owned(),
            Question::Fsck { volume: Some(volume) } => format!("/fsck?volume={}&", encoded(volume)),
            Question::Why { what, which } => {
                format!("/why?{}={}&", what.parameter(), encoded(which))
            }
            Question::Autopilot { order } => autopilot::target(order.as_ref()),
            Question::Whoami => "/whoami?".to_owned(),
            Question::Protect { mode: None, .. } => "/protection?".to_owned(),
            Question::Protect { mode: Some(mode), force } => {
                let mode = mode.to_possible_value().expect("none is hidden");
                format!("/protection/set?mode={}&force={force}&", mode.get_name())
            }
            Question::Token { what: Token::Create { name, role } } => {
                format!("/right/grant?token={}&{}", encoded(name), role.parameters())
            }
            Question::Token { what: Token::Withdraw { name } } => {
                format!("/right/revoke?token={}&", encoded(name))
            }
            Question::Token { what: Token::List } => "/right/list?".to_owned(),
            Question::Grant { whom, role } => {
                format!("/right/grant?{}{}", whom.parameters(), role.parameters())
            }
            Question::Revoke { whom, force } => {
                format!("/right/revoke?{}force={force}&", whom.parameters())
            }
            Question::Audit { since, who, volume } => {
                let said = |name: &str, value: &Option<String>| match value {
                    Some(value) => format!("{name}={}&", encoded(value)),
                    None => String::new(),
                };
                let (since, who) = (said("since", since), said("who", who));
                format!("/audit?{since}{who}{}", said("volume", volume))
            }
            Question::Delete { .. } | Question::Scrub(_) => unreachable!("it has its own dialogue"),
        };
        format!("{question}format={format}")
    };
    let patience = match &ctl.question {
        Question::OkToStop { wait: true, .. } => Some(Patience::STOP),
        Question::Adopt(adopt) if adopt.yes => Some(Patience::ADOPTION),
        Question::Recover { yes: true, .. } => Some(Patience::RECOVERY),
        _ => None,
    };
    let mut answer = match patience {
        Some(patience) => patience.ask(&ctl.client, &target(false)).await?,
        None => ask(&ctl.client, &target(false)).await?,
    };
    // Force only after the nodes have had time to report.
    if matches!(&ctl.question, Question::Adopt(adopt) if adopt.force) && !is_good(&answer) {
        answer = Patience::ADOPTION.ask(&ctl.client, &target(true)).await?;
    }
    show(&answer);
    let is_yes_or_no = matches!(
        ctl.question,
        Question::Health
            | Question::OkToStop { .. }
            | Question::PrepareRestart { .. }
            | Question::Adopt(_)
            | Question::Recover { .. }
            | Question::Fsck { .. }
    );
    Ok(ExitCode::from(u8::from(is_yes_or_no && !is_good(&answer))))
}

/// `cfs-master ctl delete`. A person confirms it by its name.
async fn delete(
    ctl: &Ctl,
    thing: Thing,
    name: &str,
    confirm: Option<&str>,
    undo: bool,
) -> Result<ExitCode, String> {
    let question = format!("/deletion?{}={}&format=json", thing.parameter(), encoded(name));
    let plan = ask(&ctl.client, &question).await?;
    let plan: Deletion = serde_json::from_str(&plan).map_err(|why| why.to_string())?;
    if undo {
        if plan.undo.is_empty() {
            return Err(format!("the deletion of {} cannot be undone", plan.what));
        }
        show(&unquoted(ask(&ctl.client, &plan.undo).await?));
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("{}", printable(&plan.what));
    plan.hits.iter().for_each(|hit| eprintln!("  {}", printable(hit)));
    let typed = match confirm {
        Some(word) => word.to_owned(),
        None if stdin().is_terminal() => {
            eprint!("Type {} to delete it: ", plan.word);
            stdout().flush().map_err(|why| why.to_string())?;
            let mut line = String::new();
            stdin().read_line(&mut line).map_err(|why| why.to_string())?;
            line
        }
        None => return Err(format!("nothing deleted; rerun with --confirm {}", plan.word)),
    };
    if typed.trim() != plan.word {
        return Err(format!("nothing deleted: the confirmation does not match {}", plan.word));
    }
    show(&unquoted(ask(&ctl.client, &plan.request).await?));
    Ok(ExitCode::SUCCESS)
}

/// The text in a JSON string.
fn unquoted(json: String) -> String {
    serde_json::from_str(&json).unwrap_or(json)
}

//! `cfs-master ctl`: asks a running master, and prints its answer.

mod adopt;
mod answer;
mod scrub;
mod waiting;

use crate::asking::Asking;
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
    asking: Asking,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    question: Question,
}

#[derive(Subcommand)]
enum Question {
    /// What needs care, worst first, and how much may fail. Ends with 1 if something needs care.
    Health,
    /// May these storage nodes and masters stop at the same time? Ends with 1 if not.
    OkToStop {
        /// Their addresses: HOST:PORT, or HOST for all on that machine.
        #[arg(required = true)]
        nodes: Vec<String>,
        /// Ask until they may, and every restarted node has loaded its partitions.
        #[arg(long)]
        wait: bool,
        /// Say no if a volume would be left without a writable partition.
        #[arg(long)]
        keep_writable: bool,
    },
    /// Move raft leaders off a storage node, or off all on a machine. Ends with 0 when it may restart.
    PrepareRestart {
        #[arg(value_name = "HOST[:PORT]")]
        node: String,
        /// Say no if a volume would be left without a writable partition.
        #[arg(long)]
        keep_writable: bool,
    },
    /// A node or a zone will be silent for a while. `health` does not report it, and no disk of it is decommissioned automatically,
    /// until its time is over or another node is silent too.
    Maintenance {
        place: Place,
        /// Address of the node, or name of the zone.
        name: String,
        #[command(flatten)]
        quiet: Quiet,
    },
    /// Leave a code out of `health` for a while.
    Mute {
        /// As `health` shows it, such as NODE_DOWN.
        code: String,
        #[command(flatten)]
        quiet: Quiet,
    },
    /// The cluster's settings, their defaults, and who changed them last.
    Settings {
        /// Those that differ from the default, or were changed.
        #[arg(long)]
        changed: bool,
        /// Give the setting that this change concerns its last value back.
        #[arg(long, value_name = "CHANGE", conflicts_with = "changed")]
        undo: Option<u64>,
    },
    /// After a restore: compare the records with what the nodes hold. Ends with 0 when they count.
    Adopt(adopt::Adopt),
    /// Let unknown storage nodes register. Without an address: list those that are held back.
    Admit {
        #[arg(value_name = "HOST:PORT")]
        nodes: Vec<String>,
    },
    /// Storage nodes are permanently lost, or run and have lost replicas: rebuild from what is left.
    /// Ends with 0 when no data partition waits for them any more.
    Recover {
        /// Addresses of the lost nodes, HOST:PORT.
        #[arg(required = true)]
        lost: Vec<String>,
        /// Go on with what is left, and replicate it again.
        #[arg(long)]
        yes: bool,
    },
    /// Do records, raft groups and nodes agree on each partition? Ends with 1 if not.
    Fsck {
        /// Look at this volume only.
        volume: Option<String>,
    },
    /// Compare the replicas of data partitions. With --wait, exits 1 if there are findings or skipped partitions.
    Scrub(scrub::Scrub),
    /// Why something is as it is.
    Why {
        what: What,
        /// Its number, name or address.
        which: String,
    },
    /// What you show the masters, and the roles that it gives you.
    Whoami,
    /// Whether the masters ask for rights, and which requests lacked them. With a mode: change it.
    Protect {
        mode: Option<Mode>,
        /// Enforce rights although storage nodes would be refused.
        #[arg(long, requires = "mode")]
        force: bool,
    },
    /// Make, list and withdraw tokens. Whoever shows one has its role.
    Token {
        #[command(subcommand)]
        what: Token,
    },
    /// Give a role to an address, a range of addresses or a name in a certificate.
    Grant {
        #[command(flatten)]
        whom: Whom,
        #[command(flatten)]
        role: Role,
    },
    /// Take the role of an address or a certificate back.
    Revoke {
        #[command(flatten)]
        whom: Whom,
        /// Do it although storage nodes would be refused.
        #[arg(long)]
        force: bool,
    },
    /// Who changed what, the newest last.
    Audit {
        /// How long ago at most, such as 24h.
        #[arg(long, value_name = "TIME")]
        since: Option<String>,
        /// Part of the name that the caller showed, or his address.
        #[arg(long)]
        who: Option<String>,
        #[arg(long)]
        volume: Option<String>,
    },
    /// Show what a deletion will hit, and do it when its name is typed again.
    Delete {
        thing: Thing,
        /// Its name or address.
        name: String,
        /// Its name again, for scripts.
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
        /// Take the deletion back.
        #[arg(long, conflicts_with = "confirm")]
        undo: bool,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Mode {
    /// Nobody is asked for rights.
    Off,
    /// Requests without the right to them are done, logged and counted.
    Warn,
    /// They are refused.
    Enforce,
}

#[derive(Subcommand)]
enum Token {
    /// Print a new token. It cannot be shown again.
    Create {
        /// Letters, digits, '-' and '_'.
        name: String,
        #[command(flatten)]
        role: Role,
    },
    /// It counts no more.
    Withdraw { name: String },
    /// All tokens, addresses and certificates that have a role.
    List,
}

#[derive(Args)]
struct Role {
    /// reader, node, owner, object, operator or admin.
    #[arg(long)]
    role: String,
    /// That of an owner.
    #[arg(long, default_value = "")]
    volume: String,
    /// Days until it ends; 0: it has no end.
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
    /// Such as 10.0.1.7 or 10.0.1.0/24.
    #[arg(long)]
    address: Option<String>,
    /// A name in a certificate.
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
    /// A data node or a meta node: its replicas are moved first.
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
    /// How long, such as 40m, 4h or 2d.
    #[arg(long = "for", value_name = "TIME", default_value = "1h")]
    time: String,
    /// What others should know.
    #[arg(long, default_value = "")]
    reason: String,
    /// It is over.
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

/// Asks, prints the answer and returns 0 if it is good, else 1.
///
/// # Errors
/// No master answers, or it refuses.
pub async fn run(ctl: &Ctl) -> Result<ExitCode, String> {
    ctl.asking.check()?;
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
        Some(patience) => patience.ask(&ctl.asking, &target(false)).await?,
        None => ask(&ctl.asking, &target(false)).await?,
    };
    // Only now, when the nodes had their time.
    if matches!(&ctl.question, Question::Adopt(adopt) if adopt.force) && !is_good(&answer) {
        answer = Patience::ADOPTION.ask(&ctl.asking, &target(true)).await?;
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
    let plan = ask(&ctl.asking, &question).await?;
    let plan: Deletion = serde_json::from_str(&plan).map_err(|why| why.to_string())?;
    if undo {
        if plan.undo.is_empty() {
            return Err(format!("the deletion of {} cannot be taken back", plan.what));
        }
        show(&unquoted(ask(&ctl.asking, &plan.undo).await?));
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
        None => return Err(format!("nothing is deleted: --confirm {} does it", plan.word)),
    };
    if typed.trim() != plan.word {
        return Err(format!("nothing is deleted: {} was not typed", plan.word));
    }
    show(&unquoted(ask(&ctl.asking, &plan.request).await?));
    Ok(ExitCode::SUCCESS)
}

/// The text in a JSON string.
fn unquoted(json: String) -> String {
    serde_json::from_str(&json).unwrap_or(json)
}

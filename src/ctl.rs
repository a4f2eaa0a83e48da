//! `cfs-master ctl`: asks a running master, and prints its answer.

mod scrub;

use crate::asking::Asking;
use cfs_master::env::tokio::production;
use clap::{Args, Subcommand, ValueEnum};
use percent_encoding::{utf8_percent_encode, NON_ALPHANUMERIC};
use serde::Deserialize;
use serde_json::Value;
use std::io::{stdin, stdout, IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

const ANSWERS_WITHIN: Duration = Duration::from_secs(30);
const ANSWER_BYTES_MAX: usize = 256 << 20;
const ASKS_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// Within these a new leader hears all nodes, and then those that it has found with their help.
const ADOPTION_TRIES: usize = 20;
/// Small partitions are replicated again within these.
const RECOVERY_TRIES: usize = 100;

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
        /// Their addresses, HOST:PORT.
        #[arg(required = true)]
        nodes: Vec<String>,
        /// Ask until they may.
        #[arg(long)]
        wait: bool,
    },
    /// Move raft leaders off a storage node. Ends with 0 when it may restart.
    PrepareRestart {
        #[arg(value_name = "HOST:PORT")]
        node: String,
    },
    /// A node or a zone will be silent for a while. Nothing is repaired or reported because of it,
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
    Adopt {
        /// Add what the records lack, until nothing is missing.
        #[arg(long)]
        yes: bool,
        /// Let the records count although some nodes or partitions are lost for good.
        #[arg(long, requires = "yes")]
        force: bool,
    },
    /// Storage nodes are lost for good: what is left of partitions that had their majority there?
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
    /// reader, node, owner, operator or admin.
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
    /// How long, such as 40m or 4h.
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
            Question::OkToStop { nodes, .. } => {
                format!("/okToStop?addr={}&", encoded(&nodes.join(",")))
            }
            Question::PrepareRestart { node } => format!("/prepareRestart?addr={}&", encoded(node)),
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
            Question::Adopt { yes, .. } => format!("/adopt?yes={yes}&force={force}&"),
            Question::Recover { lost, yes } => {
                format!("/recover?addr={}&yes={yes}&", encoded(&lost.join(",")))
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
    let tries = match ctl.question {
        Question::OkToStop { wait: true, .. } => usize::MAX,
        Question::Adopt { yes: true, .. } => ADOPTION_TRIES,
        Question::Recover { yes: true, .. } => RECOVERY_TRIES,
        _ => 1,
    };
    if matches!(ctl.question, Question::Adopt { yes: true, .. }) {
        eprintln!("comparing records and nodes: this takes up to a minute");
    }
    let env = production();
    let mut answer = ask(&ctl.asking, &target(false)).await;
    for _ in 1..tries {
        if answer.as_ref().is_ok_and(|answer| is_good(answer)) {
            break;
        }
        env.sleep(ASKS_AGAIN_AFTER).await;
        answer = ask(&ctl.asking, &target(false)).await;
    }
    // Only now, when the nodes had their time.
    if matches!(ctl.question, Question::Adopt { force: true, .. }) {
        answer = ask(&ctl.asking, &target(true)).await;
    }
    let answer = answer?;
    println!("{}", answer.trim_end());
    let is_yes_or_no = matches!(
        ctl.question,
        Question::Health
            | Question::OkToStop { .. }
            | Question::PrepareRestart { .. }
            | Question::Adopt { .. }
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
        println!("{}", ask(&ctl.asking, &plan.undo).await?.trim_matches('"'));
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("{}", plan.what);
    plan.hits.iter().for_each(|hit| eprintln!("  {hit}"));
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
    println!("{}", ask(&ctl.asking, &plan.request).await?.trim_matches('"'));
    Ok(ExitCode::SUCCESS)
}

async fn ask(asking: &Asking, target: &str) -> Result<String, String> {
    let (status, body) = asking.get(target, ANSWER_BYTES_MAX, ANSWERS_WITHIN).await?;
    let addr = &asking.addr;
    let text = String::from_utf8_lossy(&body).into_owned();
    if !status.is_success() {
        return Err(format!("{addr} answers {status}: {}", text.trim_end()));
    }
    // A refusal is JSON, whatever was asked for.
    match serde_json::from_str::<Value>(&text) {
        Ok(reply) if reply["code"] != 0 => {
            Err(reply["msg"].as_str().unwrap_or("the master refuses").to_owned())
        }
        Ok(reply) => Ok(reply["data"].to_string()),
        Err(_) => Ok(text),
    }
}

/// The answer to a question for yes or no, as text or as JSON.
fn is_good(answer: &str) -> bool {
    match serde_json::from_str::<Value>(answer) {
        Ok(data) => data["Ok"] == true || data["Status"] == "ok",
        Err(_) => answer.starts_with("yes") || answer.starts_with("OK"),
    }
}

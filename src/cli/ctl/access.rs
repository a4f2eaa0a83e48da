//! Access control: `whoami`, `protect`, `token`, `grant`, `revoke` and `audit`.

use super::output::{table, text};
use super::request::{Request, to};
use super::{Ctl, Outcome};
use crate::cli::arguments;
use cfs_master::go::GoTime;
use clap::{Args, Subcommand, ValueEnum};
use serde::Deserialize;
use std::io::{IsTerminal, stderr};

#[derive(Subcommand)]
pub enum Command {
    /// Show your identity and roles, as the masters see them.
    #[command(after_help = example!("whoami"))]
    Whoami,
    /// Show the access control mode and the requests that lacked permission, or set the mode.
    #[command(after_help = example!("protect warn"))]
    Protect {
        mode: Option<Mode>,
        /// Set the mode even if storage nodes or object nodes may be denied.
        #[arg(long, requires = "mode")]
        force: bool,
    },
    /// Create, list and revoke access tokens. A token gives its role to any caller that presents
    /// it.
    #[command(after_help = example!("token list"))]
    Token {
        #[command(subcommand)]
        what: Token,
    },
    /// Grant a role to an IP address, an address range or a certificate name.
    #[command(after_help = example!("grant --address 10.0.1.0/24 --role node"))]
    Grant {
        #[command(flatten)]
        whom: Whom,
        #[command(flatten)]
        role: Role,
        /// Apply the role to requests with browser headers too, as cubefs-dashboard sends them.
        /// Requires a single address, at which no browser runs.
        #[arg(long, conflicts_with = "certificate")]
        relays_browsers: bool,
    },
    /// Revoke the role of an IP address, an address range or a certificate name.
    #[command(after_help = example!("revoke --address 10.0.1.0/24"))]
    Revoke {
        #[command(flatten)]
        whom: Whom,
        /// Revoke the role even if storage nodes would be denied.
        #[arg(long)]
        force: bool,
    },
    /// Show the audit log of changes, oldest first.
    #[command(after_help = example!("audit --since 24h"))]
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
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Mode {
    /// Do not check permissions.
    Off,
    /// Allow requests that lack permission, but log and count them.
    Warn,
    /// As standard, but for a week CubeFS programs need no role, and their addresses are recorded.
    Learn,
    /// Deny requests that lack permission. Everybody may read, and root on a master's machine is an admin.
    Standard,
    /// Deny requests that lack permission. Only granted roles count.
    Enforce,
}

#[derive(Subcommand)]
pub enum Token {
    /// Create a token and print it. It cannot be displayed again.
    #[command(after_help = example!("token create monitoring --role reader --days 90"))]
    Create {
        /// Name of the token: letters, digits, '-' and '_'.
        name: String,
        #[command(flatten)]
        role: Role,
    },
    /// Revoke a token.
    #[command(after_help = example!("token withdraw monitoring"), alias = "revoke")]
    Withdraw { name: String },
    /// List all tokens, addresses and certificate names that have a role.
    #[command(after_help = example!("token list"))]
    List,
}

#[derive(Args)]
pub struct Role {
    /// One of reader, node, owner, object, operator or admin.
    #[arg(long)]
    role: String,
    /// Volume that the owner role applies to.
    #[arg(long, default_value = "")]
    volume: String,
    /// Days until the role expires; 0 means never.
    #[arg(long, default_value_t = 0, value_parser = arguments::days)]
    days: u64,
}

impl Role {
    pub(super) fn without_expiry(role: &str) -> Self {
        Self { role: role.to_owned(), volume: String::new(), days: 0 }
    }

    /// As [`Self::grant`], also for requests with a browser's headers.
    pub(super) fn grant_with_browsers(&self, whom: (&str, &str)) -> (String, Request) {
        let (preview, request) = self.grant(whom);
        let risk = "Any web page that is opened at this address can use the role.";
        (format!("{preview}\n  {risk}"), request.with("relaysBrowsers", true))
    }

    /// The preview and the request that grant it.
    pub(super) fn grant(&self, (proof, name): (&str, &str)) -> (String, Request) {
        let Self { role, volume, days } = self;
        let scope = if volume.is_empty() { String::new() } else { format!(" of volume {volume}") };
        let time = if *days == 0 { "without expiry".into() } else { format!("for {days} days") };
        let request = to("/right/grant")
            .with(proof, name)
            .with("role", cfs_master::api::routing::typed::keyword(role))
            .with("volume", volume)
            .with("days", days);
        (format!("Grant the {role} role{scope} to {proof} {name}, {time}."), request)
    }
}

#[derive(Args)]
#[group(required = true, multiple = false)]
pub struct Whom {
    /// IP address or CIDR range, such as 10.0.1.7 or 10.0.1.0/24.
    #[arg(long)]
    address: Option<String>,
    /// Name in a client certificate.
    #[arg(long)]
    certificate: Option<String>,
}

impl Whom {
    fn parameter(&self) -> (&str, &str) {
        match (&self.address, &self.certificate) {
            (Some(address), _) => ("address", address),
            (None, name) => ("certificate", name.as_deref().unwrap_or_default()),
        }
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let revoke = |(proof, name): (&str, &str), force: bool| {
            (
                format!("Revoke the role of {proof} {name}."),
                to("/right/revoke").with(proof, name).with("force", force),
            )
        };
        let (preview, request) = match self {
            Self::Whoami => return ctl.show(to("/whoami")).await,
            Self::Protect { mode: None, .. } => return ctl.show(to("/protection")).await,
            Self::Token { what: Token::List } => {
                return ctl.render(to("/right/list?format=json"), list).await;
            }
            Self::Audit { since, who, volume } => {
                return ctl
                    .show(
                        to("/audit")
                            .given("since", since)
                            .given("who", who)
                            .given("volume", volume),
                    )
                    .await;
            }
            Self::Protect { mode: Some(mode), force } => {
                let mode = mode.to_possible_value().expect("none is hidden");
                let preview = format!(
                    "Set access control to {}.\n  {}",
                    mode.get_name(),
                    mode.get_help().unwrap_or(&Default::default())
                );
                (preview, to("/protection/set").with("mode", mode.get_name()).with("force", force))
            }
            // A script that captures both streams must get the token alone.
            Self::Token { what: Token::Create { name, role } }
                if !ctl.dry_run && !stderr().is_terminal() =>
            {
                return ctl.show(role.grant(("token", name)).1).await;
            }
            Self::Token { what: Token::Create { name, role } } => role.grant(("token", name)),
            Self::Token { what: Token::Withdraw { name } } => revoke(("token", name), false),
            Self::Grant { whom, role, relays_browsers: false } => role.grant(whom.parameter()),
            Self::Grant { whom, role, relays_browsers: true } => {
                role.grant_with_browsers(whom.parameter())
            }
            Self::Revoke { whom, force } => revoke(whom.parameter(), *force),
        };
        ctl.preview(preview).show(request).await
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Right {
    proof: String,
    name: String,
    role: String,
    volume: String,
    until: i64,
    by: String,
    is_over: bool,
    #[serde(default)]
    relays_browsers: bool,
}

fn list(all: Vec<Right>) -> String {
    let rows = all.into_iter().map(|it| {
        let expiry = match it.until {
            0 => "never".into(),
            _ if it.is_over => "expired".into(),
            at => GoTime::of_secs(at).to_string(),
        };
        let kind = if it.relays_browsers { "browser relay".to_owned() } else { it.proof };
        [it.name, kind, it.role, it.volume, expiry, it.by].map(text)
    });
    table(
        ["NAME", "KIND", "ROLE", "VOLUME", "EXPIRES", "GRANTED BY"],
        rows,
        "No roles are granted.",
    )
}

//! `cfs-master ctl health`, `why` and `fsck`.

use super::output::{print, print_json, text};
use super::request::to;
use super::{Ctl, Outcome, node, output, quorum};
use clap::{Subcommand, ValueEnum};
use comfy_table::Cell;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

#[derive(Subcommand)]
pub enum Command {
    /// List incidents and health problems by severity, and how many failures the cluster tolerates. Exits 1 if
    /// there are problems.
    #[command(after_help = example!("health"))]
    Health,
    /// Explain the state of a partition, volume, node or replica move.
    #[command(after_help = example!("why data-partition 12"))]
    Why {
        what: What,
        /// Partition ID, volume name or move number. For nodes: HOST[:PORT], rack=[ZONE/]NAME or zone=NAME.
        which: String,
    },
    /// Check that master metadata, raft groups and nodes agree on every partition. Exits 1 if not.
    #[command(after_help = example!("fsck photos"))]
    Fsck {
        /// Check this volume only.
        volume: Option<String>,
    },
}

#[derive(Clone, Copy, ValueEnum)]
pub enum What {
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

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::Health => quorum::or_explain(ctl, ctl.show_verdict(to("/health"))).await,
            Self::Why { what: What::Node, which } => {
                let why = async |addr: &str| ctl.show(to("/why").with("node", addr)).await;
                node::for_each(&node::selected(ctl, which).await?, why).await
            }
            Self::Why { what, which } => ctl.show(to("/why").with(what.parameter(), which)).await,
            Self::Fsck { volume } => ctl.show_verdict(to("/fsck").given("volume", volume)).await,
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Why {
    state: String,
    because: Vec<String>,
}

/// The output of a `show` command: the fields of something, what `why` says of it, and a table.
pub async fn show_explained(
    ctl: &Ctl,
    (what, which): (What, impl Display),
    json: &impl Serialize,
    mut fields: Vec<(&str, Cell)>,
    table: String,
) -> Outcome {
    let why: Why = ctl.read(to("/why?format=json").with(what.parameter(), which)).await?;
    if ctl.json {
        let mut all = serde_json::json!(json);
        all["Why"] = serde_json::json!(why);
        return print_json(&all);
    }
    fields.push(("why", text(why.state)));
    fields.extend(why.because.iter().map(|it| ("", text(it))));
    print(&output::sections([output::fields(fields), table]))
}

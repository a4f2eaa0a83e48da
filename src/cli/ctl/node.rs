//! `cfs-master ctl node`.

use super::diagnose::{show_explained, What};
use super::output::{coloured, number, print, print_json, table, text, usage, usage_text};
use super::progress::describe;
use super::request::{bare, listed, to};
use super::{disk, drain, Ctl, Outcome};
use cfs_master::features::status::views::{NodeDetails, NodeRow};
use cfs_master::view::units::age;
use clap::Subcommand;
use comfy_table::Cell;

#[derive(Subcommand)]
pub enum Command {
    /// List nodes with their state and usage. The size of a meta node is its memory.
    #[command(after_help = example!("node list --kind data --zone default"))]
    List {
        /// List only nodes of this kind.
        #[arg(long, value_parser = ["data", "meta", "flash", "lc"])]
        kind: Option<String>,
        /// List only nodes in this zone.
        #[arg(long)]
        zone: Option<String>,
    },
    /// Show a node, its disks and its drain.
    #[command(after_help = example!("node show 10.0.1.1:17310"))]
    Show {
        /// HOST:PORT, or HOST if it has only one node.
        node: String,
    },
    /// Move all replicas off a node, then remove it from the cluster. Repeat it to resume, retry or wait.
    #[command(after_help = example!("node drain 10.0.1.1:17310 --wait"))]
    Drain {
        /// HOST:PORT, or HOST if it has only one node.
        node: String,
        /// Move the replicas to this node of the same node set.
        #[arg(long, value_name = "NODE", conflicts_with = "pause")]
        to: Option<String>,
        #[command(flatten)]
        options: drain::Options,
    },
    /// Cancel the drain of a node and return it to service. Replicas that have moved do not move back.
    #[command(after_help = example!("node undrain 10.0.1.1:17310"))]
    Undrain {
        /// HOST:PORT, or HOST if it has only one node.
        node: String,
        /// Enable its drained disks without a prompt.
        #[arg(long)]
        yes: bool,
    },
    /// Assign storage nodes to a rack. The rack default removes the assignment.
    #[command(after_help = example!("node set-rack r1 10.0.1.1 10.0.1.2:17310"))]
    SetRack {
        rack: String,
        /// HOST:PORT, or an IP address for all storage nodes on that machine.
        #[arg(required = true)]
        nodes: Vec<String>,
    },
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List { kind, zone } => list(ctl, kind.as_ref(), zone.as_ref()).await,
            Self::Show { node } => show(ctl, &find(ctl, node).await?).await,
            Self::Drain { node, to, options } => {
                drain::node(ctl, &find(ctl, node).await?, to.as_deref().map(bare), options).await
            }
            Self::SetRack { rack, nodes } => {
                let change = ctl.preview(format!("Assign {} to rack {rack}.", listed(nodes)));
                change
                    .send(to("/admin/setRack").with("addr", listed(nodes)).with("rack", rack))
                    .await?;
                change.done("Assigned. For the moves that follow, see cfs-master ctl autopilot plan placement".into())
            }
            Self::Undrain { node, yes } => {
                drain::undo::node(ctl, &find(ctl, node).await?, *yes).await
            }
        }
    }
}

/// The node with this address, or the only one on this host.
pub async fn find(ctl: &Ctl, typed: &str) -> Result<NodeDetails, String> {
    let mut addr = bare(typed).to_owned();
    if !addr.contains(':') {
        let all: Vec<NodeRow> = ctl.read(to("/status/nodes")).await?;
        let there: Vec<String> = all
            .into_iter()
            .map(|it| it.addr)
            .filter(|it| it.starts_with(&format!("{addr}:")))
            .collect();
        match &there[..] {
            [only] => addr.clone_from(only),
            [] => {
                return Err(format!(
                    "no node has the address {addr:?}; see cfs-master ctl node list"
                ))
            }
            _ => {
                return Err(format!(
                    "{addr} has several nodes; specify one of {}",
                    there.join(", ")
                ))
            }
        }
    }
    Ok(ctl.read(to("/status/node").with("addr", addr)).await?)
}

fn state(node: &NodeRow) -> Cell {
    let words = node.flags.iter().fold(node.state.clone(), |all, it| format!("{all}, {it}"));
    coloured(if node.state == "up" { &words } else { &node.state }, &words)
}

async fn list(ctl: &Ctl, kind: Option<&String>, zone: Option<&String>) -> Outcome {
    let mut all: Vec<NodeRow> = ctl.read(to("/status/nodes")).await?;
    all.retain(|it| {
        kind.is_none_or(|kind| *kind == it.kind) && zone.is_none_or(|zone| *zone == it.zone)
    });
    all.sort_by_cached_key(|it| {
        (it.kind.clone(), it.zone.clone(), it.addr.parse::<std::net::SocketAddr>().ok())
    });
    if ctl.json {
        return print_json(&all);
    }
    let rows = all.iter().map(|it| {
        let [used, size, percent] = usage(it.used, it.total).map(number);
        [
            text(&it.addr),
            text(&it.kind),
            text(&it.zone),
            text(&it.rack),
            text(&it.version),
            used,
            size,
            percent,
            number(it.partitions),
            state(it),
        ]
    });
    print(&table(
        [
            "ADDRESS",
            "KIND",
            "ZONE",
            "RACK",
            "VERSION",
            "USED",
            "SIZE",
            "USE",
            "PARTITIONS",
            "STATE",
        ],
        rows,
        "No nodes.",
    ))
}

async fn show(ctl: &Ctl, details: &NodeDetails) -> Outcome {
    let it = &details.node;
    let mut fields = vec![
        ("node", text(&it.addr)),
        ("kind", text(format!("{} {}", it.kind, it.media))),
        ("state", state(it)),
        ("zone", text(&it.zone)),
        ("rack", text(&it.rack)),
        ("version", text(&it.version)),
        ("node set", text(it.node_set)),
        (if it.kind == "meta" { "memory" } else { "space" }, text(usage_text(it.used, it.total))),
        ("partitions", text(it.partitions)),
    ];
    fields.extend(it.heard_secs.map(|secs| ("last report", text(format!("{} ago", age(secs))))));
    fields.extend(details.drain.as_ref().map(|it| ("drain", text(describe(it)))));
    show_explained(ctl, (What::Node, &it.addr), details, fields, disk::table_of(&details.disks, ""))
        .await
}

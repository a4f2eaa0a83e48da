//! `cfs-master ctl node`.

use super::change::assignments;
use super::diagnose::{What, show_explained};
use super::output::{coloured, number, print, print_json, table, text, usage, usage_text};
use super::progress::describe;
use super::request::{listed, to};
use super::{Ctl, Outcome, disk, drain};
use crate::cli::arguments;
use cfs_master::api::routing::typed::{self, Selector};
use cfs_master::features::status::views::{NodeDetails, NodeRow};
use cfs_master::view::units::age;
use clap::Subcommand;
use comfy_table::Cell;
use std::net::SocketAddr;
use std::process::ExitCode;

const KINDS: [&str; 4] = ["data", "meta", "flash", "lc"];
pub const STORAGE: &[&str] = &["data", "meta"];

#[derive(Subcommand)]
pub enum Command {
    /// List nodes with their state and usage. The size of a meta node is its memory.
    #[command(after_help = example!("node list --kind data --zone default"))]
    List {
        /// List only nodes of this kind.
        #[arg(long, value_parser = arguments::keyword(KINDS))]
        kind: Option<String>,
        /// List only nodes in this zone.
        #[arg(long)]
        zone: Option<String>,
    },
    /// Show a node, its disks and its drain.
    #[command(after_help = example!("node show 10.0.1.1:17310"))]
    Show {
        /// HOST:PORT, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        node: String,
    },
    /// Move all replicas off a node, then remove it from the cluster. Repeat it to resume, retry or wait.
    #[command(after_help = example!("node drain 10.0.1.1:17310 --wait"))]
    Drain {
        /// HOST:PORT, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        node: String,
        #[command(flatten)]
        options: drain::Options,
    },
    /// Cancel the drain of a node and return it to service. Replicas that have moved do not move back.
    #[command(after_help = example!("node undrain 10.0.1.1:17310"))]
    Undrain {
        /// HOST:PORT, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        node: String,
        /// Enable its drained disks without a prompt.
        #[arg(long)]
        yes: bool,
    },
    /// Set a storage node read-only, or limit the copies that drains read from it.
    #[command(after_help = example!("node set 10.0.1.1:17310 --read-only true"))]
    Set {
        /// HOST:PORT, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        node: String,
        /// Its partitions take no new files, and it gets no new replicas.
        #[arg(long, value_name = "BOOL", value_parser = arguments::switch, required_unless_present = "copies")]
        read_only: Option<bool>,
        /// Concurrent copies from a data node; 0 is unlimited.
        #[arg(long, value_name = "COUNT", conflicts_with = "read_only")]
        copies: Option<u64>,
    },
    /// Assign storage nodes to a rack. The rack default removes the assignment.
    #[command(after_help = example!("node set-rack r1 10.0.1.1 10.0.1.2:17310"))]
    SetRack {
        rack: String,
        /// HOST:PORT, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        #[arg(required = true)]
        nodes: Vec<String>,
    },
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List { kind, zone } => list(ctl, kind.as_ref(), zone.as_ref()).await,
            Self::Show { node } => {
                let show = async |addr: &str| show(ctl, &find(ctl, addr).await?).await;
                for_each(&selected(ctl, node).await?, show).await
            }
            Self::Drain { node, options } => match &selected(ctl, node).await?[..] {
                [one] => drain::node(ctl, &find(ctl, one).await?, options).await,
                several => drain::several::start(ctl, several, options).await,
            },
            Self::Set { node, read_only, copies } => {
                let addrs = match copies {
                    Some(_) => some(ctl, node, &["data"]).await?,
                    None => selected(ctl, node).await?,
                };
                for_each(&addrs, async |addr: &str| set(ctl, addr, read_only, copies).await).await
            }
            Self::SetRack { rack, nodes } => {
                let change = ctl.preview(format!("Assign {} to rack {rack}.", listed(nodes)));
                change
                    .send(to("/admin/setRack").with("addr", listed(nodes)).with("rack", rack))
                    .await?;
                change.done("Assigned. For the moves that follow, see cfs-master ctl autopilot plan placement".into())
            }
            Self::Undrain { node, yes } => match &selected(ctl, node).await?[..] {
                [one] => drain::undo::node(ctl, &find(ctl, one).await?, *yes).await,
                several => drain::several::undo(ctl, several, *yes).await,
            },
        }
    }
}

async fn set(ctl: &Ctl, addr: &str, read_only: &Option<bool>, copies: &Option<u64>) -> Outcome {
    let it = find(ctl, addr).await?.node;
    let request = match read_only {
        Some(on) => to("/admin/setNodeRdOnly")
            .with("nodeType", 1 + u8::from(it.kind == "data"))
            .with("rdOnly", on),
        None => to("/admin/updateDecommissionFirstHostParallelLimit")
            .given("decommissionFirstHostParallelLimit", copies),
    };
    let values = assignments(&[("read-only", read_only)]) + &assignments(&[("copies", copies)]);
    let change = ctl.preview(format!("On {}, set {values}.", it.addr));
    change.send(request.with("addr", &it.addr)).await?;
    change.done("Changed the node.".into())
}

/// The nodes of these kinds that `text` names. The master resolves host names, racks and zones.
async fn matching(ctl: &Ctl, text: &str, kinds: &[&str]) -> Result<Vec<String>, String> {
    let name = match Selector::of(text) {
        Selector::Node(addr) => typed::address(addr),
        Selector::Rack { .. } | Selector::Zone(_) => text,
    };
    // As from an unset variable.
    if name.is_empty() {
        return Ok(Vec::new());
    }
    if name.parse::<SocketAddr>().is_ok() {
        return Ok(vec![name.to_owned()]);
    }
    let all: Vec<NodeRow> = ctl.read(to("/status/nodes").with("addr", name)).await?;
    Ok(all.into_iter().filter(|it| kinds.contains(&&*it.kind)).map(|it| it.addr).collect())
}

/// The nodes of these kinds that `text` names: at least one.
async fn some(ctl: &Ctl, text: &str, kinds: &[&str]) -> Result<Vec<String>, String> {
    match matching(ctl, text, kinds).await? {
        none if none.is_empty() => typed::only_node(text, none).map(|it| vec![it]),
        some => Ok(some),
    }
}

/// Its storage nodes if it has several nodes.
pub async fn selected(ctl: &Ctl, text: &str) -> Result<Vec<String>, String> {
    match some(ctl, text, &KINDS).await? {
        one if one.len() == 1 => Ok(one),
        _ => some(ctl, text, STORAGE).await,
    }
}

/// Runs a command for each node, until one fails with an error. The exit code is 1 if any of theirs is.
pub async fn for_each(addrs: &[String], command: impl AsyncFn(&str) -> Outcome) -> Outcome {
    let mut code = ExitCode::SUCCESS;
    for addr in addrs {
        if command(addr).await? != ExitCode::SUCCESS {
            code = ExitCode::FAILURE;
        }
    }
    Ok(code)
}

/// The one node of these kinds that `text` names.
pub async fn address(ctl: &Ctl, text: &str, kinds: &[&str]) -> Result<String, String> {
    typed::only_node(text, matching(ctl, text, kinds).await?)
}

/// All storage nodes that the lists name.
pub async fn addresses(ctl: &Ctl, lists: &[String]) -> Result<Vec<String>, String> {
    let mut all = Vec::new();
    for text in lists.iter().flat_map(|it| typed::list(it)) {
        all.extend(some(ctl, text, STORAGE).await?);
    }
    Ok(all)
}

pub async fn find_of(ctl: &Ctl, text: &str, kinds: &[&str]) -> Result<NodeDetails, String> {
    Ok(ctl.read(to("/status/node").with("addr", address(ctl, text, kinds).await?)).await?)
}

pub async fn find(ctl: &Ctl, text: &str) -> Result<NodeDetails, String> {
    find_of(ctl, text, &KINDS).await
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
        (it.kind.clone(), it.zone.clone(), it.addr.parse::<SocketAddr>().ok())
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

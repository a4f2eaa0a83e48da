//! `cfs-master ctl partition`.

use super::diagnose::{What, show_explained};
use super::output::{by_volume, number, sections, state, table, text};
use super::request::to;
use super::{Ctl, Outcome, moves, node};
use cfs_master::features::status::views::{PartitionList, PartitionRow};
use cfs_master::view::units::{count, size};
use clap::{Args, Subcommand};

#[derive(Subcommand)]
pub enum Command {
    /// List partitions by volume. The worst are selected first.
    #[command(after_help = example!("partition list --degraded"))]
    List {
        /// List only partitions of this volume.
        #[arg(long)]
        volume: Option<String>,
        /// List only partitions with a replica on this node.
        #[arg(long, value_name = "HOST[:PORT]")]
        node: Option<String>,
        /// List only partitions that lack a replica, a leader or a quorum.
        #[arg(long)]
        degraded: bool,
        /// List at most this many, up to 10,000.
        #[arg(long, default_value_t = 100)]
        count: u32,
    },
    /// Show a partition and its replicas.
    #[command(after_help = example!("partition show 12", "partition show 3 --meta"))]
    Show(Partition),
    /// Add a replica on a node.
    #[command(after_help = example!("partition add-replica 12 10.0.1.1:17310 --wait"))]
    AddReplica {
        #[command(flatten)]
        partition: Partition,
        #[arg(value_name = "HOST[:PORT]")]
        node: String,
        /// Wait until the replica is verified, and show progress. Exits 1 if that fails.
        #[arg(long)]
        wait: bool,
    },
    /// Delete the replica on a node, without replacing it.
    #[command(after_help = example!("partition remove-replica 12 10.0.1.1:17310"))]
    RemoveReplica {
        #[command(flatten)]
        partition: Partition,
        #[arg(value_name = "HOST[:PORT]")]
        node: String,
        /// Remove a data replica without a comparison, even if it may be the only correct one. Its node keeps a backup.
        #[arg(long, conflicts_with = "meta")]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct Partition {
    /// ID of a data partition, or of a meta partition with --meta.
    id: u64,
    /// The ID is that of a meta partition.
    #[arg(long)]
    meta: bool,
}

impl Partition {
    async fn find(&self, ctl: &Ctl) -> Result<PartitionRow, String> {
        Ok(ctl.read(to("/status/partition").with("id", self.id).with("meta", self.meta)).await?)
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List { volume, node, degraded, count } => {
                let mut request = to("/status/partitions").given("volume", volume);
                if let Some(text) = node {
                    request = request.with("node", node::address(ctl, text, node::STORAGE).await?);
                }
                ctl.render(request.with("degraded", degraded).with("count", count), list).await
            }
            Self::Show(partition) => show(ctl, &partition.find(ctl).await?).await,
            Self::AddReplica { partition, node, wait } => {
                add(ctl, &partition.find(ctl).await?, node, *wait).await
            }
            Self::RemoveReplica { partition, node, force, yes } => {
                remove(ctl, &partition.find(ctl).await?, node, *force, *yes).await
            }
        }
    }
}

fn name(it: &PartitionRow) -> String {
    format!("{} partition {} of volume {}", it.kind, it.id, it.volume)
}

fn contents(it: &PartitionRow) -> String {
    if it.kind == "meta" { count(it.inodes as usize, "inode") } else { size(it.used) }
}

pub fn table_of(all: &[PartitionRow]) -> String {
    let rows = all.iter().map(|it| {
        let replicas = it.replicas.iter().map(|it| match it.state.as_str() {
            "leader" | "follower" => it.node.clone(),
            state => format!("{}({state})", it.node),
        });
        [
            text(format!("{} {}", it.kind, it.id)),
            number(contents(it)),
            state(&it.state),
            text(replicas.collect::<Vec<_>>().join(" ")),
        ]
    });
    table(["PARTITION", "USED", "STATE", "REPLICAS"], rows, "")
}

fn list(PartitionList { count, partitions }: PartitionList) -> String {
    let end = match partitions.len() {
        _ if count == 0 => "No partitions match.".into(),
        shown if shown < count => format!("{shown} of {count} are listed; raise --count for more."),
        _ => String::new(),
    };
    sections([by_volume(partitions, |it| &it.volume, table_of), end])
}

async fn show(ctl: &Ctl, it: &PartitionRow) -> Outcome {
    let fields = vec![
        ("partition", text(name(it))),
        ("state", state(&it.state)),
        ("used", text(contents(it))),
    ];
    let rows = it
        .replicas
        .iter()
        .map(|it| [text(&it.node), text(&it.zone), text(&it.disk), state(&it.state)]);
    let what = if it.kind == "meta" { What::MetaPartition } else { What::DataPartition };
    show_explained(
        ctl,
        (what, it.id),
        it,
        fields,
        table(["REPLICA", "ZONE", "DISK", "STATE"], rows, ""),
    )
    .await
}

async fn add(ctl: &Ctl, it: &PartitionRow, node: &str, wait: bool) -> Outcome {
    let node = &*node::address(ctl, node, &[&it.kind]).await?;
    let change = ctl.preview(format!(
        "Copy {} ({}) to {node}. It has {} of {} replicas.",
        name(it),
        contents(it),
        it.replicas.len(),
        it.replicas_wanted
    ));
    match change
        .send(to(&format!("/{}Replica/add", it.kind)).with("id", it.id).with("addr", node))
        .await?
    {
        Some(_) if wait => change.ended(moves::await_last(ctl, it.kind == "meta", it.id).await?),
        _ => change
            .done(format!("Created the replica on {node}. For progress: cfs-master ctl move list")),
    }
}

async fn remove(ctl: &Ctl, it: &PartitionRow, node: &str, force: bool, yes: bool) -> Outcome {
    let node = &*node::address(ctl, node, &[&it.kind]).await?;
    let others = it.replicas.iter().filter(|it| it.node != node);
    let others: Vec<String> = others.map(|it| format!("\n  {} ({})", it.node, it.state)).collect();
    if others.len() == it.replicas.len() {
        return Err(format!("{} has no replica on {node}", name(it)));
    }
    let change = ctl.preview(format!(
        "Delete the replica of {} on {node}. These remain:{}",
        name(it),
        others.concat()
    ));
    change.confirm(yes)?;
    let request = to(&format!("/{}Replica/delete", it.kind)).with("id", it.id).with("addr", node);
    change.send(if force { request.with("force", true) } else { request }).await?;
    change.done(format!("Removed the replica on {node}."))
}

//! `cfs-master ctl disk`.

use super::output::{number, print, print_json, state, table, text, usage};
use super::request::to;
use super::{Ctl, Outcome, drain, node};
use cfs_master::features::status::views::{DiskRow, NodeDetails};
use clap::{Args, Subcommand};

#[derive(Subcommand)]
pub enum Command {
    /// List disks with their state and usage.
    #[command(after_help = example!("disk list 10.0.1.1:17310"))]
    List {
        /// List only the disks of this node.
        node: Option<String>,
    },
    /// Move all replicas off a disk, and keep new ones away. Repeat it to resume, retry or wait.
    #[command(after_help = example!("disk drain 10.0.1.1:17310 /data3 --wait"))]
    Drain {
        #[command(flatten)]
        disk: Disk,
        #[command(flatten)]
        options: drain::Options,
    },
    /// Return a disk to service: after its replacement, or to cancel its drain.
    #[command(after_help = example!("disk undrain 10.0.1.1:17310 /data3"))]
    Undrain(Disk),
}

#[derive(Args)]
pub struct Disk {
    /// HOST[:PORT] of the data node.
    node: String,
    /// Path of the disk, as `disk list` shows it.
    path: String,
}

impl Disk {
    async fn find(&self, ctl: &Ctl) -> Result<(NodeDetails, DiskRow), String> {
        let node = node::find_of(ctl, &self.node, &["data"]).await?;
        match node
            .disks
            .iter()
            .find(|it| it.path.trim_end_matches('/') == self.path.trim_end_matches('/'))
            .cloned()
        {
            Some(disk) => Ok((node, disk)),
            None => Err(format!(
                "{0} has no disk {1:?}; see cfs-master ctl disk list {0}",
                node.node.addr, self.path
            )),
        }
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List { node } => {
                let mut all = match node {
                    Some(node) => node::find_of(ctl, node, &["data"]).await?.disks,
                    None => ctl.read(to("/status/disks")).await?,
                };
                all.sort_by_cached_key(|it| it.node.parse::<std::net::SocketAddr>().ok());
                if ctl.json { print_json(&all) } else { print(&table_of(&all, "No disks.")) }
            }
            Self::Drain { disk, options } => {
                drain::disk(ctl, &disk.find(ctl).await?.1, options).await
            }
            Self::Undrain(disk) => {
                let (node, disk) = disk.find(ctl).await?;
                drain::undo::disk(ctl, &node, &disk).await
            }
        }
    }
}

pub fn table_of(disks: &[DiskRow], empty: &str) -> String {
    let rows = disks.iter().map(|it| {
        let [used, size, percent] = usage(it.used, it.total).map(number);
        [
            text(&it.node),
            text(&it.path),
            used,
            size,
            percent,
            number(it.partitions),
            state(&it.state),
        ]
    });
    table(["NODE", "DISK", "USED", "SIZE", "USE", "PARTITIONS", "STATE"], rows, empty)
}

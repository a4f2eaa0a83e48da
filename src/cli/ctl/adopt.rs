//! The options of `cfs-master ctl adopt`.

use super::{encoded, listed};
use clap::Args;

#[derive(Args)]
pub struct Adopt {
    /// Apply the changes, and repeat until the metadata matches the nodes. The default is a dry
    /// run.
    #[arg(long)]
    pub yes: bool,
    /// Finish even if some nodes are unreachable. Their replicas can be adopted when they return.
    #[arg(long, requires = "yes")]
    pub force: bool,
    /// Keep a volume that was created after the backup, and make USER its owner.
    #[arg(long, value_name = "VOLUME=USER")]
    owner: Vec<String>,
    /// Keep a volume that was being deleted at the time of the backup.
    #[arg(long, value_name = "VOLUME")]
    keep: Vec<String>,
    /// Remove the metadata of a volume that has no replicas on any node.
    #[arg(long, value_name = "VOLUME")]
    drop: Vec<String>,
    /// Delete the remaining replicas of a volume that was being deleted.
    #[arg(long, value_name = "VOLUME")]
    delete: Vec<String>,
    /// A running data node that was added after the backup. Nodes that share partitions with it are
    /// discovered automatically.
    #[arg(long, value_name = "HOST:PORT")]
    data_node: Vec<String>,
    /// A running meta node that was added after the backup. Its peers are discovered in the same
    /// way.
    #[arg(long, value_name = "HOST:PORT")]
    meta_node: Vec<String>,
    /// A zone that was added after the backup and whose data nodes use HDDs.
    #[arg(long, value_name = "ZONE")]
    hdd: Vec<String>,
}

impl Adopt {
    /// The request, up to its last `&`.
    pub fn target(&self, force: bool) -> String {
        let Self { yes, owner, keep, drop, delete, data_node, meta_node, hdd, .. } = self;
        let names =
            [("owner", owner), ("keep", keep), ("drop", drop), ("delete", delete), ("hdd", hdd)];
        let names = names.map(|(key, all)| format!("{key}={}&", encoded(&all.join(",")))).concat();
        format!(
            "/adopt?yes={yes}&force={force}&{names}dataNode={}&metaNode={}&",
            listed(data_node),
            listed(meta_node)
        )
    }
}

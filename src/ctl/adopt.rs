//! The options of `cfs-master ctl adopt`.

use super::{encoded, listed};
use clap::Args;

#[derive(Args)]
pub struct Adopt {
    /// Add what the records lack, until nothing is missing.
    #[arg(long)]
    pub yes: bool,
    /// Finish although some nodes do not come back. What they hold can be adopted when they do.
    #[arg(long, requires = "yes")]
    pub force: bool,
    /// Keep a volume that was created after the backup, for this user.
    #[arg(long, value_name = "VOLUME=USER")]
    owner: Vec<String>,
    /// Keep a volume that was being deleted at the time of the backup.
    #[arg(long, value_name = "VOLUME")]
    keep: Vec<String>,
    /// Remove the records of a volume of which no node holds anything.
    #[arg(long, value_name = "VOLUME")]
    drop: Vec<String>,
    /// Delete what nodes still hold of a volume that was being deleted.
    #[arg(long, value_name = "VOLUME")]
    delete: Vec<String>,
    /// A running data node that came after the backup. Those that share partitions with it are found.
    #[arg(long, value_name = "HOST:PORT")]
    data_node: Vec<String>,
    /// The same for a meta node.
    #[arg(long, value_name = "HOST:PORT")]
    meta_node: Vec<String>,
    /// A zone that came after the backup, and whose data nodes have hard disks.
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

//! Recovery from disasters: `adopt`, `admit` and `recover`.

use super::answer::{ask, show_verdict};
use super::request::{Request, listed, to};
use super::waiting::Patience;
use super::{Ctl, Outcome};
use cfs_master::api::routing::typed;
use clap::{Args, Subcommand};

#[derive(Subcommand)]
pub enum Command {
    /// After a restore, reconcile the metadata with the storage nodes. Exits 0 once the restore is
    /// complete.
    #[command(after_help = example!("adopt --yes --owner photos=web"))]
    Adopt(Adopt),
    /// Allow unknown storage nodes to register. Without an address, list the nodes awaiting
    /// admission.
    #[command(after_help = example!("admit 10.0.1.9:17310"))]
    Admit {
        /// Addresses of the nodes to admit.
        #[arg(value_name = "HOST:PORT")]
        nodes: Vec<String>,
    },
    /// Rebuild partitions from surviving replicas after permanent loss of nodes or replicas.
    /// Exits 0 once all recoverable partitions are repaired.
    #[command(after_help = example!("recover 10.0.1.1:17310 10.0.1.2:17310"))]
    Recover {
        /// Each node that is lost or has lost replicas: HOST[:PORT], rack=[ZONE/]NAME or zone=NAME.
        #[arg(required = true)]
        lost: Vec<String>,
        /// Rebuild from the surviving replicas. Data that only the lost nodes had is
        /// lost. The default is a dry run.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct Adopt {
    /// Apply the changes, and repeat until the metadata matches the nodes. The default is a dry
    /// run.
    #[arg(long)]
    yes: bool,
    /// Finish even if some nodes are unreachable. Their replicas can be adopted when they return.
    #[arg(long, requires = "yes")]
    force: bool,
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
    fn request(&self) -> Request {
        let Self { owner, keep, drop, delete, data_node, meta_node, hdd, .. } = self;
        let names =
            [("owner", owner), ("keep", keep), ("drop", drop), ("delete", delete), ("hdd", hdd)];
        let request = names.iter().fold(to("/adopt"), |it, (key, all)| {
            it.with(key, all.iter().flat_map(|it| typed::list(it)).collect::<Vec<_>>().join(","))
        });
        request.with("dataNode", listed(data_node)).with("metaNode", listed(meta_node))
    }

    async fn run(&self, ctl: &Ctl) -> Outcome {
        if !self.yes || ctl.dry_run {
            return ctl.show_verdict(self.request().with("force", self.force)).await;
        }
        let request = previewed(ctl, self.request()).await;
        let mut answer = Patience::ADOPTION.ask(&ctl.client, &request).await?;
        // Force only after the nodes have had time to report.
        if self.force && !answer.verdict.is_good() {
            answer = Patience::ADOPTION.ask(&ctl.client, &request.with("force", true)).await?;
        }
        show_verdict(&answer)
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::Adopt(adopt) => adopt.run(ctl).await,
            Self::Admit { nodes } if nodes.is_empty() => ctl.show(to("/admit")).await,
            Self::Admit { nodes } => {
                let preview = format!(
                    "Admit {}. Any replicas that a new node brings are set aside.",
                    listed(nodes)
                );
                ctl.preview(preview).show(to("/admit").with("addr", listed(nodes))).await
            }
            Self::Recover { lost, yes } => {
                let request = to("/recover").with("addr", listed(lost));
                match *yes && !ctl.dry_run {
                    true => show_verdict(
                        &Patience::RECOVERY
                            .ask(&ctl.client, &previewed(ctl, request).await)
                            .await?,
                    ),
                    false => ctl.show_verdict(request).await,
                }
            }
        }
    }
}

/// Shows the answer without `yes`, and returns the request with it. Errors are left to that request,
/// which waits for a leader and for reports.
async fn previewed(ctl: &Ctl, request: Request) -> Request {
    if let Ok(plan) = ask(&ctl.client, &request).await {
        ctl.preview(
            plan.lines().fold("Before the change:".into(), |all, it| format!("{all}\n  {it}")),
        );
    }
    ctl.formatted(request.with("yes", true))
}

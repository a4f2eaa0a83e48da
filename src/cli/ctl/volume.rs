//! `cfs-master ctl volume`.

mod change;

pub use change::update;

use super::delete::{Confirmed, Thing};
use super::diagnose::{What, show_explained};
use super::output::{number, state, table, text, usage, usage_text};
use super::request::to;
use super::{Ctl, Outcome, partition};
use cfs_master::features::status::views::{PartitionList, VolumeRow};
use clap::Subcommand;

/// Degraded partitions that `volume show` lists.
const DEGRADED_SHOWN: usize = 20;

#[derive(Subcommand)]
pub enum Command {
    /// List volumes with their state and usage.
    #[command(after_help = example!("volume list"))]
    List,
    /// Show a volume and its degraded partitions.
    #[command(after_help = example!("volume show photos"))]
    Show { name: String },
    /// Create a volume, and its owner if that user does not exist.
    #[command(after_help = example!("volume create photos --owner web --capacity 2T"))]
    Create(change::Create),
    /// Change the capacity, replica count, zones, owner or other attributes of a volume.
    #[command(after_help = example!("volume set photos --capacity 500G"))]
    Set(change::Set),
    /// Delete a volume. Shows the impact and asks for confirmation first.
    #[command(after_help = example!("volume delete photos --confirm photos"))]
    Delete(Confirmed),
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List => ctl.render(to("/status/volumes"), list).await,
            Self::Show { name } => show(ctl, name).await,
            Self::Create(it) => it.run(ctl).await,
            Self::Delete(it) => it.delete(ctl, Thing::Volume).await,
            Self::Set(set) => set.run(ctl).await,
        }
    }
}

fn list(mut all: Vec<VolumeRow>) -> String {
    all.sort_by(|a, b| a.name.cmp(&b.name));
    let rows = all.iter().map(|it| {
        let [used, size, percent] = match (usage(it.used, it.total), it.unreported) {
            (known, 0) => known.map(number),
            ([_, size, _], _) => [number("unknown"), number(size), number("")],
        };
        let partitions = number(it.data_partitions + it.meta_partitions);
        [
            text(&it.name),
            text(&it.owner),
            used,
            size,
            percent,
            number(it.replicas),
            partitions,
            state(&it.state),
        ]
    });
    table(
        ["NAME", "OWNER", "USED", "SIZE", "USE", "REPLICAS", "PARTITIONS", "STATE"],
        rows,
        "No volumes.",
    )
}

async fn show(ctl: &Ctl, name: &str) -> Outcome {
    let it: VolumeRow = ctl.read(to("/status/volume").with("name", name)).await?;
    let degraded: PartitionList = ctl
        .read(
            to("/status/partitions?degraded=true")
                .with("volume", name)
                .with("count", DEGRADED_SHOWN),
        )
        .await?;
    let fields = vec![
        ("volume", text(&it.name)),
        ("owner", text(&it.owner)),
        ("state", state(&it.state)),
        (
            "space",
            text(match it.unreported {
                0 => usage_text(it.used, it.total),
                count => format!("unknown: {count} partitions have not reported"),
            }),
        ),
        ("inodes", text(it.inodes)),
        ("replicas", text(it.replicas)),
        ("zones", text(&it.zones)),
        (
            "partitions",
            text(format!(
                "{} data, {} meta; {} degraded",
                it.data_partitions, it.meta_partitions, it.degraded
            )),
        ),
    ];
    show_explained(
        ctl,
        (What::Volume, name),
        &it,
        fields,
        partition::table_of(&degraded.partitions),
    )
    .await
}

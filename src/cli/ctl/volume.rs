//! `cfs-master ctl volume`.

use super::diagnose::{show_explained, What};
use super::output::{number, state, table, text, usage, usage_text};
use super::progress::{follow, Poll};
use super::request::to;
use super::{partition, Ctl, Outcome};
use cfs_master::api::auth_key;
use cfs_master::features::status::views::{PartitionList, Summary, VolumeRow, Work};
use cfs_master::view::units::size;
use clap::{ArgGroup, Args, Subcommand};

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
    /// Change the capacity, the replica count or the zones of a volume.
    #[command(after_help = example!("volume set photos --capacity 500"))]
    Set(Set),
}

#[derive(Args)]
#[command(group = ArgGroup::new("values").required(true).multiple(true))]
pub struct Set {
    name: String,
    /// Capacity in GiB.
    #[arg(long, value_name = "GIB", group = "values")]
    capacity: Option<u64>,
    /// Replicas of each data partition, one more or one fewer than now. Fewer than 3 turns on follower reads.
    #[arg(long, value_name = "COUNT", group = "values", value_parser = clap::value_parser!(u8).range(1..=3))]
    replicas: Option<u8>,
    /// Zones, separated by commas.
    #[arg(long, group = "values", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    zones: Option<String>,
    /// Wait until the autopilot has changed every partition.
    #[arg(long, requires = "replicas")]
    wait: bool,
    /// Lower the replica count without a prompt.
    #[arg(long)]
    yes: bool,
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List => ctl.render(to("/status/volumes"), list).await,
            Self::Show { name } => show(ctl, name).await,
            Self::Set(set) => set.run(ctl).await,
        }
    }
}

fn list(mut all: Vec<VolumeRow>) -> String {
    all.sort_by(|a, b| a.name.cmp(&b.name));
    let rows = all.iter().map(|it| {
        let [used, size, percent] = usage(it.used, it.total).map(number);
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
        ("space", text(usage_text(it.used, it.total))),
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

impl Set {
    async fn run(&self, ctl: &Ctl) -> Outcome {
        let Self { name, capacity, replicas, zones, wait, yes } = self;
        let now: VolumeRow = ctl.read(to("/status/volume").with("name", name)).await?;
        let follower_read = replicas.is_some_and(|it| it < 3).then_some(true);
        let lines = [
            capacity.map(|it| {
                format!(
                    "\n  capacity: from {} to {}",
                    size(now.total),
                    size(it.saturating_mul(1 << 30))
                )
            }),
            replicas.map(|it| format!("\n  replicas: from {} to {it}", now.replicas)),
            follower_read.map(|_| "\n  follower reads: on".into()),
            zones.as_ref().map(|it| format!("\n  zones: from {:?} to {it:?}", now.zones)),
        ];
        let change = ctl.preview(format!(
            "Change volume {name}:{}",
            lines.into_iter().flatten().collect::<String>()
        ));
        change.confirm(*yes || replicas.is_none_or(|it| it >= now.replicas))?;
        let request = to("/vol/update").with("name", name).with("authKey", auth_key(&now.owner));
        let sent = change
            .send(
                request
                    .given("capacity", capacity)
                    .given("replicaNum", replicas)
                    .given("followerRead", &follower_read)
                    .given("zoneName", zones),
            )
            .await?;
        if sent.is_some() && *wait {
            follow(async || {
                let it: VolumeRow = ctl.read(to("/status/volume").with("name", name)).await?;
                let work = ctl.read::<Summary>(to("/status")).await?.work;
                let work = work.into_iter().find(|it| it.kind == "replicas").unwrap_or_default();
                let (done, left) = (it.data_partitions - it.changing, it.changing);
                let progress = Some(done as f64 / it.data_partitions.max(1) as f64);
                Ok(match left {
                    0 => Poll::Ended(()),
                    _ => Poll::Working(Work {
                        done,
                        left,
                        progress,
                        note: work.note,
                        ..Work::default()
                    }),
                })
            })
            .await?;
        }
        change.done(format!("Changed volume {name}."))
    }
}

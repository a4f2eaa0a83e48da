//! `cfs-master ctl files`. No index leads from an extent to its file, so it walks the affected volumes.

mod copies;
mod search;
#[cfg(test)]
mod tests;
mod versions;

use super::namespace::{Namespace, Pace};
use super::output::{note, while_read, word};
use super::request::to;
use super::{Ctl, Outcome, node};
use cfs_master::env::tokio::production;
use cfs_master::features::status::views::{PartitionList, PartitionRow, VolumeRow};
use cfs_master::go::Time;
use cfs_master::model::Members;
use cfs_master::view::units::count;
use cfs_master::wire::reply::{inert, printable};
use clap::{ArgGroup, Args};
use futures::stream::{self, StreamExt};
use search::{Effect, Wanted};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::process::ExitCode;

const PARTITIONS_A_REQUEST: usize = 10_000;
const LISTINGS_IN_FLIGHT: usize = 8;

#[derive(Args)]
#[command(group = ArgGroup::new("cause").required(true))]
#[command(subcommand_negates_reqs = true, args_conflicts_with_subcommands = true)]
pub struct Files {
    #[command(subcommand)]
    command: Option<versions::Command>,
    /// The files with bytes in this data partition.
    #[arg(long, value_name = "ID", group = "cause")]
    partition: Option<u64>,
    /// The ID is that of a meta partition.
    #[arg(long, conflicts_with_all = ["node", "findings", "at_risk_since"])]
    meta: bool,
    /// The files that are degraded, unavailable or lost without these nodes, also rack=[ZONE/]NAME or zone=NAME.
    /// Repeat it, or use commas.
    #[arg(long, value_name = "HOST[:PORT]", group = "cause")]
    node: Vec<String>,
    /// The files with bytes that a scrub found to differ between replicas.
    #[arg(long, group = "cause")]
    findings: bool,
    /// The files that a power cut after this time, such as 2027-01-09T15:20:00Z, may have cost writes.
    #[arg(long, value_name = "TIME", group = "cause", value_parser = time)]
    at_risk_since: Option<u64>,
    /// Search this volume only.
    #[arg(long)]
    volume: Option<String>,
    /// Search this directory of the volume only.
    #[arg(long, requires = "volume")]
    path: Option<String>,
    #[command(flatten)]
    pace: Pace,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Scrub {
    finding_count: usize,
    findings: Vec<Finding>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Finding {
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    vol_name: String,
    extent: u64,
    offset: u64,
}

impl Files {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match &self.command {
            Some(it) => it.run(ctl).await,
            None => while_read(self.list(ctl)).await,
        }
    }

    async fn list(&self, ctl: &Ctl) -> Outcome {
        let (mut volumes, mut is_complete) = self.wanted(ctl).await?;
        if let Some(name) = &self.volume {
            ctl.read::<VolumeRow>(to("/status/volume").with("name", name)).await?;
            volumes.retain(|it, _| it == name);
        }
        let (mut listed, mut searched, mut unread) = (0, 0, BTreeMap::<String, usize>::new());
        for (volume, wanted) in &volumes {
            let namespace = Namespace::open(ctl, volume, self.pace).await?;
            let found = wanted.search(&namespace, self.path.as_deref().unwrap_or("/"), |path, inode, effect| {
                listed += usize::from(effect.is_ok());
                let effect = effect.map_or_else(|why| { *unread.entry(why).or_default() += 1; "unknown".into() }, word);
                match ctl.json {
                    true => println!("{}", json!({"Volume": volume, "Path": path, "Inode": inode, "Effect": effect})),
                    false => println!("{effect}\t{}\t{}", printable(volume), inert(path).replace('\n', "\\n")),
                }
            });
            searched += found.await?;
        }
        note(&match volumes.len() {
            0 => "No volume is affected.".to_owned(),
            some => format!(
                "{listed} of {} affected, in {}.",
                count(searched, "path"),
                count(some, "volume")
            ),
        });
        unread.iter().for_each(|(why, number)| {
            note(&format!("{} unknown: {}", count(*number, "path"), printable(why)))
        });
        is_complete &= unread.is_empty();
        Ok(ExitCode::from(u8::from(!is_complete)))
    }

    /// By volume, and whether that is all.
    async fn wanted(&self, ctl: &Ctl) -> Result<(BTreeMap<String, Wanted>, bool), String> {
        let mut all: BTreeMap<String, Wanted> = BTreeMap::new();
        if self.findings {
            let Scrub { finding_count, findings } =
                ctl.read(to("/scrub/status?format=json")).await?;
            for it in &findings {
                all.entry(it.vol_name.clone())
                    .or_default()
                    .extents
                    .entry((it.partition_id, it.extent))
                    .or_default()
                    .push(it.offset);
            }
            if findings.len() < finding_count {
                note(&format!(
                    "Only {} of {finding_count} findings are searched; for the others, use --partition.",
                    findings.len()
                ));
            }
            return Ok((all, findings.len() == finding_count));
        }
        if let Some(since) = self.at_risk_since {
            return self.at_risk(ctl, since).await;
        }
        let mut add = |it: PartitionRow, effect| {
            let wanted = all.entry(it.volume).or_default();
            if it.kind == "meta" { &mut wanted.meta } else { &mut wanted.data }
                .insert(it.id, effect);
        };
        if let Some(id) = self.partition {
            add(
                ctl.read(to("/status/partition").with("id", id).with("meta", self.meta)).await?,
                Effect::Stored,
            );
        }
        let nodes = node::addresses(ctl, &self.node).await?;
        for node in &nodes {
            for it in partitions(ctl, Some(("node", node))).await? {
                let effect = without(&it, &nodes);
                add(it, effect);
            }
        }
        Ok((all, true))
    }

    async fn at_risk(
        &self,
        ctl: &Ctl,
        since: u64,
    ) -> Result<(BTreeMap<String, Wanted>, bool), String> {
        let (mut all, mut is_complete) = (BTreeMap::<String, Wanted>::new(), true);
        let rows = partitions(ctl, self.volume.as_ref().map(|it| ("volume", it))).await?;
        let ask = async |it: PartitionRow| {
            let request = to("/scrub/atRisk").with("id", it.id).with("since", since);
            (ctl.read::<Vec<u64>>(request).await, it)
        };
        let data = rows.into_iter().filter(|it| it.kind != "meta");
        let mut each = stream::iter(data).map(ask).buffered(LISTINGS_IN_FLIGHT);
        while let Some((extents, it)) = each.next().await {
            match extents {
                Ok(extents) if extents.is_empty() => {}
                Ok(extents) => {
                    let written = &mut all.entry(it.volume).or_default().written;
                    written.extend(extents.into_iter().map(|extent| (it.id, extent)));
                }
                Err(why) => {
                    note(&format!("Partition {} is not searched: {}", it.id, printable(&why.text)));
                    is_complete = false;
                }
            }
        }
        Ok((all, is_complete))
    }
}

/// Unix seconds.
fn time(text: &str) -> Result<u64, String> {
    let time =
        Time::parse(text.trim()).map_err(|_| "expected a time such as 2027-01-09T15:20:00Z")?;
    let secs = Some(time.unix_secs()).filter(|it| *it <= production().wall().secs());
    Ok(secs.ok_or("that is in the future; Z stands for UTC")?.max(0).unsigned_abs())
}

/// All, or those of a node or volume.
async fn partitions(
    ctl: &Ctl,
    of: Option<(&'static str, &String)>,
) -> Result<Vec<PartitionRow>, String> {
    let mut all = Vec::new();
    for offset in (0..).step_by(PARTITIONS_A_REQUEST) {
        let request = to("/status/partitions?sort=id").with("offset", offset);
        let request = of.into_iter().fold(request, |it, (name, value)| it.with(name, value));
        let list: PartitionList = ctl.read(request.with("count", PARTITIONS_A_REQUEST)).await?;
        all.extend(list.partitions);
        if offset + PARTITIONS_A_REQUEST >= list.count {
            break;
        }
    }
    Ok(all)
}

/// What becomes of a partition. Other nodes that are down may return, so their replicas are not lost.
fn without(partition: &PartitionRow, nodes: &[String]) -> Effect {
    let is_left = |node: &str, but: &[&str]| {
        let mut left = partition.replicas.iter().filter(|it| !nodes.contains(&it.node));
        left.any(|it| it.node == node && !but.contains(&&*it.state))
    };
    let hosts = || partition.replicas.iter().map(|it| it.node.as_str());
    let is_up = |node: &str| is_left(node, &["down", "missing", "unavailable", "stuck"]);
    match Members::of_voters(hosts()).quorum(is_up).holds() {
        _ if !hosts().any(|node| is_left(node, &["copying", "missing", "damaged"])) => Effect::Lost,
        true => Effect::Degraded,
        false => Effect::Unavailable,
    }
}

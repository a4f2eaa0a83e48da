//! `cfs-master ctl files`. No index leads from an extent to its file, so it walks the affected volumes.

mod search;
#[cfg(test)]
mod tests;

use super::namespace::{Namespace, Pace};
use super::output::{note, word};
use super::request::to;
use super::{Ctl, Outcome, node};
use cfs_master::features::status::views::{PartitionList, PartitionRow, VolumeRow};
use cfs_master::quorum::Quorum;
use cfs_master::view::units::count;
use cfs_master::wire::reply::{inert, printable};
use clap::{ArgGroup, Args};
use search::{Effect, Wanted};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::process::ExitCode;

const PARTITIONS_A_REQUEST: usize = 10_000;

#[derive(Args)]
#[command(group = ArgGroup::new("cause").required(true))]
pub struct Files {
    /// The files with bytes in this data partition.
    #[arg(long, value_name = "ID", group = "cause")]
    partition: Option<u64>,
    /// The ID is that of a meta partition.
    #[arg(long, conflicts_with_all = ["node", "findings"])]
    meta: bool,
    /// The files that are degraded, unavailable or lost without these nodes, also rack=[ZONE/]NAME or zone=NAME.
    /// Repeat it, or use commas.
    #[arg(long, value_name = "HOST[:PORT]", group = "cause")]
    node: Vec<String>,
    /// The files with bytes that a scrub found to differ between replicas.
    #[arg(long, group = "cause")]
    findings: bool,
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
            for offset in (0..).step_by(PARTITIONS_A_REQUEST) {
                let request =
                    to("/status/partitions?sort=id").with("node", node).with("offset", offset);
                let list: PartitionList =
                    ctl.read(request.with("count", PARTITIONS_A_REQUEST)).await?;
                for it in list.partitions {
                    let effect = without(&it, &nodes);
                    add(it, effect);
                }
                if offset + PARTITIONS_A_REQUEST >= list.count {
                    break;
                }
            }
        }
        Ok((all, true))
    }
}

/// What becomes of a partition. Other nodes that are down may return, so their replicas are not lost.
fn without(partition: &PartitionRow, nodes: &[String]) -> Effect {
    let others = |but: [&str; 3]| {
        partition
            .replicas
            .iter()
            .filter(|it| !nodes.contains(&it.node) && !but.contains(&&*it.state))
            .count()
    };
    match Quorum::new(others(["down", "missing", "unavailable"]), partition.replicas.len()).holds()
    {
        _ if others(["copying", "missing", "damaged"]) == 0 => Effect::Lost,
        true => Effect::Degraded,
        false => Effect::Unavailable,
    }
}

//! Drains a node or a disk: preview, request, and the wait for its end.

pub mod several;
pub mod undo;

use super::answer::Failure;
use super::change::Change;
use super::moves;
use super::progress::{Poll, describe, follow};
use super::request::{Request, to};
use super::{Ctl, Outcome};
use cfs_master::features::status::views::{DiskRow, NodeDetails, Work, WorkState};
use cfs_master::model::BalancePlan;
use cfs_master::view::moves::PlannedMove;
use cfs_master::view::units::count;
use cfs_master::wire::reply::{code, printable};
use clap::Args;
use std::collections::BTreeMap;

/// Targets and obstacles that a preview names.
const LISTED_MAX: usize = 10;
/// The limit of `/metaNode/migrate`.
const META_TO_TARGET_MAX: usize = 3;

#[derive(Args)]
pub struct Options {
    /// Move the replicas to this node of the same node set.
    #[arg(long, value_name = "NODE", conflicts_with = "pause")]
    to: Option<String>,
    /// Wait until the drain has ended, and show progress. Exits 1 if it fails. Ctrl-C only stops the wait.
    #[arg(long)]
    wait: bool,
    /// Move only this many replicas. `node drain` still removes a node that is left empty.
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
    count: Option<i32>,
    /// Compare every byte of each new data replica.
    #[arg(long)]
    verify_full: bool,
    /// Remove old data replicas even from raft groups that have no leader.
    #[arg(long)]
    force_raft: bool,
    /// Pause a running drain of data replicas.
    #[arg(long, conflicts_with_all = ["wait", "count", "verify_full", "force_raft"])]
    pause: bool,
}

impl Options {
    fn shape_moves(&self) -> bool {
        self.to.is_some() || self.count.is_some() || self.verify_full || self.force_raft
    }

    async fn target(&self, ctl: &Ctl, kind: &str) -> Result<Option<String>, String> {
        let Some(text) = &self.to else { return Ok(None) };
        super::node::address(ctl, text, &[kind]).await.map(Some)
    }

    fn covers(&self, replicas: usize) -> bool {
        self.count.is_none_or(|it| it as usize >= replicas)
    }

    fn of_data(&self, request: Request) -> Request {
        request
            .given("count", &self.count)
            .given("verify", &self.verify_full.then_some("full"))
            .given("raftForceDel", &self.force_raft.then_some(true))
    }
}

fn is_open(drain: &Work) -> bool {
    drain.state.is_active() || drain.state == WorkState::Paused
}

/// What is drained.
pub struct Source<'a> {
    pub node: &'a str,
    pub disk: Option<&'a str>,
    /// It is a failure if a replica stays.
    pub is_whole: bool,
}

pub async fn node(ctl: &Ctl, details: &NodeDetails, options: &Options) -> Outcome {
    let (node, source) = (
        &details.node,
        Source {
            node: &details.node.addr,
            disk: None,
            is_whole: options.covers(details.node.partitions),
        },
    );
    let target = options.target(ctl, &node.kind).await?;
    let request = match &target {
        Some(target) => to(&format!("/{}Node/migrate", node.kind))
            .with("srcAddr", source.node)
            .with("targetAddr", target),
        None => source.request(&format!("/{}Node/decommission", node.kind)),
    };
    let requests = match node.kind.as_str() {
        "data" if options.pause => return source.pause(ctl, "/dataNode/pauseDecommission").await,
        "data" => vec![options.of_data(request)],
        "meta" if options.pause || options.verify_full || options.force_raft => {
            return Err("--pause, --verify-full and --force-raft apply to data nodes only".into());
        }
        "meta" if target.is_some() || options.count.is_some() => {
            let number = options.count.map_or(node.partitions, |it| it as usize);
            if target.is_some() && number > META_TO_TARGET_MAX {
                return Err(format!(
                    "--to moves at most {META_TO_TARGET_MAX} meta replicas at a time: add --count, and repeat"
                ));
            }
            let request = request.with("count", number);
            return source.move_at_once(ctl, node.partitions, request, options.wait).await;
        }
        "meta" => {
            let plan = ctl.read::<BalancePlan>(to("/metaNode/getBalanceTask")).await.ok();
            let is_own = plan
                .as_ref()
                .filter(|it| it.status != "done")
                .map(|it| it.drained_node() == Some(source.node));
            let offline = source.request("/metaNode/offline");
            match is_own {
                // A plan that an operator has stopped is in the way of the next one.
                Some(true) => vec![to("/metaNode/deleteBalanceTask"), offline],
                Some(false) => vec![offline.with("withoutPlan", true)],
                None => vec![offline],
            }
        }
        kind => return Err(format!("{} is a {kind} node, and has no replicas", node.addr)),
    };
    source
        .drain(
            ctl,
            (details.drain.as_ref(), options.shape_moves()),
            node.partitions,
            requests,
            options.wait,
        )
        .await
}

pub async fn disk(ctl: &Ctl, disk: &DiskRow, options: &Options) -> Outcome {
    let source = Source {
        node: &disk.node,
        disk: Some(&disk.path),
        is_whole: options.covers(disk.partitions),
    };
    if options.pause {
        return source.pause(ctl, "/disk/pauseDecommission").await;
    }
    let request = options
        .of_data(source.request("/disk/decommission"))
        .with("diskDisable", source.is_whole)
        .given("targetAddr", &options.target(ctl, "data").await?);
    source
        .drain(
            ctl,
            (disk.drain.as_ref(), options.shape_moves()),
            disk.partitions,
            vec![request],
            options.wait,
        )
        .await
}

impl Source<'_> {
    fn name(&self) -> String {
        self.disk.map_or(format!("node {}", self.node), |it| {
            format!("disk {} of {}", printable(it), self.node)
        })
    }

    fn request(&self, path: &str) -> Request {
        to(path).with("addr", self.node).given("disk", &self.disk)
    }

    /// The last of `requests` starts the drain. If the `last` drain is still active, it is joined.
    async fn drain(
        &self,
        ctl: &Ctl,
        (last, has_options): (Option<&Work>, bool),
        held: usize,
        mut requests: Vec<Request>,
        wait: bool,
    ) -> Outcome {
        let name = self.name();
        let change = match last.filter(|it| is_open(it)) {
            Some(_) if has_options => {
                return Err(format!(
                    "{name} has an unfinished drain; to change its options, undrain it first"
                ));
            }
            Some(it) if it.state.is_active() => {
                let change = ctl.preview(format!(
                    "The drain of {name} is already in progress: {}",
                    describe(it)
                ));
                return self.report(ctl, change, wait).await;
            }
            Some(it) => {
                requests = it.resumed_by.as_ref().map_or(requests, |it| vec![to(it)]);
                ctl.preview(format!("Resume the drain of {name}: {}", describe(it)))
            }
            None => self.preview(ctl, held, requests[requests.len() - 1].clone()).await?,
        };
        for request in requests {
            change.send(request).await?;
        }
        self.report(ctl, change, wait).await
    }

    /// Moves meta replicas in parallel. The master responds once the new ones exist.
    async fn move_at_once(&self, ctl: &Ctl, held: usize, request: Request, wait: bool) -> Outcome {
        let change = self.preview(ctl, held, request.clone()).await?;
        if let Some(it) = change.moves.iter().find(|it| it.to.is_empty()) {
            return Err(format!(
                "meta partition {} cannot move: {}",
                it.partition_id,
                printable(&it.outcome)
            ));
        }
        if change.send(request).await?.is_none() || change.moves.len() >= held {
            return self.report(ctl, change, wait).await;
        }
        for it in change.moves.iter().filter(|_| wait) {
            if let Err(why) = moves::await_last(ctl, true, it.partition_id).await? {
                return change.ended(Err(why));
            }
        }
        let verb = if wait { "Moved" } else { "Moving" };
        let result =
            format!("{verb} {} off {}.", count(change.moves.len(), "replica"), self.name());
        change.done(result)
    }

    async fn preview<'c>(
        &self,
        ctl: &'c Ctl,
        held: usize,
        request: Request,
    ) -> Result<Change<'c>, String> {
        let plan: Vec<PlannedMove> =
            ctl.read(request.with("plan", true)).await.map_err(|it| it.text)?;
        let then = match self.disk {
            _ if plan.len() < held => "",
            Some(_) => ", and keep new ones away",
            None => ", then remove it from the cluster",
        };
        let mut change = ctl.preview(format!(
            "Drain {}: move {} of {}{then}.{}",
            self.name(),
            plan.len(),
            count(held, "replica"),
            totals(&plan)
        ));
        change.moves = plan;
        Ok(change)
    }

    /// Reports the state of the drain now, or at its end.
    pub async fn report(&self, ctl: &Ctl, change: Change<'_>, wait: bool) -> Outcome {
        match wait {
            _ if ctl.dry_run => change.previewed(),
            true => change.ended(follow(async || self.poll(ctl).await).await?),
            false => match self.poll(ctl).await {
                Ok(Poll::Ended(result)) => change.ended(result),
                _ => change.done(format!(
                    "Draining {}. For progress: cfs-master ctl status --watch",
                    self.name()
                )),
            },
        }
    }

    async fn poll(&self, ctl: &Ctl) -> Result<Poll<Result<String, String>>, Failure> {
        let name = self.name();
        let node: NodeDetails = match ctl.read(to("/status/node").with("addr", self.node)).await {
            Err(it) if it.code == code::DATA_NODE_NOT_EXISTS => {
                return Ok(Poll::Ended(Ok(format!(
                    "Node {} is drained and removed from the cluster. Stop its process.",
                    self.node
                ))));
            }
            node => node?,
        };
        let disk = self
            .disk
            .map(|path| node.disks.iter().find(|it| it.path == path).cloned().unwrap_or_default());
        let (drain, held) = disk
            .as_ref()
            .map_or((node.drain, node.node.partitions), |it| (it.drain.clone(), it.partitions));
        let rest = count(held, "replica");
        Ok(Poll::Ended(match drain {
            Some(it)
                if it.state == WorkState::Finishing && node.node.state == "down" && held == 0 =>
            {
                Ok(format!(
                    "Node {} is drained. It is down, and leaves the cluster within 10 minutes.",
                    self.node
                ))
            }
            Some(it) if it.state.is_active() => return Ok(Poll::Working(it)),
            Some(it) if it.state != WorkState::Done => {
                Err(format!("The drain of {name} has stopped: {}", describe(&it)))
            }
            Some(_) if disk.as_ref().is_some_and(|it| it.replaceable) => {
                Ok(format!("Drained {name}. It can be replaced."))
            }
            Some(_) if held == 0 && disk.is_some_and(|it| it.disabled) => {
                return Ok(Poll::Waiting(
                    "the node has not reported the disk of each replica".into(),
                ));
            }
            Some(_) if self.is_whole => Err(format!(
                "The drain has ended, but {name} is still in use, with {rest}. Repeat the command."
            )),
            Some(it) => Ok(format!(
                "Moved {} off {name}. It stays in the cluster with {rest}.",
                count(it.done, "replica")
            )),
            None => Err(format!("The drain of {name} has been cancelled. It still has {rest}.")),
        }))
    }

    async fn pause(&self, ctl: &Ctl, path: &str) -> Outcome {
        let change = ctl.preview(format!(
            "Pause the drain of {}. Moves that are changing a raft group finish.",
            self.name()
        ));
        change.send(self.request(path)).await?;
        change.done("The drain is paused. To resume it, repeat the command without --pause.".into())
    }
}

/// A line for each target or obstacle, with its number of replicas.
fn totals(plan: &[PlannedMove]) -> String {
    let mut totals: BTreeMap<String, usize> = BTreeMap::new();
    for it in plan {
        let fate = if it.to.is_empty() { printable(&it.outcome) } else { format!("to {}", it.to) };
        *totals.entry(fate).or_default() += 1;
    }
    let lines =
        totals.iter().take(LISTED_MAX).map(|(fate, number)| format!("\n{number:>6} {fate}"));
    let rest: usize = totals.values().skip(LISTED_MAX).sum();
    lines.chain((rest > 0).then(|| format!("\n{rest:>6} more (--json lists them)"))).collect()
}

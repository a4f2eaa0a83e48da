//! Drains a machine, a rack or a zone: all its storage nodes at once.

use super::{Options, Source, is_open};
use crate::cli::ctl::node::{find, for_each};
use crate::cli::ctl::output::note;
use crate::cli::ctl::request::to;
use crate::cli::ctl::{Ctl, Outcome};
use cfs_master::features::status::views::WorkState;
use cfs_master::view::moves::PlannedMove;
use std::process::ExitCode;

/// All drains start before any is awaited, so that replicas do not move between these nodes.
pub async fn start(ctl: &Ctl, addrs: &[String], options: &Options) -> Outcome {
    if options.to.is_some() || options.count.is_some() {
        return Err(format!("--to and --count need one node; specify one of {}", addrs.join(", ")));
    }
    let mut nodes = Vec::new();
    for addr in addrs {
        nodes.push(find(ctl, addr).await?);
    }
    // Only data drains pause.
    nodes.retain(|it| {
        !options.pause || (it.node.kind == "data" && it.drain.as_ref().is_some_and(is_open))
    });
    if nodes.is_empty() {
        return Err("none of these data nodes is being drained".into());
    }
    // A meta drain is refused if no replica has a target, and then none should start.
    for it in nodes.iter().filter(|it| it.node.kind == "meta" && it.drain.is_none()) {
        let request =
            to("/metaNode/offline?plan=true&withoutPlan=true").with("addr", &it.node.addr);
        ctl.read::<Vec<PlannedMove>>(request)
            .await
            .map_err(|why| format!("{}: {}", it.node.addr, why.text))?;
    }
    if nodes.iter().filter(|it| it.node.kind == "data").count() > 1 && !options.pause {
        note(
            "Each node is previewed by itself: replicas shown going to another of these nodes go elsewhere.",
        );
    }
    let of_data = Options { wait: false, to: None, ..*options };
    let of_meta = Options { verify_full: false, force_raft: false, to: None, ..of_data };
    let mut code = ExitCode::SUCCESS;
    for it in &nodes {
        let options = if it.node.kind == "meta" { &of_meta } else { &of_data };
        let started = super::node(ctl, it, options).await.map_err(|why| {
            format!(
                "{}: {why}. Drains that have started continue; repeat the command for the rest",
                it.node.addr
            )
        });
        if started? != ExitCode::SUCCESS {
            code = ExitCode::FAILURE;
        }
    }
    if !options.wait || ctl.dry_run {
        return Ok(code);
    }
    let wait = async |node: &str| {
        let source = Source { node, disk: None, is_whole: true };
        source.report(ctl, ctl.preview(format!("Wait for the drain of {node}.")), true).await
    };
    for_each(addrs, wait).await
}

/// Cancels the drains that these nodes have.
pub async fn undo(ctl: &Ctl, addrs: &[String], yes: bool) -> Outcome {
    let mut drained = Vec::new();
    for addr in addrs {
        let drain = find(ctl, addr).await?.drain;
        drained.extend(drain.filter(|it| it.state != WorkState::Done).map(|_| addr.clone()));
    }
    if drained.is_empty() {
        return Err("none of these nodes is being drained".into());
    }
    // One that has been removed meanwhile must not leave the others draining.
    let undo = async |addr: &str| {
        let undone = async { super::undo::node(ctl, &find(ctl, addr).await?, yes).await };
        Ok(undone.await.unwrap_or_else(|why| {
            note(&format!("{addr}: {why}"));
            ExitCode::FAILURE
        }))
    };
    for_each(&drained, undo).await
}

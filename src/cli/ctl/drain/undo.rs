//! Returns a drained node or disk to service. Each takes several requests, and can be repeated if one fails.

use super::{Source, is_open};
use crate::cli::ctl::node::find;
use crate::cli::ctl::progress::{Poll, follow};
use crate::cli::ctl::request::to;
use crate::cli::ctl::{Ctl, Outcome};
use cfs_master::features::status::views::{DiskRow, NodeDetails, WorkState};
use cfs_master::model::BalancePlan;
use cfs_master::wire::reply::printable;
use std::time::{Duration, Instant};

/// `nodeType` of `/admin/setNodeRdOnly`.
const META_NODE: u8 = 1;
/// A node has reported by then that a disk works.
const RECOVERED_WITHIN: Duration = Duration::from_secs(30);

pub async fn node(ctl: &Ctl, details: &NodeDetails, yes: bool) -> Outcome {
    let source = Source { node: &details.node.addr, disk: None, is_whole: true };
    let name = source.name();
    if details.drain.as_ref().is_none_or(|it| it.state == WorkState::Done) {
        return Err(format!("{name} is not being drained"));
    }
    let mut preview =
        format!("Cancel the drain of {name}. Moves in flight are rolled back or finished.");
    let requests = match details.node.kind.as_str() {
        "data" => {
            for disk in details.disks.iter().filter(|it| it.disabled) {
                preview += &format!("\n  enable disk {} ({})", printable(&disk.path), disk.state);
            }
            // The reset deletes the drains of all disks, and must not leave their moves behind.
            let disks = details.disks.iter().filter(|it| it.drain.as_ref().is_some_and(is_open));
            let disks =
                disks.map(|it| source.request("/disk/cancelDecommission").with("disk", &it.path));
            let node = ["/dataNode/cancelDecommission", "/dataNode/resetDecommissionStatus"];
            disks.chain(node.map(|it| source.request(it))).collect()
        }
        _ => {
            let plan = ctl.read::<BalancePlan>(to("/metaNode/getBalanceTask")).await.ok();
            let plan = plan.filter(|it| it.drained_node() == Some(source.node));
            let is_running = plan.as_ref().is_some_and(BalancePlan::is_running);
            let stop = is_running.then(|| to("/metaNode/stopBalanceTask"));
            let delete = plan.map(|_| to("/metaNode/deleteBalanceTask"));
            let enable = source
                .request("/admin/setNodeRdOnly")
                .with("nodeType", META_NODE)
                .with("rdOnly", false);
            stop.into_iter().chain([enable]).chain(delete).collect::<Vec<_>>()
        }
    };
    let change = ctl.preview(preview);
    // Somebody may be about to pull such a disk.
    change.confirm(yes || !details.disks.iter().any(|it| it.replaceable && it.drain.is_some()))?;
    for request in requests {
        change.send(request).await?;
    }
    // The drain of a meta node goes on if its last moves have begun.
    let is_checked = details.node.kind == "meta" && !ctl.dry_run;
    if is_checked && find(ctl, source.node).await?.drain.is_some_and(|it| it.state.is_active()) {
        return Err(format!(
            "all replicas are already leaving {name}; to keep it, cancel one of its moves"
        ));
    }
    change.done(format!("Returned {name} to service."))
}

pub async fn disk(ctl: &Ctl, node: &NodeDetails, disk: &DiskRow) -> Outcome {
    let source = Source { node: &disk.node, disk: Some(&disk.path), is_whole: true };
    let name = source.name();
    if node.drain.as_ref().is_some_and(is_open) {
        return Err(format!(
            "the whole node is being drained; see cfs-master ctl node undrain {}",
            disk.node
        ));
    }
    let is_open = disk.drain.as_ref().is_some_and(is_open);
    let (preview, path) = match disk.state.as_str() {
        _ if is_open => (
            format!("Cancel the drain of {name}. Moves in flight are rolled back or finished."),
            "/disk/cancelDecommission",
        ),
        "lost" => (format!("Load {name} again, and let it accept replicas."), "/disk/reloadDisk"),
        "broken" => return replaced_disk(ctl, &source, disk).await,
        _ => (format!("Let {name} accept replicas again."), "/disk/recommission"),
    };
    let change = ctl.preview(preview);
    change.send(source.request(path)).await?;
    change.done(if is_open {
        format!("Cancelled the drain of {name}.")
    } else {
        format!("Returned {name} to service.")
    })
}

/// A starting node asks the master which of its disks are broken, so no restart clears that.
async fn replaced_disk(ctl: &Ctl, source: &Source<'_>, disk: &DiskRow) -> Outcome {
    let name = source.name();
    if disk.partitions > 0 {
        return Err(format!("{name} is broken, and has replicas: drain it, then replace it"));
    }
    let change = ctl.preview(format!("Mark {name} as replaced, and let it accept replicas."));
    change.send(source.request("/disk/recoverBadDisk")).await?;
    if ctl.dry_run {
        return change.previewed();
    }
    let asked = Instant::now();
    let works = follow(async || {
        let node: NodeDetails = ctl.read(to("/status/node").with("addr", source.node)).await?;
        let is_broken = node.disks.iter().any(|it| it.path == disk.path && it.state == "broken");
        Ok(match is_broken && asked.elapsed() < RECOVERED_WITHIN {
            true => Poll::Waiting("the node's next report".into()),
            false => Poll::Ended(!is_broken),
        })
    });
    if !works.await? {
        return Err(format!("{name} is still broken: replace it, and restart the node"));
    }
    change.send(source.request("/disk/recommission")).await?;
    change.done(format!("Returned {name} to service."))
}

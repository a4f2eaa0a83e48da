//! Finds out whether this leader is behind, and which silent nodes that explains.

use super::heartbeat::report_interval;
use crate::limits::{HEARTBEAT_INTERVAL, NODE_TIMEOUT};
use crate::master::Master;
use crate::model::PartitionKind;
use crate::nodes::Contact;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use std::time::Duration;

/// So many nodes hardly fail to report at once by their own fault.
const OVERDUE_MIN: usize = 3;

/// It is neither down, nor has it restarted since its last report. A node that is loading refuses heartbeats.
fn is_presumed_up(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let (heard, liveness) = cluster.reports.heard(kind, addr, cluster.now);
    let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    liveness != Liveness::Inactive && start.is_none_or(|it| Some(it.at) <= heard)
}

/// The leader has stood still, has no room for all reports, or gets none from most nodes that respond.
pub(super) fn note_strain(master: &Master, cluster: &Cluster<'_>) -> bool {
    let responds = |addr: &&str| {
        master.senders.known(addr).is_some_and(|it| it.contact() == Contact::Responds)
    };
    let up = cluster.nodes().filter(|(kind, addr, _)| is_presumed_up(cluster, *kind, addr));
    let responding = Vec::from_iter(up.map(|it| it.1).filter(responds));
    let (mut pacer, now) = (master.pacer.lock(), cluster.now);
    let awaited = &cluster.reports.silent().awaited;
    let overdue =
        responding.iter().filter(|it| pacer.is_overdue(it, now) && !awaited.contains(**it)).count();
    if cluster.reports.lag.clock(now) < now
        || pacer.backlog(now) > Some(HEARTBEAT_INTERVAL)
        || overdue >= OVERDUE_MIN.max(responding.len().div_ceil(2))
    {
        pacer.strain(now);
    }
    pacer.is_strained(now)
}

/// Nodes have been waiting for their turn for as long as makes a node down.
pub(super) fn has_long_backlog(master: &Master, now: Duration) -> bool {
    asks_nodes(master) && master.pacer.lock().backlog(now) > Some(NODE_TIMEOUT)
}

/// It is the leader's fault that the node's report is late.
pub(super) fn excuses(
    master: &Master,
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    addr: &str,
) -> bool {
    asks_nodes(master)
        && is_presumed_up(cluster, kind, addr)
        && master.pacer.lock().excuses(addr, cluster.now)
}

/// The leader is behind if an excused node has not reported for so long.
pub(super) fn behind_after(master: &Master, kind: PartitionKind) -> Duration {
    report_interval(master, kind) + 2 * HEARTBEAT_INTERVAL
}

/// In standby no node is asked or pinged.
fn asks_nodes(master: &Master) -> bool {
    master.standby.reason().is_none()
}

//! Finds out whether this leader is behind, and which silent nodes that explains.

use super::heartbeat::report_interval;
use crate::limits::{HEARTBEAT_INTERVAL, NODE_TIMEOUT};
use crate::master::Master;
use crate::model::PartitionKind;
use crate::nodes::Contact;
use crate::plan::cluster::Cluster;
use crate::plan::liveness::Liveness;
use crate::plan::reports::Silent;
use std::collections::BTreeSet;
use std::time::Duration;

/// A report is late after this time, well before its node would count as down.
pub(super) const LATE_AFTER: Duration = Duration::from_secs(10);
/// So many nodes hardly fail to report at once by their own fault.
const OVERDUE_MIN: usize = 3;

#[derive(Default)]
pub(super) struct Verdict {
    pub excused: BTreeSet<String>,
    pub is_behind: bool,
}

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

/// A node that has never reported to this leader has no state to keep, so it is added to `silent`.
pub(super) fn judge(master: &Master, cluster: &Cluster<'_>, silent: &mut Silent) -> Verdict {
    // In standby no node is asked or pinged.
    if master.standby.reason().is_some() {
        return Verdict::default();
    }
    let (pacer, reports, now) = (master.pacer.lock(), cluster.reports, cluster.now);
    let mut verdict =
        Verdict { is_behind: pacer.backlog(now) > Some(NODE_TIMEOUT), ..Verdict::default() };
    for (kind, addr, _) in cluster.nodes() {
        let (heard, _) = reports.heard(kind, addr, now);
        let silence = now.saturating_sub(heard.unwrap_or(reports.since() + reports.last_asked()));
        if silence < LATE_AFTER
            || !is_presumed_up(cluster, kind, addr)
            || silent.awaited.contains(addr)
            || !pacer.excuses(addr, now)
        {
            continue;
        }
        verdict.is_behind |= silence > report_interval(master, kind) + 2 * HEARTBEAT_INTERVAL;
        if heard.is_some() {
            verdict.excused.insert(addr.to_owned());
        } else {
            silent.awaited.insert(addr.to_owned());
            silent.is_first_report_due = true;
        }
    }
    verdict
}

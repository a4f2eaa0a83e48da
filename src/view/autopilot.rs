//! Sentences about the autopilot that its own page, `health` and `why` share.

use super::units::age;
use crate::limits::NODE_TIMEOUT;
use crate::model::own::slow::{Mark, Steering};
use crate::model::{Autopilot, Brake, Cause};
use crate::plan::autopilot::Status;
use crate::plan::cluster::Cluster;
use crate::plan::volumes::steering::OTHERS_MIN;
use crate::plan::waits::{Reason, explain};

/// What becomes of the replicas of an unreachable node.
pub fn outage_text(record: &Autopilot, status: &Status, addr: &str) -> String {
    match status.reason_of_outage(record, addr) {
        reason @ (Reason::NodeLost | Reason::NodeMayReturn { .. }) => reason.to_string(),
        reason => format!("its replicas are not rebuilt, because {reason}"),
    }
}

/// Why a partition that needs a move has none yet.
pub(crate) fn wait_text(cause: Cause, reason: &Reason) -> String {
    format!("autopilot ({}): {}; {reason}", cause.duty().text(), cause.text())
}

/// Since an unreachable node's last report, also if that went to an earlier leader.
pub(crate) fn down_secs(cluster: &Cluster<'_>, status: &Status, addr: &str) -> Option<u64> {
    let heard = cluster.data_node(addr).heard_at.or(cluster.meta_node(addr).heard_at);
    heard.map(|at| cluster.now.saturating_sub(at).as_secs()).or_else(|| {
        let outage = cluster.state.autopilot.as_ref()?.outages.get(addr)?;
        Some(status.clock.saturating_sub(outage.since) + NODE_TIMEOUT.as_secs())
    })
}

/// What the duty `slow` does about a node or disk.
pub(crate) fn steering_text(mark: &Mark) -> String {
    match mark.steering {
        Steering::NotOn => {
            "nothing is steered away, because the autopilot's slow mode is \"advise\"".into()
        }
        Steering::OnHold => format!("nothing is steered away, because {}", explain(Brake::Hold)),
        Steering::TooMany => {
            "nothing is steered away, because several machines are slow at once".into()
        }
        Steering::Avoided => format!(
            "raft leaders are moved away, and so are new writes if the volume has {OTHERS_MIN} other writable partitions; they return after {} of normal speed",
            age(mark.probation_secs())
        ),
        Steering::Recovered => "it has recovered".into(),
    }
}

pub(crate) fn slow_text(mark: &Mark) -> String {
    format!("{} is slow: {}; {}", mark.device, mark.evidence, steering_text(mark))
}

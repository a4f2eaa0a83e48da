//! Sentences about the autopilot that its own page, `health` and `why` share.

use crate::model::Autopilot;
use crate::plan::autopilot::{Cause, Obstacle, Status};
use crate::plan::waits::Reason;

/// What becomes of the replicas of an unreachable node.
pub fn outage_text(record: &Autopilot, status: &Status, addr: &str) -> String {
    match status.reason_of_outage(record, addr) {
        reason @ (Reason::NodeLost | Reason::NodeMayReturn { .. }) => reason.to_string(),
        reason => format!("its replicas are not rebuilt, because {reason}"),
    }
}

/// Why a partition that needs a move has none yet.
pub fn need_text(record: &Autopilot, status: &Status, need: (Cause, Option<Obstacle>)) -> String {
    wait_text(need.0, &status.reason_of_need(record, need))
}

pub(crate) fn wait_text(cause: Cause, reason: &Reason) -> String {
    format!("autopilot ({}): {}; {reason}", cause.duty().text(), cause.text())
}

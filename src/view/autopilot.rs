//! Sentences about the autopilot that its own page, `health` and `why` share.

use super::units::age;
use crate::model::{Autopilot, Duty, DutyMode};
use crate::plan::autopilot::{explain, Cause, Obstacle, Status};

/// Why a duty starts nothing; `None` if it does.
fn stopped(record: &Autopilot, status: &Status, duty: Duty) -> Option<String> {
    let (name, mode) = (duty.text(), record.mode(duty));
    match mode {
        DutyMode::On => {
            Some(format!("{name} is held: {}", explain(status.duties.get(&duty)?.brake?)))
        }
        _ => Some(format!(
            "{name} is set to {}; to enable it: cfs-master ctl autopilot set {name} on",
            mode.text()
        )),
    }
}

/// What becomes of the replicas of an unreachable node.
pub fn outage_text(record: &Autopilot, status: &Status, addr: &str) -> String {
    let outage = record.outages.get(addr);
    match (outage.and_then(|it| it.brake), stopped(record, status, Duty::Heal)) {
        (Some(brake), _) => format!("its replicas are not rebuilt, because {}; if it is lost: cfs-master ctl autopilot approve {addr}", explain(brake)),
        (_, Some(why)) => format!("its replicas are not rebuilt, because {why}"),
        _ if outage.is_some_and(|it| it.is_lost) => "the autopilot has given it up, and rebuilds the replicas that it can".to_owned(),
        _ => {
            let wait = record.settings.wait_secs;
            let left = outage.map_or(wait, |it| it.not_before.max(it.since + wait).saturating_sub(status.clock));
            format!("the autopilot rebuilds its replicas unless it is back within {}", age(left))
        }
    }
}

/// Why a partition that needs a move has none yet.
pub fn need_text(
    record: &Autopilot,
    status: &Status,
    (cause, obstacle): (Cause, Option<Obstacle>),
) -> String {
    let why =
        obstacle.map(|it| it.text().to_owned()).or_else(|| stopped(record, status, cause.duty()));
    format!(
        "autopilot ({}): {}; {}",
        cause.duty().text(),
        cause.text(),
        why.as_deref().unwrap_or("it is queued")
    )
}

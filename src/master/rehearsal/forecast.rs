//! Rehearses the healing of the replicas that are lost now.

use super::{Engine, Event, Snapshot};
use crate::model::{Duty, DutyMode};
use crate::plan::autopilot::forecast::Forecast;
use crate::plan::cluster::records::record_of;
use std::time::Duration;

/// Several hours of healing without a pause.
pub(super) const STEPS_MAX: usize = 10_000;
/// Beyond the autopilot's wait, `heal` pauses for no longer than this.
const PAUSE_MAX: Duration = Duration::from_mins(15);

/// As if `heal` were on, and an operator had approved the `lost` nodes. It is truncated once it `is_late`.
pub(crate) fn forecast(
    snapshot: Snapshot,
    lost: Vec<String>,
    is_late: impl Fn() -> bool,
) -> Forecast {
    let mut engine = Engine::new(snapshot, 0);
    engine.edit_autopilot(|it| {
        it.hold = None;
        it.settings.set_mode(&[Duty::Heal], DutyMode::On);
        // They wait for `heal`, and could then run for days.
        it.settings.set_mode(&[Duty::Placement, Duty::Balance, Duty::Leaders], DutyMode::Off);
    });
    engine.apply(&Event::Approve(lost));
    engine.inform_pilot();
    let mut it = Forecast::default();
    let mut steps = (0..STEPS_MAX).take_while(|_| !is_late());
    let is_complete = steps.any(|_| {
        note_step(&mut engine, &mut it);
        has_ended(&engine)
    });
    if !is_complete {
        it.moves.clear();
    }
    let obstacle = |key| engine.pilot.need_of(key)?.1.filter(|it| it.needs_operator());
    it.stuck = engine.impact.keys().filter_map(|key| Some((key, obstacle(key)?))).collect();
    it
}

fn note_step(engine: &mut Engine, it: &mut Forecast) {
    let (moving, began) = (engine.state.moves.clone(), engine.now.as_secs());
    let started = engine.step(Duration::MAX).moves;
    let now = engine.now.as_secs();
    for key in moving.keys() {
        it.moves.entry(*key).or_insert(began..now).end = now;
    }
    for proposal in started {
        it.moves.entry(proposal.key).or_insert(now..now);
    }
}

fn has_ended(engine: &Engine) -> bool {
    let status = engine.pilot.status();
    let heal = status.duties.get(&Duty::Heal);
    let has_work = heal.is_none_or(|it| it.running + it.waiting > 0);
    // A drain may continue for days.
    let is_repairing = engine.state.moves.values().any(|it| it.duty == Some(Duty::Heal));
    let is_done = !has_work && !is_repairing && !engine.pilot.is_behind();
    has_stalled(engine) || (is_done && engine.impact.short() == 0)
}

pub(super) fn has_stalled(engine: &Engine) -> bool {
    let wait = Duration::from_secs(record_of(&engine.state).settings.wait_secs);
    engine.jobs.is_empty() && engine.now > engine.active_at + wait + PAUSE_MAX
}

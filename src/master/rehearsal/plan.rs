//! `autopilot plan`: a rehearsal in which some duties are on.

use super::{Engine, Event, Link, Snapshot};
use crate::model::{Duty, DutyMode};
use crate::plan::autopilot::{Preview, Progress, WhatIf};
use crate::plan::cluster::records::record_of;
use std::time::Duration;

/// Steps of one plan: days of work without a pause.
const STEPS_MAX: usize = 100_000;

/// The plan is truncated once it `is_late`. A duty's brake is the last one that held it.
pub fn plan(snapshot: Snapshot, what_if: &WhatIf, is_late: impl Fn() -> bool) -> Preview {
    let (mut engine, WhatIf { duties, without, add, zone }) =
        (Engine::new(snapshot, 0), what_if.clone());
    engine.edit_autopilot(|it| it.settings.set_mode(&duties, DutyMode::On));
    if add > 0 || !without.is_empty() {
        let events = [
            Event::Add(add, zone),
            Event::Link(without.clone(), Link::Down),
            Event::Approve(without),
        ];
        events.iter().for_each(|it| engine.apply(it));
        engine.inform_pilot();
    }
    let duties = duties.into_iter().chain([Duty::Replicas]).map(|duty| {
        (duty, Progress { secs_left: (duty != Duty::Leaders).then_some(0), ..Progress::default() })
    });
    let mut plan = Preview {
        duties: duties.collect(),
        before: engine.pilot.status().spread.clone(),
        ..Preview::default()
    };
    for _ in 0..STEPS_MAX {
        note_step(&mut engine, &mut plan);
        if engine.is_at_rest() || is_late() {
            break;
        }
    }
    Preview {
        after: engine.pilot.status().spread.clone(),
        is_truncated: !engine.is_at_rest(),
        ..plan
    }
}

fn note_step(engine: &mut Engine, plan: &mut Preview) {
    let working =
        Vec::from_iter(engine.jobs.keys().filter_map(|key| engine.state.moves.get(key)?.duty));
    let (started, status) = (engine.step(Duration::MAX), engine.pilot.status());
    let of_outage = record_of(&engine.state).outages.values().find_map(|it| it.brake);
    for (duty, it) in &mut plan.duties {
        for proposal in
            started.moves.iter().chain(&started.transfers).filter(|it| it.cause.duty() == *duty)
        {
            it.bytes_left = it.bytes_left.saturating_add(proposal.bytes);
            it.next.push(proposal.clone());
        }
        if working.contains(duty) {
            it.secs_left = Some(engine.now.as_secs());
        }
        let Some(now) = status.duties.get(duty) else { continue };
        it.brake = now
            .brake
            .filter(|_| now.has_work())
            .or(of_outage.filter(|_| *duty == Duty::Heal))
            .or(it.brake);
        (it.waiting, it.blocked) = (now.waiting, now.blocked.clone());
    }
}

//! What the autopilot does, would do if it were on, and needs an operator for.

use super::{Case, Cases, Severity, Subject, Symptom};
use crate::model::{Autopilot, Brake, Duty, DutyMode};
use crate::plan::autopilot::{Progress, Status};
use crate::plan::waits::{Reason, explain};
use crate::view::health_code::Code;
use crate::view::units::count;

pub(super) fn problems(record: &Autopilot, status: &Status) -> [Option<Symptom>; 3] {
    let (mut held, mut blocked, mut advised) =
        (Cases::default(), Cases::default(), Cases::default());
    let mut causes = Vec::new();
    for (addr, outage) in record.outages.iter().filter(|_| record.mode(Duty::Heal) == DutyMode::On)
    {
        if let Some(brake) = outage.brake.filter(|it| *it != Brake::Maintenance) {
            held.add(Case::node(addr));
            causes.push(explain(brake));
        }
    }
    causes.sort_unstable();
    causes.dedup();
    // Uneven bytes and leaders put no data at risk.
    for (duty, it) in status.duties.iter().filter(|(duty, _)| **duty < Duty::Balance) {
        let lasting = it
            .blocked
            .iter()
            .filter(|it| it.0.needs_operator() && record.mode(*duty) == DutyMode::On);
        lasting.for_each(|(why, number)| {
            blocked.add(Case::of(Subject::Duty(*duty)).with(format!(
                ": {} ({})",
                count(*number, "partition"),
                why.text()
            )))
        });
        if record.mode(*duty) == DutyMode::Advise && !it.next.is_empty() {
            advised.add(Case::of(Subject::Duty(*duty)));
        }
    }
    let way_out = format!(
        "{}. Start the nodes; if they are lost: cfs-master ctl autopilot approve ADDR ...",
        causes.join("; ")
    );
    [
        held.problem(Code::AutopilotHeld, Severity::Warning, "unreachable nodes that the autopilot does not heal", way_out),
        blocked.problem(Code::AutopilotBlocked, Severity::Warning, "work that the autopilot cannot do", "for one partition: cfs-master ctl why data-partition ID"),
        advised.problem(
            Code::AutopilotAdvice,
            Severity::Warning,
            "autopilot duties that have work but only advise",
            "preview it: cfs-master ctl autopilot plan; enable it: cfs-master ctl autopilot set DUTY on",
        ),
    ]
}

/// A line for each duty that has work.
pub(super) fn notes(record: &Autopilot, status: &Status) -> Vec<String> {
    let note = |(duty, it): (&Duty, &Progress)| {
        let name = duty.text();
        let has_work = it.has_work() || (*duty == Duty::Heal && !record.outages.is_empty());
        match (record.mode(*duty), it.brake) {
            (DutyMode::Advise, _) => Some(format!(
                "{name} would start {}, because {}; to enable it: cfs-master ctl autopilot set {name} on",
                count(it.next.len(), "move"),
                it.next.first()?.cause.text()
            )),
            (DutyMode::On, Some(brake)) if has_work && brake != Brake::Hold => {
                Some(Reason::DutyHeld { duty: *duty, brake }.to_string())
            }
            _ => (it.running > 0)
                .then(|| format!("{name} has {} in flight", count(it.running, "move"))),
        }
    };
    let hold = record.hold.as_ref().map(|_| explain(Brake::Hold).to_owned());
    hold.into_iter().chain(status.duties.iter().filter_map(note)).collect()
}

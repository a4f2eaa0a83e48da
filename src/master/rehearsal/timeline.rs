//! `cfs-master rehearse`: plays events, and tells what follows.

use super::impact::Harm;
use super::{Engine, Event};
use crate::model::{Duty, DutyMode, PartitionKind};
use crate::plan::cluster::records::record_of;
use crate::plan::waits::explain;
use crate::view::units::{count, size};
use serde::Serialize;
use std::collections::BTreeSet;
use std::time::Duration;

/// A rehearsal ends this long after its last event.
const HORIZON: Duration = Duration::from_secs(90 * 86_400);

const NO_MASTER_QUORUM: &str =
    "THE MASTERS HAVE NO QUORUM: no client can mount, nothing is rebuilt, and changes are refused";

pub struct Scheduled {
    /// Since the beginning.
    pub at: Duration,
    pub event: Event,
    pub text: String,
}

#[derive(Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Timeline {
    pub entries: Vec<Entry>,
    /// For how long the masters or some partition had no quorum, and some lacked a replica. `None`: it does not end.
    pub unavailable_secs: Option<u64>,
    pub reduced_secs: Option<u64>,
    pub replicas_copied: usize,
    /// Of data partitions.
    pub bytes_moved: u64,
    pub bytes_verified: u64,
    pub fullest_disk: String,
    pub fullest_percent: f64,
    pub is_truncated: bool,
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Entry {
    pub secs: u64,
    pub text: String,
}

/// What was told last.
#[derive(Default)]
struct Told {
    kinds: Vec<(Harm, PartitionKind)>,
    short: usize,
    /// The impact is told again when so many partitions fewer are short.
    quarter: usize,
    conditions: BTreeSet<String>,
    duties: BTreeSet<Duty>,
    copies: usize,
}

/// The events are in the order of their times.
pub fn rehearse(engine: &mut Engine, events: &[Scheduled]) -> Timeline {
    rehearse_with_progress(engine, events, &mut |_| {})
}

/// Calls `progress` after each step.
pub fn rehearse_with_progress(
    engine: &mut Engine,
    events: &[Scheduled],
    progress: &mut dyn FnMut(&Engine),
) -> Timeline {
    let (mut it, mut told) = (Timeline::default(), Told::default());
    let (mut unavailable, mut reduced) = (0, 0);
    let horizon = events.last().map_or(Duration::ZERO, |it| it.at) + HORIZON;
    let mut events = events.iter().peekable();
    while events.peek().is_some() || (!engine.is_at_rest() && engine.now < horizon) {
        let mut lines = Vec::new();
        while let Some(due) = events.next_if(|it| it.at <= engine.now) {
            engine.apply(&due.event);
            lines.push(format!("> {}", due.text));
        }
        told.news(engine, &mut lines);
        let secs = engine.now.as_secs();
        it.entries.extend(lines.into_iter().map(|text| Entry { secs, text }));
        if let Some((addr, disk)) =
            engine.world.fullest().filter(|at| 100.0 * at.1.fill() > it.fullest_percent)
        {
            (it.fullest_disk, it.fullest_percent) =
                (format!("{addr}:{}", disk.path), 100.0 * disk.fill());
        }
        let (is_unavailable, is_reduced) = (engine.is_unavailable(), engine.impact.short() > 0);
        engine.step(events.peek().map_or(Duration::MAX, |it| it.at - engine.now));
        progress(engine);
        unavailable += u64::from(is_unavailable) * (engine.now.as_secs() - secs);
        reduced += u64::from(is_reduced) * (engine.now.as_secs() - secs);
    }
    if told.copies < engine.copies.len() {
        let secs = engine.active_at.as_secs();
        let at = it.entries.partition_point(|it| it.secs <= secs);
        it.entries
            .insert(at, Entry { secs, text: format!("the last move ends; {}", copied(engine)) });
    }
    Timeline {
        unavailable_secs: (!engine.is_unavailable()).then_some(unavailable),
        reduced_secs: (engine.impact.short() == 0).then_some(reduced),
        replicas_copied: engine.copies.len(),
        bytes_moved: engine.copied,
        bytes_verified: engine.verified,
        is_truncated: !engine.is_at_rest(),
        ..it
    }
}

fn copied(engine: &Engine) -> String {
    format!("{} with {} copied so far", count(engine.copies.len(), "replica"), size(engine.copied))
}

impl Told {
    /// `lines` has the events of this moment.
    fn news(&mut self, engine: &Engine, lines: &mut Vec<String>) {
        let (kinds, short, has_events) =
            (engine.impact.kinds(), engine.impact.short(), !lines.is_empty());
        if has_events {
            self.duties.retain(|duty| engine.state.moves.values().any(|mv| mv.duty == Some(*duty)));
        }
        let has_stalled = short != self.short && engine.state.moves.is_empty();
        if has_events || kinds != self.kinds || short + self.quarter < self.short || has_stalled {
            lines.extend(engine.impact.lines(&engine.moment().view(&engine.live.reports)));
            if short > self.short {
                self.quarter = short / 4;
            }
            (self.kinds, self.short) = (kinds, short);
            if engine.jobs.is_empty() && self.copies < engine.copies.len() {
                self.copies = engine.copies.len();
                lines.push(copied(engine));
            }
        }
        let now = conditions(engine);
        lines.extend(now.difference(&self.conditions).cloned());
        // A budget or a window holds every day.
        self.conditions.retain(|it| !has_events || now.contains(it));
        self.conditions.extend(now);
        let duties = engine.state.moves.values().filter_map(|mv| mv.duty);
        lines.extend(
            duties.filter(|it| self.duties.insert(*it)).map(|it| format!("{} starts", it.text())),
        );
    }
}

/// What keeps the autopilot from working.
fn conditions(engine: &Engine) -> BTreeSet<String> {
    if !engine.world.has_master_quorum() {
        return [NO_MASTER_QUORUM.to_owned()].into();
    }
    let (record, mut all) = (record_of(&engine.state), BTreeSet::new());
    all.extend(
        record
            .outages
            .values()
            .filter_map(|it| it.brake)
            .map(|it| format!("brake on heal: {}", explain(it))),
    );
    for (duty, it) in &engine.pilot.status().duties {
        if record.mode(*duty) == DutyMode::On {
            all.extend(
                it.brake
                    .filter(|_| it.has_work())
                    .map(|it| format!("brake on {}: {}", duty.text(), explain(it))),
            );
            let blocked = it.blocked.iter().filter(|it| it.0.needs_operator());
            all.extend(blocked.map(|it| {
                format!("{} is blocked for some partitions: {}", duty.text(), it.0.text())
            }));
        }
    }
    if record.mode(Duty::Heal) != DutyMode::On && engine.impact.short() > 0 {
        all.insert(
            "heal is not on, so nothing is rebuilt; to rehearse with it: --set heal=on".into(),
        );
    }
    all
}

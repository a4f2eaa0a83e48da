//! The compact record of owed scrubs, against the full history of restarts.

use super::{node, partition, racked};
use crate::ids::PartitionId;
use crate::model::Overdue;
use crate::model::own::overdue::Restart;
use crate::world::choices::for_all;

const HOSTS: [[usize; 2]; 2] = [[0, 1], [1, 2]];

#[derive(Clone, Copy, Debug)]
enum Event {
    Restart(&'static [usize]),
    ScrubsBegin,
    ScrubEnds(usize),
}

const EVENTS: [Event; 7] = [
    Event::Restart(&[0]),
    Event::Restart(&[1]),
    Event::Restart(&[0, 1]),
    Event::Restart(&[1, 2]),
    Event::ScrubsBegin,
    Event::ScrubEnds(0),
    Event::ScrubEnds(1),
];

fn record_after(history: &[Event]) -> Overdue {
    let (mut record, mut seen) = (Overdue::default(), Overdue::default());
    for (time, event) in (0..).zip(history) {
        match *event {
            Event::Restart(nodes) => {
                let restart = Restart {
                    nodes: nodes.iter().map(|it| node(*it)).collect(),
                    is_observed: true,
                    at_risk_since: Some(time),
                    ..Restart::default()
                };
                record.add_restart(restart, PartitionId(1), time);
            }
            Event::ScrubsBegin => seen = record.clone(),
            Event::ScrubEnds(id) => {
                record.settle(&std::iter::once(id as u64..id as u64 + 1).collect(), &seen);
            }
        }
    }
    record
}

/// When the last finished scrub of the partition began.
fn scrubbed_at(history: &[Event], id: usize) -> Option<usize> {
    let ended = history.iter().rposition(|it| matches!(it, Event::ScrubEnds(of) if *of == id))?;
    history[..ended].iter().rposition(|it| matches!(it, Event::ScrubsBegin))
}

#[test]
fn a_restart_is_remembered_until_a_later_scrub_has_ended() {
    let (world, volume) = racked(&[0; 3], 0);
    let partitions = [0, 1].map(|id| partition(&world, &volume, id as u64, &HOSTS[id]));
    for_all(|choose| {
        let history = choose.list(5, &EVENTS);
        let record = record_after(&history);
        for (id, dp) in partitions.iter().enumerate() {
            let (due, mut is_calm) = (record.due(dp), true);
            for (time, event) in (0..).zip(&history).skip(scrubbed_at(&history, id).unwrap_or(0)) {
                let Event::Restart(nodes) = event else { continue };
                is_calm = false;
                for host in nodes.iter().filter(|it| HOSTS[id].contains(it)) {
                    let read_since = due.and_then(|it| it.at_risk_since);
                    assert!(read_since.is_some_and(|it| it <= time), "{id}: {history:?}");
                    assert!(
                        record.has_restarted(dp.partition_id, &node(*host)),
                        "{id}: {history:?}"
                    );
                }
                assert!(*nodes != HOSTS[id] || record.may_share_loss(dp), "{id}: {history:?}");
            }
            assert!(!is_calm || due.is_none(), "{id} stays due: {history:?}");
        }
    });
}

/// Its age decides when operators are warned, and when a move stops waiting for it.
#[test]
fn a_scrub_is_owed_since_the_first_event_that_asked_for_it() {
    let (world, volume) = racked(&[0; 3], 0);
    let dp = partition(&world, &volume, 1, &HOSTS[0]);
    for_all(|choose| {
        let (mut record, mut since, mut deep) = (Overdue::default(), None, false);
        for time in 1..=5 {
            if let Some(is_deep) = choose.one([None, Some(false), Some(true)]) {
                record.add_skipped(dp.partition_id, is_deep, time);
                since.get_or_insert(time);
                deep |= is_deep;
            } else {
                record.settle(&record.candidates(), &record.clone());
                since = None;
                deep = false;
            }
            assert_eq!(record.due(&dp).map(|it| (it.since, it.deep)), since.map(|it| (it, deep)));
        }
    });
}

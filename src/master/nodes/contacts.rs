//! What the connections to silent nodes say: whether a report may still come, and whether a node is frozen.

use super::lag;
use crate::master::Master;
use crate::mutants::mutant;
use crate::nodes::Contact;
use crate::plan::cluster::reports::Silent;
use std::collections::BTreeSet;
use std::time::Duration;

/// A report is late after this time, well before its node would count as down.
const LATE_AFTER: Duration = Duration::from_secs(10);
/// A node posts its report to the master that it last knew, and then to each in turn. A silent master
/// costs it 30 s each time, and it may try the same one twice.
const REPORT_HANGS_MAX: Duration = Duration::from_secs(100);

pub(crate) async fn note_contacts(master: &Master) {
    let (moment, reports) = (master.moment(), master.reports());
    let (now, has_silent_master) = (moment.now, !master.silent_masters().is_empty());
    let master_until = silent_until(reports.silent().master_until, has_silent_master, now);
    let mut silent = Silent { master_until, ..Silent::default() };
    let view = moment.view(&reports);
    let is_strained = lag::note_strain(master, &view);
    let (mut excused, mut is_behind) = (BTreeSet::new(), lag::has_long_backlog(master, now));
    let storage =
        view.nodes().map(|(kind, addr, _)| (Some(kind), addr, reports.heard(kind, addr, now).0));
    let services = master.live().features.last_heard(&moment.state);
    for (kind, addr, heard) in
        storage.chain(services.into_iter().map(|(addr, heard)| (None, addr, heard)))
    {
        let silence = now.saturating_sub(heard.unwrap_or(reports.since() + reports.last_asked()));
        if silence < LATE_AFTER {
            continue;
        }
        // One that has registered here knows this leader.
        let has_registered = |kind| reports.newcomers.starts.contains_key(&(kind, addr.to_owned()));
        let is_unheard = heard.is_none() && !kind.is_some_and(has_registered);
        let may_hang = silence < REPORT_HANGS_MAX
            && (is_unheard || (heard.is_some() && heard < master_until))
            && !mutant!("a late report means a dead node");
        match master.senders.known(addr).map(|it| it.contact()) {
            Some(Contact::Responds) if may_hang || (is_strained && kind.is_none()) => {
                silent.is_first_report_due |= is_unheard && kind.is_some();
                silent.awaited.insert(addr.to_owned());
                continue;
            }
            Some(Contact::Frozen) if kind.is_some() => drop(silent.frozen.insert(addr.to_owned())),
            _ => {}
        }
        if let Some(kind) = kind.filter(|it| lag::excuses(master, &view, *it, addr)) {
            is_behind |= silence > lag::behind_after(master, kind);
            if heard.is_some() {
                excused.insert(addr.to_owned());
            } else {
                // It has no state to keep.
                silent.awaited.insert(addr.to_owned());
                silent.is_first_report_due = true;
            }
        }
    }
    let (behind, reports) = (is_behind.then(|| master.own_addr()), &mut master.live().reports);
    reports.set_silent(silent);
    reports.lag.retain_late_arrivals(|addr| master.pacer.lock().responds(addr));
    reports.lag.look(excused, behind.as_deref(), now);
}

/// A report that hangs on a master does not arrive at the moment at which that master is back.
fn silent_until(before: Option<Duration>, is_silent: bool, now: Duration) -> Option<Duration> {
    match is_silent {
        true => Some(Duration::MAX),
        false => before.map(|until| until.min(now)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_moment_of_a_masters_return_is_kept() {
        let (mut until, at) = (None, |secs| Some(Duration::from_secs(secs)));
        let mut look = |secs, is_silent| {
            until = silent_until(until, is_silent, Duration::from_secs(secs));
            until
        };
        assert_eq!(look(1, false), None);
        assert!(look(2, true) > at(1_000));
        assert_eq!((look(3, false), look(4, false)), (at(3), at(3)));
    }
}

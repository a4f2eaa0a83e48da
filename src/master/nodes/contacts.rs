//! What the connections to silent nodes say: whether a report may still come, and whether a node is frozen.

use crate::master::Master;
use crate::mutants::mutant;
use crate::nodes::Contact;
use crate::plan::reports::Silent;
use std::time::Duration;

/// A node posts its report to the master that it last knew, and then to each in turn. A silent master
/// costs it 30 s each time, and it may try the same one twice.
const REPORT_HANGS_MAX: Duration = Duration::from_secs(100);
/// A report is late after this time, well before its node would count as down.
const LATE_AFTER: Duration = Duration::from_secs(10);

pub(crate) async fn note_contacts(master: &Master) {
    let (moment, reports) = (master.moment(), master.reports());
    let (now, has_silent_master) = (moment.now, !master.silent_masters().is_empty());
    let mut silent = Silent::default();
    for (kind, addr, _) in moment.view(&reports).nodes() {
        let heard = reports.heard(kind, addr, now).0;
        let silence = now.saturating_sub(heard.unwrap_or(reports.since() + reports.last_asked()));
        if silence < LATE_AFTER {
            continue;
        }
        // One that has registered here knows this leader.
        let is_unheard =
            heard.is_none() && !reports.newcomers.starts.contains_key(&(kind, addr.to_owned()));
        let may_hang = silence < REPORT_HANGS_MAX
            && (is_unheard || (heard.is_some() && has_silent_master))
            && !mutant!("a late report means a dead node");
        match master.senders.known(addr).map(|it| it.contact()) {
            Some(Contact::Responds) if may_hang => {
                silent.is_first_report_due |= is_unheard;
                silent.awaited.insert(addr.to_owned());
            }
            Some(Contact::Frozen) => drop(silent.frozen.insert(addr.to_owned())),
            _ => {}
        }
    }
    if silent != *reports.silent() {
        master.live().reports.set_silent(silent);
    }
}

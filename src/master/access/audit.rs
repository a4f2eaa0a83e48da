//! Who changed what. Each request of a person that changes the cluster leaves one record, which is
//! committed with the change itself.

use crate::limits;
use crate::master::Master;
use crate::master::access::caller::{Caller, Request, caller};
use crate::model::Audited;
use crate::state::{State, Txn};
use std::sync::atomic::{AtomicU64, Ordering};

/// Audit records are kept this long, seconds.
pub const AUDIT_KEPT_SECS: i64 = 180 * 86_400;

/// Numbers of audit records. They go up from the last one of the records.
#[derive(Default)]
pub(crate) struct Numbers(AtomicU64);

impl Numbers {
    fn next(&self, state: &State) -> u64 {
        let last = state.audited.get_max().map_or(0, |(number, _)| *number);
        self.0.fetch_max(last, Ordering::Relaxed);
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Old records that go with a new one.
const FORGOTTEN_AT_A_TIME: usize = 8;

/// Adds the caller's audit record to its change, unless an earlier part of the change included it.
pub(crate) fn note(numbers: &Numbers, state: &State, txn: &mut Txn<'_>, wall_secs: i64) {
    let Some(caller) = caller().filter(|caller| caller.noted.get().is_none()) else { return };
    let Some(request) = &caller.request else { return };
    // Nothing of it is read, so changes that are prepared at the same time do not wait for it.
    txn.put(Audited {
        number: *caller.number.get_or_init(|| numbers.next(state)),
        at: wall_secs,
        by: caller.name.clone(),
        from: caller.addr.clone(),
        route: request.route.to_owned(),
        asked: request.asked.clone(),
        volume: request.volume.clone(),
        ..Audited::default()
    });
    let too_many = (state.audited.len() + 1).saturating_sub(limits::audit_records_kept());
    let is_old = |at: i64| at < wall_secs - AUDIT_KEPT_SECS;
    let oldest = state.audited.values().take(FORGOTTEN_AT_A_TIME).enumerate();
    oldest
        .filter(|(n, record)| *n < too_many || is_old(record.at))
        .for_each(|(_, record)| txn.remove(&**record));
}

/// The change that a transaction was part of is committed.
pub(crate) fn committed() {
    if let Some(Caller { noted, .. }) = caller().as_deref() {
        // An earlier part may have said so.
        let _ = noted.set(());
    }
}

/// Whether the current request has committed a transaction.
pub(crate) fn has_committed() -> bool {
    caller().is_some_and(|caller| caller.noted.get().is_some())
}

/// A request has succeeded. Leaves its record if it has committed nothing, as when it changes storage
/// nodes or the group of masters. The change is made already, so a failure is only logged.
pub async fn succeeded(master: &Master) {
    let unnoted = caller().filter(|caller| caller.noted.get().is_none());
    let request = unnoted.as_ref().and_then(|caller| caller.request.as_ref());
    let is_due = |request: &&Request| !request.may_only_read && master.ready_term().is_some();
    let Some(actor) = request.filter(is_due).map(|request| request.route) else { return };
    let noted = master.commit(actor, |state, txn| {
        note(&master.audit_numbers, state, txn, master.env.wall().secs());
        Ok(())
    });
    if let Err(why) = noted.await {
        tracing::warn!(actor, %why, "a change was applied, but could not be written to the audit log");
    }
}

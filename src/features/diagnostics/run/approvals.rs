//! Approved stops. Each is a reservation in the node's record of planned downtime, beside its maintenance.

use super::make_room;
use crate::master::Master;
use crate::master::access::caller::{caller_text, own_work};
use crate::master::group::instance;
use crate::model::{ApprovedStop, Key, PartitionKind, QuietKind, Record, Silence};
use crate::plan::cluster::maintenance::{STOP_RESERVED_SECS, approved_stops};
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;

/// The addresses that are reserved.
pub(crate) fn reserved(master: &Master) -> BTreeSet<String> {
    approved_stops(&master.state(), master.env.wall().secs()).map(|it| it.0.to_owned()).collect()
}

/// Tells a process from the next one at its address. A node registers at each start, but only with one leader.
async fn instance_of(master: &Master, addr: &str) -> Option<String> {
    if let Some(member) = master.members().iter().find(|it| it.addr == addr) {
        return instance::of(master, member).await;
    }
    let starts = master.reports().newcomers.starts;
    let mut all = [PartitionKind::Data, PartitionKind::Meta].into_iter();
    all.find_map(|kind| Some(starts.get(&(kind, addr.to_owned()))?.at.as_nanos().to_string()))
}

/// Reserves the stop of these processes. False: another stop was approved since the verdict, which knew `seen`.
pub(crate) async fn reserve(
    master: &Master,
    addrs: &[String],
    seen: &BTreeSet<String>,
) -> Result<bool, ApiError> {
    let now = master.env.wall().secs();
    let mut records = Vec::new();
    for name in addrs.iter().cloned() {
        let (until, instance) = (now + STOP_RESERVED_SECS, instance_of(master, &name).await);
        let stop = Some(ApprovedStop { until, by: caller_text(), instance });
        records.push(Silence { kind: QuietKind::Node, name, stop, ..Silence::default() });
    }
    let reserved = master.commit("approve stop", |state, txn| {
        // Approvals conflict with each other by this record, and with nothing that changes often.
        let Some(cluster) = txn.cluster() else { return Ok(false) };
        let is_unseen = |addr: &str| !seen.contains(addr) && !addrs.iter().any(|it| it == addr);
        if approved_stops(state, now).any(|(addr, _)| is_unseen(addr)) {
            return Ok(false);
        }
        txn.put((*cluster).clone());
        make_room(state, txn, &records, now)?;
        for record in &records {
            let before = txn.read::<Silence>(&record.key()).unwrap_or_default();
            let Silence { kind, name, stop, .. } = record.clone();
            txn.put(Silence { kind, name, stop, ..Silence::clone(&before) });
        }
        Ok(true)
    });
    reserved.await
}

/// Ends the reservations of the processes that have started again. From then on their reports count.
pub(crate) async fn end_restarted(master: &Master) {
    let state = master.state();
    for (addr, stop) in Vec::from_iter(approved_stops(&state, master.env.wall().secs())) {
        // A master that did not respond then may be the same process.
        let is_unknown =
            stop.instance.is_none() && master.members().iter().any(|it| it.addr == addr);
        if is_unknown || instance_of(master, addr).await.is_none_or(|it| Some(it) == stop.instance)
        {
            continue;
        }
        let ended = master.commit_record("stop is over", |txn| {
            let key = Key::Quiet(QuietKind::Node, addr.to_owned()).to_string();
            let mut record = Silence::clone(&*txn.read::<Silence>(&key)?);
            record.stop.take_if(|it| it == stop)?;
            Some(record)
        });
        if let Err(why) = own_work(ended).await {
            tracing::info!(node = addr, %why, "failed to end an approved stop: will retry");
        }
    }
}

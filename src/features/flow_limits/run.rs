//! The flow limits of a volume, which its clients share.

use crate::features::flow_limits::rules::{Assignment, CLIENTS_MAX, FlowLimits, Report};
use crate::master::Master;
use crate::model::{Counter, Volume};
use crate::wire::reply::ApiError;

/// Looks at the flow limits of a volume, after adapting them to its present record.
pub fn with_limits<T>(
    master: &Master,
    volume: &Volume,
    look: impl FnOnce(&mut FlowLimits) -> T,
) -> T {
    let mut live = master.live();
    let limits =
        live.features.flow_limits.entry(volume.id).or_insert_with(|| FlowLimits::new(volume));
    limits.follow(volume);
    look(limits)
}

/// Takes in a client's report and returns its limits. Id 0 is a new client, which gets an id.
/// True: the client came with an id that was unknown.
///
/// # Errors
/// The volume has too many clients; no id could be committed.
pub async fn take_report(
    master: &Master,
    volume: &Volume,
    host: String,
    mut report: Report,
) -> Result<(Assignment, bool), ApiError> {
    let wall = master.env.wall().secs();
    let fresh = report.id == 0;
    if fresh {
        report.id = next_client_id(master).await?;
    }
    with_limits(master, volume, |limits| {
        let known = limits.clients().contains_key(&report.id);
        if !known && !limits.has_room() {
            return Err(ApiError::internal(format!(
                "volume {} has reached the limit of {CLIENTS_MAX} clients",
                volume.name
            )));
        }
        let id = report.id;
        let first = (!known).then(|| limits.welcome(id, host, wall));
        match first {
            Some(first) if !fresh => Ok((first, true)),
            _ => Ok((limits.report(report, wall).unwrap_or_default(), false)),
        }
    })
}

/// Commits ids a thousand at a time. Those left over at a change of leader are never used.
async fn next_client_id(master: &Master) -> Result<u64, ApiError> {
    if let Some(id) = master.live().features.client_ids.next() {
        return Ok(id);
    }
    let first = master
        .commit("client ids", |state, txn| {
            let last = state.counter(Counter::Client).saturating_add(Counter::CLIENT_STEP);
            txn.expect(Counter::Client.key());
            txn.raise(Counter::Client, last);
            Ok(last + 1)
        })
        .await?;
    let mut live = master.live();
    live.features.client_ids = first..first + Counter::CLIENT_STEP;
    live.features.client_ids.next().ok_or_else(|| ApiError::internal("no client ID is available"))
}

/// Recomputes the limits of all clients, every half second.
pub(crate) fn tick(master: &Master) {
    let (state, wall) = (master.state(), master.env.wall().secs());
    let mut live = master.live();
    live.features.flow_limits.retain(|id, _| state.volumes.contains_key(id));
    for (id, limits) in &mut live.features.flow_limits {
        if let Some(volume) = state.volumes.get(id) {
            limits.follow(volume);
            limits.tick(wall);
        }
    }
}

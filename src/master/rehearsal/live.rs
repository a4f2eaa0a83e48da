//! Takes the copy of a running cluster.

use super::{Snapshot, Speeds};
use crate::master::Master;
use crate::wire::reply::ApiError;

/// Works on a thread of its own, one request at a time: it examines every partition.
pub(crate) async fn with_snapshot<T: Send + 'static>(
    master: &Master,
    work: impl FnOnce(Snapshot) -> T + Send + 'static,
) -> Result<T, ApiError> {
    let rehearsing = master.live().rehearsing.clone();
    let turn = rehearsing.lock_owned().await;
    let (moment, reports) = (master.moment(), master.reports());
    if reports.presumes(moment.now) {
        return Err(ApiError::internal(
            "the master leader is new, and waits for the reports of the nodes",
        )
        .more("retry in 20 s"));
    }
    let mut speeds =
        Speeds::of(&moment.state, master.members().iter().filter(|it| it.active).count() as u64);
    let nodes = moment.state.data_nodes.values().map(|it| &it.addr);
    speeds.has_verifiers &=
        master.has_verifiers(nodes.filter(|it| reports.data_liveness(it, moment.now).is_active()));
    let planned = master.env.apart("autopilot plan", async move {
        let _turn = turn;
        let snapshot = Snapshot::of(&moment.view(&reports), speeds);
        drop(reports);
        work(snapshot)
    });
    Ok(planned.await)
}

//! Records which directories and users are over their limits, so that a new leader knows it before
//! meta nodes report.

use crate::ids::VolumeId;
use crate::master::Master;
use crate::model::{Quota, Record, UidLimit, UidSpace};
use crate::mutants::mutant;
use crate::plan::volumes::usage_limits::{quotas, users};
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;

/// One round over all volumes that have limits.
pub(crate) async fn record_all_limits(master: &Master) {
    let state = master.state();
    let with_quotas = state.quotas.keys().map(|(volume, _)| volume);
    let limited: BTreeSet<VolumeId> = with_quotas.chain(state.uid_spaces.keys()).copied().collect();
    for volume in limited {
        if let Err(why) = record_limits(master, volume).await {
            tracing::warn!(volume = volume.0, %why, "failed to commit which usage limits are exceeded: will retry");
        }
        master.env.give_way().await;
    }
}

/// Commits the limits of a volume that have begun or ceased to be exceeded, with their use.
///
/// # Errors
/// Those of [`Master::commit`].
pub async fn record_limits(master: &Master, id: VolumeId) -> Result<(), ApiError> {
    let reports = master.reports();
    master
        .commit("limits reached", |state, txn| {
            let Some(volume) = state.volumes.get(&id) else { return Ok(()) };
            for quota in quotas(state, &reports, id) {
                if txn.read::<Quota>(&quota.key()).is_some_and(|old| old.limited != quota.limited) {
                    txn.put(quota);
                }
            }
            let Some(space) = state.uid_spaces.get(&id) else { return Ok(()) };
            let mut limits = users(state, &reports, volume);
            limits.truncate(space.limits.len());
            let differs = |(old, new): (&UidLimit, &UidLimit)| old.limited != new.limited;
            if space.limits.iter().zip(&limits).any(differs)
                && !mutant!("the next leader forgets which users are over their limits")
            {
                txn.expect(&space.key());
                txn.put(UidSpace { limits: limits.into(), ..(**space).clone() });
            }
            Ok(())
        })
        .await
}

//! Refuses a change of racks or of their level that would stop the creation of partitions.

use super::RackLevel;
use crate::cluster::Cluster;
use crate::ids::Index;
use crate::model::Pool;
use crate::model::{ClusterValue, MediaType};
use crate::placement::{Policy, Selectors, choose};
use crate::state::Txn;
use crate::wire::reply::{ApiError, quoted};

/// # Errors
/// A volume can get new partitions now, but not after `change`.
pub fn check(before: &Cluster<'_>, change: impl FnOnce(&mut Txn<'_>)) -> Result<(), ApiError> {
    let (mut txn, mut state) = (Txn::new(before.state), before.state.clone());
    change(&mut txn);
    state.apply(Index(state.applied.0 + 1), &txn.finish("", 0));
    if RackLevel::of(&state) != RackLevel::Strong {
        return Ok(());
    }
    let (after, mut tried) = (Cluster { state: &state, ..*before }, Vec::new());
    for volume in state.volumes.values().filter(|it| !it.is_deleted()) {
        let media =
            [MediaType::UNSPECIFIED, MediaType::SSD, MediaType::HDD].into_iter().filter(|it| {
                volume.vol_storage_class == it.storage_class()
                    || volume.allowed_storage_class.contains(&it.storage_class())
            });
        for policy in media
            .map(|it| Policy::of(before, volume, Pool::Data(it)))
            .chain([Policy::of(before, volume, Pool::Meta)])
        {
            let fits = |it: &Cluster<'_>| {
                choose(it, &mut Selectors::default(), &policy, &mut || 0).is_ok()
            };
            if tried.contains(&policy) {
                continue;
            } else if fits(before) && !fits(&after) {
                let name = quoted(&volume.name);
                let kind = policy.pool.kind().word();
                return Err(ApiError::param(format!(
                    "at rack level 2, volume {name} would get no new {kind} partitions"
                ))
                .more("its node sets have too few racks with a writable node"));
            }
            tried.push(policy);
        }
    }
    Ok(())
}

/// The same for a change to the strong level.
pub fn check_strong(before: &Cluster<'_>) -> Result<(), ApiError> {
    check(before, |txn| {
        txn.put(ClusterValue { rack_aware_level: 2, ..ClusterValue::clone(&before.state.settings) })
    })
}

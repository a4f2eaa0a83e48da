//! Puts evidence into the mirror, and runs a leader's checks on it.

use super::evidence::Evidence;
use super::releases::old_nodes;
use crate::env::Mono;
use crate::features::hooks;
use crate::limits;
use crate::master::Master;
use crate::master::live::Live;
use crate::master::replicas::checks::{
    check_data_partitions, check_meta_partitions, refresh_statistics,
};
use crate::model::{Damage, GroupVersion};
use crate::state::Stored;
use crate::wire::reply::{ApiError, errors};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The mirror counts as having led for so long, because a new leader withholds its judgement.
const LEADS_FOR: Duration = Duration::from_mins(10);

pub(super) async fn update(master: &Master, evidence: Evidence<'_>) -> Result<(), ApiError> {
    let (state, after, wall) = (master.state(), evidence.after, master.env.wall().secs());
    // No partition has known only verified moves.
    let version = GroupVersion {
        since: wall,
        last_data_partition: u64::MAX,
        ..state.version.as_deref().cloned().unwrap_or_default()
    };
    replace(master, &state.version, [version]).await?;
    replace(master, &state.cluster, [after.settings.clone()]).await?;
    replace(master, state.zones.values(), after.zones.clone()).await?;
    replace(master, state.node_sets.values(), after.node_sets.clone()).await?;
    replace(
        master,
        state.data_nodes.values(),
        evidence.nodes.data.iter().map(|it| it.record.clone()),
    )
    .await?;
    replace(
        master,
        state.meta_nodes.values(),
        evidence.nodes.meta.iter().map(|it| it.record.clone()),
    )
    .await?;
    replace(master, state.volumes.values(), after.volumes.clone()).await?;
    replace(master, state.data_partitions.values(), evidence.data_partitions()).await?;
    replace(master, state.meta_partitions.values(), after.meta.values().cloned()).await?;
    replace(master, state.moves.values(), evidence.moves(wall)).await?;
    // A replica that was leaving while it was compared proves nothing.
    let has_left = |it: &&Arc<Damage>| {
        let mut named = it.findings.iter().flat_map(|it| &it.nodes);
        after.data.get(&it.partition).is_none_or(|dp| named.any(|node| !dp.has_host(node)))
    };
    replace(master, state.damage.values().filter(has_left), []).await?;

    let old = old_nodes(&master.env, &master.state()).await;
    let moment = master.moment();
    let mut reports = Live::new(&moment.state, Mono(moment.now - LEADS_FOR)).reports;
    for (addr, release) in old {
        reports.set_release(&addr, release);
    }
    evidence.report(&moment, &mut reports);
    {
        let live = &mut *master.live();
        (live.reports, live.changed) = (reports, Default::default());
    }
    check_data_partitions(master).await;
    check_meta_partitions(master).await;
    refresh_statistics(master).await;
    hooks::assess(master, master.ready_term().ok_or(errors::NO_LEADER)?).await;
    Ok(())
}

/// Commits the difference between two sets of records.
async fn replace<'a, R: Stored>(
    master: &Master,
    old: impl IntoIterator<Item = &'a Arc<R>>,
    new: impl IntoIterator<Item = R>,
) -> Result<(), ApiError> {
    let mut old = BTreeMap::from_iter(old.into_iter().map(|it| (it.key(), &**it)));
    let changed = Vec::from_iter(new.into_iter().filter(|it| old.remove(&it.key()) != Some(it)));
    let writes = Vec::from_iter(
        old.into_values().map(|it| (it, false)).chain(changed.iter().map(|it| (it, true))),
    );
    for some in writes.chunks(limits::records_per_commit_max()) {
        let committed = master.commit("inspect", |_, txn| {
            for &(record, stays) in some {
                match stays {
                    true => txn.put(record.clone()),
                    false => txn.remove(record),
                }
            }
            Ok(())
        });
        committed.await?;
    }
    Ok(())
}

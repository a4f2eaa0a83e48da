//! Fault domains: volumes are placed in groups of three node sets. The groups are built before
//! hosts are chosen, and the zones are checked every five seconds.
//!
//! No list of free node sets is stored: it follows from the records of node sets and groups.

use crate::ids::VolumeId;
use crate::master::Master;
use crate::model::{Counter, GroupStatus, Key, NodeSetGroup, Volume, ZoneDomain};
use crate::plan::placement::domain;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};

/// Stores the first record of fault domains. Zones that exist by then stay outside of them.
pub(crate) fn found_fault_domains(master: &Master, state: &State, txn: &mut Txn) {
    if master.config.fault_domain && state.zone_domain.is_none() {
        let rules = master.rules_of(state);
        txn.read::<ZoneDomain>(&Key::ZoneDomain.to_string());
        txn.put(domain::initial(&master.view_of(state, &rules, &master.live().reports)));
    }
}

/// Called before hosts are chosen for a partition. If the volume is placed in groups of node
/// sets, that is recorded permanently, and a group is built where enough node sets are free.
///
/// # Errors
/// [`errors::VOL_NOT_EXISTS`]; nothing could be committed.
pub(crate) async fn prepare_groups(master: &Master, id: VolumeId) -> Result<(), ApiError> {
    if !master.config.fault_domain {
        return Ok(());
    }
    let (domain, recorded) = {
        let moment = master.moment();
        let volume = moment.state.volumes.get(&id).ok_or(errors::VOL_NOT_EXISTS)?;
        if !domain::is_used_by(&moment.view(&master.live().reports), volume) {
            return Ok(());
        }
        (volume.domain_id, volume.domain_on)
    };
    if !recorded {
        master
            .commit("place volume in fault domains", |_, txn| {
                let volume = txn.volume(id).ok_or(errors::VOL_NOT_EXISTS)?;
                txn.put(Volume { domain_on: true, ..(*volume).clone() });
                Ok(())
            })
            .await?;
    }
    build_group(master, domain).await
}

async fn build_group(master: &Master, domain_id: u64) -> Result<(), ApiError> {
    master
        .commit("build node set group", |state, txn| {
            let rules = master.rules_of(state);
            let live = &mut *master.live();
            let sets = domain::group_to_build(
                &master.view_of(state, &rules, &live.reports),
                &mut live.selectors,
                domain_id,
            );
            if let Some(sets) = sets {
                // Each group takes an id from the common counter, so two built at once conflict.
                let id = txn.alloc(Counter::Common);
                txn.put(NodeSetGroup {
                    domain_id,
                    id,
                    node_sets_ids: sets.into(),
                    status: GroupStatus::NORMAL,
                    ..Default::default()
                });
            }
            Ok(())
        })
        .await
}

/// Finds full zones outside fault domains (by default over 90 % used). When all are full,
/// volumes are placed in groups. Waits until nodes have reported: full zones look empty before.
pub(crate) async fn check_fault_domains(master: &Master) {
    let moment = master.moment();
    let found = {
        let mut live = master.live();
        if live.reports.presumes(moment.now) {
            return;
        }
        let found = domain::upkeep(&moment.view(&live.reports));
        for (zone, full) in &found.zones {
            let is_closed = moment.state.zones.get(zone.as_str()).is_some_and(|it| it.closed);
            live.reports.set_zone_unavailable(zone, *full || is_closed);
        }
        found
    };
    let Some(need_fault_domain) = found.need_fault_domain else { return };
    let recorded = master.commit_record("need of fault domains", |txn| {
        let record = txn.read::<ZoneDomain>(&Key::ZoneDomain.to_string())?;
        Some(ZoneDomain { need_fault_domain, ..(*record).clone() })
    });
    if let Err(why) = recorded.await {
        tracing::warn!(need_fault_domain, %why, "failed to commit whether fault domains are needed: will retry");
    }
}

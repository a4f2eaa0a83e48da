//! Brings a restored version list up to date, because meta nodes delete the versions that it lacks.
//!
//! No report names versions. But a meta partition adds its list to the response to any write that knows an
//! older one. So the master sends a write that changes nothing: the eviction of no inodes.

use super::rules::updated;
use super::run::{failed, list_of, read_list};
use crate::go;
use crate::ids::VolumeId;
use crate::master::Master;
use crate::master::access::caller::own_work;
use crate::model::{MetaPartition, VersionList};
use crate::mutants::mutant;
use crate::plan::cluster::partition::leader;
use crate::quorum::Quorum;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{FLAG_MULTI_VERSION, Packet, Version};
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::EvictInodesRequest;
use crate::wire::result_code::ResultCode;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The versions of a volume, with those that lost masters have created.
///
/// # Errors
/// The list may be outdated, and too few meta partitions of the volume have responded.
pub(super) async fn current_list(
    master: &Master,
    volume: VolumeId,
) -> Result<Arc<VersionList>, ApiError> {
    let list = list_of(master, volume);
    if !list.may_be_outdated || mutant!("a restored version list is complete") {
        return Ok(list);
    }
    let state = master.state();
    let asked = state.meta_partitions_of_volume(volume).map(|mp| versions_of(master, mp));
    let lists = Vec::from_iter(join_all(asked).await.into_iter().flatten());
    // One that was down may lack versions. The adoption waits for all, unless the operator gives some up.
    let all = state.meta_partitions_of_volume(volume).count();
    let needed = if state.restored.is_some() { all.max(1) } else { Quorum::size(all) };
    if lists.len() < needed {
        return Err(failed("the masters were restored, and may lack versions of this volume")
            .more("retry when its meta partitions have leaders, and it is not forbidden"));
    }
    let found = BTreeSet::from_iter(lists.iter().flatten().map(|it| it.ver));
    let adopted = master.commit("adopt versions", |_, txn| {
        txn.volume(volume).ok_or(errors::VOL_NOT_EXISTS)?;
        let mut list = read_list(txn, volume);
        if list.may_be_outdated {
            list = updated(list, &found);
            txn.put(list.clone());
        }
        Ok(Arc::new(list))
    });
    own_work(adopted).await
}

/// Empty if it has no snapshots. `None`: its leader has not responded.
async fn versions_of(master: &Master, mp: &MetaPartition) -> Option<Vec<Version>> {
    let host = leader(&master.moment().view(&master.reports()), mp)?;
    let request =
        EvictInodesRequest { vol: mp.vol_name.clone(), pid: mp.partition_id, inos: Vec::new() };
    let body = go::json::to_vec(&request).expect("a text and numbers");
    let mut packet =
        Packet::request(Opcode::META_BATCH_EVICT_INODE, 0, mp.partition_id, body.into());
    packet.header.extent_type = FLAG_MULTI_VERSION;
    // Without inodes, the node leaves the result as it is.
    packet.header.result_code = ResultCode::OK;
    Some(master.exchange(&host, packet).await.ok()?.versions)
}

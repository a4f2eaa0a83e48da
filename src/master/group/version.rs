//! Raises the version of the group when every master supports the next one.

use crate::ids::MasterId;
use crate::master::Master;
use crate::model::{Counter, GroupVersion, Key};
use crate::mutants::mutant;
use crate::plan::moves::UPGRADE_FIRST;
use crate::state::State;
use crate::wire::reply::ApiError;
use futures::future::join_all;
use std::collections::BTreeMap;

/// The masters that keep the version of the group from rising, and why.
#[derive(Default)]
pub(crate) struct OldMasters(Vec<(String, String)>);

impl OldMasters {
    pub(crate) fn reasons(&self) -> &[(String, String)] {
        &self.0
    }
}

/// Refuses what would store something that a master of version 2 misreads.
pub(crate) fn require_verification(state: &State) -> Result<(), ApiError> {
    state.verifies().then_some(()).ok_or_else(|| ApiError::internal(UPGRADE_FIRST))
}

/// The highest version that a master supports. Programs from before versions name none.
async fn supported_by(master: &Master, addr: &str) -> std::io::Result<u32> {
    Ok(master.raft().version_of(addr).await?.unwrap_or(GroupVersion::FIRST))
}

/// Asks all members, learners too. One that does not answer keeps the version where it is. They are asked
/// after that as well: a master can be started with an older program at any time.
pub(crate) async fn raise_version(master: &Master) {
    let needed = master.state().group_version();
    master.raft().require_version(if needed > GroupVersion::FIRST { needed } else { 0 });
    let own = cfs_master_base::version::supported();
    let is_raised = needed >= own;
    let members =
        || -> BTreeMap<MasterId, String> { crate::master::group::masters::masters(master) };
    let asked = members();
    let others = asked.iter().filter(|(id, _)| **id != master.config.id);
    let holds_back = others.map(|(_, addr)| async move {
        match supported_by(master, addr).await {
            Ok(version) if version >= own => None,
            Ok(version) => Some((addr.clone(), format!("supports version {version}"))),
            Err(_) => (!is_raised).then(|| (addr.clone(), "is unreachable".to_owned())),
        }
    });
    let old: Vec<_> = join_all(holds_back).await.into_iter().flatten().collect();
    if master.live().old_masters.0 != old {
        master.live().old_masters.0.clone_from(&old);
    }
    if is_raised || !old.is_empty() {
        return;
    }
    // An older master may be added before the next round.
    if !mutant!("a raised version is required too late") {
        master.raft().require_version(own);
    }
    let since = master.env.wall().secs();
    let raised = master.commit("raise version", |state, txn| {
        // A master that is being added has been judged by the old version.
        let is_changing =
            master.raft().is_changing() && !mutant!("the version rises during an addition");
        if is_changing || members() != asked {
            return Err(ApiError::internal("the set of masters has changed"));
        }
        let last_data_partition = state.counter(Counter::DataPartition);
        let first = || GroupVersion { since, last_data_partition, ..GroupVersion::default() };
        let before = txn.read::<GroupVersion>(&Key::GroupVersion.to_string());
        let before = before.map_or_else(first, |it| GroupVersion::clone(&it));
        txn.put(GroupVersion { version: own, ..before });
        Ok(())
    });
    if raised.await.is_ok() {
        tracing::info!(version = own, "group version raised");
        master.moves.wake();
    }
}

/// Refuses a new master whose program could not read what the group stores. One that is not up yet
/// cannot be asked; raft gives it no vote until it supports the version.
pub(crate) async fn check_newcomer(master: &Master, addr: &str) -> Result<(), ApiError> {
    let needed = master.state().group_version();
    match supported_by(master, addr).await {
        Ok(version) if version < needed => Err(ApiError::internal(format!(
            "{addr} supports version {version}, but the group is at version {needed}: upgrade it first"
        ))),
        _ => Ok(()),
    }
}

//! Raises the version of the group when every master supports the next one.

use crate::ids::MasterId;
use crate::master::Master;
use crate::model::{GroupVersion, Key};
use crate::mutants::mutant;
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

/// The highest version that a master supports.
async fn supported_by(master: &Master, addr: &str) -> std::io::Result<u32> {
    Ok(master.raft().version_of(addr).await?.unwrap_or_default())
}

/// Asks all members, learners too. One that does not answer keeps the version where it is. They are asked
/// after that as well: a master can be started with an older program at any time.
pub(crate) async fn raise_version(master: &Master) {
    let needed = master.state().group_version();
    master.raft().require_version(needed);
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
    let raised = master.commit("raise version", |_, txn| {
        // A master that is being added has been judged by the old version.
        let is_changing =
            master.raft().is_changing() && !mutant!("the version rises during an addition");
        if is_changing || members() != asked {
            return Err(ApiError::internal("the set of masters has changed"));
        }
        let before = txn.read::<GroupVersion>(&Key::GroupVersion.to_string()).unwrap_or_default();
        txn.put(GroupVersion { version: own, ..GroupVersion::clone(&before) });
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

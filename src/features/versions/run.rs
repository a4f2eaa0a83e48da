//! Snapshot versions of volumes: created and deleted with every node that serves the volume.

use crate::features::versions::restored::current_list;
use crate::features::versions::rules::{
    Standing, deleting, deletion_due, may_delete, nodes, version_due, version_info,
};
use crate::go::Time;
use crate::ids::{Term, VolumeId};
use crate::limits;
use crate::master::Master;
use crate::master::volumes::volume::volume_name;
use crate::model::{Key, VersionList, VersionStatus, VersionStrategy, VolumeVersion};
use crate::state::Txn;
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, code, errors};
use crate::wire::report::MultiVersionOpResponse;
use crate::wire::request::{MultiVersionOpRequest, version_op};
use crate::wire::task::{Subject, task_id};
use std::sync::Arc;
use std::time::Duration;

/// Every node answers a phase of the work on a version within this.
pub const VERSION_PHASE_TIMEOUT: Duration = Duration::from_secs(6);
/// Period of checking whether they did.
pub const VERSION_PHASE_POLL: Duration = Duration::from_millis(100);

/// Marks the versions of a volume as being changed, until it is dropped.
struct Working<'a> {
    master: &'a Master,
    volume: VolumeId,
}

impl Drop for Working<'_> {
    fn drop(&mut self) {
        self.master.live().features.versions.end(self.volume);
    }
}

pub(super) fn failed(text: impl Into<std::borrow::Cow<'static, str>>) -> ApiError {
    ApiError::new(code::VERSION_OP_ERROR, text)
}

/// One phase: what is asked of the nodes of a volume.
struct Phase<'a> {
    op: u8,
    ver: u64,
    list: &'a VersionList,
    /// Silent nodes count as if they had answered.
    force: bool,
}

fn work_on(master: &Master, volume: VolumeId) -> Result<Working<'_>, ApiError> {
    if !master.live().features.versions.begin(volume) {
        return Err(failed("have task still working,try it later"));
    }
    Ok(Working { master, volume })
}

pub(super) fn list_of(master: &Master, volume: VolumeId) -> Arc<VersionList> {
    let stored = master.state().version_lists.get(&volume).cloned();
    stored.unwrap_or_else(|| Arc::new(VersionList::new(volume)))
}

/// The same within a transaction, for changing it.
pub(super) fn read_list(txn: &mut Txn<'_>, volume: VolumeId) -> VersionList {
    let stored = txn.read::<VersionList>(&Key::VersionList(volume).to_string());
    stored.map_or_else(|| VersionList::new(volume), Arc::unwrap_or_clone)
}

/// Deletes a version: tells the nodes and marks it. Lc nodes delete its files later.
///
/// # Errors
/// Code 63 with the texts of v3.5.3.
pub async fn delete(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    ver: u64,
    force: bool,
) -> Result<(), ApiError> {
    let _working = work_on(master, volume)?;
    let list = current_list(master, volume).await?;
    may_delete(&list, ver).map_err(failed)?;
    ask_nodes(master, volume, Phase { op: version_op::DELETE, ver, list: &list, force }).await?;
    let wall = master.env.wall().secs();
    master
        .commit(actor, |_, txn| {
            let list = txn
                .read::<VersionList>(&Key::VersionList(volume).to_string())
                .ok_or_else(|| failed("not found"))?;
            may_delete(&list, ver).map_err(failed)?;
            txn.put(deleting(&list, ver, wall));
            Ok(())
        })
        .await
        .map_err(|e| e.with_code(code::VERSION_OP_ERROR))
}

/// Creates a version in two phases: the nodes prepare it, it is recorded, and they commit it.
async fn create(master: &Master, volume: VolumeId, ver: u64) -> Result<(), ApiError> {
    let _working = work_on(master, volume)?;
    let list = list_of(master, volume);
    let force = list.strategy.force_update;
    ask_nodes(master, volume, Phase { op: version_op::CREATE_PREPARE, ver, list: &list, force })
        .await?;
    let now = Time::from_unix_nanos(master.env.wall().0);
    let list = master
        .commit("version of the strategy", |state, txn| {
            if !state.volumes.contains_key(&volume) {
                return Err(errors::VOL_NOT_EXISTS);
            }
            let mut list = read_list(txn, volume);
            if list.ver_seq >= ver {
                return Err(failed("a newer version exists"));
            }
            list.versions.push(VolumeVersion {
                ver,
                status: VersionStatus::NORMAL,
                ..VolumeVersion::default()
            });
            list.ver_seq = ver;
            list.strategy = VersionStrategy { update_time: now, ..list.strategy };
            txn.put(list.clone());
            Ok(list)
        })
        .await?;
    ask_nodes(master, volume, Phase { op: version_op::CREATE_COMMIT, ver, list: &list, force })
        .await
}

/// Asks every node that holds a partition of the volume, and waits until all have answered.
async fn ask_nodes(master: &Master, volume: VolumeId, phase: Phase<'_>) -> Result<(), ApiError> {
    let Phase { op, ver, list, force } = phase;
    let moment = master.moment();
    let all = nodes(&moment.view(&master.live().reports), volume);
    if let Some((addr, _)) = all.iter().find(|(_, alive)| !alive && !force) {
        return Err(failed(format!("node {addr} not alive")));
    }
    master.confirm_leadership(master.env.now() + limits::CONFIRM_LEADERSHIP_TIMEOUT).await?;
    let asked: Vec<String> =
        all.into_iter().filter(|(_, alive)| *alive).map(|(addr, _)| addr).collect();
    master.live().features.versions.ask(volume, op, ver, asked.iter().cloned());
    // v3.5.3 names the task after the node only, and so drops one for another volume.
    let name = volume_name(master, volume);
    let job = format!("{name}:{ver}_{op}");
    for addr in &asked {
        let vol_ver_list = list.versions.iter().map(version_info).collect();
        let request = MultiVersionOpRequest {
            volume_id: name.clone(),
            ver_seq: ver,
            op,
            addr: addr.clone(),
            vol_ver_list,
        };
        master.enqueue(addr, Opcode::VERSION_OPERATION, Subject::Job(&job), request);
    }
    let outcome = wait_for_nodes(master, volume, ver, op).await;
    // Tasks without an answer are dropped: sent again, they would come after the end.
    for addr in &asked {
        if let Some(sender) = master.senders.known(addr) {
            sender.answered(&task_id(Opcode::VERSION_OPERATION, addr, Subject::Job(&job)));
        }
    }
    outcome
}

async fn wait_for_nodes(
    master: &Master,
    volume: VolumeId,
    ver: u64,
    op: u8,
) -> Result<(), ApiError> {
    let deadline = master.env.now() + VERSION_PHASE_TIMEOUT;
    loop {
        let standing = master.live().features.versions.standing(volume);
        match standing {
            Standing::Done => return Ok(()),
            Standing::Failed(why) => return Err(failed(why)),
            Standing::Waiting if master.env.now() >= deadline => {
                return Err(failed(format!("verseq {ver} op {op} be set timeout")));
            }
            Standing::Waiting => master.env.sleep(VERSION_PHASE_POLL).await,
        }
    }
}

/// A node answered a phase.
pub(crate) fn answered(master: &Master, said: &MultiVersionOpResponse) {
    let state = master.state();
    match state.volume_by_name(&said.volume_id) {
        Some(volume) => master.live().features.versions.answered(volume.id, said),
        // A data node of v3.5.3 that failed names no volume.
        None => tracing::warn!(
            volume = said.volume_id,
            result = said.result,
            "ignored a node's version response: unknown volume"
        ),
    }
}

/// Follows the strategies of volumes: creates a version each period, deletes surplus old ones.
pub(crate) async fn follow_strategies(master: &Master, term: Term) {
    // Lc nodes report first what the leader before had them delete.
    let heard = master.live().reports.age(master.env.now().0) >= limits::lc_jobs_after();
    if !master.config.enable_snapshot || !heard {
        return;
    }
    let volumes: Vec<VolumeId> = master.state().version_lists.keys().copied().collect();
    for id in volumes {
        if master.ready_term() != Some(term) {
            return;
        }
        let Some(volume) = master.state().volumes.get(&id).cloned() else { continue };
        if list_of(master, id).strategy.enable && current_list(master, id).await.is_err() {
            continue;
        }
        match version_due(&volume, &list_of(master, id), master.env.wall().0) {
            Ok(None) => {}
            Ok(Some(ver)) => match create(master, id, ver).await {
                Ok(()) => {
                    tracing::info!(volume = volume.name, ver, "volume version created")
                }
                Err(why) => {
                    tracing::warn!(volume = volume.name, ver, %why, "failed to create a volume version")
                }
            },
            Err(why) => {
                tracing::warn!(volume = volume.name, why, "failed to create a volume version")
            }
        }
        let list = list_of(master, id);
        if let Some(ver) = deletion_due(&volume, &list)
            && let Err(why) =
                delete(master, "version strategy", id, ver, list.strategy.force_update).await
        {
            tracing::warn!(volume = volume.name, ver, %why, "failed to delete a volume version");
        }
    }
}

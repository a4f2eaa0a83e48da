//! Lc nodes: registration, heartbeats, and their jobs: lifecycle scans and deletions of versions.

use crate::features::lifecycle::rules::{Scope, again, given, result_of, rule_task};
use crate::go::Time;
use crate::ids::NodeId;
use crate::master::Master;
use crate::model::{Counter, Key, LcNode, LcResult, LcTask, VersionList, VersionStatus};
use crate::nodes::http;
use crate::state::State;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::report::{
    LcNodeHeartbeatResponse, LcNodeRuleTaskResponse, SnapshotVerDelTaskResponse,
};
use crate::wire::request::{
    HeartBeatRequest, LcNodeRuleTaskRequest, SnapshotVerDelTask, SnapshotVerDelTaskRequest,
};
use crate::wire::task::{Subject, status};
use std::time::Duration;

/// Attempts to stop a scan that the lc node says it does not have.
pub const LC_STOP_TRIES: usize = 4;
/// Pause between these attempts.
pub const LC_STOP_PAUSE: Duration = Duration::from_secs(1);

/// The outcome of starting scans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Started {
    pub added: usize,
    /// Scans that were left out because one of the same files waits or runs.
    pub left_out: Vec<String>,
}

/// The outcome of stopping scans.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stopped {
    /// Waiting scans that were deleted.
    pub waiting: Vec<String>,
    /// Running scans whose node was told to stop, or that had no news for 18 s.
    pub running: Vec<String>,
    /// Why the other scans go on.
    pub errors: Vec<String>,
}

fn time_now(master: &Master) -> Time {
    Time::from_unix_nanos(master.env.wall().0)
}

/// Registers an lc node and returns its id. A known address keeps its id and gets a new sender.
///
/// # Errors
/// The change could not be committed.
pub async fn register(master: &Master, actor: &str, addr: &str) -> Result<NodeId, ApiError> {
    let id = master
        .commit(actor, |_, txn| {
            if let Some(admission) = txn.base().admissions.get(addr) {
                txn.remove(&**admission);
            }
            let known = txn.read::<LcNode>(&Key::LcNode(addr.to_owned()).to_string());
            let node = match known {
                Some(node) => (*node).clone(),
                None => LcNode {
                    id: NodeId(txn.alloc(Counter::Common)),
                    addr: addr.to_owned(),
                    ..LcNode::default()
                },
            };
            let id = node.id;
            txn.put(node);
            Ok(id)
        })
        .await?;
    master.senders.forget(addr);
    master.live().features.lifecycle.registered(addr, master.env.now().0);
    Ok(id)
}

/// One round of heartbeats. Nodes that were silent for 18 s are removed, as in v3.5.3, unless their
/// reports may hang on a silent master.
pub(crate) async fn send_heartbeats(master: &Master, state: &State) {
    let silent = master.live().features.lifecycle.silent_nodes(state, master.env.now().0);
    for addr in state.lc_nodes.keys() {
        if silent.contains(addr) && !master.reports().silent().awaited.contains(addr) {
            remove_node(master, addr).await.unwrap_or_else(
                |why| tracing::warn!(node = addr.as_str(), %why, "failed to remove an unresponsive lifecycle node: will retry"),
            );
            continue;
        }
        let request = HeartBeatRequest {
            curr_time: master.env.wall().secs(),
            master_addr: master.own_addr(),
            ..HeartBeatRequest::default()
        };
        master.enqueue(addr, Opcode::LC_NODE_HEARTBEAT, Subject::Node, request);
    }
}

async fn remove_node(master: &Master, addr: &str) -> Result<(), ApiError> {
    tracing::warn!(node = addr, "removing an unresponsive lifecycle node from the cluster");
    let key = Key::LcNode(addr.to_owned()).to_string();
    master
        .commit("lc node silent", |_, txn| {
            if txn.read::<LcNode>(&key).is_some() {
                txn.delete::<LcNode>(&key);
                // It may return without an operator.
                let (addr, at) = (addr.to_owned(), master.env.wall().secs());
                txn.put(crate::model::Admission { addr, at, ..Default::default() });
            }
            Ok(())
        })
        .await?;
    master.senders.forget(addr);
    master.live().features.lifecycle.forget_node(addr);
    Ok(())
}

/// Takes in the heartbeat response of an lc node, and gives it jobs if it has room.
pub(crate) async fn heard(master: &Master, addr: &str, said: LcNodeHeartbeatResponse) {
    let state = master.state();
    if !state.lc_nodes.contains_key(addr) {
        return;
    }
    if said.status != status::SUCCEEDED {
        return tracing::warn!(
            node = addr,
            result = said.result,
            "lifecycle node reported a heartbeat failure"
        );
    }
    let (now, wall) = (master.env.now().0, time_now(master));
    let room = {
        let mut live = master.live();
        let room = live.features.lifecycle.heartbeat(&state, addr, said, now, wall);
        if !live.features.lifecycle.may_give(now) {
            return;
        }
        room
    };
    if room.scan
        && let Some(task) = state.lc_tasks.values().next()
    {
        give_scan(master, addr, task).await.unwrap_or_else(
                |why| tracing::warn!(node = addr, task = task.id, %why, "failed to assign a lifecycle scan to this node: it stays queued"),
            );
    }
    for _ in 0..room.deletions {
        if !give_deletion(master, &state) {
            break;
        }
    }
}

async fn give_scan(master: &Master, addr: &str, task: &LcTask) -> Result<(), ApiError> {
    let key = Key::LcTask(task.id.clone()).to_string();
    let now = time_now(master);
    let taken = master
        .commit("scan given to a node", |state, txn| {
            if txn.read::<LcTask>(&key).is_none_or(|present| *present != *task) {
                return Ok(None);
            }
            txn.delete::<LcTask>(&key);
            let task = super::rules::current(state, task);
            task.iter().for_each(|it| txn.put(given(it, addr, now)));
            Ok(task)
        })
        .await?;
    if let Some(task) = &taken {
        let given = given(task, addr, now);
        master.live().features.lifecycle.scan_given(
            task.id.clone(),
            addr,
            given,
            master.env.now().0,
        );
        let request = LcNodeRuleTaskRequest {
            master_addr: master.own_addr(),
            lc_node_addr: addr.to_owned(),
            task: rule_task(task),
        };
        master.enqueue(addr, Opcode::LC_NODE_SCAN, Subject::Job(&task.id), request);
    }
    Ok(())
}

/// Gives a waiting deletion to the node with the fewest. False: no deletion or no node.
fn give_deletion(master: &Master, state: &State) -> bool {
    let (task, node) = {
        let mut live = master.live();
        let jobs = &mut live.features.lifecycle;
        let (Some((_, task)), Some(node)) =
            (jobs.waiting_deletions(state).pop_first(), jobs.idlest(state))
        else {
            return false;
        };
        jobs.deletion_given(&task, &node, master.env.now().0, time_now(master));
        (task, node)
    };
    let id = task.id.clone();
    let request = SnapshotVerDelTaskRequest {
        master_addr: master.own_addr(),
        lc_node_addr: node.clone(),
        task: Some(task),
    };
    master.enqueue(&node, Opcode::LC_NODE_SNAPSHOT_VER_DEL, Subject::Job(&id), request);
    true
}

/// Takes in how a scan began or ended.
pub(crate) async fn scan_answered(master: &Master, addr: &str, said: LcNodeRuleTaskResponse) {
    if !master.state().lc_nodes.contains_key(addr)
        || !matches!(said.status, status::SUCCEEDED | status::FAILED)
        || said.id.is_empty()
    {
        return;
    }
    let Some(result) = result_of(&said) else { return };
    match master.commit_record("scan ended", |_| Some(result.clone())).await {
        Ok(()) => master.live().features.lifecycle.scan_closed(&said.id),
        // Without news for twenty minutes the scan counts as lost, and is repeated.
        Err(why) => {
            tracing::warn!(node = addr, task = said.id, %why, "failed to commit the result of a lifecycle scan: the scan will be repeated")
        }
    }
}

/// Takes in how the deletion of a version began or ended.
pub(crate) async fn version_deletion_answered(
    master: &Master,
    addr: &str,
    said: SnapshotVerDelTaskResponse,
) {
    if !master.state().lc_nodes.contains_key(addr)
        || !matches!(said.status, status::SUCCEEDED | status::FAILED)
    {
        return;
    }
    if said.status == status::SUCCEEDED
        && let Some(task) = &said.snapshot_ver_del_task
        && let Err(why) = drop_version(master, task).await
    {
        return tracing::warn!(node = addr, task = said.id, %why, "failed to commit the deletion of a volume version");
    }
    master.live().features.lifecycle.deletion_ended(said, master.env.now().0);
}

/// Removes a version whose files are deleted from the list of its volume.
async fn drop_version(master: &Master, task: &SnapshotVerDelTask) -> Result<(), ApiError> {
    let wanted = task.vol_version_info.unwrap_or_default().ver;
    let dropped = master.commit_record("version deleted", |txn| {
        let volume = txn.volume_by_name(&task.vol_name)?;
        let list = txn.read::<VersionList>(&Key::VersionList(volume.id).to_string())?;
        let gone = |status| status == VersionStatus::DELETING || status == VersionStatus::ABNORMAL;
        let left: Vec<_> =
            list.versions.iter().filter(|v| v.ver != wanted || !gone(v.status)).cloned().collect();
        (left.len() < list.versions.len())
            .then(|| VersionList { versions: left.into(), ..(*list).clone() })
    });
    dropped.await
}

/// Starts the scans in `scope`. Deletes old results, and for all volumes also waiting scans.
///
/// # Errors
/// The change could not be committed.
pub async fn start_scans(
    master: &Master,
    actor: &str,
    scope: Scope<'_>,
) -> Result<Started, ApiError> {
    let start = master
        .commit(actor, |state, txn| {
            let start = master.live().features.lifecycle.start(state, scope);
            for id in &start.results {
                txn.delete::<LcResult>(&Key::LcResult(id.clone()).to_string());
            }
            for id in &start.waiting {
                txn.delete::<LcTask>(&Key::LcTask(id.clone()).to_string());
            }
            for task in &start.tasks {
                txn.put(task.clone());
            }
            Ok(start)
        })
        .await?;
    let mut live = master.live();
    (live.features.lifecycle.started, live.features.lifecycle.ended) =
        (Some(time_now(master)), None);
    Ok(Started { added: start.tasks.len(), left_out: start.left_out })
}

/// Stops the scans in `scope`: deletes waiting ones, and tells nodes to stop running ones.
///
/// # Errors
/// The waiting scans could not be deleted.
pub async fn stop_scans(
    master: &Master,
    actor: &str,
    scope: Scope<'_>,
) -> Result<Stopped, ApiError> {
    let now = master.env.now().0;
    let stop = master
        .commit(actor, |state, txn| {
            let stop = master.live().features.lifecycle.stop(state, scope, now);
            for id in &stop.waiting {
                txn.delete::<LcTask>(&Key::LcTask(id.clone()).to_string());
            }
            for id in stop.silent.iter().filter(|id| state.lc_results.contains_key(*id)) {
                txn.delete::<LcResult>(&Key::LcResult(id.clone()).to_string());
            }
            Ok(stop)
        })
        .await?;
    {
        let mut live = master.live();
        stop.silent.iter().for_each(|id| live.features.lifecycle.scan_closed(id));
    }
    let mut stopped = Stopped { waiting: stop.waiting, running: stop.silent, errors: Vec::new() };
    for (id, node) in stop.running {
        match stop_scanner(master, &id, &node).await {
            Ok(()) => stopped.running.push(id),
            Err(why) => stopped.errors.push(why),
        }
    }
    Ok(stopped)
}

/// Tells a node to stop a scan. One that does not have it may be about to begin it: try again.
async fn stop_scanner(master: &Master, id: &str, node: &str) -> Result<(), String> {
    const KEPT: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'_').remove(b'.').remove(b'-');
    let target = format!("/stopScanner?id={}", percent_encoding::utf8_percent_encode(id, KEPT));
    if let Some(why) = master.standby.reason() {
        return Err(format!("stopLcScan failed: {why}"));
    }
    for turn in 0..LC_STOP_TRIES {
        if turn > 0 {
            master.env.sleep(LC_STOP_PAUSE).await;
        }
        match http::ask(&master.env, node, "GET", &target).await {
            Err(e) => {
                return Err(format!(
                    "stopLcScan failed: task({id}) doing in lcnode({node}) stop err: {e}"
                ));
            }
            Ok(answer) if answer.status == 200 => return Ok(()),
            Ok(answer) if answer.status == 404 => {}
            Ok(answer) => {
                return Err(format!(
                    "stopLcScan: task({id}) doing in lcnode({node}) stop err: {}",
                    answer.body
                ));
            }
        }
    }
    Err(format!("stopLcScan: task({id}) doing in lcnode({node}) not exist, please retry"))
}

/// Starts the daily scans, stops scans of deleted volumes, and queues lost scans again.
pub(crate) async fn check(master: &Master) {
    const ACTOR: &str = "lifecycle";
    let (wall, hour) = (master.env.wall().secs(), master.config.lifecycle_scan_hour);
    let due = master.live().features.lifecycle.daily_due(wall, hour);
    if due {
        match start_scans(master, ACTOR, Scope::All).await {
            Ok(started) => {
                tracing::info!(added = started.added, "daily lifecycle scans started");
                master.live().features.lifecycle.daily_started(wall, hour);
            }
            Err(why) => {
                tracing::warn!(%why, "failed to start the daily lifecycle scans: will retry")
            }
        }
    }
    let gone = master.live().features.lifecycle.volumes_to_stop(&master.state());
    for volume in gone {
        match stop_scans(master, ACTOR, Scope::Volume(&volume)).await {
            Ok(stopped) if stopped.errors.is_empty() => {}
            Ok(stopped) => {
                tracing::warn!(volume, errors = ?stopped.errors, "failed to stop the lifecycle scans of a volume: will retry")
            }
            Err(why) => {
                tracing::warn!(volume, %why, "failed to stop the lifecycle scans of a volume: will retry")
            }
        }
    }
    requeue_lost_scans(master, ACTOR).await.unwrap_or_else(
        |why| tracing::warn!(%why, "failed to requeue lost lifecycle scans: will retry"),
    );
    let (state, time) = (master.state(), time_now(master));
    let mut live = master.live();
    live.features.lifecycle.expire_deletions(master.env.now().0);
    if live.features.lifecycle.started.is_some()
        && live.features.lifecycle.ended.is_none()
        && live.features.lifecycle.all_done(&state)
    {
        live.features.lifecycle.ended = Some(time);
    }
}

async fn requeue_lost_scans(master: &Master, actor: &str) -> Result<(), ApiError> {
    let now = master.env.now().0;
    let lost = master
        .commit(actor, |state, txn| {
            let lost = master.live().features.lifecycle.lost_scans(state, now);
            for result in &lost {
                let key = Key::LcResult(result.id.clone()).to_string();
                if txn.read::<LcResult>(&key).is_some() {
                    txn.delete::<LcResult>(&key);
                }
                if let Some(task) = again(state, result) {
                    txn.put(task);
                }
            }
            Ok(lost)
        })
        .await?;
    let mut live = master.live();
    for result in lost {
        tracing::warn!(
            node = result.lc_node,
            task = result.id,
            "lifecycle scan requeued: its node has not reported it for 20 minutes"
        );
        live.features.lifecycle.scan_closed(&result.id);
    }
    Ok(())
}

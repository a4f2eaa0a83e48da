//! Manual tasks of the flash cache: warm-up, check and clear.

use crate::env::Purpose;
use crate::features::flash::rules::tasks::{check, ended, given, has_ended, request};
use crate::go::Time;
use crate::master::Master;
use crate::model::{ClusterValue, FlashTask, FlashTaskStatus, Key};
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::report::FlashNodeManualTaskResponse;
use crate::wire::request::{FlashNodeManualTaskCommand, FlashNodeManualTaskRequest};
use crate::wire::task::{Subject, uuid_text};

/// A command for a running task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    Stop,
    Pause,
    Resume,
}

impl Command {
    /// The word on the wire and in requests.
    pub fn text(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Pause => "pause",
            Self::Resume => "resume",
        }
    }
}

fn time_now(master: &Master) -> Time {
    Time::from_unix_nanos(master.env.wall().0)
}

/// Creates a task; without an id it gets a random one.
///
/// # Errors
/// See [`check`]; code 1 when the change could not be committed.
pub async fn create_task(
    master: &Master,
    actor: &str,
    mut task: FlashTask,
) -> Result<(), ApiError> {
    let now = time_now(master);
    (task.start_time, task.update_time) = (Some(now), Some(now));
    task.statistics.get_or_insert_with(Box::default);
    if task.id.is_empty() {
        let random = || master.env.entropy.next_u64(Purpose::Request);
        task.id = uuid_text([random(), random()]);
    }
    master
        .commit(actor, |state, txn| {
            // As in v3.5.3, a task replaces one with the same id, unless it is a warm-up.
            txn.read::<FlashTask>(&Key::FlashTask(task.id.clone()).to_string());
            check(state, &master.live().features.flash, &task, master.env.now().0)?;
            txn.put(task.clone());
            Ok(())
        })
        .await
}

/// The tasks of a volume, the one with an id, or all, with the latest known progress.
pub fn all_tasks(master: &Master, volume: Option<&str>, id: Option<&str>) -> Vec<FlashTask> {
    let (state, live) = (master.state(), master.live());
    let tasks = state.flash_tasks.values();
    let wanted = tasks.filter(|task| {
        volume.is_none_or(|v| v == task.vol_name) && id.is_none_or(|id| id == task.id)
    });
    wanted.map(|task| live.features.flash.tasks.shown(task)).collect()
}

/// Sets how many tasks may run at a time.
///
/// # Errors
/// The change could not be committed.
pub async fn limit_tasks(master: &Master, actor: &str, limit: i32) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let cluster = txn
                .cluster()
                .ok_or_else(|| ApiError::internal("the cluster record does not exist"))?;
            txn.put(ClusterValue { flash_task_limit: Some(limit), ..(*cluster).clone() });
            Ok(())
        })
        .await
}

/// Tells the node that runs a task to stop, pause or resume it.
///
/// # Errors
/// Code 2 with the texts of v3.5.3.
pub async fn command_task(
    master: &Master,
    actor: &str,
    id: &str,
    command: Command,
) -> Result<(), ApiError> {
    let state = master.state();
    let task = state
        .flash_tasks
        .get(id)
        .ok_or_else(|| ApiError::param(format!("no record found for tid[{id}]")))?;
    let node = task
        .statistics
        .as_ref()
        .map(|statistics| statistics.flash_node.clone())
        .unwrap_or_default();
    if node.is_empty() {
        return Err(ApiError::param(format!(
            "tid[{id}] is not currently running in flashnode worker"
        )));
    }
    if has_ended(task) {
        return Err(ApiError::param(format!(
            "task[{id}] has already ended. No further actions can be performed"
        )));
    }
    if state.flash_node_by_addr(&node).is_none() {
        return Err(ApiError::param(format!("nodeAddr[{node}] is not available")));
    }
    let told = FlashNodeManualTaskCommand { id: id.to_owned(), command: command.text().to_owned() };
    master
        .call(&node, Opcode::FLASH_NODE_TASK_COMMAND, Subject::Job(id), told)
        .await
        .map_err(|e| ApiError::param(e.to_string()))?;
    let status = match command {
        Command::Stop => return Ok(()),
        Command::Pause => FlashTaskStatus::PAUSE,
        Command::Resume => FlashTaskStatus::RUNNING,
    };
    change_task(master, actor, id, |task| {
        (!has_ended(task)).then(|| FlashTask { status, ..task.clone() })
    })
    .await
}

/// Deletes a task that is not running. An unknown id is no error, as in v3.5.3.
///
/// # Errors
/// Code 2: it runs, or is paused.
pub async fn delete_task(master: &Master, actor: &str, id: &str) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let Some(task) = txn.read::<FlashTask>(&Key::FlashTask(id.to_owned()).to_string())
            else {
                return Ok(());
            };
            if matches!(task.status, FlashTaskStatus::RUNNING | FlashTaskStatus::PAUSE) {
                return Err(ApiError::param(format!(
                    "tid({id}), invaild status[{}] can not delete",
                    task.status.0
                )));
            }
            txn.remove(&*task);
            Ok(())
        })
        .await
}

async fn change_task(
    master: &Master,
    actor: &str,
    id: &str,
    change: impl Fn(&FlashTask) -> Option<FlashTask> + Sync,
) -> Result<(), ApiError> {
    let key = Key::FlashTask(id.to_owned()).to_string();
    master.commit_record(actor, |txn| change(&*txn.read::<FlashTask>(&key)?)).await
}

/// Takes in how a task began or ended. Flash nodes send every response three times.
pub(crate) async fn answered(master: &Master, addr: &str, said: &FlashNodeManualTaskResponse) {
    if master.state().flash_node_by_addr(addr).is_none() {
        return;
    }
    if let Err(why) =
        change_task(master, "flash task ended", &said.id, |task| ended(task, said)).await
    {
        tracing::warn!(node = addr, task = said.id, %why, "failed to commit a flash node's task response");
    }
}

/// Fails tasks without news for five minutes, and starts the oldest waiting one when due.
pub(crate) async fn check_tasks(master: &Master) -> Result<(), ApiError> {
    const ACTOR: &str = "flash tasks";
    let (now, time) = (master.env.now().0, time_now(master));
    let lost = master.live().features.flash.lost_tasks(&master.state(), now);
    for id in lost {
        tracing::warn!(task = id, "flash task failed: no node reported it for five minutes");
        let failed = |task: &FlashTask| {
            let lost = task.status == FlashTaskStatus::RUNNING;
            lost.then(|| FlashTask {
                status: FlashTaskStatus::FAILED,
                end_time: Some(time),
                ..task.clone()
            })
        };
        change_task(master, ACTOR, &id, failed).await?;
    }
    let next = {
        let state = master.state();
        let mut live = master.live();
        if live.features.flash.tasks.dispatch_due(now) {
            live.features.flash.next_task(&state, now)
        } else {
            None
        }
    };
    let Some((task, node)) = next else { return Ok(()) };
    let running = given(&task, &node, time);
    change_task(master, ACTOR, &task.id, |present| (*present == task).then(|| running.clone()))
        .await?;
    if master.state().flash_tasks.get(&task.id).is_none_or(|it| it.status != running.status) {
        return Ok(());
    }
    {
        let mut live = master.live();
        live.features.flash.task_given(&node);
        live.features.flash.tasks.given(
            &task.id,
            *running.statistics.clone().unwrap_or_default(),
            now,
        );
    }
    let told = FlashNodeManualTaskRequest {
        master_addr: master.own_addr(),
        fn_node_addr: node.clone(),
        task: request(&running),
    };
    master.enqueue(&node, Opcode::FLASH_NODE_SCAN, Subject::Job(&task.id), told);
    Ok(())
}

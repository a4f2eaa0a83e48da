//! How a cluster becomes protected by itself.
//!
//! A new one begins in `standard`. One that has served before first learns where its programs run.

use crate::master::Master;
use crate::master::access::caller::own_work;
use crate::master::access::rights::random_secret;
use crate::model::own::protection::{PROGRAM_ADDRESSES_MAX, Program, Stage, is_of_csi};
use crate::model::{Key, Mode, Protection};
use crate::mutants::mutant;
use crate::state::{State, Txn};
use crate::wire::reply::ApiError;
use std::time::Duration;

/// How long a cluster learns: programs that are restarted weekly are seen too.
pub const LEARNS_FOR_SECS: i64 = 7 * 86_400;
/// Every object node has polled twice within this time.
const HEARD_ALL_AFTER: Duration = Duration::from_mins(11);
/// The same, with time for changes of leader.
const BEGINS_FOR_SECS: i64 = 1_800;

/// Part of a leader's first transaction. Sets the stage of a cluster that has none.
pub(crate) fn begin(master: &Master, state: &State, txn: &mut Txn<'_>) {
    let before = txn.read::<Protection>(&Key::Protection.to_string()).unwrap_or_default();
    if before.mode() != Mode::Learn {
        return;
    }
    let is_new = state.cluster.is_none() && state.imported.is_none();
    // A master of release 1.0.0 gives anybody a backup with the key. The last one hands over as it stops.
    let mut record = Protection { key: random_secret(&master.env), ..Protection::clone(&before) };
    if record.learns_until == 0 {
        let mode = if is_new { Mode::Standard } else { Mode::Learn };
        set_mode(&mut record, mode, master.env.wall().secs());
    }
    txn.put(record);
}

/// Release 1.0.0 reads `learn` and `standard` as `off`, so it refuses no program while it leads.
pub(crate) fn set_mode(record: &mut Protection, mode: Mode, now: i64) {
    let (stored, stage, until) = match mode {
        Mode::Learn => (Mode::Off, Stage::Learning, now + LEARNS_FOR_SECS),
        Mode::Standard => (Mode::Off, Stage::Protected, 0),
        chosen => (chosen, Stage::Chosen, 0),
    };
    record.mode = stored.text().to_owned();
    record.stage = stage;
    record.learns_until = until;
}

/// The cluster has nothing to protect yet, so nodes register without admission.
pub fn is_being_set_up(state: &State) -> bool {
    state.volumes.is_empty() && state.users.keys().all(|id| id == "root")
}

/// This leader has had the time to learn every object node that runs.
pub fn has_heard_all(master: &Master) -> bool {
    master.env.now().0 - master.live().reports.since() >= HEARD_ALL_AFTER
}

/// The object nodes that run may not all be learned yet. Later ones have to show a valid access key.
pub fn has_just_begun(master: &Master, state: &State) -> bool {
    let until = state.protection.as_ref().map_or(0, |it| it.learns_until);
    until == 0 || master.env.wall().secs() < until - LEARNS_FOR_SECS + BEGINS_FOR_SECS
}

/// Ends the stages whose time is over.
pub(crate) async fn advance(master: &Master) {
    let (state, wall) = (master.state(), master.env.wall().secs());
    let Some(record) = &state.protection else { return };
    let is_due = match record.stage {
        Stage::Learning => {
            record.learns_until != 0 && wall >= record.learns_until && has_heard_all(master)
        }
        stage => stage == Stage::AwaitsCsi,
    };
    if !is_due {
        return;
    }
    // An idle CSI driver sends nothing, and its address changes. A volume of the last week may be anybody's.
    let is_earlier =
        |created| record.learns_until == 0 || created <= record.learns_until - LEARNS_FOR_SECS;
    let has_csi = state.volumes.values().any(|it| is_of_csi(it) && is_earlier(it.create_time));
    let next = if has_csi { Stage::AwaitsCsi } else { Stage::Protected };
    if next == record.stage {
        return;
    }
    let key = random_secret(&master.env);
    let advanced = edit(master, "protect the cluster", |it| {
        if (it.stage, it.learns_until) == (record.stage, record.learns_until) {
            (it.stage, it.learns_until) = (next, 0);
            it.key.clone_from(&key);
        }
    });
    log_failure(advanced.await);
}

/// Remembers a program, while the cluster learns.
pub(crate) async fn learn(master: &Master, addr: &str, program: Program) {
    let learned = edit(master, "learn a program", |it| {
        if it.mode() == Mode::Learn && !mutant!("programs are not learned") {
            it.learn(addr, program);
        }
    });
    log_failure(learned.await);
}

/// Lets this address report for nodes.
pub(crate) async fn trust_node(master: &Master, addr: &str) -> Result<(), ApiError> {
    edit(master, "learn a program", |it| it.learn(addr, Program::Node)).await
}

pub(crate) async fn note_object_node(master: &Master, caller: &str) {
    let noted = edit(master, "note an object node", |it| {
        if it.object_nodes.len() < PROGRAM_ADDRESSES_MAX {
            it.object_nodes.insert(caller.to_owned());
        }
    });
    log_failure(noted.await);
}

/// Commits only what changes the record.
async fn edit(
    master: &Master,
    actor: &str,
    change: impl Fn(&mut Protection) + Send + Sync,
) -> Result<(), ApiError> {
    let changed = |before: &Protection| {
        let mut after = before.clone();
        change(&mut after);
        (after != *before).then_some(after)
    };
    if master.state().protection.as_deref().and_then(changed).is_none() {
        return Ok(());
    }
    let stored = master.commit_record(actor, |txn| {
        changed(&*txn.read::<Protection>(&Key::Protection.to_string())?)
    });
    own_work(stored).await
}

fn log_failure(outcome: Result<(), ApiError>) {
    if let Err(why) = outcome {
        tracing::info!(%why, "failed to update access control: will retry");
    }
}

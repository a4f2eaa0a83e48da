//! Responses of nodes to heartbeats and other asynchronous tasks.
//!
//! A heartbeat response becomes a compact report in memory. Zones, disk lists, disk paths of replicas
//! and ports of peers are also in the records: the plan returns their changes, which are committed
//! after the lock is released.

use crate::features::hooks;
use crate::go::json;
use crate::limits;
use crate::master::Master;
use crate::master::group::standby::{Heard, NO_PARTITION};
use crate::master::live::Live;
use crate::master::nodes::fresh::of_visitor;
use crate::master::nodes::register::{move_data_node, move_meta_node};
use crate::master::nodes::reported::record_reported;
use crate::master::replicas::cleanup::reported;
use crate::master::replicas::loading::data_partition_loaded;
use crate::master::volumes::inode_ranges::tell_end;
use crate::model::PartitionKind;
use crate::mutants::mutant;
use crate::observe::ALWAYS;
use crate::plan::cluster::Moment;
use crate::plan::cluster::changed::cannot_wait;
use crate::plan::cluster::reports::{self, Change, Repeats};
use crate::plan::volumes::data_partition;
use crate::plan::volumes::meta_partition::Split;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::report::{DISK_PATH_BYTES_MAX, DISKS_MAX, Incoming, PostedHeartbeat, Response};
use crate::wire::task::status;

/// Reads what a node posts, but for reports of replicas that say the same as before.
///
/// # Errors
/// It does not begin with a task.
pub fn read(master: &Master, body: &[u8]) -> Result<(Incoming, Repeats), json::Error> {
    if mutant!("a report stays in memory") {
        std::mem::forget(body.to_vec());
    }
    match without_repeats(master, body) {
        Some(read) => Ok(read),
        // What is wrong with it is said of the whole body.
        None => Ok((Incoming::decode(body)?, Repeats::default())),
    }
}

fn without_repeats(master: &Master, body: &[u8]) -> Option<(Incoming, Repeats)> {
    let heartbeat = PostedHeartbeat::of(body)?;
    let (heartbeat, repeats) = Repeats::of(&master.moment().view(&master.reports()), heartbeat)?;
    let task = Incoming::decode(&heartbeat.rest()).ok()?;
    (task.operator_addr == heartbeat.node).then_some((task, repeats))
}

/// Takes in the response to an asynchronous task.
pub async fn task_answered(master: &Master, mut task: Incoming, repeats: Repeats) {
    let request = if task.request_id.is_empty() { &task.id } else { &task.request_id };
    let Some((asked, awaited)) = master.awaited.take(request) else {
        return take_answer(master, task, repeats).await;
    };
    let addr = task.operator_addr.clone();
    let kind = if task.opcode == Opcode::DATA_NODE_HEARTBEAT {
        PartitionKind::Data
    } else {
        PartitionKind::Meta
    };
    let Ok(response) = task.response else { return };
    if let Some(response) = of_visitor(master, &addr, response) {
        task.response = Ok(response);
        take_answer(master, task, repeats).await;
        if master.reports().heard(kind, &addr, asked).0 < Some(asked) {
            return;
        }
    }
    // The request may have ended.
    let _ = awaited.send(());
}

async fn take_answer(master: &Master, task: Incoming, repeats: Repeats) {
    let addr = task.operator_addr.as_str();
    if let Some(sender) = master.senders.known(addr) {
        sender.answered(&task.id);
    }
    let response = match task.response {
        Ok(response) => response,
        Err(why) => {
            return tracing::warn!(node = addr, task = task.id, %why, "ignoring a malformed response to an admin task");
        }
    };
    let moment = master.moment();
    let Applied { changes, is_first } = match response {
        Response::DataNodeHeartbeat(heartbeat) if heartbeat.exceeds_limits() => {
            return tracing::warn!(
                node = addr,
                "ignoring a report with more than {DISKS_MAX} disks, or a path of more than {DISK_PATH_BYTES_MAX} bytes"
            );
        }
        Response::DataNodeHeartbeat(heartbeat) => {
            let kind = PartitionKind::Data;
            apply_dated(master, &moment, (kind, addr, task.send_time), |moment, live| {
                for report in heartbeat.partition_reports.iter() {
                    reported(live, &moment.state, kind, report.partition_id, addr);
                }
                // The start time is the only reading of a node's own clock.
                let ahead = heartbeat.start_time.saturating_sub(master.env.wall().secs());
                let told = live
                    .reports
                    .data_node(addr)
                    .is_some_and(|node| node.start_time == heartbeat.start_time);
                if ahead > limits::CLOCK_JUMP_MIN.as_secs() as i64 && !told {
                    tracing::warn!(target: ALWAYS, "the wall clock of data node {addr} is {ahead} s or more ahead of this master's: synchronize the clocks");
                }
                reports::apply_data_heartbeat(moment, &mut live.reports, addr, *heartbeat, repeats)
            })
        }
        Response::MetaNodeHeartbeat(heartbeat) => {
            let kind = PartitionKind::Meta;
            apply_dated(master, &moment, (kind, addr, task.send_time), |moment, live| {
                for report in heartbeat.meta_partition_reports.iter() {
                    reported(live, &moment.state, kind, report.partition_id, addr);
                }
                let sent = (addr, task.send_time);
                reports::apply_meta_heartbeat_sent_at(moment, &mut live.reports, sent, *heartbeat)
            })
        }
        Response::UpdateMetaPartition(answer) if answer.status == status::FAILED => {
            return tracing::warn!(
                node = addr,
                partition = answer.partition_id.0,
                result = answer.result,
                "meta node failed to update a meta partition"
            );
        }
        Response::LoadDataPartition(answer) if answer.partition_id == NO_PARTITION => {
            return master.standby.hear(Heard::Probe);
        }
        Response::LoadDataPartition(answer) => return data_partition_loaded(master, addr, &answer),
        other => return hooks::answered(master, addr, other).await,
    };
    if mutant!("each reported replica has its volume checked") {
        let reports = &mut master.live().reports;
        for partition in moment.state.data_partitions_on(addr) {
            data_partition::check_volume(
                &moment,
                reports,
                &moment.state.volumes[&partition.vol_id],
            );
        }
    }
    note_changed(master, &moment, &changes, is_first);
    master.moves.wake_for_report(&moment.state);
    record_reported(master, addr, &changes).await;
    for change in changes {
        if let Err(why) = carry_out(master, change.clone()).await {
            tracing::warn!(node = addr, ?change, %why, "failed to record a change that a node reported; will retry");
        }
    }
}

#[derive(Default)]
struct Applied {
    changes: Vec<Change>,
    /// The node had not reported to this leader before.
    is_first: bool,
}

/// Applies a report as of the time of its request, unless a newer one has been applied.
fn apply_dated(
    master: &Master,
    moment: &Moment,
    (kind, addr, sent): (PartitionKind, &str, i64),
    apply: impl FnOnce(&Moment, &mut Live) -> Vec<Change>,
) -> Applied {
    let mut live = master.live();
    let Some(at) = master.pacer.lock().date(addr, sent, (moment.now, moment.wall_secs)) else {
        return Applied::default();
    };
    let then =
        Moment { state: moment.state.clone(), rules: moment.rules.clone(), now: at, ..*moment };
    let (is_first, began) = (live.reports.heard(kind, addr, at).0.is_none(), master.env.now());
    let changes = apply(&then, &mut live);
    if is_first {
        master.pacer.lock().applied_first_report(began.0, master.env.now().0);
    }
    let is_accepted = live.reports.heard(kind, addr, at).0 >= Some(at);
    if at < moment.now && is_accepted {
        live.reports.lag.arrived_late(addr, moment.now);
    }
    Applied { changes, is_first }
}

/// Notes the partitions of which the next checks will find something else.
fn note_changed(master: &Master, moment: &Moment, changes: &[Change], is_first_report: bool) {
    if changes.is_empty() {
        return;
    }
    let (state, mut data, mut meta) = (&moment.state, Vec::new(), Vec::new());
    for change in changes {
        match change {
            Change::DataPartition(id) => data.extend(state.data_partitions.get(id)),
            Change::MetaPartition(id) => meta.extend(state.meta_partitions.get(id)),
            _ => {}
        }
    }
    if is_first_report {
        let is_urgent = cannot_wait(moment, &master.live().reports);
        data.retain(|dp| is_urgent(dp));
    }
    // Not as of the moment: a view may have been built since, without these reports.
    let (now, changed) = (master.env.now().0, &mut master.live().changed);
    data.into_iter().for_each(|dp| changed.note_data_partition(state, dp, now));
    meta.into_iter().for_each(|mp| changed.note_meta_partition(mp.vol_id, now));
}

async fn carry_out(master: &Master, change: Change) -> Result<(), ApiError> {
    match change {
        // The node may know better than the records of a backup.
        Change::MetaEnd { .. } | Change::Split { .. } if master.is_restored() => Ok(()),
        Change::MetaEnd { volume, partition, end, via } => {
            if let Some(host) = via {
                tell_end(master, &host, volume, partition, end);
            }
            Ok(())
        }
        Change::Split { volume, partition, end } => {
            master.live().checks.want_split(volume, Split { partition, end });
            Ok(())
        }
        Change::DataNodeZone { addr, zone } => move_data_node(master, &addr, &zone).await,
        Change::MetaNodeZone { addr, zone } => move_meta_node(master, &addr, &zone).await,
        Change::ZoneRefused { addr, zone } => {
            tracing::warn!(
                node = addr,
                zone,
                "ignoring a heartbeat: its zone has another media type"
            );
            Ok(())
        }
        // They are recorded already.
        Change::Record(_) => Ok(()),
        // Views are built from the reports when they are due.
        Change::DataPartition(_) | Change::MetaPartition(_) => Ok(()),
    }
}

//! Shows what a decommission would do, and changes nothing (`plan=true`).

use super::{DiskDecommission, NodeDecommission};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::model::{DataPartition, DecommissionType, PartitionKind};
use crate::plan::autopilot::{Refusal, Targets};
use crate::plan::moves::mark::{self, DecommissionRequest, Verdict};
use crate::plan::moves::movable::Stamp;
use crate::plan::moves::{MoveChange, allowed, disks};
use crate::plan::schedule::queue::{self, Loads, data_target};
use crate::view::moves::PlannedMove;

/// What emptying a disk would do.
pub fn preview_disk(master: &Master, request: &DiskDecommission) -> Vec<PlannedMove> {
    let state = master.state();
    let ids = disks::on_disk(&state, &request.addr, &request.disk).map(|dp| dp.partition_id);
    let DiskDecommission { addr, to, raft_force, count, weight, .. } = request.clone();
    let request = NodeDecommission { addr, to, raft_force, count, weight, ..Default::default() };
    preview_some(master, ids.collect(), request)
}

/// What emptying a node would do.
pub fn preview_data_node(master: &Master, request: &NodeDecommission) -> Vec<PlannedMove> {
    let state = master.state();
    let ids = state
        .data_partitions_on(&request.addr)
        .filter(|dp| request.to.is_empty() || !dp.has_host(&request.to))
        .map(|dp| dp.partition_id);
    preview_some(master, ids.collect(), request.clone())
}

fn preview_some(
    master: &Master,
    mut ids: Vec<PartitionId>,
    request: NodeDecommission,
) -> Vec<PlannedMove> {
    if let Some(count) = usize::try_from(request.count).ok().filter(|count| *count > 0) {
        ids.truncate(count);
    }
    let request = DecommissionRequest {
        from: request.addr,
        to: request.to,
        raft_force: request.raft_force,
        weight: request.weight,
        kind: DecommissionType::MANUAL,
        ..DecommissionRequest::default()
    };
    preview(master, &ids, &request, request.to.is_empty())
}

/// What would happen to each partition now. Changes nothing, not even the selectors' memory.
pub fn preview_decommission(
    master: &Master,
    ids: &[PartitionId],
    request: &DecommissionRequest,
) -> Vec<PlannedMove> {
    preview(master, ids, request, false)
}

/// `is_planned`: the planner chooses the targets, and each is shown even if its move has to wait for its turn.
fn preview(
    master: &Master,
    ids: &[PartitionId],
    request: &DecommissionRequest,
    is_planned: bool,
) -> Vec<PlannedMove> {
    let (moment, reports) = (master.moment(), master.reports());
    let (state, cluster) = (&moment.state, moment.view(&reports));
    let mut selectors = master.live().selectors.clone();
    let mut targets = Targets::without_budgets(&cluster);
    let mut loads = Loads::of(state);
    let stamp = Stamp {
        secs: moment.wall_secs,
        text: String::new(),
        term: Default::default(),
        in_doubt: false,
        wanted: 0,
    };
    let mut one = |dp: &DataPartition| {
        let under_way = state.moves.get(&(PartitionKind::Data, dp.partition_id));
        let planned = |from: &str, to: &str, outcome: String| PlannedMove {
            partition_id: dp.partition_id.0,
            from: from.to_owned(),
            to: to.to_owned(),
            outcome,
        };
        let (from, force, weight) =
            match mark::judge(&cluster, dp, under_way.map(|mv| &**mv), request) {
                Verdict::Mark { from, raft_force, weight, .. } => (from, raft_force, weight),
                Verdict::Resume => {
                    return planned(&request.from, "", "resume the paused move".into());
                }
                Verdict::Performing { why, .. } | Verdict::Refuse(why) => {
                    return planned(&request.from, "", why.to_string());
                }
            };
        if !force && let Err(why) = allowed::may_be_replaced(&cluster, dp, &from, false) {
            return planned(&from, "", why.explanation().to_owned());
        }
        let mut marked = dp.clone();
        let mv = mark::mark(&cluster, &mut marked, request, &from, force, weight, &stamp);
        let is_replaced = is_planned && dp.hosts.len() <= usize::from(dp.replica_num);
        match is_replaced.then(|| data_target(&cluster, &mut targets, dp, &mv)) {
            Some(Ok(to)) => {
                targets.take((PartitionKind::Data, dp.partition_id));
                return planned(&from, &to, "move".into());
            }
            Some(Err(Refusal::NoTarget(why))) => return planned(&from, "", why.to_string()),
            Some(Err(Refusal::Busy)) | None => {}
        }
        let limits = (&mut loads, &mut targets);
        match queue::admit(&cluster, &mut selectors, limits, &marked, &mv) {
            Err(why) => planned(&from, "", format!("waiting: {why}")),
            Ok(MoveChange::Begin { to, .. }) if to.addr.is_empty() => {
                planned(&from, "", "remove: the partition has one replica too many".into())
            }
            Ok(MoveChange::Begin { to, .. }) => planned(&from, &to.addr, "move".into()),
            Ok(MoveChange::Later { why } | MoveChange::Fail { why, .. }) => {
                planned(&from, "", why.to_string())
            }
            Ok(_) => planned(&from, "", "nothing".into()),
        }
    };
    ids.iter().filter_map(|id| state.data_partitions.get(id)).map(|dp| one(dp)).collect()
}

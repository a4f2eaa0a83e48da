//! G14: the record of a partition without a move keeps nothing of one, and names the real disk of each replica.
//! A node that starts sets aside a replica that is recorded on another disk.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::NodeView;
use cfs_master::model::{DataPartition, DecommissionStatus, PartitionKind, PartitionStatus};
use cfs_master::state::State;

pub fn check(state: &State, nodes: &[NodeView]) -> Result<(), Violation> {
    super::ran("at_rest");
    let rests = |kind, id| !state.moves.contains_key(&(kind, id));
    let mut data =
        state.data_partitions.values().filter(|it| rests(PartitionKind::Data, it.partition_id));
    let mut meta =
        state.meta_partitions.values().filter(|it| rests(PartitionKind::Meta, it.partition_id));
    let wrong = data
        .find_map(|dp| Some(format!("data partition {} {}", dp.partition_id, flaw(dp, nodes)?)));
    let marked = meta.find(|it| it.is_recover || it.offline_peer_id != 0);
    let wrong =
        wrong.or(marked.map(|mp| format!("meta partition {} is still marked", mp.partition_id)));
    wrong.map_or(Ok(()), |text| Err(Violation::new(Invariant::G14, text)))
}

fn flaw(dp: &DataPartition, nodes: &[NodeView]) -> Option<&'static str> {
    use DecommissionStatus as Status;
    let is_misplaced = |node: &NodeView| {
        let part = node.parts.get(&dp.partition_id.0).filter(|_| dp.has_host(&node.addr));
        part.is_some_and(|part| dp.disk_on(&node.addr) != Some(&part.disk))
    };
    let flaws = [
        (dp.is_recover, "still recovers"),
        (
            dp.status == PartitionStatus::READ_ONLY,
            "is stored as read-only, which a new leader goes by",
        ),
        (dp.offline_peer_id != 0, "still has a leaving peer"),
        (dp.special_replica_decommission_step != 0, "is still in a step of a move"),
        (
            [Status::MARKED, Status::PREPARE, Status::RUNNING].contains(&dp.decommission_status),
            "is still being decommissioned",
        ),
        (dp.replicas.len() != dp.hosts.len(), "has not one disk for each host"),
        (nodes.iter().any(is_misplaced), "is recorded on the wrong disk"),
    ];
    flaws.into_iter().find_map(|(is, text)| is.then_some(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_that_outlives_its_move_is_seen() {
        assert_eq!(flaw(&DataPartition::default(), &[]), None);
        assert!(flaw(&DataPartition { is_recover: true, ..Default::default() }, &[]).is_some());
    }
}

//! G11: a new partition of a volume that uses neither several zones nor fault domains
//! lies in the volume's zone. G12: the masters
//! never choose a read-only node or a host as the target of a move.

use super::Violation;
use cfs_master::model::{Move, PartitionKind, Volume};
use cfs_master::state::State;

/// G11. `zones`: where the hosts of the partition really are.
pub fn zones(id: u64, volume: &Volume, zones: &[String]) -> Result<(), Violation> {
    super::ran("placement");
    let Some(first) = zones.first().filter(|_| !volume.cross_zone && !volume.domain_on) else {
        return Ok(());
    };
    let wanted = if volume.zone_name.is_empty() { first } else { &volume.zone_name };
    if zones.iter().all(|zone| zone == wanted) {
        return Ok(());
    }
    let text =
        format!("partition {id} of {} lies in {zones:?}, and belongs in {wanted}", volume.name);
    Err(Violation::new("G11", text))
}

/// G12, by the states before and after the choice.
pub fn target(mv: &Move, states: [&State; 2]) -> Result<(), Violation> {
    let to = &mv.to.addr;
    let is_read_only = |state: &&State| match mv.kind {
        PartitionKind::Data => state.data_node_by_addr(to).is_some_and(|node| node.rd_only),
        PartitionKind::Meta => state.meta_node_by_addr(to).is_some_and(|node| node.rd_only),
    };
    let is_host = super::copies::counted(states[0], (mv.kind, mv.partition)).contains(to);
    match is_host || states.iter().all(is_read_only) {
        true => Err(Violation::new(
            "G12",
            format!("{to} was chosen for {:?} partition {}", mv.kind, mv.partition),
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::{NodeId, NodeSetId};
    use cfs_master::model::{DataNode, MediaType, Record};

    #[test]
    fn a_replica_in_another_zone_is_seen() {
        let volume = Volume { zone_name: "z1".into(), ..Volume::default() };
        let in_zones = |names: [&str; 2]| names.map(str::to_owned);
        assert!(zones(1, &volume, &in_zones(["z1", "z1"])).is_ok());
        assert!(zones(1, &volume, &in_zones(["z1", "z2"])).is_err());
        assert!(zones(1, &Volume { cross_zone: true, ..volume }, &in_zones(["z1", "z2"])).is_ok());
    }

    #[test]
    fn a_read_only_target_is_seen() {
        let node = DataNode::new(NodeId(1), "a:1", "z", NodeSetId(1), MediaType::SSD);
        let mv = Move { to: node.peer(), kind: PartitionKind::Data, ..Move::default() };
        let with =
            |node: DataNode| State::from_pairs([(node.key().into_bytes(), node.encode())]).unwrap();
        let (open, closed) = (with(node.clone()), with(DataNode { rd_only: true, ..node }));
        assert!(target(&mv, [&open, &closed]).is_ok());
        assert!(target(&mv, [&closed, &closed]).is_err());
    }
}

//! What must outlive a disaster. B1: no replica that held acknowledged data is deleted or set aside.
//! B2: in the end the records lead to all of it.

use super::{Violation, copies};
use crate::checks::Invariant;
use crate::nodes::{Deletion, Kind, NodeView};
use cfs_master::ids::PartitionId;
use cfs_master::model::{PartitionKey, PartitionKind};
use cfs_master::state::State;
use std::collections::BTreeMap;

/// A partition of a volume that no operator has deleted.
#[derive(Clone, Debug, Default)]
pub struct Kept {
    pub volume: String,
    /// Its complete replicas.
    pub hosts: Vec<String>,
    /// The two ends of a move that was under way: either may go.
    pub spare: Vec<String>,
    /// First inode of a meta partition.
    pub start: u64,
}

/// All of them.
#[derive(Clone, Debug, Default)]
pub struct Estate(pub BTreeMap<PartitionKey, Kept>);

fn kind_of(kind: Kind) -> PartitionKind {
    if kind == Kind::Data { PartitionKind::Data } else { PartitionKind::Meta }
}

impl Estate {
    /// By the last records before the disaster.
    pub fn of(state: &State) -> Self {
        let mut all = BTreeMap::new();
        let is_whole = |id| !state.volume_intents.contains_key(id);
        for volume in state.volumes.values().filter(|it| !it.is_deleted() && is_whole(&it.id)) {
            let data = state
                .data_partitions_of_volume(volume.id)
                .map(|it| ((PartitionKind::Data, it.partition_id), 0));
            let meta = state
                .meta_partitions_of_volume(volume.id)
                .map(|it| ((PartitionKind::Meta, it.partition_id), it.start));
            for (of, start) in data.chain(meta) {
                let spare =
                    state.moves.get(&of).map(|mv| vec![mv.from.clone(), mv.to.addr.clone()]);
                let (volume, hosts) = (volume.name.clone(), copies::counted(state, of));
                all.insert(of, Kept { volume, hosts, spare: spare.unwrap_or_default(), start });
            }
        }
        Self(all)
    }

    /// The operator gives this node up. A meta partition with a surplus member then loses that one: nothing shows
    /// which has joined last, and it must keep its live replicas.
    pub fn give_up(&mut self, addr: &str) {
        for ((kind, _), kept) in &mut self.0 {
            if *kind == PartitionKind::Meta && !kept.spare.is_empty() {
                kept.spare.push(addr.to_owned());
            }
        }
    }

    pub fn has_volume(&self, name: &str) -> bool {
        self.0.values().any(|it| it.volume == name)
    }

    /// B1.
    pub fn may_lose(&self, deletion: &Deletion<'_>) -> Result<(), Violation> {
        super::ran("survival");
        let Deletion { kind, partition, addr, is_last, told, .. } = *deletion;
        let Some(kept) = self.0.get(&(kind_of(kind), PartitionId(partition))) else {
            return Ok(());
        };
        let is = |hosts: &[String]| hosts.iter().any(|host| host == addr);
        if !is_last && (!is(&kept.hosts) || is(&kept.spare)) {
            return Ok(());
        }
        let what = if told { "deletes" } else { "sets aside" };
        Err(Violation::new(
            Invariant::B1,
            format!("{addr} {what} {kind:?} partition {partition} of {}", kept.volume),
        ))
    }

    /// B2. `lost` says what a data replica lacks of the acknowledged writes.
    pub fn is_reachable(
        &self,
        state: &State,
        nodes: &[NodeView],
        lost: impl Fn(&str, u64) -> Option<String>,
    ) -> Result<(), Violation> {
        super::ran("survival");
        for (of @ (kind, id), kept) in &self.0 {
            let wrong = |what: String| {
                Err(Violation::new(
                    Invariant::B2,
                    format!("{kind:?} partition {id} of {} {what}", kept.volume),
                ))
            };
            let record = match kind {
                PartitionKind::Data => state
                    .data_partitions
                    .get(id)
                    .map(|it| (it.vol_id, it.replica_num, &it.peers, 0)),
                PartitionKind::Meta => state
                    .meta_partitions
                    .get(id)
                    .map(|it| (it.vol_id, it.replica_num, &it.peers, it.start)),
            };
            let Some((volume, wanted, peers, start)) = record else {
                return wrong("has no record".into());
            };
            if state
                .volume_by_name(&kept.volume)
                .is_none_or(|it| it.id != volume || it.is_deleted())
                || start != kept.start
            {
                return wrong("is not part of a volume of that name".into());
            }
            let hosts = copies::counted(state, *of);
            if hosts.len() != usize::from(wanted) || wanted != 3 {
                return wrong(format!("is on {hosts:?}, and wants {wanted} replicas"));
            }
            for host in &hosts {
                let node = nodes.iter().find(|node| node.addr == *host && node.up);
                let Some((node, part)) = node.and_then(|node| Some((node, node.parts.get(&id.0)?)))
                else {
                    return wrong(format!("is not on {host}"));
                };
                let names_it = |all: &[cfs_master::wire::peer::Peer]| {
                    all.iter().any(|it| (it.id.0, &it.addr) == (node.id, host))
                };
                if part.vol != kept.volume
                    || !names_it(&part.peers)
                    || !names_it(&peers.to_vec())
                    || part.peers.len() != hosts.len()
                {
                    return wrong(format!(
                        "has the members {:?} on {host}, whose id is {}",
                        part.peers, node.id
                    ));
                }
                if let Some(what) = lost(host, id.0).filter(|_| *kind == PartitionKind::Data) {
                    return wrong(format!("lacks {what} on {host}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_goes_and_a_record_that_is_missing_are_seen() {
        let kept = Kept {
            hosts: vec!["a".into(), "b".into()],
            spare: vec!["b".into()],
            ..Kept::default()
        };
        let estate = Estate([((PartitionKind::Data, PartitionId(7)), kept)].into());
        let loses = |addr, is_last| {
            estate.may_lose(&Deletion {
                kind: Kind::Data,
                partition: 7,
                addr,
                is_member: true,
                is_last,
                told: false,
            })
        };
        assert_eq!(loses("a", false).unwrap_err().invariant, Invariant::B1);
        assert!(
            loses("b", false).is_ok() && loses("c", false).is_ok() && loses("b", true).is_err()
        );
        assert_eq!(
            estate.is_reachable(&State::new(), &[], |_, _| None).unwrap_err().invariant,
            Invariant::B2
        );
    }
}

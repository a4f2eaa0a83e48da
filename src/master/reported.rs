//! Commits what one heartbeat changes in the records of its node and of partitions, in one
//! transaction.

use super::Master;
use crate::limits;
use crate::model::{DataNode, DataPartition, DecommissionDisk, Key, MetaPartition, ReplicaDisk};
use crate::mutants::mutant;
use crate::plan::reports::Change;
use crate::state::Txn;
use crate::wire::peer::Peer;

/// Very many changes take several transactions. What fails comes again with the next heartbeat.
pub(super) async fn record_reported(master: &Master, node: &str, changes: &[Change]) {
    let is_of_views =
        |it: &&Change| matches!(it, Change::DataPartition(_) | Change::MetaPartition(_));
    let changes: Vec<&Change> = changes.iter().filter(|change| !is_of_views(change)).collect();
    for changes in changes.chunks(limits::records_per_commit_max()) {
        let recorded = master.commit("node reported", |_, txn| {
            for change in changes {
                record(txn, change);
            }
            Ok(())
        });
        if let Err(why) = recorded.await {
            return tracing::warn!(node, %why, "what a node reported is not recorded: will retry");
        }
    }
}

/// `None`: the record is gone, or the change is of another kind.
fn record(txn: &mut Txn<'_>, change: &Change) -> Option<()> {
    match change {
        Change::Disks { addr, all, bad } => {
            let node = txn.data_node_by_addr(addr)?;
            txn.put(DataNode { all_disks: all.clone(), bad_disks: bad.clone(), ..(*node).clone() });
        }
        Change::DiskRecovered { addr, disk } => {
            let key = Key::DecommissionDisk(addr.clone(), disk.clone()).to_string();
            txn.delete::<DecommissionDisk>(&key);
            let node = txn.data_node_by_addr(addr)?;
            let left = node.decommissioned_disks.iter().filter(|d| *d != disk).cloned().collect();
            txn.put(DataNode { decommissioned_disks: left, ..(*node).clone() });
        }
        Change::ReplicaDisk { partition, addr, disk } => {
            let record = txn.data_partition(*partition).filter(|it| it.has_host(addr))?;
            let mut record = (*record).clone();
            match record.replicas.iter_mut().find(|replica| replica.addr == *addr) {
                Some(replica) => replica.disk_path.clone_from(disk),
                None => record.replicas.push(ReplicaDisk::new(addr, disk)),
            }
            txn.put(record);
        }
        Change::DataPeers { partition, peers } => {
            let record = txn.data_partition(*partition)?;
            txn.put(DataPartition {
                peers: with_ports_of(&record.peers, peers),
                ..(*record).clone()
            });
        }
        Change::MetaPeers { partition, peers } => {
            let record = txn.meta_partition(*partition)?;
            txn.put(MetaPartition {
                peers: with_ports_of(&record.peers, peers),
                ..(*record).clone()
            });
        }
        _ => return None,
    }
    Some(())
}

/// The members with the ports that became known. Members may have joined and left since the report.
fn with_ports_of(members: &[Peer], known: &[Peer]) -> Vec<Peer> {
    if mutant!("a report of ports brings old members back") {
        return known.to_vec();
    }
    let same = |member: &Peer, other: &&Peer| (member.id, &member.addr) == (other.id, &other.addr);
    let now = |member| known.iter().find(|other| same(member, other)).unwrap_or(member);
    members.iter().map(now).cloned().collect()
}

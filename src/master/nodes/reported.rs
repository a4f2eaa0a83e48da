//! Commits what one heartbeat changes in the records of its node and of partitions, in one
//! transaction.

use crate::limits;
use crate::master::Master;
use crate::model::{
    Counter, DataNode, DataPartition, DecommissionDisk, InternedList, Key, MetaPartition,
    ReplicaDisk, Survey,
};
use crate::mutants::mutant;
use crate::plan::cluster::reports::{Change, Correction};
use crate::state::Txn;
use crate::wire::peer::Peer;

/// Very many changes take several transactions. What fails comes again with the next heartbeat.
pub(crate) async fn record_reported(master: &Master, node: &str, changes: &[Change]) {
    let corrections = changes.iter().filter_map(|change| match change {
        Change::Record(correction) => Some(correction),
        _ => None,
    });
    for some in corrections.collect::<Vec<_>>().chunks(limits::records_per_commit_max()) {
        let recorded = master.commit("node reported", |_, txn| {
            for correction in some {
                record(txn, correction);
            }
            Ok(())
        });
        if let Err(why) = recorded.await {
            return tracing::warn!(node, %why, "failed to commit changes from a node's report: will retry");
        }
    }
}

/// Writes one correction. `None`: the record is gone.
pub fn record(txn: &mut Txn<'_>, correction: &Correction) -> Option<()> {
    match correction {
        Correction::Disks { addr, all, bad } => {
            let node = txn.data_node_by_addr(addr)?;
            txn.put(DataNode { all_disks: all.clone(), bad_disks: bad.clone(), ..(*node).clone() });
        }
        Correction::FailedDisks { addr, disks } => {
            let node = txn.data_node_by_addr(addr)?;
            txn.put(DataNode { failed_disks: disks.clone(), ..(*node).clone() });
        }
        Correction::Emptied => {
            txn.put(Survey { has_gaps: true, ..Survey::default() });
            // A meta node hides the replicas of unknown volumes, and gives one up for a new one with its id.
            for counter in [Counter::DataPartition, Counter::MetaPartition, Counter::Common] {
                if !mutant!("emptied masters count from 1") {
                    txn.raise(counter, limits::IDS_LEFT_OUT);
                }
            }
        }
        Correction::DiskRecovered { addr, disk } => {
            let key = Key::DecommissionDisk(addr.clone(), disk.clone()).to_string();
            txn.delete::<DecommissionDisk>(&key);
            let node = txn.data_node_by_addr(addr)?;
            let left = node.decommissioned_disks.iter().filter(|d| *d != disk).cloned().collect();
            txn.put(DataNode { decommissioned_disks: left, ..(*node).clone() });
        }
        Correction::ReplicaDisk { partition, addr, disk } => {
            let record = txn.data_partition(*partition).filter(|it| it.has_host(addr))?;
            let mut record = (*record).clone();
            record.replicas.edit(|all| match all.iter_mut().find(|it| it.addr == *addr) {
                Some(replica) => replica.disk_path.clone_from(disk),
                None => all.push(ReplicaDisk::new(addr, disk)),
            });
            txn.put(record);
        }
        Correction::DataPeers { partition, peers } => {
            let record = txn.data_partition(*partition)?;
            txn.put(DataPartition {
                peers: with_ports_of(&record.peers, peers),
                ..(*record).clone()
            });
        }
        Correction::MetaEnd { partition, end } => {
            let record = txn.meta_partition(*partition).filter(|it| *end < it.end)?;
            txn.put(MetaPartition { end: *end, ..(*record).clone() });
        }
        Correction::MetaPeers { partition, peers } => {
            let record = txn.meta_partition(*partition)?;
            txn.put(MetaPartition {
                peers: with_ports_of(&record.peers, peers),
                ..(*record).clone()
            });
        }
    }
    Some(())
}

/// The members with the ports that became known. Members may have joined and left since the report.
fn with_ports_of(members: &InternedList<Peer>, known: &[Peer]) -> InternedList<Peer> {
    if mutant!("a report of ports brings old members back") {
        return known.to_vec().into();
    }
    let same = |member: &Peer, other: &&Peer| (member.id, &member.addr) == (other.id, &other.addr);
    let now = |member| known.iter().find(|other| same(member, other)).unwrap_or(member);
    members.iter().map(now).cloned().collect()
}

//! Finds data partitions whose hosts, replicas and raft members disagree, and how to repair them.
//!
//! v3.5.3 acts on the report of any replica. Here only the raft leader counts, and only if it
//! reports the same for a while: by the report of a lagging replica a good one could be removed.

use super::allowed;
use crate::cluster::Cluster;
use crate::cluster::partition::leader;
use crate::cluster::reports::Reports;
use crate::ids::PartitionId;
use crate::model::{DataPartition, DecommissionStatus, PartitionKind};
use std::collections::BTreeMap;
use std::time::Duration;

/// The leader has to report the same for this long.
const SAID_FOR: Duration = Duration::from_secs(60);

/// How a partition is repaired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Repair {
    /// There are too many replicas: remove that on this node.
    TakeOff(String),
    /// This raft member is not a host: remove it from the raft group.
    Expel(String),
    /// This host is not a raft member: remove it from the record.
    Forget(String),
    /// There are too few replicas: add one.
    AddOne,
}

/// The repair that each partition needs, and since when.
#[derive(Clone, Debug, Default)]
pub struct Watch(BTreeMap<PartitionId, (Repair, Duration)>);

impl Watch {
    /// Checks a partition. Returns the repair that it has needed long enough, and forgets it then.
    pub fn look(&mut self, cluster: &Cluster<'_>, dp: &DataPartition) -> Option<Repair> {
        let id = dp.partition_id;
        let Some((repair, heard_at)) = wanted(cluster, dp) else {
            self.0.remove(&id);
            return None;
        };
        let (known, since) = self.0.entry(id).or_insert_with(|| (repair.clone(), cluster.now));
        if *known != repair {
            (*known, *since) = (repair.clone(), cluster.now);
        }
        if heard_at < *since + SAID_FOR {
            return None;
        }
        self.0.remove(&id);
        Some(repair)
    }

    /// Forgets all partitions.
    pub fn clear(&mut self) {
        self.0.clear();
    }
}

/// No replica reports a member that the record has.
pub fn has_no_same_peer(reports: &Reports, dp: &DataPartition) -> bool {
    let replicas =
        reports.data_partition(dp.partition_id).map(|p| p.replicas.as_slice()).unwrap_or_default();
    let mut lists =
        replicas.iter().filter_map(|replica| replica.local_peers.list(&dp.peers)).peekable();
    lists.peek().is_some()
        && !lists.flatten().any(|member| dp.peers.iter().any(|peer| peer.addr == member.addr))
}

/// The repair that follows from the raft leader's last report, and when that came.
fn wanted(cluster: &Cluster<'_>, dp: &DataPartition) -> Option<(Repair, Duration)> {
    let (state, id) = (cluster.state, dp.partition_id);
    // A failed request for a replica leaves `FORBIDDEN` behind, maybe with a member too many.
    let at_rest = [DecommissionStatus::INITIAL, DecommissionStatus::FAIL]
        .contains(&dp.decommission_status)
        && !state.moves.contains_key(&(PartitionKind::Data, id));
    if !at_rest
        || dp.is_discard
        || dp.partition_type != 0
        || allowed::has_unheard_hosts(cluster, dp)
    {
        return None;
    }
    let leader = leader(cluster, dp)?;
    let replica = cluster.reports.data_partition(id)?.replica(&leader)?;
    let members = replica.local_peers.list(&dp.peers)?;
    let is_member = |addr: &str| members.iter().any(|member| member.addr == addr);
    let is_peer = |addr: &str| dp.has_host(addr) || dp.peers.iter().any(|peer| peer.addr == addr);
    // No member is in the record: an operator has to decide (v3.5.3: "no same peer").
    if !dp.peers.iter().any(|peer| is_member(&peer.addr)) {
        return None;
    }
    let is_known = |addr: &str| state.data_node_by_addr(addr).is_some();
    let is_left =
        |addr: &str| state.leftovers.contains_key(&(PartitionKind::Data, id, addr.to_owned()));
    let (hosts, wanted) = (dp.hosts.len(), usize::from(dp.replica_num));
    let agree = hosts == dp.peers.len() && hosts == dp.replicas.len();
    // A host outside the raft group is stale, so no other one is surplus.
    let repair = if agree && hosts > wanted && dp.hosts.iter().all(|it| is_member(it)) {
        let failed = dp.decommission_status == DecommissionStatus::FAIL
            && dp.has_host(&dp.decommission_src_addr);
        Repair::TakeOff(if failed {
            dp.decommission_src_addr.to_string()
        } else {
            dp.hosts.last()?.clone()
        })
    } else if let Some(extra) =
        members.iter().find(|m| !is_peer(&m.addr) && is_known(&m.addr) && !is_left(&m.addr))
    {
        Repair::Expel(extra.addr.clone())
    } else if let Some(lost) = dp.peers.iter().find(|peer| !is_member(&peer.addr)) {
        Repair::Forget(lost.addr.clone())
    } else if hosts < wanted && wanted > 1 {
        Repair::AddOne
    } else {
        return None;
    };
    Some((repair, replica.heard_at()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Move, ReplicaDisk, RestoreReplica};
    use crate::wire::peer::Peer;
    use crate::wire::report::DataPartitionReport;
    use crate::world::{World, data_addr, data_report};

    /// A partition of three replicas in a cluster of five nodes; what the record and the leader say
    /// is up to the test.
    struct Stage {
        world: World,
        dp: DataPartition,
        members: Vec<u64>,
        watch: Watch,
    }

    impl Stage {
        fn new() -> Self {
            let (world, _, mut dp) = World::with_data_partition(5);
            dp.replicas = dp.hosts.iter().map(|host| ReplicaDisk::new(host, "/disk1")).collect();
            Self { world, dp, members: vec![1, 2, 3], watch: Watch::default() }
        }

        fn peer(&self, i: u64) -> Peer {
            self.world
                .state
                .data_node_by_addr(&data_addr(1, i))
                .expect("a node of the world")
                .peer()
        }

        fn hosts(mut self, nodes: &[u64]) -> Self {
            self.dp.hosts = nodes.iter().map(|i| data_addr(1, *i)).collect();
            self.dp.peers = nodes.iter().map(|i| self.peer(*i)).collect();
            self.dp.replicas =
                self.dp.hosts.iter().map(|host| ReplicaDisk::new(host, "/disk1")).collect();
            self
        }

        fn members(mut self, nodes: &[u64]) -> Self {
            self.members = nodes.to_vec();
            self
        }

        /// The repair found in this time, with a report every five seconds.
        fn after(&mut self, secs: u64) -> Option<Repair> {
            self.world.put(self.dp.clone());
            for _ in 0..secs / 5 {
                let members: Vec<Peer> = self.members.iter().map(|i| self.peer(*i)).collect();
                for i in 1..=5 {
                    let addr = data_addr(1, i);
                    let report = DataPartitionReport {
                        local_peers: members.clone().into(),
                        ..data_report(&self.dp, i == 1)
                    };
                    let parts = if self.dp.has_host(&addr) { vec![report] } else { Vec::new() };
                    self.world.hear_replicas(&addr, &parts);
                }
                let found = self.watch.look(&self.world.view(), &self.dp);
                if found.is_some() {
                    return found;
                }
                self.world.pass(5);
            }
            None
        }
    }

    #[test]
    fn what_agrees_is_left_alone() {
        assert_eq!(Stage::new().after(300), None);
    }

    #[test]
    fn each_kind_of_disagreement_is_put_right_when_it_has_lasted() {
        let node = |i| data_addr(1, i);
        let cases = [
            (Stage::new().hosts(&[1, 2, 3, 4]).members(&[1, 2, 3, 4]), Repair::TakeOff(node(4))),
            (Stage::new().members(&[1, 2, 3, 4]), Repair::Expel(node(4))),
            (Stage::new().hosts(&[1, 2, 3, 4]).members(&[1, 2, 4]), Repair::Forget(node(3))),
            (Stage::new().members(&[1, 2]), Repair::Forget(node(3))),
            (Stage::new().hosts(&[1, 2]).members(&[1, 2]), Repair::AddOne),
        ];
        for (mut stage, repair) in cases {
            assert_eq!(stage.after(50), None, "{repair:?}");
            assert_eq!(stage.after(30), Some(repair));
        }
    }

    #[test]
    fn a_member_that_a_failed_request_left_is_expelled() {
        let mut stage = Stage::new().members(&[1, 2, 3, 4]);
        stage.dp.restore_replica = RestoreReplica::FORBIDDEN;
        assert_eq!(stage.after(80), Some(Repair::Expel(data_addr(1, 4))));
    }

    #[test]
    fn members_that_have_nothing_to_do_with_the_record_and_a_partition_on_the_move_are_left_alone()
    {
        assert_eq!(Stage::new().members(&[4, 5]).after(300), None);
        let mut moving = Stage::new().members(&[1, 2]);
        moving.world.put(Move {
            kind: PartitionKind::Data,
            partition: PartitionId(7),
            ..Move::default()
        });
        assert_eq!(moving.after(300), None);
    }
}

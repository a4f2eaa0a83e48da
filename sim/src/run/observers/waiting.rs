//! What the leader says that its moves wait for, beside what the nodes really do.

use crate::checks::waits::Stated;
use crate::run::cluster::Cluster;
use cfs_master::model::{Move, PartitionKind};
use cfs_master::state::State;

/// With the leader's term. `None` without a ready leader.
pub fn stated(cluster: &Cluster) -> Option<(u64, Vec<Stated>)> {
    let master = cluster.master(cluster.leader()?)?;
    let (term, state) = (master.ready_term()?, master.state());
    let all = state.moves.values().filter_map(|mv| {
        let reason = master.live().reason_of(mv)?.clone();
        let nodes_are_up = nodes_are_up(cluster, &state, mv);
        Some(Stated { number: mv.number, failures: mv.failures, reason, nodes_are_up })
    });
    Some((term.0, all.collect()))
}

fn nodes_are_up(cluster: &Cluster, state: &State, mv: &Move) -> bool {
    let hosts = match mv.kind {
        PartitionKind::Data => state.data_partitions.get(&mv.partition).map(|it| &it.hosts),
        PartitionKind::Meta => state.meta_partitions.get(&mv.partition).map(|it| &it.hosts),
    };
    let is_party = |addr: &String| *addr == mv.to.addr || hosts.is_some_and(|it| it.contains(addr));
    cluster.nodes().iter().filter(|(_, addr)| is_party(addr)).all(|(host, addr)| {
        let has_replica = || cluster.fleet().held(addr).contains_key(&mv.partition.0);
        cluster.world().is_up(*host)
            && !cluster.is_lost(*host)
            && (*addr == mv.to.addr || has_replica())
    })
}

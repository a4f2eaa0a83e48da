//! Rolls back a copy before the raft logs of its old hosts fill their disks.
//!
//! A node keeps all entries that a silent member lacks, on the disk of the replica.

use crate::ids::Term;
use crate::limits::DATA_NODE_RESERVED;
use crate::master::Master;
use crate::master::moves::changes::change_move;
use crate::master::replicas::replica::Replicas;
use crate::model::{Move, PartitionKind, Phase};
use crate::plan::cluster::Cluster;
use crate::plan::moves::MoveChange;
use crate::plan::moves::reservations::free_on;
use crate::plan::placement::room::may_be_reserved;
use crate::wire::reply::ApiError;
use futures::future::join_all;

/// On a disk that is nearly full, a log may grow by half of the free space, and at least by this.
const GROWTH_MIN: u64 = 512 << 20;
/// The largest entry. Nodes tell only how many there are.
const ENTRY_BYTES: u64 = 128 << 10;

/// One round over all copies, paused ones too.
pub(crate) async fn limit_logs(master: &Master, term: Term) {
    let state = master.state();
    let is_silent = |mv: &Move| matches!(mv.phase, Phase::Priming | Phase::Repairing);
    let copies = state.moves.values().filter(|mv| mv.kind == PartitionKind::Data && is_silent(mv));
    join_all(copies.map(|mv| limit(master, mv, term))).await;
}

async fn limit(master: &Master, mv: &Move, term: Term) {
    let Some((host, disk, free)) = nearly_full(&master.moment().view(&master.reports()), mv) else {
        return;
    };
    let Ok(applied) = (Replicas { master, id: mv.partition }).applied(&host).await else { return };
    if master.state().moves.get(&(mv.kind, mv.partition)).is_none_or(|now| **now != *mv) {
        return;
    }
    let first = *master.live().moves.progress(mv).attempt.low_at_index.get_or_insert(applied);
    if applied.saturating_sub(first) > GROWTH_MIN.max(free / 2) / ENTRY_BYTES {
        let why = format!(
            "the raft log would fill {disk} on {host} during the copy: free space there, or retry when there are fewer overwrites"
        );
        change_move(master, mv, MoveChange::Reject { why: ApiError::internal(why) }, term).await;
        master.moves.tell();
    }
}

/// An old host, its disk of which only the reserve is left, and the free bytes.
fn nearly_full(cluster: &Cluster<'_>, mv: &Move) -> Option<(String, String, u64)> {
    let dp = cluster.state.data_partitions.get(&mv.partition)?;
    dp.replicas.iter().filter(|it| it.addr != mv.to.addr).find_map(|it| {
        let free = free_on(cluster, &it.addr, &it.disk_path)?;
        let is_low = cluster.reports.data_liveness(&it.addr, cluster.now).is_active()
            && free < DATA_NODE_RESERVED
            && !may_be_reserved(cluster, dp, Some(&it.addr));
        is_low.then(|| (it.addr.clone(), it.disk_path.clone(), free))
    })
}

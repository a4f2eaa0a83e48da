//! Clients that run on the machine of a data node.
//!
//! Such a client of v3.5.3 writes only to partitions whose first host is on its machine, while it has one. A moving partition
//! creates its extents but refuses its appends, so the client does not drop it, and all retries fail. The partition must
//! therefore leave the client's view before it moves. The same holds for any client of a volume with the selector `kfaster`,
//! which writes only to its fastest partitions.

use crate::cluster::Cluster;
use crate::cluster::partition::live_hosts;
use crate::integrity::copies::hides_replica;
use crate::model::DataPartition;
use crate::mutants::mutant;
use crate::state::State;
use crate::volumes::volume::Facts;
use crate::volumes::writes::{Budgets, takes_new_data};
use crate::waits::Reason;

const FASTEST_SELECTOR: &str = "kfaster";
const STORED_EVERY_SECS: u64 = 3_600;
const REMEMBERED_SECS: u64 = 86_400;

fn is_seen_within(state: &State, secs: u64, wall_secs: i64) -> bool {
    let seen = state.autopilot.as_ref().and_then(|it| it.local_client_seen);
    seen.is_some_and(|at| at.abs_diff(wall_secs) < secs)
}

/// A client with this IP address is to be recorded.
pub fn is_news(state: &State, ip: &str, wall_secs: i64) -> bool {
    state.has_data_node_on(ip) && !is_seen_within(state, STORED_EVERY_SECS, wall_secs)
}

/// Some client may keep choosing this partition.
pub(crate) fn exist(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    let volume = cluster.state.volumes.get(&dp.vol_id);
    is_seen_within(cluster.state, REMEMBERED_SECS, cluster.wall_secs)
        || (volume
            .is_some_and(|it| it.dp_selector_name.trim().eq_ignore_ascii_case(FASTEST_SELECTOR))
            && !mutant!("all clients choose partitions at random"))
}

/// # Errors
/// The partition has to be withdrawn for longer before it moves.
pub(crate) fn have_left(
    cluster: &Cluster<'_>,
    budgets: &Budgets,
    dp: &DataPartition,
) -> Result<(), Reason> {
    let exist = exist(cluster, dp) && !mutant!("a move surprises local clients");
    let Some(volume) = cluster.state.volumes.get(&dp.vol_id).filter(|_| exist) else {
        return Ok(());
    };
    let facts = Facts::of(cluster, volume);
    // Only the master knows that an operator or a scrub has made it read-only, perhaps a moment ago.
    let is_read_only =
        |host: &String| cluster.state.data_node_by_addr(host).is_some_and(|it| it.rd_only);
    let is_marked = (dp.rd_only || dp.hosts.iter().any(is_read_only))
        && cluster.reports.are_marks_news(cluster.now);
    let may_be_chosen = (is_marked || hides_replica(cluster.state, dp))
        && live_hosts(cluster, dp).len() == dp.hosts.len()
        && !mutant!("clients know of a read-only mark at once");
    if !takes_new_data(cluster, dp, &facts) && !may_be_chosen {
        return Ok(());
    }
    match cluster.reports.withdrawals.chosen_for(dp.partition_id, cluster.now).as_secs() {
        0 if budgets.is_halved_by_restart(cluster, volume, &facts) => {
            Err(Reason::LocalClientsAndRestart)
        }
        0 => Ok(()),
        secs => Err(Reason::LocalClients { secs }),
    }
}

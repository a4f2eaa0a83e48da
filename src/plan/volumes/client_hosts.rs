//! The hosts of a data partition that clients are told of.

use crate::cluster::Cluster;
use crate::integrity::copies::{hides_replica, is_withheld, unverified};
use crate::model::{DataPartition, InternedList, PartitionKind};
use crate::state::State;
use crate::volumes::fence;

/// The same by what is up now, with the fence if there is one.
pub fn hosts_in_view(cluster: &Cluster<'_>, dp: &DataPartition) -> InternedList<String> {
    let hosts = hosts_without(cluster.state, dp, |host| is_withheld(cluster, dp, host));
    match fence::is_fenced(cluster.state, dp) && !hosts.is_empty() {
        true => fence::around(&hosts.to_vec()),
        false => hosts,
    }
}

fn hosts_without(
    state: &State,
    dp: &DataPartition,
    is_hidden: impl Fn(&str) -> bool,
) -> InternedList<String> {
    let mut hosts = dp.hosts.clone();
    let new = unverified(state, (PartitionKind::Data, dp.partition_id));
    if new.is_some() || hides_replica(state, dp) {
        hosts.retain(|host| Some(host.as_str()) != new && !is_hidden(host));
    }
    hosts
}

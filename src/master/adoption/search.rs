//! Finds running nodes that restored records lack. Such a node never registers again, but it goes on
//! calling the masters, and it answers a heartbeat.

use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::nodes::fresh::report_now;
use crate::model::PartitionKind;
use crate::plan::cluster::reports::NodeKey;
use crate::plan::recovery::adoption::Step;
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

/// A machine has called a route that storage nodes call by themselves.
pub fn has_called(master: &Master, caller: &str) {
    if let Some(ip) = master.is_restored().then(|| caller.parse().ok()).flatten() {
        master.live().reports.newcomers.has_called(ip);
    }
}

/// Somebody has asked for a data partition without a record, as the nodes that hold it do.
pub fn has_asked_for(master: &Master, id: PartitionId) {
    if master.state().restored.as_ref().is_some_and(|it| id.0 > it.last_data_partition) {
        master.live().reports.newcomers.has_asked_for(id);
    }
}

/// Asks the `named` nodes what they hold, and those that raft groups name or that may run on the
/// machines that have called.
///
/// # Errors
/// A named node does not answer.
pub async fn search(master: &Master, named: &BTreeSet<NodeKey>) -> Result<(), ApiError> {
    let state = master.state();
    let (ports, known) = {
        let (moment, reports) = (master.moment(), master.reports());
        let nodes = moment.view(&reports).nodes();
        let ports: BTreeSet<(PartitionKind, u16)> = nodes
            .filter_map(|(kind, addr, _)| Some((kind, addr.rsplit_once(':')?.1.parse().ok()?)))
            .collect();
        (ports, reports.newcomers)
    };
    let callers: Vec<IpAddr> =
        known.callers.iter().filter(|(_, done)| !**done).map(|(ip, _)| *ip).collect();
    let guesses = callers.iter().flat_map(|ip| {
        ports.iter().map(|(kind, port)| (*kind, SocketAddr::new(*ip, *port).to_string()))
    });
    let members = super::missing(master).steps.into_iter().filter_map(|step| match step {
        Step::Node { kind, node } => Some((kind, node.addr)),
        _ => None,
    });
    let mut nodes: BTreeSet<NodeKey> =
        guesses.chain(members).chain(known.visitors.keys().cloned()).collect();
    nodes.retain(|(kind, addr)| state.peer(*kind, addr).is_none());
    nodes.extend(named.iter().cloned());
    let silent = report_now(master, nodes).await;
    {
        let newcomers = &mut master.live().reports.newcomers;
        newcomers.callers.extend(callers.into_iter().map(|ip| (ip, true)));
        let is_over = |(kind, addr): &&NodeKey| state.peer(*kind, addr).is_some();
        known
            .visitors
            .keys()
            .filter(is_over)
            .for_each(|node| drop(newcomers.visitors.remove(node)));
    }
    match silent
        .iter()
        .find(|(node, _)| named.contains(node) && state.peer(node.0, &node.1).is_none())
    {
        Some(((_, addr), why)) => Err(ApiError::param(format!("{addr} did not report: {why}"))
            .more(
                "specify only running nodes: a node that starts later is found when it registers",
            )),
        None => Ok(()),
    }
}

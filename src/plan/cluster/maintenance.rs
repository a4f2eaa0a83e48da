//! Nodes that are down on purpose. Nothing is repaired because of them, and nothing is reported.

use super::Cluster;
use super::liveness::Liveness;
use crate::model::{ApprovedStop, PartitionKind, QuietKind, Silence};
use crate::state::State;
use std::collections::BTreeSet;

/// What operators need not be told of now.
pub fn quiet<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = &'a Silence> + use<'a> {
    let now = cluster.wall_secs;
    cluster.state.quiets.values().map(|quiet| &**quiet).filter(move |quiet| quiet.until > now)
}

/// An operator has put this node or its zone into maintenance.
pub fn is_in_maintenance(cluster: &Cluster<'_>, addr: &str, zone: &str) -> bool {
    let quiets = &cluster.state.quiets;
    let is = |kind, name: &str| {
        quiets.get(&(kind, name.to_owned())).is_some_and(|it| it.until > cluster.wall_secs)
    };
    !quiets.is_empty() && (is(QuietKind::Node, addr) || is(QuietKind::Zone, zone))
}

/// An approval holds this long.
pub const STOP_RESERVED_SECS: i64 = 300;

/// The nodes and masters that may be stopped at any moment.
pub fn approved_stops(
    state: &State,
    wall_secs: i64,
) -> impl Iterator<Item = (&str, &ApprovedStop)> {
    let all = state.quiets.values().filter_map(|it| Some((it.name.as_str(), it.stop.as_ref()?)));
    all.filter(move |(_, it)| it.until > wall_secs)
}

/// The other nodes and masters that count as down when these stop. Within a maintenance, only approvals do.
pub fn announced<'a>(cluster: &Cluster<'a>, stopping: &[&str]) -> BTreeSet<&'a str> {
    let planned = cluster.nodes().filter(|(_, addr, zone)| is_in_maintenance(cluster, addr, zone));
    let mut all = BTreeSet::from_iter(planned.map(|(_, addr, _)| addr));
    if stopping.iter().any(|it| all.contains(it)) {
        all.clear();
    }
    all.extend(approved_stops(cluster.state, cluster.wall_secs).map(|(addr, _)| addr));
    all.retain(|it| !stopping.contains(it));
    all
}

/// The nodes in maintenance. There are none while a node elsewhere is silent: then each replica
/// counts.
pub fn maintained<'a>(cluster: &Cluster<'a>) -> BTreeSet<(PartitionKind, &'a str)> {
    if quiet(cluster).all(|it| it.kind == QuietKind::Code) {
        return BTreeSet::new();
    }
    let mut maintained = BTreeSet::new();
    for (kind, addr, zone) in cluster.nodes() {
        if is_in_maintenance(cluster, addr, zone) {
            maintained.insert((kind, addr));
        } else if cluster.reports.liveness(kind, addr, cluster.now) == Liveness::Inactive {
            return BTreeSet::new();
        }
    }
    maintained
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, data_addr};

    #[test]
    fn maintenance_ends_with_its_time_and_does_not_count_while_another_node_is_silent() {
        let mut world = World::one_zone(3);
        let until = world.wall() + 60;
        let (kind, name) = (QuietKind::Node, data_addr(1, 1));
        world.put(Silence { kind, name: name.clone(), until, ..Silence::default() });
        let all = |world: &World| {
            let view = world.view();
            maintained(&view).into_iter().map(|(_, addr)| addr).collect::<Vec<_>>().join(", ")
        };
        assert_eq!(all(&world), name);
        let others = |world: &mut World| {
            world.pass(20);
            world.hear_all_but(&name);
        };
        others(&mut world);
        assert_eq!(all(&world), name);
        // Now the second one is silent too.
        world.pass(20);
        world.hear_all_but(&data_addr(1, 2));
        world.hear_replicas(&name, &[]);
        assert_eq!(all(&world), "");
        others(&mut world);
        assert_eq!(all(&world), "", "its time is over");
    }
}

//! The autopilot reaches its goals.

use crate::support::{done, led, visitor};
use cfs_master::limits::GIB;
use cfs_master::model::PartitionKind;
use cfs_sim::run::Cluster;
use cfs_sim::run::setup::options::Options;
use cfs_sim::scale::SCENARIOS;
use cfs_sim::world;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

/// The benchmarks, on a seed that `ci/measure` does not use.
#[test]
fn every_scenario_meets_its_goals() {
    for (name, value, goal) in SCENARIOS.iter().flat_map(|(_, scenario)| scenario(1_000)) {
        assert!(value <= goal, "{name} is {value}, and the goal is {goal}");
    }
}

#[test]
fn a_meta_node_loses_replicas_until_it_is_relieved_and_no_more() {
    // Of 64 GiB, with 2 for a replica. `space` stops at 70 %, and `balance` within 5 points of the mean.
    for (duty, occupied, used_after) in [("space", 36, 43), ("balance", 13, 16)] {
        world::run(1, move |world| async move {
            let cluster =
                Cluster::new(world.clone(), &Options { meta_nodes: 4, ..Options::calm() });
            cluster.start_all();
            let (env, fleet) = (visitor(&world).await, cluster.fleet());
            world.sleep(MINUTE).await;
            let nodes = Vec::from_iter(led(&cluster).await.1.meta_nodes.values().cloned());
            let (full, spare) = (&nodes[0].addr, &nodes[3].addr);
            let close = format!("/admin/setNodeRdOnly?addr={spare}&nodeType=1&rdOnly");
            done(&cluster, &env, &format!("{close}=true")).await;
            done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10&mpCount=6")
                .await;
            done(&cluster, &env, &format!("{close}=false")).await;
            fleet.weigh_meta(2 * GIB);
            fleet.occupy(full, [occupied * GIB, 0]);
            world.sleep(MINUTE).await;
            done(&cluster, &env, &format!("/autopilot/set?duty={duty}&mode=on&format=json")).await;
            world.sleep(MINUTE * 60).await;

            let (_, state) = led(&cluster).await;
            let moves = state.past_moves.values().filter(|it| it.kind == PartitionKind::Meta);
            let moves = Vec::from_iter(moves.map(|it| (&it.last.from, &it.last.to.addr)));
            assert_eq!(fleet.disks(full)[0].used / GIB, used_after, "{duty}: {moves:?}");
            assert_eq!(
                moves,
                vec![(full, spare); (13 + occupied - used_after) as usize / 2],
                "{duty}"
            );
        });
    }
}

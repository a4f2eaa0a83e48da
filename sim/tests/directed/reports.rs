//! Data nodes that report rarely.

use crate::support::{done, led, visitor};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::run::options::Options;
use cfs_sim::run::Cluster;
use cfs_sim::world::{self, Crash};
use serde_json::Map;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

#[test]
fn a_data_node_that_reports_rarely_is_missed_as_soon_as_any() {
    world::run(1, |world| async move {
        let config = Map::from_iter([("dataNodeReportInterval".to_owned(), 30.into())]);
        let cluster = Cluster::new(world.clone(), &Options { config, ..Options::calm() });
        cluster.start_all();
        let env = visitor(&world).await;
        led(&cluster).await;
        world.sleep(SEC * 20).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        world.sleep(SEC * 30).await;

        cluster.fleet().take_log();
        world.sleep(SEC * 120).await;
        let node = cluster.nodes()[0].1.clone();
        let log = cluster.fleet().take_log();
        let got = |op: Opcode| log.iter().filter(|e| e.node == node && e.op == op.0).count();
        assert!((3..=5).contains(&got(Opcode::DATA_NODE_HEARTBEAT)), "{log:?}");
        let view = format!("/dataNode/get?addr={node}");
        assert_eq!(done(&cluster, &env, &view).await["IsActive"], true);

        cluster.kill_node(0, Crash::Process);
        world.sleep(SEC * 25).await;
        assert_eq!(done(&cluster, &env, &view).await["IsActive"], false);
    });
}

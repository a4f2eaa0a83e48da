//! A calm cluster with a volume, and one data partition of it that a test works on.

use super::{SEC, done, led, visitor};
use cfs_master::env::{Env, Purpose};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Move, PartitionKey, PartitionKind, PastMove, Phase};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::checks::copies;
use cfs_sim::nodes::{Kind, Write};
use cfs_sim::run::Cluster;
use cfs_sim::run::setup::options::Options;
use cfs_sim::world::{self, Crash};
use serde_json::{Map, Value};
use std::future::Future;
use std::time::Duration;

/// Pause between two writes.
pub const TICK: Duration = Duration::from_millis(100);
/// By its number a stand-in partition has small files, and a raft log that was cut.
pub const AGED: u64 = 2;
/// The same with a log that was never cut.
pub const YOUNG: u64 = 1;

pub struct OnPartition {
    pub cluster: Cluster,
    pub env: Env,
    pub id: u64,
}

pub fn on_partition<F: Future<Output = ()> + 'static>(
    id: u64,
    test: impl FnOnce(OnPartition) -> F + Send + 'static,
) {
    with_options(Options { data_nodes: 5, meta_nodes: 3, ..Options::calm() }, id, test);
}

/// A cheaper cluster, for tests with many cases. It has a spare meta node, and no snapshots, so CRCs must match.
pub fn on_single_master<F: Future<Output = ()> + 'static>(
    id: u64,
    test: impl FnOnce(OnPartition) -> F + Send + 'static,
) {
    let config = Map::from_iter([("enableSnapshot".to_owned(), false.into())]);
    with_options(
        Options { masters: 1, data_nodes: 4, meta_nodes: 4, config, ..Options::calm() },
        id,
        test,
    );
}

pub fn with_options<F: Future<Output = ()> + 'static>(
    options: Options,
    id: u64,
    test: impl FnOnce(OnPartition) -> F + Send + 'static,
) {
    world::run(1, move |world| async move {
        let cluster = Cluster::new(world.clone(), &options);
        cluster.start_all();
        world.sleep(SEC * 30).await;
        let it = OnPartition { cluster, env: visitor(&world).await, id };
        it.ask("/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        world.sleep(SEC * 20).await;
        test(it).await;
    });
}

impl OnPartition {
    fn key(&self) -> PartitionKey {
        (PartitionKind::Data, PartitionId(self.id))
    }

    pub async fn ask(&self, target: &str) -> Value {
        led(&self.cluster).await;
        let joint = if target.contains('?') { '&' } else { '?' };
        let has_text = ["/scrub", "/health", "/fsck"].iter().any(|it| target.starts_with(it));
        let format = if has_text { format!("{joint}format=json") } else { String::new() };
        done(&self.cluster, &self.env, &format!("{target}{format}")).await
    }

    /// Leaves damaged and missing replicas to the test's operator.
    pub async fn stop_healing(&self) {
        self.ask("/autopilot/set?duty=heal&mode=advise&format=json").await;
    }

    pub async fn pass(&self, secs: u32) {
        self.cluster.world().sleep(SEC * secs).await;
    }

    pub async fn hosts(&self) -> Vec<String> {
        led(&self.cluster).await.1.data_partitions[&self.key().1].hosts.to_vec()
    }

    /// The nodes of this kind that really have a replica with this ID.
    pub fn holders(&self, kind: Kind) -> Vec<String> {
        let nodes = self.cluster.fleet().dump().into_iter();
        nodes
            .filter(|it| it.kind == kind && it.parts.contains_key(&self.id))
            .map(|it| it.addr)
            .collect()
    }

    /// The hosts that count as complete.
    pub async fn counted(&self) -> Vec<String> {
        copies::counted(&led(&self.cluster).await.1, self.key())
    }

    pub fn kill(&self, addr: &str) {
        self.cluster.kill_node(self.position(addr), Crash::Power);
    }

    /// Its machine keeps its pages.
    pub fn stop(&self, addr: &str) {
        self.cluster.kill_node(self.position(addr), Crash::Process);
    }

    pub fn start(&self, addr: &str) {
        self.cluster.start_node(self.position(addr));
    }

    fn position(&self, addr: &str) -> usize {
        self.cluster.fleet().addrs().iter().position(|it| it == addr).expect("a node")
    }

    /// From now on the node reports this member of a replica, or of all with `id` 0.
    pub fn report(&self, addr: &str, id: u64, member: &str, value: impl Into<Value>) {
        let members = Map::from_iter([(member.to_owned(), value.into())]);
        self.cluster.fleet().report(addr, Map::new(), members, id);
    }

    /// Nodes and clients still reach this master.
    pub fn cut_from_masters(&self, n: usize) {
        let masters = self.cluster.masters();
        for other in masters.iter().filter(|it| **it != masters[n]) {
            self.cluster.world().cut(masters[n], *other);
        }
    }

    /// Waits for the next request of this kind to any node, and returns its time.
    pub async fn next_request(&self, opcode: Opcode) -> Duration {
        let fleet = self.cluster.fleet();
        fleet.take_log();
        self.find(false, |_| fleet.take_log().into_iter().find(|it| it.op == opcode.0)).await;
        self.cluster.world().now()
    }

    /// Decommissions the last host.
    pub async fn decommission(&self, more: &str) {
        let last = self.hosts().await.pop().expect("a host");
        self.ask(&format!("/dataPartition/decommission?id={}&addr={last}{more}", self.id)).await;
    }

    /// Writes once, and judges the replicas that count. Returns whether it was acknowledged.
    pub async fn write(&self, write: Write) -> bool {
        let (fleet, counted) = (self.cluster.fleet(), self.counted().await);
        let draw = self.env.entropy.next_u64(Purpose::Request);
        let is_written = fleet.write(self.env.wall().0, self.id, &counted, write, draw);
        for host in &counted {
            assert_eq!(fleet.lost_write(Kind::Data, host, self.id), None, "{host}");
        }
        is_written
    }

    /// Looks every millisecond, with or without overwrites, until `find` finds something.
    pub async fn find<T>(
        &self,
        writes: bool,
        find: impl Fn(&cfs_master::state::State) -> Option<T>,
    ) -> T {
        for millis in 0..900_000 {
            if let Some(found) = find(&led(&self.cluster).await.1) {
                return found;
            }
            if writes && millis % TICK.as_millis() == 0 {
                self.write(Write::Overwrite).await;
            }
            self.cluster.world().sleep(Duration::from_millis(1)).await;
        }
        panic!("not in time: {:?}", led(&self.cluster).await.1.moves);
    }

    pub async fn until(&self, phase: Phase, writes: bool) -> Move {
        self.find(writes, |state| {
            state.moves.get(&self.key()).filter(|mv| mv.phase == phase).map(|mv| Move::clone(mv))
        })
        .await
    }

    /// The move, once it has ended. Every replica has every write then.
    pub async fn until_moved(&self, writes: bool) -> PastMove {
        let last = |state: &cfs_master::state::State| {
            state.past_moves.values().next_back().filter(|_| state.moves.is_empty()).cloned()
        };
        let moved = PastMove::clone(&*self.find(writes, last).await);
        for host in self.hosts().await {
            assert_eq!(self.cluster.fleet().lost_write(Kind::Data, &host, self.id), None, "{host}");
        }
        moved
    }
}

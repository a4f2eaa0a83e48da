//! What a master of v3.5.3 left: its store, also in the midst of decommissions, and what its nodes
//! hold. The masters of the run import it, as `cfs-master import` does.

use crate::http;
use crate::nodes::NodeView;
use crate::run::clients::history::Op;
use crate::run::clients::request;
use crate::run::faults::crash_point::STATE_DIR;
use crate::run::observers::holdings;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::run::setup::decommissioned;
use crate::run::setup::options::Options;
use crate::world::entropy::Stream;
use crate::world::{self, Crash, World};
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::storage::Pair;
use cfs_master::env::{Batch, Durability, Env};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Counter, CounterValue, DataPartition, Record};
use cfs_master::offline::import;
use cfs_master::state::State;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// Its volumes, by their names with one, two and three replicas of their data. Any request of the
/// clients may concern them.
const VOLUMES: [&str; 4] = ["open-1", "open-2", "open-3", "open-4"];
/// The further volume of a large run.
const LARGE_VOLUME: &str = "open-large";
/// So many partitions in a thousand were being decommissioned.
const DECOMMISSIONED_PER_MILLE: u64 = 400;
/// Where the store of the former master lies.
const FORMER_DIR: &str = "former";
const AGAIN: Duration = Duration::from_secs(1);
const PREPARED_WITHIN: Duration = Duration::from_mins(5);

/// The store of the former master, and its nodes.
pub struct Inherited {
    records: Vec<Pair>,
    nodes: Vec<NodeView>,
}

impl Inherited {
    /// Lets a healthy cluster with the nodes and the configuration of the run make volumes. Then some
    /// partitions are put into the midst of a decommission.
    pub fn draw(options: &Options) -> Self {
        let healthy = Options {
            masters: 1,
            clients: 0,
            joins: Duration::ZERO,
            faults: Vec::new(),
            steps: Vec::new(),
            loss: None,
            ..options.clone()
        };
        world::run(options.seed, move |world| make(world, healthy))
    }

    /// The names of its volumes.
    pub fn volumes(&self) -> impl Iterator<Item = String> + '_ {
        let records = self.records.iter().filter(|(key, _)| key.starts_with(b"#vol#"));
        records.filter_map(|(_, value)| {
            Some(serde_json::from_slice::<Value>(value).ok()?["Name"].as_str()?.to_owned())
        })
    }

    /// Fills the masters' empty stores, and the nodes.
    pub async fn lay(&self, cluster: &Cluster) {
        cluster.fleet().inherit(&self.nodes);
        for host in cluster.masters() {
            let env = cluster.world().enter(*host).await;
            self.import(&env).await;
            cluster.world().kill(*host, Crash::Process);
        }
    }

    async fn import(&self, env: &Env) {
        let open = |dir| env.storage.open(Path::new(dir));
        let (source, target) = (open(FORMER_DIR).await, open(STATE_DIR).await);
        let (source, target) = (source.expect("a disk"), target.expect("a disk"));
        let mut batch = Batch::default();
        for (key, value) in &self.records {
            batch.put(key.clone(), value.clone());
        }
        source.write(batch, Durability::Synced).await.expect("a disk");
        let found = import::examine(&*source, "sim").expect("a store of v3.5.3");
        assert!(found.unreadable.is_empty() && found.unknown.is_empty(), "{found}");
        import::copy(&*source, &*target, FORMER_DIR).await.expect("an empty store");
    }
}

async fn make(world: World, options: Options) -> Inherited {
    let cluster = Cluster::new(world.clone(), &options);
    cluster.start_all();
    let env = world.enter(world.add_host("visitor", IpAddr::from([10, 0, 9, 200]))).await;
    let large = (options.large > 0).then_some(LARGE_VOLUME);
    for volume in VOLUMES.into_iter().chain(large) {
        let create = Op::Create { volume: volume.into() };
        while !is_done(&env, &request::target(&create, options.zones)).await {
            assert!(world.now() < PREPARED_WITHIN, "{volume} cannot be made");
            world.sleep(AGAIN).await;
        }
    }
    if large.is_some() {
        let room = format!("/admin/setNodeInfo?maxDpCntLimit={}", 2 * options.large);
        assert!(is_done(&env, &room).await, "{room} is refused");
    }
    let state = loop {
        world.sleep(AGAIN).await;
        match cluster.ready_leader() {
            Some((_, state)) if holdings::pending(&state, |_| false).is_empty() => break state,
            _ => assert!(world.now() < PREPARED_WITHIN, "the masters do not come to rest"),
        }
    };
    let disk = world.disk(cluster.masters()[0]);
    let stored = disk.read(Path::new(STATE_DIR)).expect("a store");
    // v3.5.3 has no records of these kinds.
    let mut records: BTreeMap<Vec<u8>, Vec<u8>> =
        stored.into_iter().filter(|(key, _)| !key.starts_with(b"~")).collect();
    let mut nodes = cluster.fleet().dump();
    if large.is_some() {
        records.extend(enlarge(&state, &mut nodes, options.large));
    }
    let mut stream = Stream::new(options.seed, &["inherited"]);
    // In a fault domain a replica stays in its node set.
    let set = |addr: &str| state.data_node_by_addr(addr).map(|it| it.node_set_id);
    let may_move = |from: &str, to: &str| options.zones != 3 || set(from) == set(to);
    for partition in state.data_partitions.values() {
        // Moves make a run long, and a large one costs too much then.
        if large.is_none() && stream.chance(DECOMMISSIONED_PER_MILLE) {
            let mut partition = (**partition).clone();
            decommissioned::begin(&mut stream, &mut partition, &mut nodes, may_move);
            records.insert(partition.key().into_bytes(), partition.encode());
        }
    }
    Inherited { records: records.into_iter().collect(), nodes }
}

/// Gives the large volume so many more data partitions, on the hosts of those that it has. Returns
/// the records.
fn enlarge(state: &State, nodes: &mut [NodeView], count: usize) -> Vec<Pair> {
    let volume = state.volume_by_name(LARGE_VOLUME).expect("it was made");
    let models: Vec<_> = state.data_partitions_of_volume(volume.id).collect();
    let counter = Counter::DataPartition;
    let mut ids = CounterValue { counter, last: state.counter(counter) };
    let mut records = Vec::new();
    for model in models.into_iter().cycle().take(count) {
        ids.last += 1;
        let partition = DataPartition { partition_id: PartitionId(ids.last), ..(**model).clone() };
        records.push((partition.key().into_bytes(), partition.encode()));
        for node in nodes.iter_mut().filter(|node| model.has_host(&node.addr)) {
            node.parts.insert(ids.last, node.parts[&model.partition_id.0].clone());
        }
    }
    records.push((ids.key().into_bytes(), ids.encode()));
    records
}

async fn is_done(env: &Env, target: &str) -> bool {
    let by = env.now() + Duration::from_secs(30);
    let answer =
        http::call(env, &master_addr(0), Method::GET, target, Bytes::new(), by, by).await.ok();
    let reply = answer.and_then(|answer| serde_json::from_slice::<Value>(&answer.body).ok());
    reply.is_some_and(|reply| reply["code"] == 0)
}

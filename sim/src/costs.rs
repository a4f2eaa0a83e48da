//! The lasting work of a leader with 100,000 data partitions. `ci/costs` counts its instructions, and
//! `cargo bench --bench costs` its CPU time.

use cfs_master::api::access::guard::Principal;
use cfs_master::env::storage::Pair;
use cfs_master::features::diagnostics::rules::{health, stops};
use cfs_master::go;
use cfs_master::ids::{Index, NodeId, NodeSetId, PartitionId, VolumeId};
use cfs_master::master::access::rights;
use cfs_master::model::{
    DataNode, DataPartition, MediaType, PartitionKind, Proof, Record, ReplicaDisk, Right, Role,
    StorageClass, User, Volume,
};
use cfs_master::plan::cluster::Moment;
use cfs_master::plan::cluster::reports::{Repeats, Reports, apply_data_heartbeat};
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::plan::volumes::data_partition::check_volume;
use cfs_master::plan::volumes::statistics::{Statistics, refresh};
use cfs_master::state::{State, Txn, digest_of_stored};
use cfs_master::view::client;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::peer::Peer;
use cfs_master::wire::report::{
    DataNodeHeartbeatResponse, DataPartitionReport, Incoming, PostedHeartbeat, Response,
};
use cfs_master::wire::task::AdminTask;
use http::Request;
use http::request::Parts;
use std::collections::{BTreeMap, BTreeSet};
use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

const PARTITIONS: u64 = 100_000;
const VOLUMES: u64 = 1_000;
const NODES: u64 = 300;
const SNAPSHOT_RECORDS: usize = 10_000;
const WALL_SECS: i64 = 1_800_000_000;
const DISK: &str = "/disk1";

/// Does each piece of work once. Calls `part` with its name before, and once more at the end.
pub fn run(mut part: impl FnMut(&'static str)) {
    let pairs = pairs();
    let snapshot: Vec<Pair> =
        pairs.iter().map(|(k, v)| (k.clone(), v.clone())).take(SNAPSHOT_RECORDS).collect();
    let mut state = State::from_pairs(pairs).expect("records of our own are readable");
    // Indexes are sorted once, at their first use.
    state.recount().expect("they fit the records");
    let mut reports = Reports::new(Duration::ZERO);
    let moment = Moment {
        state: Arc::new(state.clone()),
        rules: Rules::default(),
        now: Duration::from_secs(3600),
        wall_secs: WALL_SECS,
    };
    let volume = &moment.state.volumes[&VolumeId(1)];
    let partitions = moment.state.data_partitions_of_volume(volume.id);
    let nodes: BTreeSet<&String> = partitions.flat_map(|partition| &partition.hosts).collect();
    let (guarded, request) = guarded();
    let mut bodies = nodes.into_iter().map(|addr| heartbeat(&state, addr));
    let node = bodies.next().expect("it has hosts");
    bodies.for_each(|body| take_in(&moment, &mut reports, &body));
    part("data node report with 1,000 replicas");
    take_in(&moment, &mut reports, &node);
    part("same report, unchanged");
    take_in(&moment, &mut reports, &node);
    part("client view of 100 partitions");
    let view = client::data_partitions(&moment.view(&reports), volume);
    black_box(go::json::to_vec(&view).expect("finite numbers"));
    part("check of one volume with 100 partitions");
    black_box(check_volume(&moment, &mut reports, volume));
    part("cluster statistics");
    black_box(refresh(&moment.view(&reports), &Statistics::default()));
    part("checks of all 1,000 volumes");
    let checked = |volume: &Arc<Volume>| {
        let found = check_volume(&moment, &mut reports, volume);
        ((PartitionKind::Data, volume.id), Arc::new(found))
    };
    let found = moment.state.volumes.values().map(checked).collect();
    let cluster = moment.view(&reports);
    part("/health with most nodes unreachable");
    black_box(health::of(&cluster, &found, &Default::default(), &Default::default()));
    part("/okToStop for one node");
    black_box(stops::blocked(&cluster, &[&addr(1)]));
    black_box(stops::others(&cluster, &[&addr(1)]));
    // Otherwise the count of a write depends on whether the allocator needs new pages.
    write_one(&moment.state, &mut state.clone());
    part("token authentication and authorization");
    let asker = Principal::of(&guarded, WALL_SECS, &request, PEER);
    assert!(black_box(asker.may(&guarded, Role::Admin, "")), "the token has this role");
    part("write of one record");
    write_one(&moment.state, &mut state);
    part("checksum and load of 10,000 snapshot records");
    black_box(digest_of_stored(&snapshot));
    let _loaded = black_box(State::from_pairs(snapshot));
    part("the end");
}

fn write_one(published: &State, state: &mut State) {
    let mut txn = Txn::new(published);
    txn.put(User { user_id: "user".into(), ..User::default() });
    let command = txn.finish("costs", WALL_SECS);
    black_box(state.apply_bytes(Index(1), &command.to_bytes()));
    black_box(state.clone());
}

/// The address of a caller, with its port.
const PEER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 9, 9)), 40_000);

/// Records in which addresses, certificates and tokens have roles, and a request with a token.
fn guarded() -> (State, Parts) {
    const SECRET: &str = "QbS3vYkV5zqGJrM0n1x2T4w6E8u9LpAoCdFhIjKl";
    let right = |proof: Proof, name: String| Right {
        proof,
        name,
        role: Role::Admin.text().into(),
        hash: rights::hash(SECRET),
        ..Right::default()
    };
    let addresses = (0..20).map(|n| right(Proof::Address, format!("10.1.{n}.0/24")));
    let tokens = (0..80).map(|n| right(Proof::Token, format!("token{n}")));
    let records = addresses.chain(tokens).map(|right| (right.key(), right.encode()));
    let pairs: BTreeMap<Vec<u8>, Vec<u8>> =
        records.map(|(key, value)| (key.into_bytes(), value)).collect();
    let request =
        Request::get("/vol/list").header("authorization", format!("Bearer token7.{SECRET}"));
    let (head, ()) = request.body(()).expect("a request").into_parts();
    (State::from_pairs(pairs).expect("records of our own are readable"), head)
}

fn addr(node: u64) -> String {
    format!("10.0.{}.{}:17310", node / 256, node % 256)
}

fn pairs() -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut pairs: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
    let mut put = |key: String, value: Vec<u8>| pairs.insert(key.into_bytes(), value);
    for node in 1..=NODES {
        let node = DataNode::new(NodeId(node), addr(node), "default", NodeSetId(1), MediaType::SSD);
        put(node.key(), node.encode());
    }
    for id in 1..=VOLUMES {
        let name = format!("volume{id}");
        let volume =
            Volume::new(VolumeId(id), &name, "owner", WALL_SECS, StorageClass::REPLICA_SSD);
        put(volume.key(), volume.encode());
        for id in (id..=PARTITIONS).step_by(VOLUMES as usize) {
            let nodes = (0..3).map(|i| (id + i) % NODES + 1);
            let peers =
                nodes.map(|node| Peer { id: NodeId(node), addr: addr(node), ..Peer::default() });
            let peers: Vec<Peer> = peers.collect();
            let hosts: Vec<String> = peers.iter().map(|peer| peer.addr.clone()).collect();
            let replicas = hosts.iter().map(|host| ReplicaDisk::new(host, DISK)).collect();
            let partition =
                DataPartition::new(PartitionId(id), &volume, hosts, peers, MediaType::SSD);
            let partition = DataPartition { replicas, ..partition };
            put(partition.key(), partition.encode());
        }
    }
    pairs
}

/// What a data node posts.
fn heartbeat(state: &State, addr: &str) -> Vec<u8> {
    let partition_reports = state.data_partitions_on(addr).map(|partition| DataPartitionReport {
        vol_name: partition.vol_name.to_string(),
        partition_id: partition.partition_id,
        partition_status: 2,
        total: 120 << 30,
        used: 1 << 30,
        disk_path: DISK.into(),
        is_leader: partition.hosts[0] == addr,
        extent_count: 64,
        need_compare: true,
        local_peers: partition.peers.iter().cloned().collect(),
        ..DataPartitionReport::default()
    });
    let response = DataNodeHeartbeatResponse {
        status: 1,
        zone_name: "default".into(),
        partition_reports: partition_reports.collect(),
        ..DataNodeHeartbeatResponse::default()
    };
    let task = AdminTask::<(), _> {
        id: "t".to_owned(),
        opcode: Opcode::DATA_NODE_HEARTBEAT,
        operator_addr: addr.to_owned(),
        response,
        ..AdminTask::default()
    };
    go::json::to_vec(&task).expect("finite numbers")
}

/// As the leader does.
fn take_in(moment: &Moment, reports: &mut Reports, body: &[u8]) {
    let posted = PostedHeartbeat::of(body).expect("a heartbeat");
    let node = posted.node;
    let (unread, repeats) = Repeats::of(&moment.view(reports), posted).expect("reports");
    let task = Incoming::decode(&unread.rest()).expect("a task");
    let Ok(Response::DataNodeHeartbeat(response)) = task.response else { panic!("no heartbeat") };
    black_box(apply_data_heartbeat(moment, reports, node, *response, repeats));
}

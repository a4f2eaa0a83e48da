//! A restore of a backup that lacks a data node, a data partition and a meta partition. These partitions are
//! on nodes that hold nothing else.

use crate::support::{done, led, reply, visitor};
use ::http::Method;
use cfs_master::env::Env;
use cfs_master::offline::{import, restore};
use cfs_master::state::Backup;
use cfs_sim::http;
use cfs_sim::run::faults::crash_point::STATE_DIR;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::world::disk::Image;
use cfs_sim::world::{self, Crash};
use serde_json::json;
use std::future::Future;
use std::path::Path;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// Nodes by position.
const FIRST: [usize; 6] = [0, 1, 2, 6, 7, 8];
const LATER_DATA: [usize; 3] = [3, 4, UNRECORDED];
const LATER_META: [usize; 3] = [9, 10, 11];
const UNRECORDED: usize = 5;
const GROW: &str = "/dataPartition/create?name=vol1&count=1&force=true";

struct Outdated {
    cluster: Cluster,
    env: Env,
    backup: Backup,
}

fn with_backup<F: Future<Output = ()> + 'static>(
    test: impl FnOnce(Outdated) -> F + Send + 'static,
) {
    world::run(1, |world| async move {
        let options = Options { masters: 1, data_nodes: 6, meta_nodes: 6, ..Options::calm() };
        let (cluster, env) = (Cluster::new(world.clone(), &options), visitor(&world).await);
        cluster.start_master(0);
        FIRST.into_iter().for_each(|n| cluster.start_node(n));
        world.sleep(SEC * 20).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        (0..12).filter(|n| *n != UNRECORDED).for_each(|n| cluster.start_node(n));
        world.sleep(SEC * 5).await;

        let by = env.now() + SEC * 30;
        let file =
            http::call(&env, &master_addr(0), Method::GET, "/backup", "".into(), by, by).await;
        let backup = Backup::read(&file.unwrap().body).unwrap();

        cluster.start_node(UNRECORDED);
        world.sleep(SEC * 15).await;
        for n in FIRST {
            let (addr, kind) = (&cluster.nodes()[n].1, if n < 6 { 2 } else { 1 });
            done(
                &cluster,
                &env,
                &format!("/admin/setNodeRdOnly?addr={addr}&nodeType={kind}&rdOnly=true"),
            )
            .await;
        }
        done(&cluster, &env, GROW).await;
        done(&cluster, &env, "/metaPartition/create?name=vol1&count=1").await;
        world.sleep(SEC * 10).await;
        test(Outdated { cluster, env, backup }).await;
    });
}

impl Outdated {
    /// Returns when the nodes have reported to the new master.
    async fn restore(&self) {
        let (world, host) = (self.cluster.world(), self.cluster.masters()[0]);
        self.cluster.kill_master(0, Crash::Power);
        world.disk(host).replace(Image::default());
        let env = world.enter(host).await;
        let store = env.storage.open(Path::new(STATE_DIR)).await.unwrap();
        let records = restore::restored(&self.backup.pairs, env.wall().secs()).unwrap();
        import::copy(&records, &*store, "a backup").await.unwrap();
        drop((store, env));
        world.kill(host, Crash::Process);
        self.cluster.start_master(0);
        world.sleep(SEC * 30).await;
    }

    /// Whether the adoption ends within a minute.
    async fn adopt(&self, force: bool) -> bool {
        let target = format!("/adopt?yes=true&format=json&force={force}");
        for _ in 0..12 {
            if reply(&self.cluster, &self.env, &target).await["data"]["Ok"] == true {
                return true;
            }
            self.cluster.world().sleep(SEC * 5).await;
        }
        false
    }

    fn kill(&self, nodes: &[usize]) {
        nodes.iter().for_each(|n| self.cluster.kill_node(*n, Crash::Process));
    }
}

#[test]
fn a_second_restore_reuses_no_id_of_the_first() {
    with_backup(|it| async move {
        for _ in 0..2 {
            it.restore().await;
            assert!(it.adopt(false).await);
            let highest =
                || it.cluster.fleet().dump().into_iter().flat_map(|it| it.parts.into_keys()).max();
            let before = highest();
            reply(&it.cluster, &it.env, GROW).await;
            assert!(highest() > before, "no new ID");
        }
    });
}

#[test]
fn a_node_that_the_backup_lacks_keeps_its_id() {
    with_backup(|it| async move {
        it.kill(&[UNRECORDED]);
        it.restore().await;
        it.cluster.start_all();
        it.cluster.world().sleep(SEC * 5).await;
        assert_eq!(it.cluster.fleet().breaches(), []);
        assert!(it.cluster.fleet().dump()[UNRECORDED].up);
    });
}

#[test]
fn adoption_waits_for_the_stopped_hosts_of_an_unrecorded_partition() {
    with_backup(|it| async move {
        it.restore().await;
        it.kill(&LATER_DATA);
        it.cluster.world().sleep(SEC * 30).await;
        assert!(!it.adopt(false).await, "a partition was forgotten");
        for node in LATER_DATA {
            it.cluster.start_node(node);
            it.cluster.world().sleep(SEC * 10).await;
        }
        assert!(it.adopt(false).await);
    });
}

#[test]
fn the_inodes_of_a_missing_partition_are_not_reused() {
    with_backup(|it| async move {
        let last = async || {
            let (_, state) = led(&it.cluster).await;
            state.meta_partitions.values().map(|it| (it.start, it.end)).max().unwrap()
        };
        let missing = last().await;
        it.kill(&LATER_META);
        it.restore().await;
        assert!(it.adopt(true).await);
        it.cluster.world().sleep(SEC * 60).await;
        assert!(last().await.0 > missing.0 + (1 << 32), "the ranges overlap");
    });
}

#[test]
fn no_mount_is_sent_to_the_hosts_of_the_backup() {
    with_backup(|it| async move {
        let left = &it.cluster.nodes()[0].1;
        done(&it.cluster, &it.env, &format!("/dataPartition/decommission?id=1&addr={left}")).await;
        it.cluster.world().sleep(SEC * 200).await;
        assert!(!it.cluster.fleet().held(left).contains_key(&1));
        it.restore().await;
        let hosts_shown = async || {
            let view = done(&it.cluster, &it.env, "/client/partitions?name=vol1").await;
            let mut all = view["DataPartitions"].as_array().unwrap().iter();
            all.find(|dp| dp["PartitionID"] == 1).map(|dp| dp["Hosts"].to_string())
        };
        assert!(hosts_shown().await.is_none_or(|it| !it.contains(left)), "a former host is shown");
        assert!(it.adopt(false).await);
        it.cluster.world().sleep(SEC * 15).await;
        assert!(hosts_shown().await.is_some_and(|it| !it.contains(left)));
    });
}

#[test]
fn newer_snapshots_survive_a_restore_and_masters_without_the_key() {
    with_backup(|it| async move {
        let (fleet, world) = (it.cluster.fleet(), it.cluster.world());
        it.cluster.kill_master(0, Crash::Power);
        [100, 200].into_iter().for_each(|version| fleet.add_version("vol1", version));
        it.cluster.configure(&json!({"enableSnapshot": false}));
        it.restore().await;
        assert!(it.adopt(false).await);
        world.sleep(SEC * 60).await;
        assert_eq!(fleet.breaches(), []);
        let list = done(&it.cluster, &it.env, "/multiVer/getAll?name=vol1").await;
        assert_eq!([1, 2].map(|n| list["VerList"][n]["Ver"].as_u64()), [Some(100), Some(200)]);
        it.kill(&LATER_META);
        it.cluster.start_all();
        world.sleep(SEC * 10).await;
        assert_eq!(fleet.breaches(), []);
    });
}

//! Drains on a small cluster. The first data node has partitions 1 and 2 on `/a`, 3 on `/b`, and
//! none on `/c`.

use super::DrainError;
use super::broken::{Remedy, remedy};
use super::disk::{self, DiskDecommission};
use super::node::{self, NodeDecommission};
use crate::ids::{Index, PartitionId};
use crate::model::CreateIntent;
use crate::model::{
    ClusterValue, DataNode, DataPartition, DecommissionDisk, DecommissionStatus as Status,
    IgnoredPartition, MediaType, ReplicaDisk,
};
use crate::model::{Ending, Move, PastMove};
use crate::moves::disks::{Tally, leavers};
use crate::moves::fields;
use crate::state::{Outcome, State, Stored, Txn};
use crate::wire::reply::{ApiError, errors};
use crate::wire::report::BadDiskStat;
use crate::world::{WALL, World, data_addr};

struct Cluster(State);

impl Cluster {
    fn new() -> Self {
        let mut world = World::one_zone(4);
        world.zone("slow", MediaType::HDD, 2, 1, 0);
        let volume = world.volume(1);
        for (id, path) in [(1, "/a"), (2, "/a"), (3, "/b")] {
            let replicas = vec![ReplicaDisk::new(source(), path)].into();
            let partition = DataPartition { replicas, ..world.data_partition(&volume, id) };
            world.put(partition);
        }
        let node = DataNode::clone(world.state.data_node_by_addr(&source()).unwrap());
        world.put(DataNode { all_disks: paths(&["/a", "/b", "/c"]).into(), ..node });
        Self(world.state)
    }

    fn commit<T>(&mut self, build: impl FnOnce(&mut Txn) -> T) -> T {
        let mut txn = Txn::new(&self.0);
        let result = build(&mut txn);
        let (command, index) = (txn.finish("test", 0), Index(self.0.applied.0 + 1));
        assert_eq!(self.0.apply(index, &command).0, Outcome::Done);
        result
    }

    fn put(&mut self, record: impl Stored) {
        self.commit(|txn| txn.put(record));
    }

    fn drain_node(&mut self, request: NodeDecommission) -> Result<(), DrainError> {
        self.commit(|txn| node::queue(txn, &NodeDecommission { addr: source(), ..request }, WALL))?;
        assert_eq!(self.commit(|txn| node::start(txn, &source(), WALL)), []);
        Ok(())
    }

    fn drain_disk(&mut self, path: &str) -> Result<(), DrainError> {
        let (addr, disk) = (source(), path.to_owned());
        let request = DiskDecommission { addr, disk, disable: true, ..Default::default() };
        self.commit(|txn| disk::queue(txn, &request, WALL))
    }

    fn stop_disk(&mut self, path: &str, status: Status) {
        self.commit(|txn| disk::stop(txn, &source(), path, status, WALL));
    }

    fn end_move(&mut self, id: u64, ending: Ending, ended: i64) {
        let (partition, last) = (PartitionId(id), Move { from: source(), ..Move::default() });
        self.put(PastMove { number: id, partition, ending, ended, last, ..PastMove::default() });
    }

    fn node(&self) -> DataNode {
        DataNode::clone(self.0.data_node_by_addr(&source()).unwrap())
    }

    fn disk(&self, path: &str) -> DecommissionDisk {
        DecommissionDisk::clone(&self.0.decommission_disks[&(source(), path.to_owned())])
    }

    fn next(&self) -> Option<node::Step> {
        node::next(&self.0, &Tally::of(&self.0), &self.node(), false)
    }
}

fn source() -> String {
    data_addr(1, 1)
}

fn paths(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| name.to_string()).collect()
}

#[test]
fn a_node_queues_its_used_disks_and_disables_all() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission::default()).unwrap();
    let node = cluster.node();
    assert_eq!((node.decommission_status, node.decommission_dp_total), (Status::RUNNING, 3));
    assert_eq!(node.decommission_disk_list.to_vec(), ["/a", "/b"]);
    assert_eq!(node.decommissioned_disks.to_vec(), ["/a", "/b", "/c"]);
    assert_eq!(cluster.next(), None);
}

#[test]
fn a_failed_drain_succeeds_once_its_node_is_empty_unless_it_was_cancelled() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission::default()).unwrap();
    let running = cluster.node();
    cluster.commit(|txn| node::finish(txn, &running, Status::FAIL, WALL));
    for path in ["/a", "/b"] {
        let disk = cluster.disk(path);
        cluster.commit(|txn| disk::set_status(txn, &disk, Status::SUCCESS, WALL));
    }
    for dp in cluster.0.data_partitions.clone().values() {
        assert_eq!(cluster.next(), None);
        cluster.commit(|txn| txn.remove(&**dp));
    }
    assert_eq!(cluster.next(), Some(node::Step::Finish(Status::SUCCESS)));
    let failed = cluster.node();
    cluster.put(DataNode { decommissioned_disks: paths(&["/a"]).into(), ..failed.clone() });
    assert_eq!(cluster.next(), None, "a disk was undrained");
    cluster.put(failed);
    cluster.commit(|txn| node::cancel(txn, &source())).unwrap();
    assert_eq!(cluster.next(), None);
}

/// All moves have ended, and three replicas are still there.
#[test]
fn a_drain_starts_again_exactly_for_late_replicas_on_what_is_still_disabled() {
    crate::world::choices::for_all(|choose| {
        let (mut cluster, is_of_node, is_enabled) = (Cluster::new(), choose.flag(), choose.flag());
        let endings = [None, Some(Ending::Done), Some(Ending::Cancelled), Some(Ending::Failed)];
        let (ending, ended) = (choose.one(endings), choose.one([WALL - 1, WALL + 1]));
        ending.into_iter().for_each(|ending| cluster.end_move(1, ending, ended));
        match is_of_node {
            true => cluster.drain_node(NodeDecommission::default()).unwrap(),
            false => cluster.drain_disk("/a").unwrap(),
        }
        if is_enabled {
            cluster.commit(|txn| node::enable_disks(txn, &source()));
        }
        for record in cluster.0.decommission_disks.clone().values() {
            cluster.commit(|txn| disk::start(txn, record, 1, &[], WALL));
        }
        let was_tried = ended > WALL && ending.is_some_and(|it| it != Ending::Done);
        let status = if was_tried || is_enabled { Status::FAIL } else { Status::MARKED };
        if !is_of_node {
            let step = disk::next(&cluster.0, &Tally::of(&cluster.0), &cluster.disk("/a"), WALL);
            return assert_eq!(step, Some(disk::Step::SetStatus(status)));
        }
        assert_eq!(cluster.next(), Some(node::Step::Finish(status)));
    });
}

#[test]
fn a_skipped_partition_is_awaited_also_after_a_pause() {
    let mut cluster = Cluster::new();
    cluster.drain_disk("/b").unwrap();
    let skipped = [IgnoredPartition { partition_id: PartitionId(3), ..Default::default() }];
    let marked = cluster.disk("/b");
    cluster.commit(|txn| disk::start(txn, &marked, 1, &skipped, WALL));
    let step = disk::next(&cluster.0, &Tally::of(&cluster.0), &cluster.disk("/b"), WALL);
    assert_eq!(step, Some(disk::Step::RetrySkipped));
    cluster.stop_disk("/b", Status::PAUSE);
    cluster.drain_disk("/b").unwrap();
    assert_eq!(leavers(&cluster.0, &cluster.disk("/b")), [PartitionId(3)]);
}

/// A drain of one partition. Another move has overwritten the failure of a drain that is `age` terms older.
fn with_overwritten_failure(age: u64) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.drain_disk("/a").unwrap();
    let marked = DecommissionDisk { decommission_limit: 1, ..cluster.disk("/a") };
    cluster.put(marked.clone());
    cluster.commit(|txn| disk::start(txn, &marked, 1, &[], WALL));
    let after = DataPartition::clone(&cluster.0.data_partitions[&PartitionId(1)]);
    let drain = DecommissionDisk { decommission_term: marked.decommission_term - age, ..marked };
    let mut before = after.clone();
    fields::refused(&mut before, &drain, &errors::DATA_PARTITION_NOT_EXISTS);
    cluster.commit(|txn| disk::keep_failure(txn, &before, &after));
    cluster
}

#[test]
fn an_overwritten_failure_fails_its_drain_until_the_replica_has_left() {
    let status = |it: &Cluster| disk::status(&it.0, &Tally::of(&it.0), &it.disk("/a"));
    assert_eq!(status(&with_overwritten_failure(1)), Status::SUCCESS);
    let mut cluster = with_overwritten_failure(0);
    assert_eq!(status(&cluster), Status::FAIL);
    let dp = DataPartition::clone(&cluster.0.data_partitions[&PartitionId(1)]);
    cluster.put(DataPartition { replicas: vec![ReplicaDisk::new(source(), "/c")].into(), ..dp });
    assert_eq!(status(&cluster), Status::SUCCESS);
}

#[test]
fn an_overwritten_failure_is_retried_after_a_pause() {
    let mut cluster = with_overwritten_failure(0);
    cluster.stop_disk("/a", Status::PAUSE);
    cluster.drain_disk("/a").unwrap();
    assert_eq!(leavers(&cluster.0, &cluster.disk("/a")), [PartitionId(1)]);
}

#[test]
fn a_count_is_spent_disk_by_disk() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission { count: 1, ..Default::default() }).unwrap();
    assert_eq!(cluster.node().decommission_disk_list.to_vec(), ["/a"]);
    assert_eq!(cluster.disk("/a").decommission_limit, 1);
}

#[test]
fn a_disk_that_is_already_draining_joins_the_drain_of_its_node() {
    let mut cluster = Cluster::new();
    cluster.drain_disk("/b").unwrap();
    let before = cluster.disk("/b");
    cluster.drain_node(NodeDecommission::default()).unwrap();
    assert_eq!(cluster.node().decommission_disk_list.to_vec(), ["/a", "/b"]);
    assert_eq!(cluster.disk("/b"), before);
}

#[test]
fn refusals_have_a_type_and_the_text_of_v3_5_3() {
    let mut cluster = Cluster::new();
    let to = |to: String| NodeDecommission { to, ..Default::default() };
    let unknown = cluster.drain_node(to("nowhere:1".into()));
    assert_eq!(unknown, Err(DrainError::UnknownAddress("nowhere:1".into())));
    let (source, target) = (MediaType::SSD, MediaType::HDD);
    let slower = cluster.drain_node(to(data_addr(2, 1)));
    assert_eq!(slower, Err(DrainError::NodeMediaDiffer { source, target }));
    assert_eq!(cluster.node().decommission_status, Status::INITIAL);

    cluster.drain_node(NodeDecommission::default()).unwrap();
    let again = cluster.drain_node(NodeDecommission::default()).unwrap_err();
    assert!(matches!(again, DrainError::NodeInProgress { .. }));
    assert_eq!(
        ApiError::from(cluster.drain_disk("/a").unwrap_err()).msg,
        "migrate src(10.1.1.1:17310) diskPath(/a)s still on working, please wait,check or cancel if abnormal"
    );
}

#[test]
fn a_target_that_has_every_partition_fails_the_drain() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission { to: data_addr(1, 2), ..Default::default() }).unwrap();
    let node = cluster.node();
    assert_eq!((node.decommission_status, node.to_be_offline), (Status::FAIL, false));
}

#[test]
fn a_node_ends_with_the_worst_outcome_of_its_disks() {
    for (a, b, outcome) in [
        (Status::SUCCESS, Status::PAUSE, None),
        (Status::SUCCESS, Status::SUCCESS, Some(Status::SUCCESS)),
        (Status::SUCCESS, Status::FAIL, Some(Status::FAIL)),
        (Status::FAIL, Status::CANCEL, Some(Status::CANCEL)),
    ] {
        let mut cluster = Cluster::new();
        cluster.drain_node(NodeDecommission { count: 3, ..Default::default() }).unwrap();
        cluster.stop_disk("/a", a);
        cluster.stop_disk("/b", b);
        assert_eq!(cluster.next(), outcome.map(node::Step::Finish));
    }
}

#[test]
fn a_drain_of_everything_that_leaves_replicas_fails() {
    let mut cluster = Cluster::new();
    [1, 3].into_iter().for_each(|id| cluster.end_move(id, Ending::Cancelled, WALL));
    cluster.drain_disk("/a").unwrap();
    let queued = cluster.disk("/a");
    cluster.commit(|txn| disk::start(txn, &queued, 2, &[], WALL));
    let next = disk::next(&cluster.0, &Tally::default(), &cluster.disk("/a"), WALL);
    assert_eq!(next, Some(disk::Step::SetStatus(Status::FAIL)));

    cluster.drain_disk("/b").unwrap();
    let resumed = cluster.disk("/b");
    cluster.commit(|txn| disk::start(txn, &resumed, 0, &[], WALL));
    assert_eq!(cluster.disk("/b").decommission_status, Status::FAIL);

    cluster.drain_node(NodeDecommission::default()).unwrap();
    ["/a", "/b"].into_iter().for_each(|path| cluster.stop_disk(path, Status::SUCCESS));
    assert_eq!(cluster.next(), Some(node::Step::Finish(Status::FAIL)));
}

#[test]
fn a_node_that_still_holds_data_is_never_removed() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission::default()).unwrap();
    let node = cluster.node();
    cluster.commit(|txn| node::finish(txn, &node, Status::SUCCESS, WALL));
    let node = cluster.node();
    assert_eq!((cluster.next(), node.to_be_offline), (None, false));
    assert!(!cluster.commit(|txn| node::remove(txn, &node, true)));
}

#[test]
fn an_empty_node_is_removed() {
    let mut cluster = Cluster::new();
    let addr = data_addr(1, 4);
    let request = NodeDecommission { addr: addr.clone(), ..Default::default() };
    cluster.commit(|txn| node::queue(txn, &request, WALL)).unwrap();
    cluster.commit(|txn| node::start(txn, &addr, WALL));
    let node = cluster.0.data_node_by_addr(&addr).unwrap().clone();
    assert_eq!(node::next(&cluster.0, &Tally::default(), &node, false), Some(node::Step::Remove));
    assert!(cluster.commit(|txn| node::remove(txn, &node, false)));
    assert!(cluster.0.data_node_by_addr(&addr).is_none());
}

#[test]
fn a_paused_node_resumes_the_same_disks_with_their_limits() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission { count: 1, ..Default::default() }).unwrap();
    let disks = cluster.commit(|txn| node::pause(txn, &source(), WALL)).unwrap();
    disks.iter().for_each(|path| cluster.stop_disk(path, Status::PAUSE));
    cluster.drain_node(NodeDecommission::default()).unwrap();
    assert_eq!(cluster.node().decommission_disk_list.to_vec(), ["/a"]);
    let disk = cluster.disk("/a");
    assert_eq!((disk.decommission_status, disk.decommission_limit), (Status::MARKED, 1));
}

#[test]
fn a_cancelled_disk_takes_partitions_again_and_a_stale_step_is_dropped() {
    let mut cluster = Cluster::new();
    cluster.drain_disk("/a").unwrap();
    let stale = cluster.disk("/a");
    cluster.stop_disk("/a", Status::CANCEL);
    cluster.commit(|txn| disk::start(txn, &stale, 2, &[], WALL));
    assert_eq!(cluster.disk("/a").decommission_status, Status::CANCEL);
    assert!(cluster.node().decommissioned_disks.is_empty());
    assert!(disk::may_pause(&cluster.disk("/a")).is_err());
}

#[test]
fn a_drained_disk_is_noted_at_its_node_and_forgotten_later() {
    let mut cluster = Cluster::new();
    cluster.drain_disk("/c").unwrap();
    let queued = cluster.disk("/c");
    cluster.commit(|txn| disk::start(txn, &queued, 0, &[], WALL));
    assert_eq!(cluster.node().decommission_success_disks.to_vec(), ["/c"]);
    let next = |after| disk::next(&cluster.0, &Tally::default(), &cluster.disk("/c"), WALL + after);
    let kept = crate::limits::emptied_disk_kept_secs();
    assert_eq!((next(kept), next(kept + 1)), (None, Some(disk::Step::Forget)));
}

#[test]
fn a_broken_disk_is_drained_whole_from_the_threshold_on() {
    let mut cluster = Cluster::new();
    let remedy_at = |cluster: &mut Cluster, threshold| {
        let settings = ClusterValue::new("test", 1);
        cluster.put(ClusterValue { mark_disk_broken_threshold: threshold, ..settings });
        let (disk_path, disk_err_partition_list) = ("/a".into(), vec![2].into());
        let report = BadDiskStat { disk_path, disk_err_partition_list, ..Default::default() };
        remedy(&cluster.0, &cluster.node(), &report)
    };
    assert!(
        matches!(remedy_at(&mut cluster, 0.6), Some(Remedy::Replicas(ids)) if ids == [PartitionId(2)])
    );
    assert!(matches!(remedy_at(&mut cluster, 0.5), Some(Remedy::Disk(it)) if it.disk == "/a"));
    cluster.drain_disk("/a").unwrap();
    cluster.stop_disk("/a", Status::CANCEL);
    let Some(Remedy::Disk(automatic)) = remedy_at(&mut cluster, 0.5) else {
        panic!("an earlier drain decides about the failure")
    };
    cluster.commit(|txn| disk::queue(txn, &automatic, WALL)).unwrap();
    cluster.stop_disk("/a", Status::CANCEL);
    assert!(remedy_at(&mut cluster, 0.5).is_none());
}

#[test]
fn a_node_that_was_drained_in_part_is_not_removed_when_it_becomes_empty() {
    for (count, step) in [(1, None), (0, Some(node::Step::Remove))] {
        let mut cluster = Cluster::new();
        cluster.drain_node(NodeDecommission { count, ..Default::default() }).unwrap();
        let node = cluster.node();
        let empty =
            |txn: &mut Txn| txn.base().data_partitions.values().for_each(|it| txn.remove(&**it));
        if count == 0 {
            cluster.commit(empty);
        }
        cluster.commit(|txn| node::finish(txn, &node, Status::SUCCESS, WALL));
        cluster.commit(empty);
        assert_eq!(cluster.next(), step);
    }
}

#[test]
fn a_drain_that_is_cancelled_in_the_queue_never_starts() {
    let mut cluster = Cluster::new();
    let request = NodeDecommission { addr: source(), ..Default::default() };
    cluster.commit(|txn| node::queue(txn, &request, WALL)).unwrap();
    cluster.commit(|txn| node::cancel(txn, &source())).unwrap();
    assert_eq!(cluster.next(), None);
}

#[test]
fn a_partial_drain_leaves_empty_disks_enabled() {
    let mut cluster = Cluster::new();
    cluster.drain_node(NodeDecommission { count: 1, ..Default::default() }).unwrap();
    assert_eq!(cluster.node().decommissioned_disks.to_vec(), ["/a"]);
}

#[test]
fn a_drained_node_stays_while_a_partition_is_created_on_it_and_then_fails_its_drain() {
    let (mut cluster, addr) = (Cluster::new(), data_addr(1, 4));
    let request = NodeDecommission { addr: addr.clone(), ..Default::default() };
    cluster.commit(|txn| node::queue(txn, &request, WALL)).unwrap();
    cluster.commit(|txn| node::start(txn, &addr, WALL));
    let next = |state: &State| {
        node::next(state, &Tally::of(state), state.data_node_by_addr(&addr).unwrap(), false)
    };
    assert_eq!(next(&cluster.0), Some(node::Step::Remove));
    let (id, hosts) = (PartitionId(4), vec![addr.clone()]);
    cluster.put(CreateIntent { id, hosts: hosts.clone(), ..Default::default() });
    assert_eq!(next(&cluster.0), None);
    let other = DataPartition::clone(&cluster.0.data_partitions[&PartitionId(1)]);
    cluster.put(DataPartition { partition_id: id, hosts: hosts.into(), ..other });
    assert_eq!(next(&cluster.0), Some(node::Step::Finish(Status::FAIL)));
}

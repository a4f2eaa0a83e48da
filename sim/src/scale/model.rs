//! A cluster of real size in steps of one autopilot round.
//!
//! Real are the records, the autopilot, and all decisions of the executor of moves. Nodes are only sizes and
//! leaders: no request fails, reports are immediate, and verification takes no time.

use crate::checks::autopilot::budgets;
use crate::world::entropy::Stream;
use cfs_master::env::Mono;
use cfs_master::ids::{Index, PartitionId, Term};
use cfs_master::limits::GIB;
use cfs_master::master::live::Live;
use cfs_master::master::moves::changes::{make_unless_overtaken, peers};
use cfs_master::master::moves::decisions::Decisions;
use cfs_master::master::moves::requests::Requests;
use cfs_master::model::{Evidence, Move, PartitionStatus, Phase};
use cfs_master::plan::autopilot::{Pilot, Senses, ROUND_INTERVAL};
use cfs_master::plan::cluster::Moment;
use cfs_master::plan::moves::{AfterAnswer, Answer, Ask, MoveChange, Next, Reached};
use cfs_master::plan::reports::LocalPeers;
use cfs_master::plan::rules::Rules;
use cfs_master::state::{Outcome, State, Txn};
use cfs_master::wire::report::DiskStat;
use rustix::time::{clock_gettime, ClockId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub const DISKS: [&str; 8] = ["/0", "/1", "/2", "/3", "/4", "/5", "/6", "/7"];
pub const DISK_BYTES: u64 = 4_096 * GIB;
pub const NODE_BYTES: u64 = DISK_BYTES * DISKS.len() as u64;
/// Of one copy, bytes a second.
pub const COPY_RATE: u64 = 100 << 20;
const PRIMING_TAKES: Duration = Duration::from_secs(6);
pub const WALL_SECS: i64 = 1_800_000_000;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Link {
    #[default]
    Up,
    Down,
    /// Only the leading master cannot reach it.
    CutOff,
}

#[derive(Default)]
pub struct Node {
    pub link: Link,
    /// Bytes in use. Like a real node, it counts a new replica in full at once.
    pub disks: [u64; DISKS.len()],
    /// The disk of each replica.
    pub replicas: BTreeMap<PartitionId, usize>,
}

impl Node {
    pub fn used(&self) -> u64 {
        self.disks.iter().sum()
    }
}

pub struct Partition {
    pub size: u64,
    pub leader: String,
}

pub struct Model {
    pub state: Arc<State>,
    pub nodes: BTreeMap<String, Node>,
    pub partitions: BTreeMap<PartitionId, Partition>,
    pub stream: Stream,
    pub now: Duration,
    pub pilot: Pilot,
    /// Each copy that has begun, and all their bytes.
    pub copies: Vec<PartitionId>,
    pub copied: u64,
    pub transfers: usize,
    /// The highest fill that a copy has given a disk.
    pub peak: f64,
    /// The CPU time of each round, if it is measured.
    pub rounds: Option<Vec<Duration>>,
    pub live: Live,
    term: Term,
    /// When each copy in flight is complete.
    copying: BTreeMap<PartitionId, Duration>,
    left: BTreeSet<(PartitionId, String)>,
}

impl Model {
    pub fn new(
        state: State,
        nodes: BTreeMap<String, Node>,
        partitions: BTreeMap<PartitionId, Partition>,
        stream: Stream,
    ) -> Self {
        let (now, pilot, copies, copied, transfers, peak, rounds, live, term, copying, left) =
            Default::default();
        let mut it = Self {
            state: Arc::new(state),
            nodes,
            partitions,
            stream,
            now,
            pilot,
            copies,
            copied,
            transfers,
            peak,
            rounds,
            live,
            term,
            copying,
            left,
        };
        it.fail_over();
        it
    }

    pub fn fail_over(&mut self) {
        self.now += ROUND_INTERVAL;
        (self.term, self.pilot, self.live) =
            (Term(self.term.0 + 1), Pilot::default(), Live::new(&self.state, Mono(self.now)));
        let state = self.state.clone();
        state.data_nodes.values().for_each(|it| self.report_node(&it.addr));
        state.data_partitions.keys().for_each(|id| self.report(*id));
    }

    /// A raft group whose leader goes down elects another.
    pub fn link(&mut self, addr: &str, link: Link) {
        self.node(addr).link = link;
        self.report_node(addr);
        for dp in self.state.clone().data_partitions_on(addr) {
            let up: Vec<&String> =
                dp.hosts.iter().filter(|it| self.nodes[*it].link != Link::Down).collect();
            if !up.is_empty() && !up.contains(&&self.partitions[&dp.partition_id].leader) {
                let elected = *self.stream.pick(&up);
                self.lead(dp.partition_id, elected);
            }
            self.report(dp.partition_id);
        }
    }

    fn node(&mut self, addr: &str) -> &mut Node {
        self.nodes.get_mut(addr).expect("a node")
    }

    fn lead(&mut self, id: PartitionId, addr: &str) {
        addr.clone_into(&mut self.partitions.get_mut(&id).expect("a partition").leader);
        self.report(id);
    }

    fn report_node(&mut self, addr: &str) {
        let Some(node) = self.nodes.get(addr).filter(|it| it.link == Link::Up) else { return };
        let disk = |(path, used): (&str, u64)| DiskStat {
            status: 2,
            disk_path: path.to_owned(),
            total: DISK_BYTES,
            used,
            available: DISK_BYTES - used,
            ..Default::default()
        };
        let it = self.live.reports.data_node_mut(addr);
        (it.heard_at, it.total, it.used, it.available) =
            (Some(Duration::ZERO), NODE_BYTES, node.used(), NODE_BYTES - node.used());
        it.disk_stats = DISKS.into_iter().zip(node.disks).map(disk).collect();
        it.partitions = node.replicas.keys().copied().collect();
    }

    fn report(&mut self, id: PartitionId) {
        let (dp, partition, reports) =
            (&self.state.data_partitions[&id], &self.partitions[&id], &mut self.live.reports);
        let members = LocalPeers::new(dp.peers.to_vec(), &dp.peers);
        for (host, node) in
            dp.hosts.iter().map(|it| (it, &self.nodes[it])).filter(|(_, it)| it.link == Link::Up)
        {
            let Some(disk) = node.replicas.get(&id) else { continue };
            reports.assume_data_replica_created(id, host, DISKS[*disk], self.now);
            let it = reports.data_partition_mut(id).replica_mut(host).expect("just added");
            (it.assumed, it.status, it.is_leader) =
                (false, PartitionStatus::READ_WRITE, *host == partition.leader);
            let is_empty = self.copying.contains_key(&id) && dp.hosts.last() == Some(host);
            (it.local_peers, it.contents.used) =
                (members.clone(), if is_empty { 0 } else { partition.size });
        }
    }

    pub fn moment(&self) -> Moment {
        // Replicas are reported only when they change.
        let rules = Rules {
            data_replica_timeout: Duration::MAX,
            data_partitions_per_node: 10_000,
            ..Rules::default()
        };
        Moment {
            state: self.state.clone(),
            rules,
            now: self.now,
            wall_secs: WALL_SECS + self.now.as_secs() as i64,
        }
    }

    fn decide<T>(&mut self, decision: impl FnOnce(&mut Decisions<'_>) -> T) -> T {
        decision(&mut Decisions { moment: &self.moment(), live: &mut self.live, term: self.term })
    }

    pub fn commit<T>(&mut self, build: impl FnOnce(&Requests<'_>, &mut Txn) -> T) -> T {
        let moment = self.moment();
        let mut txn = Txn::new(&moment.state);
        let built = build(
            &Requests { cluster: moment.view(&self.live.reports), actor: "", term: self.term },
            &mut txn,
        );
        let (command, index) = (txn.finish("", 0), Index(self.state.applied.0 + 1));
        drop(moment);
        assert_eq!(Arc::make_mut(&mut self.state).apply(index, &command).0, Outcome::Done);
        built
    }

    pub fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.now < until {
            self.step();
        }
    }

    pub fn step(&mut self) {
        self.now += ROUND_INTERVAL;
        for (addr, _) in self.nodes.iter().filter(|(_, it)| it.link == Link::Up) {
            self.live.reports.data_node_lives(addr, self.now);
        }
        self.round();
        if self.state.moves.values().any(|it| it.phase == Phase::Waiting) {
            for (mv, change) in self.decide(|it| it.beginnings(&mut || 0)) {
                self.make(&mv, &change);
            }
        }
        for key in self.state.moves.clone().keys() {
            while self.copying.get(&key.1).is_none_or(|until| self.now >= *until) {
                match self.decide(|it| it.next(*key)) {
                    Some((mv, Next::Change(change))) => self.make(&mv, &change),
                    Some((mv, Next::Ask(ask))) => self.ask(&mv, &ask),
                    _ => break,
                }
            }
        }
        for left in self.state.leftovers.clone().values() {
            let (size, node) = (self.partitions[&left.partition].size, self.node(&left.addr));
            if node.link == Link::Up {
                node.disks[node.replicas.remove(&left.partition).expect("a replica")] -= size;
                self.left.insert((left.partition, left.addr.clone()));
                self.report_node(&left.addr);
                self.commit(|_, txn| txn.remove(&**left));
            }
        }
    }

    fn round(&mut self) {
        let cpu =
            || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("it is positive");
        let (moment, began) = (self.moment(), self.rounds.as_ref().map(|_| cpu()));
        let cluster = moment.view(&self.live.reports);
        let probed = self
            .pilot
            .to_probe(&cluster)
            .into_iter()
            .map(|it| (it.clone(), self.nodes[&it].link != Link::Down));
        let decision =
            self.pilot.round(&cluster, &Senses { probed: probed.collect(), ..Senses::default() });
        self.rounds.iter_mut().for_each(|all| all.extend(began.map(|began| cpu() - began)));
        if decision.record.is_some() {
            assert_eq!(
                self.commit(|it, txn| it.autopilot(txn, &moment.state, &decision)),
                Ok(Vec::new())
            );
            decision.moves.iter().for_each(|it| {
                assert_eq!(budgets(&self.state, &self.state.moves[&it.key], |_| true), Ok(()))
            });
        }
        self.transfers += decision.transfers.len();
        decision.transfers.iter().for_each(|it| self.lead(it.key.1, &it.to));
    }

    fn ask(&mut self, mv: &Move, ask: &Ask) {
        let (id, size) = (mv.partition, self.partitions[&mv.partition].size);
        let answer = match ask {
            Ask::Create { on } => {
                assert!(!self.left.contains(&(id, on.clone())), "partition {id} returns to {on}");
                let (disk, node) = (
                    DISKS.iter().position(|it| *it == mv.to_disk).unwrap_or_default(),
                    self.node(on),
                );
                node.replicas.insert(id, disk);
                node.disks[disk] += size;
                self.peak = f64::max(node.disks[disk] as f64 / DISK_BYTES as f64, self.peak);
                self.report_node(on);
                Answer::Done(DISKS[disk].to_owned())
            }
            Ask::Prime { .. } => {
                self.copying
                    .insert(id, self.now + PRIMING_TAKES + Duration::from_secs(size / COPY_RATE));
                self.copies.push(id);
                self.copied += size;
                Answer::Reached(Reached::Primed(None))
            }
            Ask::Copy { .. } => {
                self.copying.remove(&id);
                Answer::Reached(Reached::Copied { bytes: size, baseline: None })
            }
            Ask::Verify { .. } => Answer::Reached(Reached::Verified {
                evidence: Evidence::AppliedIndex,
                bytes_read: 0,
            }),
            Ask::Lead { on } => {
                self.lead(id, on);
                Answer::Done(String::new())
            }
            _ => Answer::Done(String::new()),
        };
        if let AfterAnswer::Change(change) = self.decide(|it| it.answered(mv, ask, answer)) {
            self.make(mv, &change);
        }
    }

    fn make(&mut self, mv: &Move, change: &MoveChange) {
        let (stamp, before) = (self.decide(|it| it.stamp(mv, change)), peers(&self.state, mv));
        let made =
            self.commit(|it, txn| make_unless_overtaken(it.cluster.state, txn, change, mv, &stamp));
        self.decide(|it| {
            it.changed(mv, change, &made.expect("nothing else changes a move"), &before)
        });
        self.report(mv.partition);
    }
}

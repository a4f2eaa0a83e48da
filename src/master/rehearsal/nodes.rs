//! The nodes' side of a rehearsal: their reports, and their responses to the requests of moves.

use super::engine::Engine;
use super::impact::Harm;
use super::traffic::{Job, PRIMING_TAKES};
use super::world::{self, Disk, Link};
use crate::ids::VolumeId;
use crate::model::{Evidence, Move, PartitionKey, PartitionKind, PartitionStatus, Phase};
use crate::plan::cluster::partition::Partition;
use crate::plan::cluster::reports::{LocalPeers, Reports, sum};
use crate::plan::integrity::copies::is_complete;
use crate::plan::moves::settling::proof_takes;
use crate::plan::moves::{Answer, Ask, Reached};
use crate::plan::volumes::fence;
use crate::plan::volumes::margin::quorum;
use crate::wire::reply::ApiError;
use crate::wire::report::{BadDiskStat, DiskStat};
use std::time::Duration;

/// A replica is reported only when it changes, with a time that no later heartbeat passes.
const ALWAYS_FRESH: Duration = Duration::from_secs(1 << 32);

/// The host whose replica a move fills, or compares before it leaves.
fn subject(mv: &Move) -> &str {
    if mv.phase == Phase::Leaving { &mv.from } else { &mv.to.addr }
}

impl Engine {
    pub(super) fn report_all(&mut self) {
        for (addr, node) in &self.world.nodes {
            self.live.reports.set_release(addr, node.release);
        }
        let state = self.state.clone();
        Vec::from_iter(self.world.nodes.keys().cloned()).iter().for_each(|it| self.report_node(it));
        state.data_partitions.keys().for_each(|id| self.report((PartitionKind::Data, *id)));
        state.meta_partitions.keys().for_each(|id| self.report((PartitionKind::Meta, *id)));
    }

    pub(super) fn send_heartbeats(&mut self) {
        let now = self.clock();
        for (addr, node) in self.world.nodes.iter().filter(|it| it.1.link == Link::Up) {
            match node.kind {
                PartitionKind::Data => self.live.reports.data_node_mut(addr).heard_at = Some(now),
                PartitionKind::Meta => self.live.reports.meta_node_mut(addr).heard_at = Some(now),
            }
        }
    }

    pub(super) fn report_node(&mut self, addr: &str) {
        let Some(node) = self.world.nodes.get(addr).filter(|it| it.link == Link::Up) else {
            return;
        };
        let total = sum(node.disks.iter().filter(|it| it.works()).map(|it| it.total));
        let common =
            (Some(self.clock()), total, node.used(), node.replicas.keys().copied().collect());
        if node.kind == PartitionKind::Meta {
            let it = self.live.reports.meta_node_mut(addr);
            (it.heard_at, it.total, it.used, it.partitions) = common;
            return it.partition_count = node.replicas.len() as u32;
        }
        let stat = |it: &Disk| DiskStat {
            status: it.status.0.into(),
            disk_path: it.path.clone(),
            total: it.total,
            used: it.used,
            available: it.total.saturating_sub(it.used),
            ..DiskStat::default()
        };
        let errors = BadDiskStat {
            disk_err_partition_list: node.failing.clone().into(),
            ..BadDiskStat::default()
        };
        let it = self.live.reports.data_node_mut(addr);
        it.start_time = node.started;
        (it.heard_at, it.total, it.used, it.partitions) = common;
        (it.available, it.partition_count) =
            (total.saturating_sub(it.used), node.replicas.len() as u32);
        it.disk_stats = node.disks.iter().filter(|it| !it.path.is_empty()).map(stat).collect();
        it.bad_disk_stats = (!node.failing.is_empty()).then_some(errors).into_iter().collect();
    }

    pub(super) fn report(&mut self, (kind, id): PartitionKey) {
        let state = self.state.clone();
        match (kind, state.data_partitions.get(&id), state.meta_partitions.get(&id)) {
            (PartitionKind::Data, Some(dp), _) if !dp.is_discard => self.report_as(
                (&**dp, dp.vol_id),
                |all, host, disk| all.assume_data_replica_created(id, host, disk, ALWAYS_FRESH),
                |contents, size| contents.used = size,
            ),
            (PartitionKind::Meta, _, Some(mp)) => self.report_as(
                (&**mp, mp.vol_id),
                |all, host, _| {
                    all.assume_meta_replica_created(id, host, mp.start, mp.end, ALWAYS_FRESH)
                },
                // The master divides a node's memory by these counts.
                |contents, size| contents.inode_count = size,
            ),
            _ => {}
        }
    }

    fn report_as<P: Partition>(
        &mut self,
        (record, volume): (&P, VolumeId),
        add: impl Fn(&mut Reports, &str, &str),
        fill: fn(&mut P::Contents, u64),
    ) {
        let (key, members) =
            ((P::KIND, record.id()), LocalPeers::new(record.peers().to_vec(), record.peers()));
        let world::Partition { size, leader } = self.elect(record, volume);
        let filling = self
            .state
            .moves
            .get(&key)
            .filter(|mv| mv.phase != Phase::Verifying)
            .and_then(|mv| mv.unverified());
        for host in record.hosts().iter().filter(|it| self.world.is_up(it)) {
            let Some(disk) = self.world.nodes[host].disk_of(key.1) else { continue };
            add(&mut self.live.reports, host, &disk.path);
            let it =
                record.reported_mut(&mut self.live.reports).replica_mut(host).expect("just added");
            (it.assumed, it.is_leader, it.local_peers) = (false, *host == leader, members.clone());
            it.status = if disk.works() { PartitionStatus::READ_WRITE } else { disk.status };
            fill(&mut it.contents, if filling == Some(host) { 0 } else { size });
        }
    }

    /// A raft group with a quorum has a leader. Also notes what clients lose.
    fn elect<P: Partition>(&mut self, record: &P, volume: VolumeId) -> world::Partition {
        let key = (P::KIND, record.id());
        let mut up =
            Vec::from_iter(record.hosts().iter().filter(|it| self.world.serves(it, key.1)));
        let joining = self.state.moves.get(&key).filter(|mv| mv.phase == Phase::Creating);
        let votes = |host: &str| {
            up.iter().any(|it| *it == host) || joining.is_some_and(|mv| mv.to.addr == host)
        };
        let has_quorum = quorum(record, votes).holds();
        up.retain(|it| is_complete(&self.state, key, it));
        let harm = match up.len() {
            0 => Some(Harm::NoReplica),
            _ if !has_quorum => Some(Harm::NoQuorum),
            some => (some < record.replica_num().into()).then_some(Harm::Reduced),
        };
        self.impact.set(key, volume, harm);
        let it = self.world.partition(key);
        if up.is_empty() || !has_quorum {
            it.leader.clear();
        } else if !up.contains(&&it.leader) {
            it.leader.clone_from(up[self.random.rand_range(0..up.len() as u64) as usize]);
        }
        it.clone()
    }

    pub(super) fn lead(&mut self, key: PartitionKey, addr: &str) {
        addr.clone_into(&mut self.world.partition(key).leader);
        self.report(key);
    }

    pub(super) fn can_run(&self, key: PartitionKey, job: &Job) -> bool {
        job.ends.iter().all(|it| self.world.serves(&it.0, key.1))
    }

    pub(super) fn is_working(&self, key: PartitionKey) -> bool {
        self.jobs
            .get(&key)
            .is_some_and(|it| (it.left > 0 || self.now < it.until) && self.can_run(key, it))
    }

    /// `None`: it takes time, and has become a job. `job` is one that has ended, or has lost a node.
    pub(super) fn answer(&mut self, mv: &Move, ask: &Ask, job: Option<Job>) -> Option<Answer> {
        let (key, refusal) =
            ((mv.kind, mv.partition), || Answer::No(ApiError::internal("a node is down")));
        let is_done = match ask {
            Ask::Prime { from } | Ask::Copy { from } | Ask::Verify { from } => {
                let source = [&mv.repaired_from]
                    .into_iter()
                    .chain(from)
                    .find(|it| self.world.serves(it, key.1));
                let Some(source) = source.filter(|_| self.world.serves(subject(mv), key.1)) else {
                    return Some(refusal());
                };
                return self.fill(mv, ask, source, job).map(Answer::Reached);
            }
            Ask::Create { on } | Ask::Restore { on, .. } => {
                return Some(self.create(key, on, &mv.to_disk).map_or_else(refusal, Answer::Done));
            }
            Ask::AddMember { .. } | Ask::RemoveMember { force: false, .. } => {
                !self.world.partition(key).leader.is_empty()
            }
            Ask::Find { on } => self.world.serves(on, key.1),
            Ask::Lead { on } => self.world.is_up(on).then(|| self.lead(key, on)).is_some(),
            Ask::Delete { on, .. } => self.world.is_up(on).then(|| self.delete(key, on)).is_some(),
            _ => true,
        };
        Some(if is_done { Answer::Done(String::new()) } else { refusal() })
    }

    fn fill(&mut self, mv: &Move, ask: &Ask, source: &str, job: Option<Job>) -> Option<Reached> {
        let (key, now) = ((mv.kind, mv.partition), self.now);
        let (size, speeds) = (self.world.partition(key).size, self.speeds);
        let ends =
            [source, subject(mv)].map(|it| (it.to_owned(), self.world.nodes[it].replicas[&key.1]));
        self.active_at = now;
        let (verifies, bytes, until) = match (ask, job) {
            (_, Some(job)) if job.left > 0 || now < job.until => {
                (job.verifies, job.left, job.until)
            }
            (Ask::Prime { .. }, Some(_)) => return Some(Reached::Primed(None)),
            (Ask::Copy { .. }, Some(_)) => {
                return Some(Reached::Copied { bytes: size, baseline: None });
            }
            (_, Some(Job { verifies: true, bytes: bytes @ 1.., .. })) => {
                return Some(Reached::Verified {
                    evidence: Evidence::Bytes,
                    bytes_read: bytes.saturating_mul(2),
                });
            }
            (_, Some(_)) => {
                return Some(Reached::Verified { evidence: Evidence::AppliedIndex, bytes_read: 0 });
            }
            (Ask::Prime { .. }, None) => {
                let wait = fence::wait_secs(&self.state, mv);
                (false, 0, now + Duration::from_secs(wait.unsigned_abs()) + PRIMING_TAKES)
            }
            (Ask::Verify { .. }, None) if mv.kind == PartitionKind::Data => {
                let percent = match self.random.rand_range(0..100) < speeds.overwritten_percent {
                    _ if mv.verifies_bytes || self.state.damage.contains_key(&key.1) => 100,
                    _ if mv.phase == Phase::Leaving || mv.fence.is_on => 100,
                    true => speeds.compared_percent.min(100),
                    false => 0,
                };
                self.verified = self.verified.saturating_add(size / 100 * percent);
                let wait = proof_takes(mv.task, size) * u32::from(mv.phase != Phase::Leaving);
                (true, size / 100 * percent, now + wait.saturating_sub(self.head_start(mv)))
            }
            // A meta replica gets its snapshot while the master waits to verify it.
            (_, None) => {
                self.copies.push(key);
                let mut done = 0;
                if mv.kind == PartitionKind::Data {
                    self.copied = self.copied.saturating_add(size);
                    done = self.world.copied.remove(&key.1).unwrap_or_default();
                }
                (false, size.saturating_sub(done), now)
            }
        };
        self.jobs.insert(key, Job { verifies, ends, bytes, left: bytes, until });
        None
    }

    /// Returns the disk.
    fn create(&mut self, key: PartitionKey, on: &str, wanted: &str) -> Option<String> {
        self.world.is_up(on).then(|| self.delete(key, on))?;
        let (size, node) = (self.world.partition(key).size, self.world.nodes.get_mut(on)?);
        let disks = node.disks.iter_mut().enumerate().filter(|it| it.1.works());
        let (at, disk) =
            disks.max_by_key(|(_, it)| (it.path == wanted, it.total.saturating_sub(it.used)))?;
        disk.used = disk.used.saturating_add(size);
        let path = disk.path.clone();
        node.replicas.insert(key.1, at);
        self.report_node(on);
        Some(path)
    }

    pub(super) fn delete(&mut self, key: PartitionKey, on: &str) {
        let size = self.world.partition(key).size;
        let Some(node) = self.world.nodes.get_mut(on) else { return };
        let Some(disk) = node.replicas.remove(&key.1).and_then(|at| node.disks.get_mut(at)) else {
            return;
        };
        disk.used = disk.used.saturating_sub(size);
        node.failing.retain(|id| *id != key.1.0);
        self.report_node(on);
    }
}

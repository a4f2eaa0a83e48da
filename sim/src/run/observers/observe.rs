//! Reads the masters while they run, and passes their states to the checks.

use super::timely::Timely;
use crate::checks::Invariant;
use crate::checks::claims::Claims;
use crate::checks::cluster_state::TakenOff;
use crate::checks::convergence::Effort;
use crate::checks::delays::Delays;
use crate::checks::diff::{changes, written};
use crate::checks::digests::Digests;
use crate::checks::exemptions::Exemption;
use crate::checks::ids::Ids;
use crate::checks::lag::Lag;
use crate::checks::leaders::Leaders;
use crate::checks::log::Logs;
use crate::checks::promises::Promises;
use crate::checks::{Violation, bounds, cluster_state, inodes, intrusion, versions};
use crate::run::clients::operator::Distrusted;
use crate::run::faults::crash_point::STATE_DIR;
use crate::run::faults::takeovers::Takeovers;
use crate::run::observers::changes::{look_at_ids, look_at_replies};
use crate::run::observers::glimpse::{Glimpse, Glimpses, Row};
use crate::run::observers::planning::{Leader, Planning, is_incomplete};
use crate::run::observers::watch::Watch;
use crate::run::observers::{log_view, variety};
use crate::run::setup::cluster::Cluster;
use crate::world::disk::Contents;
use crate::world::memory::Seen;
use cfs_master::ids::PartitionId;
use cfs_master::limits;
use cfs_master::master::Master;
use cfs_master::model::key;
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::raft::Membership;
use cfs_master::state::State;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Looks between two recounts of a master's indexes: a wrong index stays wrong, and a recount walks
/// through the whole state.
const RECOUNT_EVERY: u32 = 50;
/// Between two walks through a whole state.
const WALK_EVERY: Duration = Duration::from_secs(3);
/// A healthy disk syncs within this.
const SYNC_MAX: Duration = Duration::from_millis(100);
/// Connections of one master: a few for each node, client and peer, and more for hostile clients.
const CONNECTIONS_MAX: u64 = 2_000;
/// Memory of a master, besides that of request bodies.
const MEMORY_MIB_MAX: u64 = 64;
/// More of it for each data partition, with its reports and its place in a snapshot.
const PARTITION_BYTES_MAX: usize = 8 << 10;

/// The checks of what masters show, over the whole run.
pub struct Observer {
    pub leaders: Leaders,
    pub digests: Digests,
    pub ids: Ids,
    pub logs: Logs,
    pub takeovers: Takeovers,
    promises: Promises,
    delays: Delays,
    claims: Claims,
    timely: Timely,
    pub planning: Planning,
    /// By master and term.
    lag: Option<((usize, u64), Lag)>,
    /// A client has made the inode ranges so short that nodes outrun any master.
    has_short_ranges: bool,
    watch: Watch,
    /// The newest state that any master has shown.
    newest: Seen<State>,
    /// The state in which each master's ids were looked at last, and the changed states since its
    /// indexes were recounted.
    looked: BTreeMap<usize, (Seen<State>, u32)>,
    glimpses: Glimpses,
    /// Events of the world until the last look.
    events: u64,
    /// When a whole state was last walked through, and its digest.
    walked: (Duration, u64),
    taken_off: TakenOff,
    /// The versions of the masters' logs when they were last judged.
    logs_seen: BTreeMap<usize, [u64; 5]>,
    /// The most memory that a master had, MiB.
    pub memory: u64,
    /// A disk was exchanged, and its promises are lost.
    distrusted: Option<Distrusted>,
    /// The fewest that a running master counted at the last look at the logs.
    voters: Option<usize>,
}

impl Observer {
    pub fn new(glimpses: Glimpses, watch: Watch) -> Self {
        Self {
            leaders: Leaders::default(),
            digests: Digests::default(),
            ids: Ids::default(),
            logs: Logs::default(),
            takeovers: Takeovers::default(),
            promises: Promises::default(),
            delays: Delays::default(),
            claims: Claims::default(),
            timely: Timely::default(),
            planning: Planning::default(),
            lag: None,
            has_short_ranges: false,
            watch,
            newest: Seen::default(),
            looked: BTreeMap::new(),
            glimpses,
            events: 0,
            walked: (Duration::ZERO, 0),
            taken_off: TakenOff::default(),
            logs_seen: BTreeMap::new(),
            memory: 0,
            distrusted: None,
            voters: None,
        }
    }

    pub fn watch(&self) -> &Watch {
        &self.watch
    }

    /// Looks at every write to the masters' stores from now on.
    pub fn begin(&self, cluster: &Cluster) {
        self.watch.begin(cluster);
    }

    /// The same for masters that begin with other stores and logs. Their history is forgotten.
    pub fn begin_again(&mut self, cluster: &Cluster) {
        *self = Self::new(self.glimpses.clone(), Watch::default());
        self.begin(cluster);
    }

    /// Checks every running master once. The disk of `distrusted` has lost its promises.
    pub fn look(
        &mut self,
        cluster: &Cluster,
        distrusted: Option<Distrusted>,
    ) -> Result<(), Violation> {
        self.watch.verdict()?;
        // Whatever a master decides, it sends or writes something soon.
        let (_, events) = cluster.world().trace_hash();
        if std::mem::replace(&mut self.events, events) == events {
            return Ok(());
        }
        self.look_at_lag(cluster)?;
        let (states, snapshots) = self.watch.take_changes();
        self.planning.convergence.spend(Effort::Snapshots, snapshots);
        states.into_iter().try_for_each(|state| self.look_at_newest(cluster, state))?;
        let mut row = Row::new();
        for n in 0..cluster.masters().len() {
            let sample = cluster.sample(n);
            row.push(sample.as_ref().map(|(sample, _)| Glimpse {
                role: sample.role,
                term: sample.term,
                applied: sample.applied,
            }));
            let Some((sample, state)) = sample else { continue };
            if sample.leads {
                self.takeovers.leads(sample.term, &state);
                oldest_voter(cluster, n).map_or(Ok(()), |it| versions::check(&state, it))?;
            }
            let of_this = distrusted.filter(|distrusted| sample.leads && distrusted.master == n);
            if of_this.is_some_and(|it| {
                it.incarnation == Some(sample.disk) || !is_known(cluster, n, sample.disk)
            }) {
                let text = format!(
                    "master {} leads in term {} with a disk that forgot its promises",
                    n + 1,
                    sample.term
                );
                return Err(Violation::new(Invariant::R8, text));
            }
            self.leaders.observe(&sample)?;
            if cluster.damaged() == Some(n) {
                if !self.digests.confirms(&sample)? || !is_sealed(cluster, n, &state) {
                    continue;
                }
                cluster.is_whole();
            }
            self.digests.observe(&sample)?;
            self.look_at_state(cluster, n, state)?;
        }
        self.glimpses.see(cluster.world().now(), row);
        self.look_at_logs(cluster, distrusted)
    }

    /// Judges a leader whose process runs and whose disk answers.
    fn look_at_lag(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        let (world, last) = (cluster.world(), self.lag.take());
        let Some((n, master)) = cluster.leader().and_then(|n| Some((n, cluster.master(n)?))) else {
            return Ok(());
        };
        let (host, status) = (cluster.masters()[n], master.raft().status());
        if !status.role.ready || world.is_paused(host) || world.disk(host).busy_for() > SYNC_MAX {
            return Ok(());
        }
        let leadership = (n, status.role.term.0);
        let last = last.filter(|(of, _)| *of == leadership);
        let (_, lag) = self.lag.insert(last.unwrap_or((leadership, Lag::default())));
        lag.observe(world.now(), status.commit.0, status.applied.0)
    }

    fn look_at_state(
        &mut self,
        cluster: &Cluster,
        n: usize,
        state: Arc<State>,
    ) -> Result<(), Violation> {
        let state = Seen::new(state, cluster.world().memory(cluster.masters()[n]));
        let (last, changes) = self.looked.remove(&n).unwrap_or_default();
        let changed = state.applied != last.applied;
        if changed {
            look_at_ids(&mut self.ids, &last, &state)?;
            let memory = cluster.world().memory(cluster.masters()[n]);
            self.look_at_newest(cluster, Seen::new(Arc::clone(&state), memory))?;
            let now = cluster.world().now();
            let is_newest = state.applied == self.newest.applied;
            if is_newest && now >= self.walked.0 + WALK_EVERY && self.walked.1 != state.digest {
                self.walked = (now, state.digest);
                let judged = cluster_state::check(&state, &mut self.taken_off);
                Exemption::Adoption.excuses(judged, is_incomplete(&state))?;
            }
        }
        let recount = changes >= RECOUNT_EVERY;
        if recount {
            state.recount().map_err(|text| {
                Violation::new(Invariant::G6, format!("master {}: {text}", n + 1))
            })?;
        }
        self.looked.insert(n, (state, if recount { 0 } else { changes + u32::from(changed) }));
        Ok(())
    }

    /// The newest state of all masters.
    pub fn newest(&self) -> &State {
        &self.newest
    }

    /// Follows the newest state of all masters.
    fn look_at_newest(&mut self, cluster: &Cluster, newest: Seen<State>) -> Result<(), Violation> {
        if newest.applied <= self.newest.applied {
            return Ok(());
        }
        let last = std::mem::replace(&mut self.newest, newest);
        let (state, now) = (&Arc::clone(&self.newest), cluster.world().now());
        if !last.moves.ptr_eq(&state.moves) || !last.create_intents.ptr_eq(&state.create_intents) {
            self.follow_leader(cluster);
        }
        self.planning.committed(now, cluster.fleet(), &last, state)?;
        if last.applied.0 > 0 {
            look_at_replies(cluster.fleet(), &last, state)?;
        }
        self.has_short_ranges |=
            state.settings.meta_partition_inode_id_step < Rules::default().inode_step;
        for (_, record) in written(&last.audited, &state.audited) {
            intrusion::committed(record)?;
        }
        for (id, _, volume) in changes(&last.volumes, &state.volumes) {
            // What is left of a volume whose creation fails is deleted at once.
            if !last.volume_intents.contains_key(id) {
                let judged = self.delays.observe(now, *id, volume.map(|volume| &**volume));
                Exemption::Adoption.excuses(judged, is_incomplete(&last))?;
            }
        }
        Ok(())
    }

    /// Judges the logs on disk, when anything about them changed.
    fn look_at_logs(
        &mut self,
        cluster: &Cluster,
        distrusted: Option<Distrusted>,
    ) -> Result<(), Violation> {
        let seen: BTreeMap<usize, [u64; 5]> =
            (0..cluster.masters().len()).map(|n| (n, cluster.log_version(n))).collect();
        if seen == self.logs_seen {
            return Ok(());
        }
        self.logs_seen = seen;
        let readings: Vec<_> =
            (0..cluster.masters().len()).map(|n| log_view::read(cluster, n, &self.logs)).collect();
        for reading in readings.iter().filter(|reading| reading.view.running) {
            self.promises.observe(reading.promise)?;
        }
        let views: Vec<_> = readings.into_iter().map(|reading| reading.view).collect();
        let voters = (0..cluster.masters().len())
            .filter_map(|n| cluster.master(n))
            .map(|master| master.raft().membership().voters().count());
        let now = voters.filter(|voters| *voters > 0).min();
        // The entry that adds a voter is committed without it.
        let before = std::mem::replace(&mut self.voters, now);
        let quorum = now.min(before.or(now)).unwrap_or_default() / 2 + 1;
        // An exchanged disk held its entries until then.
        let is_replaced = distrusted.is_some() || self.distrusted.is_some();
        self.distrusted = distrusted;
        self.logs.observe(&views, quorum, is_replaced)
    }

    /// Judges the last inode number of each meta partition.
    pub fn look_at_inodes(&self, cursors: BTreeMap<u64, u64>) -> Result<(), Violation> {
        cursors.into_iter().try_for_each(|(id, last)| {
            let partition = self.newest.meta_partitions.get(&PartitionId(id));
            let judged = partition.map_or(Ok(()), |partition| inodes::check(partition, last));
            Exemption::ShortRanges.excuses(judged, self.has_short_ranges)
        })
    }

    /// Judges who says that it leads.
    pub fn look_at_claims(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        let says_so =
            |id: &usize| cluster.master(id - 1).is_some_and(|it| it.ready_term().is_some());
        let leaders: Vec<usize> = (1..=cluster.masters().len()).filter(says_so).collect();
        self.claims.observe(cluster.world().now(), &leaders)
    }

    fn follow_leader(&mut self, cluster: &Cluster) {
        let (now, fleet) = (cluster.world().now(), cluster.fleet());
        let Some((master, term)) = ready_leader(cluster) else {
            return self.planning.follow(now, fleet, None);
        };
        let leader = Leader { term, moment: &master.moment(), live: &master.live() };
        self.planning.follow(now, fleet, Some(&leader));
    }

    /// Judges what work waits for, and whether clients are told of changes in time. Faults delay a leader, so none
    /// may be in effect.
    pub fn look_at_waits(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        let (now, fleet) = (cluster.world().now(), cluster.fleet());
        let Some((master, term)) = ready_leader(cluster) else { return Ok(()) };
        let moment = master.moment();
        self.planning.look_at_waits(
            now,
            fleet,
            &Leader { term, moment: &moment, live: &master.live() },
        )?;
        let judged =
            self.timely.look(now, &self.planning.ground(&moment.state, fleet), (&master, term));
        Exemption::Adoption.excuses(judged, is_incomplete(&moment.state))
    }

    /// Checks the sizes of queues and maps. To be called every second.
    pub fn look_at_bounds(&mut self, cluster: &Cluster) -> Result<(), Violation> {
        self.watch.tasks_arrived(cluster);
        self.follow_leader(cluster);
        variety::sample(cluster.world().now(), cluster.fleet(), &self.newest);
        for n in 0..cluster.masters().len() {
            let Some(master) = cluster.master(n) else { continue };
            let status = master.raft().status();
            let named = |what: &str| format!("master {}'s {what}", n + 1);
            bounds::check(
                &named("waiting proposals"),
                status.proposals_waiting as u64,
                limits::proposals_pending_max() as u64,
            )?;
            bounds::check(
                &named("waiting reads"),
                status.reads_waiting as u64,
                limits::reads_pending_max() as u64,
            )?;
            bounds::check(
                &named("connections"),
                cluster.world().connections(cluster.masters()[n]) as u64,
                CONNECTIONS_MAX,
            )?;
            let held = cluster.world().memory(cluster.masters()[n]).bytes() >> 20;
            self.memory = self.memory.max(held);
            let records = self.newest.data_partitions.len() * PARTITION_BYTES_MAX;
            let most = MEMORY_MIB_MAX + ((records + limits::http_bodies_bytes_max()) >> 20) as u64;
            bounds::check(&named("memory, MiB"), held, most)?;
        }
        Ok(())
    }
}

/// The leader of a whole cluster, and its term.
fn ready_leader(cluster: &Cluster) -> Option<(Arc<Master>, u64)> {
    let master = cluster.master(cluster.leader()?).filter(|_| !cluster.is_bare())?;
    let term = master.ready_term()?.0;
    Some((master, term))
}

/// The lowest version among the voters that this master knows.
fn oldest_voter(cluster: &Cluster, n: usize) -> Option<u32> {
    let (membership, installed) = (cluster.master(n)?.raft().membership(), cluster.installed());
    let positions =
        membership.voters().filter_map(|id| installed.ids.iter().position(|it| *it == id));
    positions.map(|n| installed.versions[n]).min()
}

/// The master's store has the seal of this state. That covers the members too, unlike the digest.
fn is_sealed(cluster: &Cluster, n: usize, state: &State) -> bool {
    let disk = cluster.world().disk(cluster.masters()[n]);
    let stored = disk.value(Path::new(STATE_DIR), Contents::Current, key::SEAL.as_bytes());
    stored.is_none_or(|stored| *stored == *state.seal().as_bytes())
}

/// Another master's membership names this disk: it was added again, though the operator may not
/// know yet.
fn is_known(cluster: &Cluster, n: usize, disk: u64) -> bool {
    let others = (0..cluster.masters().len())
        .filter(|other| *other != n)
        .filter_map(|other| cluster.master(other));
    let member = |membership: &Membership| {
        membership.members.get(&cluster.id(n)).and_then(|member| member.incarnation)
    };
    let named: Vec<_> = others.map(|other| member(&other.raft().membership())).collect();
    // Its voters may have crashed since.
    named.is_empty() || named.contains(&Some(disk))
}

//! Runs of bytes: one master without HTTP and elections, and three partitions of one, two and three replicas.
//! Filling, comparison, the scrubber, the autopilot and the routes' handlers are real.
//!
//! * `rig.rs`: the master and the nodes. `jobs.rs`: what the operator asks for. `blows.rs`: the faults.
//! * `findings.rs`: what operators and clients must be told of damage.

mod blows;
mod findings;
mod jobs;
mod rig;

use super::clients::history::Op;
use super::execute::Ended;
use super::observers::changes::look_at_hosts;
use super::report::Verdict;
use super::setup::incidents::{AWAITS_CRCS, Incident, single_faults};
use super::setup::options::Options;
use crate::checks::Invariant;
use crate::checks::bytes::Bytes;
use crate::checks::{Violation, copies};
use crate::nodes::Write;
use crate::world::World;
use crate::world::entropy::Stream;
use cfs_master::ids::PartitionId;
use cfs_master::model::PartitionKind;
use cfs_master::state::State;
use rig::Rig;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// Clients write, and replicas are judged, this often and after each commit.
const LOOK_EVERY: Duration = Duration::from_secs(10);

type Judged<T = ()> = Result<T, Violation>;

struct Run {
    rig: Rig,
    stream: Stream,
    /// The records at the last look.
    state: Arc<State>,
    oracle: Bytes,
    told: findings::Told,
    /// The faults that each partition still awaits in this job.
    armed: Vec<(PartitionId, Incident)>,
    /// The hosts of each open file.
    open_files: BTreeMap<PartitionId, Vec<String>>,
    overwrites: bool,
    has_written: bool,
    /// Partitions count as too large to read at once.
    are_large: bool,
    looks_at: Duration,
}

/// Plays a run to its verdict.
pub async fn play(world: World, options: &Options) -> Ended {
    let mut stream = world.stream(&["bytes"]);
    let rig = Rig::found(world, options, &mut stream).await;
    rig.fleet.spoil_copies(options.spoils_copies() && options.seed >= single_faults());
    if options.seed >= single_faults() && options.seed % 10 == 9 {
        // Too small for a whole partition.
        rig.fleet.addrs().iter().for_each(|it| rig.fleet.resize(it, Some(200 << 30)));
    }
    if Stream::new(options.seed, &["healing"]).chance(500) {
        // Condemned replicas then stay, and meet later faults.
        rig.read("/autopilot/set?duty=heal&mode=advise&format=json").await;
    }
    let are_large = options.limits.iter().any(|it| it == AWAITS_CRCS);
    let mut run = Run {
        are_large,
        has_written: false,
        state: rig.state(),
        overwrites: stream.chance(500),
        rig,
        stream,
        oracle: Bytes::new(are_large),
        told: findings::Told::default(),
        armed: Vec::new(),
        open_files: BTreeMap::new(),
        looks_at: Duration::ZERO,
    };
    let verdict = run.work(options).await.map_or_else(Verdict::from, |()| Verdict::Passed);
    run.rig.note(verdict.to_string());
    Ended { verdict, ..Ended::default() }
}

impl Run {
    async fn work(&mut self, options: &Options) -> Judged {
        for step in &options.steps {
            if let Op::Job { job, incidents } = &step.op {
                self.perform(*job, incidents).await?;
            }
        }
        self.open_files.clear();
        self.overwrites = false;
        self.damage_is_told().await?;
        if self.stream.chance(100) {
            self.backups_end().await?;
        }
        Ok(())
    }

    fn ids(&self) -> Vec<PartitionId> {
        self.state.data_partitions.keys().copied().collect()
    }

    /// The hosts whose replicas count.
    fn hosts(&self, id: PartitionId) -> Vec<String> {
        copies::counted(&self.state, (PartitionKind::Data, id))
    }

    fn write(&mut self, id: PartitionId, write: Write) {
        self.has_written = true;
        let draw = self.stream.next_u64();
        self.rig.fleet.write(self.rig.wall(), id.0, &self.hosts(id), write, draw);
    }

    /// Lets so many seconds pass, under the oracle.
    async fn pass(&mut self, secs: u32) -> Judged {
        let until = self.rig.world.now() + SEC * secs;
        while self.rig.world.now() < until {
            if let Some(state) = self.rig.next_commit(&self.state, until.min(self.looks_at)).await {
                self.committed(state).await?;
            }
            if self.rig.world.now() >= self.looks_at {
                self.looks_at = self.rig.world.now() + LOOK_EVERY;
                self.look()?;
            }
        }
        Ok(())
    }

    /// L6: `holds` within so many seconds.
    async fn until(&mut self, secs: u32, what: &str, holds: impl Fn(&Self) -> bool) -> Judged {
        for _ in 0..secs / 2 {
            if holds(self) {
                return Ok(());
            }
            self.pass(2).await?;
        }
        Err(Violation::late(Invariant::L6, format!("expected that {what}: {}", self.rig.waits())))
    }

    async fn committed(&mut self, state: Arc<State>) -> Judged {
        let last = std::mem::replace(&mut self.state, state);
        self.rig.tell(&last, &self.state);
        look_at_hosts(&self.rig.fleet, &last, &self.state)?;
        self.oracle.committed(&self.rig.fleet, &last, &self.state)?;
        self.told.committed(&self.rig.fleet, &last, &self.state);
        self.strike_moves(&last).await;
        Ok(())
    }

    fn look(&mut self) -> Judged {
        self.rig.start_due_nodes();
        let fleet = self.rig.fleet.clone();
        for id in self.ids() {
            let lost = |kind, host: &str| fleet.lost_without_fault(kind, host, id.0);
            copies::are_complete((PartitionKind::Data, id), &self.hosts(id), lost)?;
            if let Some(hosts) = self.open_files.get(&id) {
                self.has_written |= fleet.append_to_open_file(id.0, hosts);
            }
            self.clients_see_right_copies(id)?;
        }
        self.oracle.look(&fleet, &self.state)
    }
}

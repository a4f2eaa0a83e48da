//! Checks that see every step: what masters write to their state stores, and what they send to
//! storage nodes.

use crate::checks::audit::{Audit, Exchange};
use crate::checks::deletions::is_finally_deleted;
use crate::checks::durable::Writes;
use crate::checks::records::{self, Records, Shown};
use crate::checks::tasks::{self, Tasks};
use crate::checks::{Violation, deletions};
use crate::nodes::{Deletion, Kind};
use crate::run::clients::caller::Success;
use crate::run::faults::crash_point::{STATE_DIR, Step};
use crate::run::setup::cluster::Cluster;
use crate::world::HostId;
use crate::world::memory::Seen as Held;
use crate::world::probe::Seen;
use cfs_master::ids::PartitionId;
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

#[derive(Default)]
struct Inner {
    writes: BTreeMap<HostId, Writes>,
    tasks: Tasks,
    records: Records,
    audit: Audit,
    /// The newest state of any master that sent something to a storage node.
    acted_on: Option<Arc<State>>,
    /// Until when a node that has deleted a replica counts as having it.
    held_until: BTreeMap<(Kind, u64, String), Duration>,
    /// Each newer state that a master has had, until the observer takes it, and the index of the last.
    states: (Vec<Held<State>>, u64),
    snapshots: u64,
    is_resting: bool,
    found: Option<Violation>,
}

/// The shared findings of these checks.
#[derive(Clone, Default)]
pub struct Watch(Arc<Mutex<Inner>>);

impl Watch {
    /// Looks at every write from now on.
    pub fn begin(&self, cluster: &Cluster) {
        let (watch, masters) = (self.clone(), cluster.masters().to_vec());
        let (world, watched) = (cluster.world().clone(), cluster.clone());
        cluster.world().set_watch(Box::new(move |host, dir, seen| {
            let Some(n) = masters.iter().position(|it| *it == host && dir.as_os_str() == STATE_DIR)
            else {
                return;
            };
            let mut inner = watch.0.lock().expect("lock");
            // It publishes a state after the write, so this is the result of the previous one.
            let state =
                watched.master(n).filter(|_| watched.damaged() != Some(n)).map(|it| it.state());
            if let Some(state) = state.filter(|it| it.applied.0 > inner.states.1) {
                inner.states.1 = state.applied.0;
                inner.states.0.push(Held::new(state, world.memory(host)));
            }
            inner.snapshots += u64::from(matches!(seen, Seen::Installed));
            let writes = inner.writes.entry(host).or_default();
            let judged = match seen {
                Seen::Opened | Seen::Installed => {
                    writes.reset();
                    Ok(())
                }
                Seen::Wrote(batch) => writes.observe(batch),
            };
            if let Seen::Wrote(batch) = seen {
                inner.records.observe(world.now(), batch, world.disk(host).hangs_for());
                inner.audit.observe(world.now(), batch);
            }
            inner.note(judged.map_err(|violation| {
                Violation::new(
                    violation.invariant,
                    format!("{}: {}", name(&masters, host), violation.text),
                )
            }));
        }));
    }

    /// A master takes a step. Only a task for a storage node is judged.
    pub fn steps(&self, cluster: &Cluster, Step { master, sends_task, .. }: Step) {
        if !sends_task {
            return;
        }
        let sender = cluster.master(master);
        let leads = sender.as_ref().is_some_and(|master| master.raft().role().leads());
        let mut inner = self.0.lock().expect("lock");
        if let Some(state) = sender.map(|master| master.state())
            && inner.acted_on.as_ref().is_none_or(|newest| newest.applied < state.applied)
        {
            inner.acted_on = Some(state);
        }
        inner.note(tasks::sent(master, leads));
    }

    /// A storage node is about to delete a replica.
    pub fn deletes(&self, cluster: &Cluster, deletion: &Deletion<'_>) {
        let running = (0..cluster.masters().len())
            .filter_map(|n| cluster.master(n))
            .map(|master| master.state());
        let mut inner = self.0.lock().expect("lock");
        let newest = running.chain(inner.acted_on.clone()).max_by_key(|state| state.applied);
        let judged = newest.map_or(Ok(()), |state| deletions::check(&state, deletion));
        inner.note(judged);
        // One that sets the replica of a discarded partition aside stays its host.
        let until = if deletion.told { cluster.world().now() } else { Duration::MAX };
        let place = (deletion.kind, deletion.partition, deletion.addr.to_owned());
        inner.held_until.insert(place, until);
    }

    /// Judges a command about a replica that was answered with success.
    pub fn succeeded(&self, cluster: &Cluster, success: &Success) -> Result<(), Violation> {
        let Success { command, begun, ended } = success;
        let (id, addr) = (command.partition, &command.addr);
        let inner = self.0.lock().expect("lock");
        let deleted = inner.held_until.get(&(command.kind, id, addr.clone()));
        let held = cluster.fleet().is_complete(addr, id).is_some() || deleted >= Some(begun);
        let Some(state) = &inner.acted_on else { return Ok(()) };
        let (kind, volume) = match command.kind {
            Kind::Data => (
                records::Kind::DataPartition,
                state.data_partitions.get(&PartitionId(id)).map(|it| it.vol_id),
            ),
            Kind::Meta => (
                records::Kind::MetaPartition,
                state.meta_partitions.get(&PartitionId(id)).map(|it| it.vol_id),
            ),
        };
        // The hosts of a deleted volume lose their replicas, and stay in its records meanwhile.
        if volume.and_then(|id| state.volumes.get(&id)).is_none_or(|it| is_finally_deleted(it)) {
            return Ok(());
        }
        command.succeeded(held, inner.records.lacked(kind, id, addr, (*begun, *ended)))
    }

    /// The masters begin with these records.
    pub fn inherit(&self, pairs: &[(Vec<u8>, Vec<u8>)]) {
        self.0.lock().expect("lock").records.begin_with(pairs);
    }

    /// Judges an answer by the audit log. `is_calm`: the masters had no fault meanwhile.
    pub fn answered(&self, exchange: &Exchange, is_calm: bool) -> Result<(), Violation> {
        self.0.lock().expect("lock").audit.judge(exchange, is_calm)
    }

    /// Takes a verdict of another judge.
    pub fn judge(&self, judged: Result<(), Violation>) {
        self.0.lock().expect("lock").note(judged);
    }

    /// A master answered a read.
    pub fn reads(&self, target: &str, shown: &Shown<'_>) {
        let mut inner = self.0.lock().expect("lock");
        let judged = inner.records.judge(shown);
        inner.note(judged.map_err(|violation| {
            Violation::new(violation.invariant, format!("{target}: {}", violation.text))
        }));
    }

    /// Nobody is to ask for anything that makes masters work.
    pub fn is_resting(&self) -> bool {
        self.0.lock().expect("lock").is_resting
    }

    pub fn set_resting(&self, is_resting: bool) {
        self.0.lock().expect("lock").is_resting = is_resting;
    }

    /// Records of replies that were compared with what was stored.
    pub fn compared(&self) -> u64 {
        self.0.lock().expect("lock").records.compared
    }

    /// See [`Records::lives`].
    pub fn lives(&self, text: &str) -> (BTreeSet<String>, Vec<(Duration, String)>) {
        self.0.lock().expect("lock").records.lives(text)
    }

    /// Checks the tasks that storage nodes got since the last call.
    pub fn tasks_arrived(&self, cluster: &Cluster) {
        let mut inner = self.0.lock().expect("lock");
        for entry in cluster.fleet().take_log() {
            let judged = inner.tasks.received(
                &entry.node,
                entry.id.as_str().unwrap_or_default(),
                &entry.uuid,
            );
            inner.note(judged);
        }
    }

    /// The states that masters have gone through since the last call, and the snapshots that they have installed.
    pub fn take_changes(&self) -> (Vec<Held<State>>, u64) {
        let inner = &mut *self.0.lock().expect("lock");
        (std::mem::take(&mut inner.states.0), std::mem::take(&mut inner.snapshots))
    }

    /// The first violation.
    pub fn verdict(&self) -> Result<(), Violation> {
        self.0.lock().expect("lock").found.clone().map_or(Ok(()), Err)
    }
}

fn name(masters: &[HostId], host: HostId) -> String {
    masters
        .iter()
        .position(|master| *master == host)
        .map(|n| format!("master {}", n + 1))
        .unwrap_or_default()
}

impl Inner {
    fn note(&mut self, judged: Result<(), Violation>) {
        if let (Err(violation), None) = (judged, &self.found) {
            self.found = Some(violation);
        }
    }
}

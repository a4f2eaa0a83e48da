//! Which master leads, and the background tasks that run only on the leader.
//!
//! A `LeaderTasks` is one term of this master as leader. It begins when an entry of that term is
//! applied, so that the state has everything acknowledged before, and ends when raft says so. Every
//! master keeps the state in memory: a new leader loads nothing, it only forgets old reports of
//! nodes.

use super::Master;
use crate::env::{Mono, TaskHandle};
use crate::features::hooks;
use crate::ids::Term;
use crate::limits;
use crate::marks::Branch;
use crate::master::access::stages;
use crate::master::adoption::survey::survey_nodes;
use crate::master::group::duties::turn_on_defaults;
use crate::master::group::standby::watch_others;
use crate::master::group::version::raise_version;
use crate::master::live::Live;
use crate::master::moves::carry_out_moves;
use crate::master::moves::drains::disks::poll_drains;
use crate::master::moves::filling::appends;
use crate::master::moves::filling::log_growth::limit_logs;
use crate::master::moves::repairing::{
    clear_repairing_flags, protect_all_hidden, settle_moved_partitions,
};
use crate::master::moves::replica_meta::{remove_forgotten_members, repair_replica_meta};
use crate::master::nodes::contacts::note_contacts;
use crate::master::nodes::fault_domains::{check_fault_domains, found_fault_domains};
use crate::master::nodes::heartbeat::heartbeat_round;
use crate::master::replicas::checks::{
    change_inode_ranges, check_data_partitions, check_meta_partitions,
    create_missing_data_partitions, refresh_statistics,
};
use crate::master::replicas::cleanup::cleanup_round;
use crate::master::replicas::compare::ping_verifiers;
use crate::master::replicas::divergence::{DIVERGENCE_INTERVAL, divergence_round};
use crate::master::replicas::empty_partitions::clean_round;
use crate::master::replicas::loading::load_meta_partitions;
use crate::master::replicas::probes;
use crate::master::scrub;
use crate::master::volumes::deletion::delete_volumes;
use crate::master::volumes::usage_limits::record_all_limits;
use crate::model::{Autopilot, ClusterValue, Duty, DutyMode};
use crate::mutants::mutant;
use crate::raft::Role;
use crate::state::migrations;
use crate::wire::reply::ApiError;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// A leader whose tasks panic hands over at most this often: they may panic on every master.
pub const HANDOVER_AFTER_PANIC_INTERVAL: Duration = Duration::from_mins(5);
/// Period of loading the meta partitions of volumes that have changed.
pub const META_LOAD_INTERVAL: Duration = Duration::from_secs(10);
/// Period of resetting replicas that still report a repair although none is under way.
pub const REPAIRING_CHECK_INTERVAL: Duration = Duration::from_mins(5);
/// Interval of checking whether partitions that have moved may take appends again.
const MOVED_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Interval of releasing the backups of removed replicas.
const BACKUPS_INTERVAL: Duration = Duration::from_secs(30);
/// Interval of asking the masters for their versions.
const VERSION_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Disks and nodes that are being decommissioned are checked this often.
pub const DISKS_LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// Interval of looking at the connections to nodes whose reports are late.
const CONTACTS_INTERVAL: Duration = Duration::from_secs(3);
/// A master that cannot read a record tries to hand over leadership this often.
const UNREADABLE_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of the scrubber's rounds.
const SCRUB_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of looking for data nodes that have restarted.
const RESTARTS_INTERVAL: Duration = Duration::from_secs(5);
const VERIFIERS_INTERVAL: Duration = Duration::from_secs(10);
/// Period of the look at what nodes hold besides the records.
const SURVEY_INTERVAL: Duration = Duration::from_secs(30);
/// The leader asks the other masters for their backups and certificates this often.
const SAFEGUARDS_INTERVAL: Duration = Duration::from_secs(10);

/// The leader, as this master sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leadership {
    /// This master. `ready` when it has applied an entry of its term and stored the first records.
    Leader { term: Term, ready: bool },
    /// Another master, if one is known.
    Follower { leader: Option<String> },
}

impl Leadership {
    /// Why API requests cannot be answered. `None` if this master serves or knows the leader.
    pub fn why_not_ready(&self) -> Option<&'static str> {
        match self {
            Self::Leader { ready: true, .. } | Self::Follower { leader: Some(_) } => None,
            Self::Leader { .. } => Some("elected leader, but not serving yet"),
            Self::Follower { leader: None } => Some("no known leader"),
        }
    }
}

impl Default for Leadership {
    fn default() -> Self {
        Self::Follower { leader: None }
    }
}

impl Master {
    /// Follows the role that raft gives, until raft stops: starts and ends terms as leader.
    pub async fn run(self: Arc<Self>) {
        let mut roles = self.raft.watch();
        let mut tasks: Option<LeaderTasks> = None;
        let mut handed_over: Option<Mono> = None;
        loop {
            let role = *roles.borrow_and_update();
            if tasks.as_ref().is_some_and(|r| !role.leads() || r.term != role.term) {
                tasks.take().expect("just looked").end(&self).await;
            }
            if role.leads() && role.ready && tasks.is_none() {
                tasks = LeaderTasks::begin(&self, &role).await;
            }
            self.leadership.send_if_modified(|seen| {
                let now = self.seen_leadership(&role, tasks.is_some());
                let changed = *seen != now;
                *seen = now;
                changed
            });
            // If the first commit of a term fails, its start is tried again soon.
            let retry = self.env.now()
                + Duration::from_millis(if role.leads() && role.ready && tasks.is_none() {
                    200
                } else {
                    3_600_000
                });
            let lost = tokio::select! {
                biased;
                _ = self.raft.stopped() => break,
                _ = self.env.until(retry, roles.changed()) => None,
                Some(lost) = async { tasks.as_mut()?.ended.recv().await } => Some(lost),
            };
            // A task panicked: another master takes over, or this one restarts its tasks.
            if let Some(task) = lost.filter(|_| !mutant!("a task that panics is not missed")) {
                Branch::TaskPanicked.reach();
                tracing::error!(task, "leader task panicked: handing over leadership");
                let now = self.env.now();
                if handed_over.is_none_or(|at| now.since(at) > HANDOVER_AFTER_PANIC_INTERVAL) {
                    handed_over = Some(now);
                    self.raft.hand_over().await;
                }
                // Not before: requests that a leader still takes begin to send to nodes again.
                if let Some(tasks) = tasks.take() {
                    tasks.end(&self).await;
                }
            }
        }
        if let Some(tasks) = tasks {
            tasks.end(&self).await;
        }
        self.leadership.send_replace(Leadership::default());
    }

    fn seen_leadership(&self, role: &Role, ready: bool) -> Leadership {
        if role.leads() {
            Leadership::Leader { term: role.term, ready }
        } else {
            Leadership::Follower { leader: role.leader.and_then(|id| self.addr_of(id)) }
        }
    }
}

/// Work that the leader repeats.
pub struct Round {
    name: &'static str,
    every: Duration,
    run: RoundFn,
    /// It changes what nodes hold, so it rests while the master [leaves them alone](Master::leaves_nodes_alone).
    changes_nodes: bool,
    has_own_thread: bool,
}

type RoundFn = for<'a> fn(&'a Arc<Master>, Term) -> BoxFuture<'a, ()>;

impl Round {
    pub const fn new(name: &'static str, every: Duration, run: RoundFn) -> Self {
        Self { name, every, run, changes_nodes: false, has_own_thread: false }
    }

    /// Work that changes what nodes hold.
    pub const fn changing(name: &'static str, every: Duration, run: RoundFn) -> Self {
        Self { changes_nodes: true, ..Self::new(name, every, run) }
    }

    /// Work that no other round may delay.
    const fn urgent(name: &'static str, every: Duration, run: RoundFn) -> Self {
        Self { has_own_thread: true, ..Self::new(name, every, run) }
    }
}

const ROUNDS: &[Round] = &[
    Round::urgent("heartbeats", limits::HEARTBEAT_INTERVAL, |m, _| Box::pin(heartbeat_round(m))),
    Round::urgent("silent nodes", CONTACTS_INTERVAL, |m, _| Box::pin(note_contacts(m))),
    Round::new("version", VERSION_CHECK_INTERVAL, |m, _| {
        Box::pin(async move {
            raise_version(m).await;
            turn_on_defaults(m).await;
            stages::advance(m).await;
        })
    }),
    Round::changing("moved partitions", MOVED_CHECK_INTERVAL, |m, term| {
        Box::pin(settle_moved_partitions(m, term))
    }),
    Round::changing("hidden replicas", MOVED_CHECK_INTERVAL, |m, term| {
        Box::pin(protect_all_hidden(m, term))
    }),
    Round::changing("backups of replicas", BACKUPS_INTERVAL, |m, term| {
        Box::pin(super::moves::backups::round(m, term))
    }),
    Round::changing("raft logs of copies", MOVED_CHECK_INTERVAL, |m, term| {
        Box::pin(limit_logs(m, term))
    }),
    Round::changing("appends behind fences", appends::POLL_INTERVAL, |m, term| {
        Box::pin(appends::watch_appends(m, term))
    }),
    Round::changing("disks and nodes", DISKS_LOOK_INTERVAL, |m, term| {
        Box::pin(poll_drains(m, term))
    }),
    Round::changing("repairing flags", REPAIRING_CHECK_INTERVAL, |m, term| {
        Box::pin(clear_repairing_flags(m, term))
    }),
    Round::changing("forgotten raft members", REPAIRING_CHECK_INTERVAL, |m, term| {
        Box::pin(remove_forgotten_members(m, term))
    }),
    Round::changing("replica meta", limits::CHECK_INTERVAL, |m, term| {
        Box::pin(repair_replica_meta(m, term))
    }),
    Round::changing("probes", probes::PROBE_INTERVAL, |m, term| Box::pin(probes::round(m, term))),
    Round::changing("cleanup", limits::CHECK_INTERVAL, |m, term| Box::pin(cleanup_round(m, term))),
    Round::new("data partition checks", limits::CHECK_INTERVAL, |m, _| {
        Box::pin(check_data_partitions(m))
    }),
    Round::new("meta partition checks", limits::CHECK_INTERVAL, |m, _| {
        Box::pin(check_meta_partitions(m))
    }),
    Round::changing("data partition creation", limits::CHECK_INTERVAL, |m, term| {
        Box::pin(create_missing_data_partitions(m, term))
    }),
    Round::changing("inode ranges", limits::CHECK_INTERVAL, |m, term| {
        Box::pin(change_inode_ranges(m, term))
    }),
    Round::changing("empty meta partitions", limits::CHECK_INTERVAL, |m, term| {
        Box::pin(clean_round(m, term))
    }),
    Round::new("fault domains", limits::CHECK_INTERVAL, |m, _| Box::pin(check_fault_domains(m))),
    Round::changing("volume deletion", limits::CHECK_INTERVAL, |m, term| {
        Box::pin(delete_volumes(m, term))
    }),
    Round::changing("meta divergence", DIVERGENCE_INTERVAL, |m, term| {
        Box::pin(divergence_round(m, term))
    }),
    Round::new("meta partition loads", META_LOAD_INTERVAL, |m, term| {
        Box::pin(load_meta_partitions(m, term))
    }),
    Round::new("safeguards", SAFEGUARDS_INTERVAL, |m, _| {
        Box::pin(super::group::safeguards::ask_others(m))
    }),
    Round::new("survey", SURVEY_INTERVAL, |m, _| Box::pin(survey_nodes(m))),
    Round::new("usage limits", limits::CHECK_INTERVAL, |m, _| Box::pin(record_all_limits(m))),
    Round::changing("scrub", SCRUB_INTERVAL, |m, _| Box::pin(scrub::work(m))),
    Round::changing("verifiers", VERIFIERS_INTERVAL, |m, _| Box::pin(ping_verifiers(m))),
    Round::changing("restarts of data nodes", RESTARTS_INTERVAL, |m, _| {
        Box::pin(scrub::restarts::round(m))
    }),
    Round::changing("damaged replicas", SCRUB_INTERVAL, |m, term| {
        Box::pin(scrub::findings::act(m, term))
    }),
    Round::changing("unused bytes", RESTARTS_INTERVAL, |m, term| {
        Box::pin(scrub::unused::round(m, term))
    }),
    Round::new("statistics", limits::STATISTICS_INTERVAL, |m, _| Box::pin(refresh_statistics(m))),
];

/// The background tasks of one term as leader.
struct LeaderTasks {
    term: Term,
    tasks: Vec<TaskHandle>,
    /// Names of tasks that have ended: only a panic ends one.
    ended: mpsc::UnboundedReceiver<&'static str>,
}

/// Sends the name of a task when it is dropped, which is when the task ends.
struct Lasting(&'static str, mpsc::UnboundedSender<&'static str>);

impl Drop for Lasting {
    fn drop(&mut self) {
        // After the end of the term there is no receiver.
        let _ = self.1.send(self.0);
    }
}

impl LeaderTasks {
    async fn begin(master: &Arc<Master>, role: &Role) -> Option<Self> {
        // A leader of a later release may have stored it since this master started.
        if let Some((key, why)) = master.state().unreadable_safeguard() {
            tracing::error!(key, why, "cannot lead with an unreadable record: upgrade this master");
            master.raft.hand_over().await;
            master.env.sleep(UNREADABLE_RETRY_INTERVAL).await;
            return None;
        }
        Branch::TermBegins.reach();
        tracing::info!(term = role.term.0, "this master is now the leader");
        let before =
            std::mem::replace(&mut *master.live(), Live::new(&master.state(), master.env.now()));
        // No request waits until millions of old reports are freed.
        master.env.tasks.spawn_apart("old reports", Box::pin(async move { drop(before) }));
        master.cached.clear();
        *master.pacer.lock() = Default::default();
        if let Err(why) = master.prepare_store().await {
            tracing::warn!(term = role.term.0, %why, "leader failed to initialize the cluster metadata: will retry");
            return None;
        }
        let term = role.term;
        master.live().moves.begin(&master.state(), term, master.env.now().0);
        let mut tasks = Vec::new();
        let (ends, ended) = mpsc::unbounded_channel();
        if master.mirror.get().is_some() {
            return Some(Self { term, tasks, ended });
        }
        if master.standby.begin(&master.state()) {
            let (watch, lasting) = (watch_others(master.clone()), Lasting("standby", ends.clone()));
            tasks.push(master.env.spawn("standby", async move {
                let _lasting = lasting;
                watch.await;
            }));
        }
        let (m, lasting) = (master.clone(), Lasting("moves", ends.clone()));
        tasks.push(master.env.spawn("moves", async move {
            let _lasting = lasting;
            m.standby.ended().await;
            carry_out_moves(m, term).await;
        }));
        let runs = |it: &&Round| master.only_rounds.get().is_none_or(|all| all.contains(&it.name));
        for round in ROUNDS.iter().chain(hooks::ROUNDS).filter(runs) {
            let (m, lasting) = (master.clone(), Lasting(round.name, ends.clone()));
            let repeat = Box::pin(async move {
                let _lasting = lasting;
                loop {
                    let began = m.env.now();
                    let rests = round.changes_nodes && m.leaves_nodes_alone();
                    // While this master is stalled, another one may lead.
                    if m.standstill().is_none() && !rests {
                        (round.run)(&m, term).await;
                    }
                    let wall = m.env.wall();
                    // Pauses even after a round that took longer than the period.
                    let due = (began + round.every).max(m.env.now());
                    m.env.clock.sleep_until(due + Duration::from_millis(10)).await;
                    while mutant!("rounds go by the wall clock") && m.env.wall() < wall {
                        m.env.sleep(round.every).await;
                    }
                }
            });
            tasks.push(match round.has_own_thread {
                true => master.env.tasks.spawn_apart(round.name, repeat),
                false => master.env.tasks.spawn(round.name, repeat),
            });
        }
        Some(Self { term, tasks, ended })
    }

    async fn end(self, master: &Master) {
        Branch::TermEnds.reach();
        tracing::info!(term = self.term.0, "this master is no longer the leader");
        for task in &self.tasks {
            task.abort();
        }
        for task in self.tasks {
            task.join().await;
        }
        master.senders.retain(|_| false);
        master.cached.clear();
    }
}

impl Master {
    /// Commits what must be stored before a leader serves.
    async fn prepare_store(&self) -> Result<(), ApiError> {
        self.found_cluster().await?;
        while migrations::are_pending(&self.state()) {
            let wall_secs = self.env.wall().secs();
            let migrated = self.commit("migration", |state, txn| {
                migrations::advance(state, txn, wall_secs);
                Ok(())
            });
            migrated.await?;
        }
        Ok(())
    }

    /// Writes the cluster record and the root user of a new cluster, and protects any that is not yet.
    async fn found_cluster(&self) -> Result<(), ApiError> {
        let name = self.config.cluster_name.clone();
        let created = self.env.wall().secs();
        let root = crate::master::access::users::new_root(self);
        self.commit("found cluster", |state, txn| {
            if state.cluster.is_none() {
                txn.put(ClusterValue {
                    fault_domain: self.config.fault_domain,
                    auto_mp_migrate: self.config.auto_meta_partition_migrate,
                    data_partition_timeout_sec: self.config.data_partition_timeout.as_secs() as i64,
                    meta_partition_timeout_sec: self.config.meta_partition_timeout.as_secs() as i64,
                    meta_node_memory_high_per: self.config.meta_node_memory_high,
                    meta_node_memory_low_per: self.config.meta_node_memory_low,
                    // 0 stands for the minimum of 1, until the limit is first changed.
                    decommission_disk_limit: 0,
                    ..ClusterValue::new(&name, created)
                });
            }
            if state.cluster.is_none()
                && state.imported.is_none()
                && !self.config.autopilot.is_empty()
            {
                let mut autopilot = Autopilot::default();
                autopilot.settings.set_mode(&self.config.autopilot, DutyMode::On);
                if Duty::PLANNED.iter().all(|it| self.config.autopilot.contains(it)) {
                    autopilot.settings.set_mode(&[Duty::Slow], DutyMode::On);
                }
                txn.put(autopilot);
            }
            if !state.users.contains_key("root") {
                let (user, key) = root.clone();
                txn.put(user);
                txn.put(key);
            }
            found_fault_domains(self, state, txn);
            stages::begin(self, state, txn);
            Ok(())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_master_is_ready_when_it_serves_or_knows_the_leader() {
        let follows =
            |leader: Option<&str>| Leadership::Follower { leader: leader.map(str::to_owned) };
        let leads = |ready| Leadership::Leader { term: Term(1), ready };
        for (leadership, is_ready) in [
            (leads(true), true),
            (leads(false), false),
            (follows(Some("a:1")), true),
            (follows(None), false),
        ] {
            assert_eq!(leadership.why_not_ready().is_none(), is_ready, "{leadership:?}");
        }
    }
}

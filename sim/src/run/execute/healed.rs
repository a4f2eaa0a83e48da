//! Judges a run after its faults have ended: all come back, agree, and finish what was begun.

use super::{LOOK_EVERY, Run};
use crate::checks::Invariant;
use crate::checks::exemptions::Exemption;
use crate::checks::repeat::{self, Registered};
use crate::checks::{
    Violation, acknowledged, bounds, contents, linear, model, progress, reads, times,
};
use crate::http;
use crate::nodes::{Kind, LIMITED_VOLUME};
use crate::run::clients::client::Client;
use crate::run::clients::history::{Event, Op};
use crate::run::clients::request::is_in_history;
use crate::run::faults::crash_point::{LOG_DIR, STATE_DIR};
use crate::run::observers::holdings::Agreement;
use crate::run::observers::{active, diagnosis};
use crate::run::report::Verdict;
use crate::run::setup::cluster::master_addr;
use crate::run::setup::conditions::{Condition, NEXT_VERSION};
use crate::world::HostId;
use crate::world::disk::{Contents, Disk};
use crate::world::entropy::Stream;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;

use cfs_master::model::{Counter, key};

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Tries to read the stores until all masters have applied the same entries.
const STORE_LOOKS: usize = 500;
/// Interval of checking the progress after healing.
const ASK_EVERY: Duration = Duration::from_millis(250);
/// The limit after healing. Running moves, deletions and creations need fewer than six.
const COMMITS_A_SECOND_MAX: u64 = 15;
/// What is left to do after healing counts as done over this time at least.
const COMMITS_JUDGED_OVER: Duration = Duration::from_secs(60);

/// So many runs in a thousand end with a rest. Masters forget what they keep for ten minutes first.
const RESTS_PER_MILLE: u64 = 20;
const SETTLES_WITHIN: Duration = Duration::from_secs(750);
const RESTS_FOR: Duration = Duration::from_mins(5);
const REST_SAMPLES: usize = 6;
const RECORDS_MORE: u64 = 3;
const CONNECTIONS_MORE: u64 = 20;
const KIB_MORE: u64 = 2 << 10;

impl Run {
    pub(super) async fn after_healing(&mut self) -> Result<(), Verdict> {
        let healed = self.world().now();
        let committed = self.observer.logs.commit();
        let env = self.world().enter(self.visitor).await;
        let leader = self
            .wait(healed, progress::LEADER_WITHIN, |run| run.cluster.ready_leader().is_some())
            .await?;
        progress::check("ready leader", progress::LEADER_WITHIN, leader, || self.cluster.roles())?;

        let user = |tries| Op::CreateUser { user: format!("after{tries}") };
        let written = self.first_done(healed, progress::WRITE_WITHIN, &env, user).await?;
        progress::check("acknowledged write", progress::WRITE_WITHIN, written, || {
            self.last_answer()
        })?;

        let (active, view) = self.nodes_active(healed, &env).await?;
        progress::check("heartbeat of every node", progress::NODES_WITHIN, active, || view)?;

        // A master that asks a dead node to create a replica waits for it a while.
        if !Exemption::VolumeAfterLoss
            .applies(self.options.loss.is_some_and(|loss| loss.is_of_nodes()))
        {
            let volume = |tries| Op::Create { volume: format!("after-{tries}") };
            let made = self.first_done(healed, progress::VOLUME_WITHIN, &env, volume).await?;
            progress::check("new volume", progress::VOLUME_WITHIN, made, || self.last_answer())?;
        }

        self.settle(async |run| run.all_are_back()).await?;
        if self.options.has(Condition::Upgrade) {
            self.settle(async |run| run.is_upgraded()).await?;
        }
        self.all_answer(&env).await?;
        self.settle(async |run| run.agrees()).await?;
        self.settle(async |run| diagnosis::judge(&env, &run.cluster, &run.lost_nodes()).await)
            .await?;
        if self.options.files && !Exemption::QuotaAfterLoss.applies(self.has_lost_a_meta_node()) {
            self.settle(async |run| run.tenant_is_told(true)).await?;
            self.tenant.delete_files(self.cluster.fleet());
            self.settle(async |run| run.tenant_is_told(false)).await?;
        }
        let judged = (self.world().now() - healed).max(COMMITS_JUDGED_OVER);
        let rate = (self.observer.logs.commit() - committed) / judged.as_secs();
        bounds::check(
            "commits a second while no client asks for anything",
            rate,
            COMMITS_A_SECOND_MAX,
        )?;

        if Stream::new(self.options.seed, &["rest"]).chance(RESTS_PER_MILLE) {
            self.observer.watch().set_resting(true);
            self.rest().await?;
            self.observer.watch().set_resting(false);
        }
        if !self.lost_nodes().is_empty() {
            self.follow_advice(&env).await?;
        }
        self.stores_are_equal().await?;
        self.register_again(&env).await?;
        if let Some(violation) = self.villain.found().or(self.history.found()) {
            return Err(violation.into());
        }
        let (_, state) = self.cluster.ready_leader().ok_or_else(|| {
            Verdict::from(Violation::late(Invariant::L1, "the leader is gone again"))
        })?;
        let judged = state.volumes.values().filter(|volume| is_in_history(&volume.name));
        let present =
            judged.map(|volume| (volume.name.clone(), u64::from(volume.status.0))).collect();
        let history = self.history.as_judged();
        acknowledged::check(&history, &present)?;
        reads::check(&history)?;
        self.judged = linear::check(&history)? as u64;
        match self.cluster.fleet().breaches().first() {
            Some(breach) => Err(Verdict::from(Violation::new(
                Invariant::T3,
                format!("{}: {}", breach.node, breach.what),
            ))),
            None => Ok(()),
        }
    }

    /// Lets time pass until the goal holds, as long as the cluster converges.
    async fn settle(
        &mut self,
        goal: impl AsyncFn(&Run) -> Result<(), Violation>,
    ) -> Result<(), Verdict> {
        let since = self.world().now();
        loop {
            self.observer.look_at_waits(&self.cluster)?;
            let Err(missed) = goal(self).await else { return Ok(()) };
            let now = self.world().now();
            self.observer.planning.convergence.judge(since, now, &missed)?;
            self.look_until(now + ASK_EVERY * 4).await?;
        }
    }

    /// T4. Operations that were delayed before healing may still come.
    fn agrees(&self) -> Result<(), Violation> {
        let (_, state) =
            self.cluster.ready_leader().ok_or(Violation::late(Invariant::L1, "no leader"))?;
        match self.cluster.fleet().is_late() {
            true => Err(Violation::late(Invariant::T4, "an operation is still delayed")),
            false => Agreement::of(
                &state,
                self.cluster.fleet(),
                &self.lost_nodes(),
                &self.observer.planning.waits,
            )
            .verdict(),
        }
    }

    /// T5: all meta nodes stop the tenant, or let it write again.
    fn tenant_is_told(&self, stops: bool) -> Result<(), Violation> {
        let what = if stops {
            "is over its limits and may write"
        } else {
            "holds nothing and may not write"
        };
        let told = [&self.tenant.stopped, &self.tenant.in_view].map(|it| it.nodes_told(stops));
        let is_told = told == [self.options.meta_nodes; 2];
        is_told
            .then_some(())
            .ok_or(Violation::late(Invariant::T5, format!("the tenant of {LIMITED_VOLUME} {what}")))
    }

    /// L2: at rest nothing grows. The autopilot may start a move at any time, and then the rest begins again.
    async fn rest(&mut self) -> Result<(), Verdict> {
        let moves = |run: &Run| {
            let state = run.observer.newest();
            (state.counter(Counter::Move), state.moves.len())
        };
        let (since, mut last, mut first) =
            (self.world().now(), (moves(self), self.world().now()), None);
        loop {
            self.look_until(self.world().now() + RESTS_FOR / 10).await?;
            let now = self.world().now();
            if moves(self) != last.0 {
                (last, first) = ((moves(self), now), None);
                self.observer.planning.convergence.judge(
                    since,
                    now,
                    &Violation::late(Invariant::L2, "no rest"),
                )?;
            } else if now >= last.1 + SETTLES_WITHIN + RESTS_FOR {
                break;
            } else if now >= last.1 + SETTLES_WITHIN {
                first.get_or_insert_with(|| (self.levels(), self.stored_keys()));
            }
        }
        let (before, keys) = first.expect("it has rested");
        // Reports and views in flight count too, but do not stay.
        let mut lowest = self.levels();
        for _ in 0..REST_SAMPLES {
            self.look_until(self.world().now() + Duration::from_secs(1)).await?;
            lowest.iter_mut().zip(self.levels()).for_each(|(it, now)| it.1 = it.1.min(now.1));
        }
        for ((what, before, more), (_, after, _)) in before.into_iter().zip(lowest) {
            bounds::at_rest(what, before, after, more).map_err(|grown| {
                let new = &self.stored_keys() - &keys;
                Verdict::from(Violation::new(
                    Invariant::L2,
                    format!("{}; new keys: {new:?}", grown.text),
                ))
            })?;
        }
        Ok(())
    }

    fn stored_keys(&self) -> BTreeSet<String> {
        let stored = |host: &HostId| self.world().disk(*host).read(Path::new(STATE_DIR));
        let pairs = self.cluster.masters().iter().filter_map(stored).flatten();
        let keys = pairs.map(|(key, _)| String::from_utf8_lossy(&key).into_owned());
        keys.filter(|it| !it.starts_with(key::REVISION_PREFIX)).collect()
    }

    /// What masters hold in all, and by how much it may go up and down.
    fn levels(&self) -> [(&'static str, u64, u64); 3] {
        let masters = self.cluster.masters();
        let sum = |level: &dyn Fn(HostId) -> u64| masters.iter().map(|host| level(*host)).sum();
        let records = |host| {
            self.world().disk(host).read(Path::new(STATE_DIR)).unwrap_or_default().len() as u64
        };
        // They keep the newest entries of the log in memory, and deletions that wait add some.
        let memory = |host| {
            let log = self.world().disk(host).read(Path::new(LOG_DIR)).unwrap_or_default();
            let log: usize = log.iter().map(|(_, entry)| entry.len()).sum();
            self.world().memory(host).bytes().saturating_sub(log as u64) >> 10
        };
        [
            ("records", sum(&records), RECORDS_MORE),
            ("connections", sum(&|host| self.world().connections(host) as u64), CONNECTIONS_MORE),
            ("KiB of memory", sum(&memory), KIB_MORE),
        ]
    }

    /// Every master is in the group and has applied what the leader has.
    fn all_are_back(&self) -> Result<(), Violation> {
        let is_back = self.operator.busy_with().is_none() && self.cluster.is_together();
        is_back.then_some(()).ok_or_else(|| Violation::late(Invariant::L1, self.cluster.roles()))
    }

    fn is_upgraded(&self) -> Result<(), Violation> {
        match self.observer.newest().group_version() {
            NEXT_VERSION => Ok(()),
            old => Err(Violation::late(
                Invariant::R13,
                format!("upgraded masters stay at version {old}"),
            )),
        }
    }

    /// Every master answers, whatever has failed in it.
    async fn all_answer(&mut self, env: &Env) -> Result<(), Verdict> {
        for n in self.cluster.left() {
            let (by, server) = (env.now() + Duration::from_secs(10), master_addr(n));
            let path = "/admin/getIp";
            if let Err(error) =
                http::call(env, &server, Method::GET, path, Bytes::new(), by, by).await
            {
                let text = format!("master {} does not answer: {error}", n + 1);
                return Err(Verdict::from(Violation::late(Invariant::L1, text)));
            }
        }
        Ok(())
    }

    /// D2: two masters that have applied the same entries have equal stores, byte for byte.
    async fn stores_are_equal(&mut self) -> Result<(), Verdict> {
        for _ in 0..STORE_LOOKS {
            let hosts = self.cluster.left().into_iter().map(|n| self.cluster.masters()[n]);
            let disks: Vec<Arc<Disk>> = hosts.map(|host| self.world().disk(host)).collect();
            let applied = |disk: &Disk| {
                disk.value(Path::new(STATE_DIR), Contents::Current, key::APPLIED.as_bytes())
            };
            if disks
                .iter()
                .all(|disk| applied(disk).is_some() && applied(disk) == applied(&disks[0]))
            {
                let store = |disk: &Disk| disk.read(Path::new(STATE_DIR)).unwrap_or_default();
                let first = store(&disks[0]);
                self.outcome = times::outcome(&first);
                if let Some(file) = std::env::var_os("SIM_RECORDS") {
                    std::fs::write(file, times::timeless(&first))
                        .expect("SIM_RECORDS can be written");
                }
                for (n, disk) in disks.iter().enumerate().skip(1) {
                    contents::check(
                        ("master 1", &format!("master {}", n + 1)),
                        &first,
                        &store(disk),
                    )?;
                }
                return Ok(());
            }
            self.look_until(self.world().now() + LOOK_EVERY).await?;
        }
        Err(Verdict::from(Violation::late(Invariant::L1, "the masters never hold the same")))
    }

    /// A3: every node registers once more.
    async fn register_again(&mut self, env: &Env) -> Result<(), Verdict> {
        loop {
            let before = self.registered();
            for (host, addr) in self.cluster.nodes().to_vec() {
                if !self.cluster.is_lost(host) {
                    self.cluster.fleet().register(env, &addr).await;
                }
            }
            self.look_until(self.world().now() + ASK_EVERY).await?;
            let (Some(before), Some(after)) = (before, self.registered()) else {
                let gone = Violation::late(Invariant::L1, "the leader is gone again");
                return Err(gone.into());
            };
            // The last requests of clients make volumes, which take ids too.
            let newest =
                self.cluster.ready_leader().and_then(|(_, state)| Some(state.volumes.get_max()?.0));
            if newest.is_none_or(|volume| volume.0 <= before.last_id) {
                return repeat::check(&before, &after).map_err(Verdict::from);
            }
        }
    }

    fn registered(&self) -> Option<Registered> {
        let (_, state) = self.cluster.ready_leader()?;
        let data = state.data_nodes.values().map(|node| (node.addr.clone(), node.id.0));
        let meta = state.meta_nodes.values().map(|node| (node.addr.clone(), node.id.0));
        Some(Registered {
            nodes: data.chain(meta).filter(|(addr, _)| !model::is_its(addr)).collect(),
            last_id: state.counter(Counter::Common),
        })
    }

    /// Waits for a condition. Returns how long after healing it became true; `None`: it did not in
    /// time.
    async fn wait(
        &mut self,
        healed: Duration,
        within: Duration,
        holds: impl Fn(&Run) -> bool,
    ) -> Result<Option<Duration>, Verdict> {
        while self.world().now() <= healed + within {
            if holds(self) {
                return Ok(Some(self.world().now() - healed));
            }
            self.look_until(self.world().now() + ASK_EVERY).await?;
        }
        Ok(None)
    }

    /// Asks for something again and again until it is done. Returns how long after healing that was.
    async fn first_done(
        &mut self,
        healed: Duration,
        within: Duration,
        env: &Env,
        op: impl Fn(usize) -> Op,
    ) -> Result<Option<Duration>, Verdict> {
        let world = self.world().clone();
        let visitor = Client {
            world,
            host: self.visitor,
            caller: self.caller(self.options.clients)(env.clone()),
            insists: false,
        };
        let mut tries = 0;
        while self.world().now() <= healed + within {
            tries += 1;
            // A master that was taken out of the group waits long for a leader.
            let outside = self.operator.busy_with();
            let left: Vec<usize> =
                self.cluster.left().into_iter().filter(|n| Some(*n) != outside).collect();
            let event = visitor.perform(left[tries % left.len()], op(tries)).await;
            if event.is_done() {
                return Ok(event.ended.map(|at| at - healed));
            }
            self.look_until(self.world().now() + ASK_EVERY).await?;
        }
        Ok(None)
    }

    /// Waits until every node is active. Returns the time since healing, and the nodes that were
    /// inactive at the last look.
    async fn nodes_active(
        &mut self,
        healed: Duration,
        env: &Env,
    ) -> Result<(Option<Duration>, String), Verdict> {
        let mut pending = String::new();
        let (left, lost) = (self.cluster.left(), self.lost_nodes());
        let mut started = healed;
        for n in left.into_iter().cycle() {
            let starts =
                |addr: &String| !lost.contains(addr) && !self.cluster.fleet().has_started(addr);
            if self.cluster.nodes().iter().any(|(_, addr)| starts(addr)) {
                started = self.world().now().min(healed + progress::NODE_STARTS_LATER);
            }
            if self.world().now() > started + progress::NODES_WITHIN {
                break;
            }
            let (by, server) = (env.now() + Duration::from_secs(10), master_addr(n));
            match http::call(env, &server, Method::GET, "/admin/getCluster", Bytes::new(), by, by)
                .await
            {
                Ok(answer) => {
                    pending = active::missing(&answer.body, self.cluster.nodes().len(), &lost)
                }
                Err(error) => pending = format!("{server}: {error}"),
            }
            if pending.is_empty() {
                return Ok((Some(self.world().now() - started), pending));
            }
            self.look_until(self.world().now() + ASK_EVERY).await?;
        }
        Ok((None, pending))
    }

    fn has_lost_a_meta_node(&self) -> bool {
        let lost = self.lost_nodes();
        self.cluster
            .fleet()
            .kinds()
            .iter()
            .any(|(kind, addr)| *kind == Kind::Meta && lost.contains(addr))
    }

    /// Addresses of storage nodes that never come back.
    fn lost_nodes(&self) -> Vec<String> {
        let nodes = self.cluster.nodes().iter();
        nodes
            .filter(|(host, _)| self.cluster.is_lost(*host))
            .map(|(_, addr)| addr.clone())
            .collect()
    }

    fn last_answer(&self) -> String {
        self.history.all().last().map(Event::to_string).unwrap_or_default()
    }
}

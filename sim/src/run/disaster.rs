//! Runs in which all masters are lost, or the majority of a partition, and an operator follows the
//! manual. Nodes start at any time, and take their time.

mod daily;
mod go_leader;
mod importing;
mod recovery;
mod restoring;
mod rolling;

use super::clients::caller::History;
use super::clients::hostile::Villain;
use super::clients::operator::Operator;
use super::faults::fault::Planned;
use super::faults::inject::Injector;
use super::observers::observe::Observer;
use super::report::Verdict;
use super::setup::cluster::{Cluster, master_addr};
use super::setup::options::{Disaster, Options};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::survival::Estate;
use crate::http;
use crate::nodes::Kind;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use crate::world::{Crash, World};
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_master::model::PartitionKind;
use cfs_master::state::State;
use futures::future::{Either, select};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// A node opens its replicas within this time.
const LOADS_WITHIN: Duration = Duration::from_secs(40);
/// A leader has compared the raft members of all replicas by then.
const MEMBERS_CHECKED_WITHIN: Duration = Duration::from_mins(6);
/// A mishap waits for a request this long after the last fault.
const MISHAPS_WAIT_FOR: Duration = Duration::from_secs(20);

/// Plays a run to its verdict. Also returns how often each rare thing happened.
pub async fn play(
    world: World,
    options: &Options,
    kind: Disaster,
    observer: Observer,
) -> (Verdict, BTreeMap<&'static str, u64>) {
    let cluster = Cluster::new(world.clone(), options);
    let env = world.enter(world.add_host("operator", IpAddr::from([10, 0, 9, 200]))).await;
    let watch: Arc<Mutex<Watch>> = Arc::default();
    let sentry = watch.clone();
    cluster.fleet().before_deletions(Box::new(move |deletion| {
        let watch = &mut *sentry.lock().expect("lock");
        watch.found = watch.found.take().or(watch.estate.may_lose(deletion).err());
    }));
    let sentry = watch.clone();
    super::clients::user::start(&cluster, options, move |it| {
        sentry.lock().expect("lock").found = Some(it)
    });
    let stream = world.stream(&["disaster"]);
    observer.begin(&cluster);
    let observer = Mutex::new(observer);
    let mut scene = Scene {
        options: options.clone(),
        helpers: (Operator::new(cluster.clone()), Villain::new(world.clone(), History::default())),
        faults_end: Duration::ZERO,
        cluster,
        env,
        stream,
        watch,
        observer,
        marks: BTreeMap::new(),
    };
    let played = match kind {
        Disaster::Recover => scene.recover().await,
        Disaster::Import => scene.import().await,
        _ => scene.restore(kind).await,
    };
    let verdict = scene.judge().and(played).err().unwrap_or_default();
    world.note(None, What::Mark(verdict.to_string()));
    (verdict, scene.marks)
}

#[derive(Default)]
struct Watch {
    estate: Estate,
    found: Option<Violation>,
}

/// A cluster and its operator.
struct Scene {
    cluster: Cluster,
    options: Options,
    /// An injector needs them.
    helpers: (Arc<Operator>, Arc<Villain>),
    faults_end: Duration,
    env: Env,
    stream: Stream,
    watch: Arc<Mutex<Watch>>,
    observer: Mutex<Observer>,
    marks: BTreeMap<&'static str, u64>,
}

impl Scene {
    fn mark(&mut self, what: &'static str) {
        self.say(what);
        *self.marks.entry(what).or_default() += 1;
    }

    fn say(&self, what: &str) {
        self.cluster.world().note(None, What::Mark(what.to_owned()));
    }

    fn now(&self) -> Duration {
        self.cluster.world().now()
    }

    /// Lets time pass, under the checks of every run.
    async fn sleep(&self, time: Duration) {
        let until = self.now() + time;
        while self.now() < until {
            self.cluster.world().sleep_until(until.min(self.now() + SEC)).await;
            let (observer, cluster) = (&mut *self.observer.lock().expect("lock"), &self.cluster);
            let judged =
                observer.look(cluster, None).and_then(|()| observer.look_at_bounds(cluster));
            let is_calm = self.now() >= self.faults_end;
            let judged = judged
                .and_then(|()| if is_calm { observer.look_at_waits(cluster) } else { Ok(()) });
            let found = &mut self.watch.lock().expect("lock").found;
            *found = found.take().or(judged.err());
        }
    }

    /// Starts the run's faults.
    fn inject(&mut self) -> Arc<Injector> {
        let (now, watch) = (self.now(), self.observer.lock().expect("lock").watch().clone());
        let faults: Vec<Planned> =
            self.options.faults.iter().map(|it| Planned { at: now + it.at, ..*it }).collect();
        let end =
            faults.iter().map(|it| it.at + it.lasts + MISHAPS_WAIT_FOR).fold(now, Duration::max);
        self.faults_end = end;
        self.observer.lock().expect("lock").planning.convergence.is_busy_until(end);
        let (cluster, (operator, villain)) = (self.cluster.clone(), self.helpers.clone());
        let injector = Injector::new(cluster.clone(), operator, villain, watch, &self.options);
        let same = injector.clone();
        drop(madsim::task::spawn(async move {
            same.carry_out(&faults).await;
            cluster.world().sleep_until(end).await;
            cluster.fleet().heal();
        }));
        injector
    }

    /// Waits until they have ended, and until nodes have executed what was delayed.
    async fn outlast_faults(&self) {
        while self.now() <= self.faults_end || self.cluster.fleet().is_late() {
            self.sleep(SEC).await;
        }
    }

    /// Up to `most`, and often just a moment.
    async fn pause(&mut self, most: Duration) {
        let most = if self.stream.chance(400) { most / 200 } else { most };
        let time = self.stream.millis(Duration::ZERO, most);
        self.sleep(time).await;
    }

    fn estate(&self) -> Estate {
        self.watch.lock().expect("lock").estate.clone()
    }

    fn protect(&self, estate: Estate) {
        self.watch.lock().expect("lock").estate = estate;
    }

    /// B1, and what breaks a node. A node may run with a provisional id: B2 judges the last one.
    fn judge(&self) -> Result<(), Verdict> {
        let is_kept = |what: &str| {
            let data = self.estate().0.into_keys().filter(|(kind, _)| *kind == PartitionKind::Data);
            data.into_iter().any(|(_, id)| what.contains(&format!("raft group of {id}:")))
        };
        let breach = self.cluster.fleet().breaches().into_iter().find(|it| {
            // The remains of a deleted volume need no raft group.
            let is_harmless = it.what.contains("leaves the raft group") && !is_kept(&it.what);
            !it.what.starts_with("registered as") && !is_harmless
        });
        let breach =
            breach.map(|it| Violation::new(Invariant::B1, format!("{}: {}", it.node, it.what)));
        self.watch
            .lock()
            .expect("lock")
            .found
            .clone()
            .or(breach)
            .map_or(Ok(()), |it| Err(it.into()))
    }

    /// Fails unless the cluster converges on what the operator has waited for `since` then.
    fn converges(&self, since: Duration, what: impl Into<String>) -> Result<(), Verdict> {
        self.judge()?;
        let convergence = &mut self.observer.lock().expect("lock").planning.convergence;
        Ok(convergence.judge(since, self.now(), &Violation::late(Invariant::B2, what))?)
    }

    async fn state(&self) -> Arc<State> {
        loop {
            match self.cluster.ready_leader() {
                Some((_, state)) if state.cluster.is_some() => return state,
                _ => self.sleep(SEC).await,
            }
        }
    }

    async fn get(&self, target: &str) -> Option<Bytes> {
        self.state().await;
        let (server, by) = (master_addr(self.cluster.leader()?), self.env.now() + SEC * 60);
        Some(
            http::call(&self.env, &server, Method::GET, target, Bytes::new(), by, by)
                .await
                .ok()?
                .body,
        )
    }

    /// The whole reply.
    async fn ask(&self, target: &str) -> Value {
        // A request can take half a minute, and the checks go on meanwhile.
        let (request, checks) = (pin!(self.get(target)), pin!(self.sleep(SEC * 3_600)));
        let Either::Left((body, _)) = select(request, checks).await else {
            unreachable!("requests time out")
        };
        let reply: Value =
            body.and_then(|body| serde_json::from_slice(&body).ok()).unwrap_or_default();
        crate::tally::request(target, reply["code"] == 0);
        self.say(&format!("{target}: {:.600}", reply.to_string()));
        reply
    }

    /// Positions of the nodes of one kind.
    fn nodes(&self, kind: Kind) -> Vec<usize> {
        let all = self.cluster.fleet().kinds().into_iter().enumerate();
        all.filter(|(_, (of, _))| *of == kind).map(|(n, _)| n).collect()
    }

    fn addr(&self, node: usize) -> String {
        self.cluster.nodes()[node].1.clone()
    }

    fn is_up(&self, node: usize) -> bool {
        self.cluster.world().is_up(self.cluster.nodes()[node].0)
    }

    /// Ends a node's process, and starts it again after a while.
    fn restart(&mut self, node: usize, after: Duration) {
        let most = if self.stream.chance(500) { SEC } else { LOADS_WITHIN };
        self.cluster
            .fleet()
            .load_slowly(&self.addr(node), self.stream.millis(Duration::ZERO, most));
        self.cluster.kill_node(node, Crash::Process);
        self.observer
            .lock()
            .expect("lock")
            .planning
            .convergence
            .is_busy_until(self.now() + after + most);
        let cluster = self.cluster.clone();
        self.cluster.world().call(self.now() + after, move || cluster.start_node(node));
    }

    /// B2, as soon as the last moves have ended.
    async fn all_is_reachable(&self) -> Result<(), Verdict> {
        let (fleet, since) = (self.cluster.fleet(), self.now());
        loop {
            let lost = |host: &str, pid| fleet.lost_without_fault(Kind::Data, host, pid);
            let state = self.state().await;
            match self.estate().is_reachable(&state, &fleet.dump(), lost) {
                Ok(()) => return Ok(()),
                // A replica that was down during a forced removal is told in a later round of checks.
                Err(why)
                    if why.text.contains("has the members")
                        && self.now() < since + MEMBERS_CHECKED_WITHIN => {}
                Err(why) if state.moves.is_empty() && state.leftovers.is_empty() => {
                    return Err(why.into());
                }
                Err(why) => self.converges(since, why.text)?,
            }
            self.sleep(SEC * 5).await;
        }
    }
}

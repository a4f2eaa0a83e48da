//! What the operator works with: requests, waiting and verdicts. Times are seconds.

use super::Judged;
use crate::checks::Invariant;
use crate::checks::incidents::Past;
use crate::checks::waits::Work;
use crate::checks::{Violation, namespace, progress};
use crate::nodes::{Fleet, Kind};
use crate::run::clients::request::{AUTH_KEY, OWNER};
use crate::run::clients::writer::Writer;
use crate::run::faults::ambush::Ambush;
use crate::run::faults::crash_point::Step;
use crate::run::observers::holdings::Agreement;
use crate::run::observers::observe::Observer;
use crate::run::setup::cluster::{Cluster, client_ip, master_addr};
use crate::run::setup::options::Options;
use crate::world::entropy::Stream;
use crate::world::probe::Verdict;
use crate::world::trace::What;
use crate::world::{Crash, HostId, World};
use crate::{http, tally};
use ::http::Method;
use cfs_master::env::Env;
use cfs_master::state::State;
use futures::future::join_all;
use serde_json::Value;
use std::fmt::Display;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// The chance of a failover in each second of waiting, besides those at marks, and how many a run has at most.
const FAILOVER_PER_MILLE: u64 = 10;
const FAILOVERS_MAX: u32 = 4;
/// A change on a node has reached the leader by then.
pub const REPORTED_WITHIN: u64 = 10;
/// A volume at rest is checked once a minute.
pub const CHECKED_WITHIN: u64 = 90;
/// Each race is run so many times: the requests need not overlap.
pub const RACES: u64 = 4;

pub struct Desk {
    pub options: Options,
    pub cluster: Cluster,
    pub env: Env,
    pub stream: Stream,
    /// The invariant of the chore in hand.
    pub invariant: Invariant,
    /// The leader crashes now and then while the operator waits.
    pub fails_over: bool,
    pub failovers: u32,
    /// `None` while a replica is damaged on purpose.
    pub(super) writer: Option<Writer>,
    /// What has really happened to the nodes.
    pub past: Past,
    /// A running node may have lost a replica, which then need not stay until it is replaced.
    pub(super) has_lost_replicas: bool,
    ambush: Ambush,
    observer: Observer,
}

impl Desk {
    pub(super) async fn open(world: World, options: &Options, observer: Observer) -> Self {
        let cluster = Cluster::new(world.clone(), options);
        let (watch, guarded) = (observer.watch().clone(), cluster.clone());
        cluster.fleet().before_deletions(Box::new(move |it| watch.deletes(&guarded, it)));
        let (watch, watched) = (observer.watch().clone(), cluster.clone());
        world.set_hook(Some(Box::new(move |host, point, place| {
            if let Some(step) = Step::of(watched.masters(), host, point, place) {
                watch.steps(&watched, step);
            }
            Verdict::Go
        })));
        cluster.fleet().vary();
        observer.begin(&cluster);
        let watch = observer.watch().clone();
        crate::run::clients::user::start(&cluster, options, move |it| watch.judge(Err(it)));
        Self {
            options: options.clone(),
            env: world.enter(world.add_host("operator", client_ip(0))).await,
            stream: world.stream(&["operations"]),
            invariant: Invariant::O4,
            fails_over: false,
            failovers: 0,
            writer: Some(Writer::new(options.seed)),
            past: Past::default(),
            has_lost_replicas: false,
            ambush: Ambush::new(&cluster),
            cluster,
            observer,
        }
    }

    pub fn fleet(&self) -> &Fleet {
        self.cluster.fleet()
    }

    /// The newest records at the last look.
    pub fn state(&self) -> &State {
        self.observer.newest()
    }

    pub fn is_set(&self, key: &str) -> bool {
        self.options.config.get(key).is_some_and(|it| it == true)
    }

    pub fn say(&self, text: String) {
        self.cluster.world().note(None, What::Mark(text));
    }

    pub fn expect(&self, holds: bool, what: impl Display) -> Judged {
        holds.then_some(()).ok_or_else(|| self.missed(what))
    }

    /// Lets a moment pass, as long as the cluster converges on the goal that it has missed `since` then.
    pub async fn persist(&mut self, since: Duration, missed: &Violation, secs: u64) -> Judged {
        let (now, planning) = (self.cluster.world().now(), &mut self.observer.planning);
        let judged = planning.convergence.judge(since, now, missed);
        judged.map_err(|it| Violation {
            text: format!("{}; open: {:?}", it.text, planning.waits.open),
            ..it
        })?;
        self.pass(secs).await
    }

    pub fn now(&self) -> Duration {
        self.cluster.world().now()
    }

    fn missed(&self, what: impl Display) -> Violation {
        Violation::new(self.invariant, format!("expected that {what}"))
    }

    /// The work truly waits for a node, room or an operator.
    pub fn stands(&self, work: &Work) -> bool {
        self.observer.planning.waits.standing.contains(work)
    }

    /// The work has no such reason to wait.
    pub(super) fn is_open(&self, work: &Work) -> bool {
        self.observer.planning.waits.open.iter().any(|it| it.0 == *work)
    }

    /// T4.
    pub fn agrees(&self) -> Judged {
        Agreement::of(self.state(), self.fleet(), &[], &self.observer.planning.waits).verdict()
    }

    /// Lets time pass, under the checks of every run.
    pub async fn pass(&mut self, secs: u64) -> Judged {
        let cluster = self.cluster.clone();
        for _ in 0..secs {
            cluster.world().sleep(SEC).await;
            cluster.world().tidy();
            self.observer.look(&cluster, None)?;
            self.observer.look_at_bounds(&cluster)?;
            self.observer.look_at_waits(&cluster)?;
            if let Some(breach) = cluster.fleet().breaches().first() {
                return Err(Violation::new(
                    Invariant::T3,
                    format!("{}: {}", breach.node, breach.what),
                ));
            }
            namespace::check(&cluster.fleet().lost_names())?;
            self.observer.look_at_inodes(cluster.fleet().last_inodes())?;
            for (host, addr) in cluster.nodes() {
                let world = cluster.world();
                self.past.note(addr, world.is_up(*host) && !world.is_paused(*host));
            }
            let all_run = cluster.nodes().iter().all(|(host, _)| cluster.world().is_up(*host));
            if let Some(writer) = &mut self.writer {
                let now = (cluster.world().now(), self.env.wall().0);
                writer.write(
                    cluster.fleet(),
                    self.observer.newest(),
                    now,
                    all_run && !self.has_lost_replicas,
                )?;
            }
        }
        Ok(())
    }

    pub async fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Judged {
        let (since, missed) = (self.now(), self.missed(what));
        loop {
            let may_fail = self.fails_over && self.failovers < FAILOVERS_MAX;
            if may_fail {
                self.ambush.arm();
            }
            self.persist(since, &missed, 1).await?;
            let is_hit = self.ambush.disarm();
            if is_hit || (may_fail && self.stream.chance(FAILOVER_PER_MILLE)) {
                self.failovers += u32::from(is_hit);
                if !is_hit {
                    self.fail_over();
                }
                self.pass(REPORTED_WITHIN).await?;
            }
            if holds(self) {
                return Ok(());
            }
        }
    }

    pub fn fail_over(&mut self) {
        self.failovers += 1;
        self.cluster.fail_over();
    }

    /// L1: all masters follow one leader in time.
    pub async fn has_one_leader(&mut self) -> Judged {
        let since = self.now();
        self.until("all masters have one leader", |it| it.cluster.has_all_in_office()).await?;
        progress::check(
            "one leader",
            progress::LEADER_WITHIN,
            Some(self.now() - since),
            String::new,
        )
    }

    /// Restarts the masters in turn with these further keys. Each must rejoin before the next one stops.
    pub async fn reconfigure(&mut self, keys: &Value) -> Judged {
        self.cluster.configure(keys);
        for n in 0..self.options.masters {
            self.cluster.kill_master(n, Crash::Process);
            self.cluster.start_master(n);
            self.has_one_leader().await?;
        }
        self.pass(REPORTED_WITHIN).await
    }

    /// Repeats a read until its data are right.
    pub async fn shows(
        &mut self,
        target: &str,
        what: impl Display,
        holds: impl Fn(&Value) -> bool,
    ) -> Judged {
        let since = self.now();
        while let Err(missed) = self.shows_now(target, &what, &holds).await {
            self.persist(since, &missed, 3).await?;
        }
        Ok(())
    }

    pub async fn shows_now(
        &mut self,
        target: &str,
        what: impl Display,
        holds: impl Fn(&Value) -> bool,
    ) -> Judged {
        let reply = self.ask(target).await;
        self.expect(holds(&reply["data"]), format_args!("{target} shows {what}: {reply}"))
    }

    pub fn any_master(&mut self) -> usize {
        self.stream.below(self.options.masters as u64) as usize
    }

    /// The whole reply of any master; null if there is none. A request with a body is a POST.
    pub async fn send(
        &mut self,
        env: &Env,
        headers: &[(&str, &str)],
        target: &str,
        body: String,
    ) -> Value {
        let master = self.any_master();
        self.send_to(master, env, headers, target, body).await
    }

    pub async fn send_to(
        &self,
        master: usize,
        env: &Env,
        headers: &[(&str, &str)],
        target: &str,
        body: String,
    ) -> Value {
        let server = master_addr(master);
        let (method, by) =
            (if body.is_empty() { Method::GET } else { Method::POST }, env.now() + ANSWER_WITHIN);
        let answer =
            http::call_with(env, &server, (method, headers), target, body.into(), by, by).await;
        let body = answer.map(|it| it.body).unwrap_or_default();
        self.say(format!("{target}: {:.300}", String::from_utf8_lossy(&body).trim()));
        let reply: Value = serde_json::from_slice(&body).unwrap_or_default();
        tally::request(target, reply["code"] == 0);
        reply
    }

    pub async fn ask(&mut self, target: &str) -> Value {
        self.send(&self.env.clone(), &[], target, String::new()).await
    }

    /// A request that must succeed. Returns its data.
    pub async fn order(&mut self, target: &str) -> Judged<Value> {
        self.post(target, "").await
    }

    /// The same with a body.
    pub async fn post(&mut self, target: &str, body: impl ToString) -> Judged<Value> {
        let mut reply = self.send(&self.env.clone(), &[], target, body.to_string()).await;
        self.observer.look(&self.cluster, None)?;
        self.expect(reply["code"] == 0, format!("{target} succeeds: {reply}"))?;
        Ok(reply["data"].take())
    }

    pub async fn is_refused(&mut self, target: &str) -> Judged {
        let reply = self.ask(target).await;
        self.expect(reply["code"].as_i64() > Some(0), format!("{target} is refused: {reply}"))
    }

    /// The parameter of a volume that spans the zones, or lies in the first one. Fault domains allow no choice.
    pub fn zones(&self, spans: bool) -> String {
        match spans || self.is_set("faultDomain") {
            true => "crossZone=true".to_owned(),
            false => format!("zoneName={}", self.fleet().zone_of(&self.cluster.nodes()[0].1)),
        }
    }

    pub async fn create(&mut self, volume: &str, params: &str) -> Judged {
        self.order(&creation(volume, params)).await.map(drop)
    }

    pub async fn delete(&mut self, volume: &str) -> Judged {
        self.order(&format!("/vol/delete?name={volume}&authKey={AUTH_KEY}")).await?;
        self.until("the volume is gone", |it| it.state().volume_by_name(volume).is_none()).await
    }

    pub fn stop(&self, addr: &str) {
        self.cluster.kill_node(self.position(addr), Crash::Process);
    }

    pub fn start(&self, addr: &str) {
        self.cluster.start_node(self.position(addr));
    }

    pub fn host_of(&self, addr: &str) -> HostId {
        self.cluster.nodes()[self.position(addr)].0
    }

    fn position(&self, addr: &str) -> usize {
        self.cluster.nodes().iter().position(|(_, it)| it == addr).expect("a node of the run")
    }

    /// From now on the node reports these fields of itself.
    pub fn reports(&self, addr: &str, fields: &Value) {
        self.fleet().report(
            addr,
            fields.as_object().cloned().unwrap_or_default(),
            Default::default(),
            0,
        );
    }

    /// From now on all replicas of a partition report these fields.
    pub fn replicas_report(&self, kind: Kind, id: u64, fields: &Value) {
        for node in self.nodes(kind).iter().filter(|it| it.parts.contains_key(&id)) {
            let fields = fields.as_object().cloned().unwrap_or_default();
            self.fleet().report(&node.addr, Default::default(), fields, id);
        }
    }

    /// Sends requests with their bodies at once.
    pub async fn one_wins(&mut self, requests: [(String, String); 2]) -> Judged {
        let masters = [(); 2].map(|()| self.any_master());
        let sent = requests.iter().zip(masters);
        let replies = join_all(sent.map(|((target, body), master)| {
            self.send_to(master, &self.env, &[], target, body.clone())
        }))
        .await;
        let won = replies.iter().filter(|it| it["code"] == 0).count();
        self.expect(won == 1, format!("one of {requests:?} succeeds: {replies:?}"))
    }
}

/// The capacity of every new volume, GiB.
pub const CAPACITY: u64 = 100;

/// The request that sets a node read-only, or writable. It lacks the final `true` or `false`.
pub fn read_only(kind: Kind, addr: &str) -> String {
    format!(
        "/admin/setNodeRdOnly?addr={addr}&nodeType={}&rdOnly=",
        1 + u8::from(kind == Kind::Data)
    )
}

/// The request that creates a volume.
pub fn creation(volume: &str, params: &str) -> String {
    format!("/admin/createVol?name={volume}&owner={OWNER}&capacity={CAPACITY}&{params}")
}

//! Executes one run from its start to its verdict.

mod advised;
mod healed;

use super::about;
use super::clients::caller::{ANSWER_WITHIN, Caller, History};
use super::clients::client::Client;
use super::clients::history::{Event, Op, Outcome};
use super::clients::hostile::Villain;
use super::clients::names::Names;
use super::clients::operator::Operator;
use super::clients::prober::Prober;
use super::clients::tenant::Tenant;
use super::clients::writer::{WRITE_EVERY, Writer};
use super::clients::{intruder, modeller, owner, reader};
use super::faults::crash_point::{CrashPoint, STATE_DIR};
use super::faults::fault::{Fault, Loss, Planned};
use super::faults::inject::Injector;
use super::faults::together::Pair;
use super::observers::calm::{ANSWERS_EVERY, ANSWERS_EVERY_WHEN_BUSY};
use super::observers::glimpse::{Glimpses, Row};
use super::observers::observe::Observer;
use super::observers::watch::Watch;
use super::report::{Report, Verdict};
use super::setup::certificates::Authority;
use super::setup::cluster::{Cluster, client_ip, master_addr};
use super::setup::conditions::Condition;
use super::setup::inherited::Inherited;
use super::setup::options::{Options, Profile};
use crate::checks::exemptions::{self, Exemption, Tallies};
use crate::checks::{Violation, patience};
use crate::tally;
use crate::world::trace::{self, What};
use crate::world::{self, HostId, World};
use cfs_master::env::{Clock, Env};
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Interval of checking the masters.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(20);

/// A node may look dead for this long after a fault has ended.
pub(super) const LOOKS_DEAD_FOR: Duration = Duration::from_secs(25);

/// With more data partitions, keeping every version of their records costs too much.
const READ_UP_TO: usize = 10_000;

/// A finished run: the report and, to examine a failure, the last events and the whole history.
pub struct Finished {
    pub report: Report,
    pub last_events: Vec<trace::Event>,
    /// Starts, ends, faults, clients and marks, from the beginning.
    pub story: Vec<trace::Event>,
    /// The hosts' names by number.
    pub hosts: Vec<String>,
    pub history: Vec<Event>,
    /// What the masters were, at each change.
    pub rows: Vec<(Duration, Row)>,
    /// What happened to the things that a violation names.
    pub about: Vec<String>,
}

/// Runs a seed to its verdict. A panic of the program is a verdict too.
pub fn execute(options: &Options) -> Finished {
    let window: Arc<Mutex<Option<(World, History)>>> = Arc::default();
    let (glimpses, watch) = (Glimpses::default(), Watch::default());
    let (inside, mut drawn) = (window.clone(), options.clone());
    let authority = options.has(Condition::Tls).then(Authority::default);
    if let Some(authority) = &authority {
        drawn.config.extend(authority.keys_of_masters(options.masters));
        drawn.config.insert("tlsMasters".into(), "only".into());
    }
    let observer = Observer::new(glimpses.clone(), watch.clone());
    let run = AssertUnwindSafe(move || {
        let inherited = drawn.inherits.then(|| Inherited::draw(&drawn));
        world::run(drawn.seed, move |world| async move {
            let history = History::default();
            *inside.lock().expect("lock") = Some((world.clone(), history.clone()));
            // The times in a compressed backup would decide its length, and with it the run (G8).
            // Each node of a new cluster is told all ids that lost masters may have given.
            let always = ["backup_compression", "ids_since_backup_max"].map(str::to_owned);
            cfs_master::limits::chosen::set([&drawn.limits[..], &always].concat());
            let ended = match (drawn.profile, drawn.disaster) {
                (_, Some(kind)) => {
                    let (verdict, marks) =
                        super::disaster::play(world, &drawn, kind, observer).await;
                    Ended { verdict, marks, ..Ended::default() }
                }
                (Profile::Moves, _) => super::moves::play(world, &drawn).await,
                (Profile::Operations, _) => super::operations::play(world, &drawn, observer).await,
                (Profile::Bytes, _) => super::dense::play(world, &drawn).await,
                (Profile::Raft, _) => super::consensus::play(world, &drawn, observer).await,
                _ => {
                    let run = Run::new(world, history, drawn, observer);
                    if let Some(inherited) = inherited {
                        inherited.lay(&run.cluster).await;
                        run.note_inherited(inherited.volumes());
                    }
                    run.run_to_the_end().await
                }
            };
            Ended { exemptions: exemptions::take(), tallies: tally::take(), ..ended }
        })
    });
    let ended = std::panic::catch_unwind(run);
    let (world, history) = window.lock().expect("lock").take().expect("a world was made");
    let (trace_hash, events) = world.trace_hash();
    let history = history.all();
    let Ended {
        verdict,
        faults,
        pairs,
        takeovers,
        marks,
        steps,
        crashes,
        outcome,
        exemptions,
        tallies,
    } = match ended {
        Ok(ended) => ended,
        Err(panic) => {
            let text = panic
                .downcast_ref::<String>()
                .cloned()
                .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            Ended { verdict: Verdict::Panic(text.unwrap_or_default()), ..Ended::default() }
        }
    };
    let (story, hosts) = (world.story(), world.names());
    let about = match &verdict {
        Verdict::Safety(violation) | Verdict::Progress(violation) => {
            about::tell(violation, &watch, &history, &story, &hosts)
        }
        Verdict::Passed | Verdict::Quiet | Verdict::Panic(_) => Vec::new(),
    };
    let report = Report {
        options: options.clone(),
        verdict,
        begun: history.len(),
        done: history.iter().filter(|event| event.is_done()).count(),
        writes: history.iter().filter(|event| event.is_done() && event.op.is_write()).count(),
        unknown: history.iter().filter(|event| event.is_unknown()).count(),
        faults,
        pairs,
        takeovers,
        tallies,
        marks,
        steps,
        crashes,
        virtual_time: world.now(),
        trace_hash,
        outcome,
        exemptions,
        events,
    };
    Finished {
        report,
        last_events: world.last_events(),
        story,
        hosts,
        history,
        rows: glimpses.all(),
        about,
    }
}

/// The verdict of a run and its counts.
#[derive(Default)]
pub(super) struct Ended {
    pub verdict: Verdict,
    pub faults: BTreeMap<(&'static str, &'static str), u32>,
    pub pairs: BTreeMap<Pair, u64>,
    pub takeovers: BTreeMap<String, u64>,
    pub marks: BTreeMap<&'static str, u64>,
    pub steps: BTreeMap<CrashPoint, u64>,
    pub crashes: BTreeMap<CrashPoint, u64>,
    pub outcome: u64,
    pub exemptions: Tallies,
    pub tallies: BTreeMap<String, u64>,
}

struct Run {
    options: Options,
    cluster: Cluster,
    history: History,
    injector: Arc<Injector>,
    operator: Arc<Operator>,
    villain: Arc<Villain>,
    observer: Observer,
    /// A host that reads the cluster after healing, as a client does.
    visitor: HostId,
    prober: Prober,
    tenant: Tenant,
    writer: Writer,
    names: Names,
    /// Volumes and users whose history was judged to the end.
    judged: u64,
    /// A number for what the masters keep in the end, but for times.
    outcome: u64,
}

impl Run {
    fn new(world: World, history: History, options: Options, observer: Observer) -> Self {
        let cluster = Cluster::new(world.clone(), &options);
        let visitor = world.add_host("visitor", client_ip(options.clients));
        let operator = Operator::new(cluster.clone());
        let villain = Villain::new(world.clone(), history.clone());
        let watch = observer.watch().clone();
        let (sentry, guarded) = (watch.clone(), cluster.clone());
        cluster
            .fleet()
            .before_deletions(Box::new(move |deletion| sentry.deletes(&guarded, deletion)));
        let injector = Injector::new(
            cluster.clone(),
            operator.clone(),
            villain.clone(),
            watch.clone(),
            &options,
        );
        cluster.fleet().vary();
        cluster.fleet().spoil_copies(options.spoils_copies());
        world.set_buffer(options.buffer);
        world.set_price_of_work(options.work);
        Self {
            writer: Writer::new(options.seed),
            names: Names::new(options.seed),
            options,
            cluster,
            history,
            injector,
            operator,
            villain,
            observer,
            visitor,
            prober: Prober::default(),
            tenant: Tenant::default(),
            judged: 0,
            outcome: 0,
        }
    }

    async fn run_to_the_end(mut self) -> Ended {
        let verdict = match self.judge().await {
            Err(verdict) => verdict,
            Ok(()) => {
                // If nodes refuse or crash all the time, no working master completes a creation.
                let nodes_fail = self.options.profile != Profile::Survivable
                    && self
                        .options
                        .faults
                        .iter()
                        .any(|it| matches!(it.fault, Fault::Mishap { .. }));
                let is_served =
                    |it: &&Event| it.is_done() || (nodes_fail && it.has_failed_at_nodes());
                let writes = self
                    .history
                    .all()
                    .iter()
                    .filter(is_served)
                    .filter(|it| it.op.is_write())
                    .count();
                if writes < self.options.writes_min { Verdict::Quiet } else { Verdict::Passed }
            }
        };
        self.world().note(None, What::Mark(verdict.to_string()));
        let marks = [
            ("leaders", self.observer.leaders.terms() as u64),
            ("states compared", self.observer.digests.compared()),
            ("ids", self.observer.ids.count() as u64),
            ("repairs", self.operator.repaired()),
            ("entries compared", self.observer.logs.count() as u64),
            ("writes during moves", self.writer.written),
            ("histories judged", self.judged),
            ("replies compared", self.observer.watch().compared()),
            ("MiB of a master", self.observer.memory),
        ];
        let mut faults = self.injector.begun();
        let small = [
            ("small buffers and logs", self.options.is_small()),
            ("few connections", self.options.connections > 0),
            ("work takes time", !self.options.work.is_zero()),
            ("limits of large clusters", !self.options.limits.is_empty()),
        ];
        faults.extend(small.into_iter().filter(|(_, is)| *is).map(|(what, _)| (("FR1", what), 1)));
        let (steps, crashes) = self.injector.steps();
        Ended {
            verdict,
            faults,
            pairs: self.injector.pairs(),
            takeovers: self.observer.takeovers.counts(),
            marks: marks.into_iter().collect(),
            steps,
            crashes,
            outcome: self.outcome,
            ..Ended::default()
        }
    }

    fn world(&self) -> &World {
        self.cluster.world()
    }

    async fn judge(&mut self) -> Result<(), Verdict> {
        self.observer.begin(&self.cluster);
        self.cluster.start_all();
        self.cluster.start_helpers();
        let operator = self.operator.clone();
        drop(madsim::task::spawn(async move { operator.make_room().await }));
        self.start_clients();
        self.prober.start(&self.cluster);
        if self.options.files {
            self.cluster.fleet().let_files_be_made();
            self.tenant.start(&self.cluster, self.options.zones);
        }
        intruder::start(&self.cluster, self.observer.watch(), self.options.seed);
        if owner::is_there(self.options.seed) {
            owner::start(&self.cluster, self.observer.watch(), &self.options);
        }
        if self.options.has(Condition::Backups) {
            super::clients::backups::start(
                &self.cluster,
                self.observer.watch(),
                self.options.length,
            );
        }
        modeller::start(&self.cluster, self.observer.watch(), &self.options);
        if !Exemption::NoReader.applies(self.options.large > READ_UP_TO) {
            self.start_reader();
            let watch = self.observer.watch().clone();
            super::clients::user::start(&self.cluster, &self.options, move |it| {
                watch.judge(Err(it))
            });
        }
        let (injector, schedule) = (self.injector.clone(), self.options.faults.clone());
        drop(madsim::task::spawn(async move { injector.carry_out(&schedule).await }));
        self.look_until(self.options.length).await?;
        self.injector.heal();
        // A leader does not keep up with the many volumes that may wait for their deletion by then.
        self.world().set_price_of_work(Duration::ZERO);
        if let Some(loss) = self.options.loss {
            self.lose(loss);
        }
        self.after_healing().await
    }

    fn start_reader(&self) {
        let stored = self.world().disk(self.cluster.masters()[0]).read(Path::new(STATE_DIR));
        self.observer.watch().inherit(&stored.unwrap_or_default());
        let replays =
            self.options.faults.iter().filter(|it| matches!(it.fault, Fault::ReplayReports { .. }));
        let replays = replays.map(|it| it.at..it.at + it.lasts + LOOKS_DEAD_FOR).collect();
        let (injector, is_prompt) = (self.injector.clone(), self.options.work.is_zero());
        let is_calm_since = move |then, elected| is_prompt && injector.is_led_since(then, elected);
        reader::start(&self.cluster, self.observer.watch(), replays, is_calm_since);
    }

    /// The history begins with the volumes that the masters have inherited.
    fn note_inherited(&self, volumes: impl Iterator<Item = String>) {
        for volume in volumes {
            let (op, outcome) = (Op::Create { volume }, Outcome::Done(Vec::new()));
            let at = Duration::ZERO;
            self.history.begin(Event {
                client: usize::MAX,
                master: 0,
                op,
                begun: at,
                ended: Some(at),
                outcome,
            });
        }
    }

    /// Lets time pass and checks the masters all the time.
    async fn look_until(&mut self, until: Duration) -> Result<(), Verdict> {
        while self.world().now() < until {
            self.world().sleep(LOOK_EVERY).await;
            self.observer.look(&self.cluster, self.operator.distrusted())?;
            if self.world().now().as_millis() % WRITE_EVERY.as_millis() < LOOK_EVERY.as_millis() {
                self.write()?;
            }
            if self.world().now().as_millis() % 1_000 < LOOK_EVERY.as_millis() {
                self.each_second()?;
                self.judge_service()?;
                self.world().tidy();
            }
        }
        Ok(())
    }

    /// T6, T7: clients write to the partitions that move.
    fn write(&mut self) -> Result<(), Violation> {
        let now = self.world().now();
        let is_over = |it: &Planned| now < it.at || now > it.at + it.lasts + LOOKS_DEAD_FOR;
        let is_calm = now < self.options.length && self.options.faults.iter().all(is_over);
        let wall = crate::world::clock::ClockOf(self.world().clock(self.visitor)).wall().0;
        self.writer.write(self.cluster.fleet(), self.observer.newest(), (now, wall), is_calm)
    }

    fn each_second(&mut self) -> Result<(), Violation> {
        self.observer.look_at_bounds(&self.cluster)?;
        for success in self.history.take_successes() {
            self.observer.watch().succeeded(&self.cluster, &success)?;
        }
        for exchange in self.history.take_exchanges() {
            self.observer
                .watch()
                .answered(&exchange, self.injector.is_calm_since(exchange.begun))?;
        }
        if self.world().now() < self.options.length {
            self.observer.look_at_inodes(self.cluster.fleet().make_files())?;
            if self.options.has(Condition::Names) {
                self.names.add(self.cluster.fleet(), self.observer.newest());
            }
        } else {
            self.observer.look_at_waits(&self.cluster)?;
        }
        self.names.judge(self.cluster.fleet(), self.observer.newest())?;
        self.tenant.look(&self.cluster)
    }

    /// L1, L3, A7: the masters that can serve do so, and in time.
    fn judge_service(&mut self) -> Result<(), Violation> {
        let lately = self.world().now().saturating_sub(ANSWER_WITHIN);
        if self.history.asked_for_a_leader(lately) {
            self.injector.let_lead_another();
        }
        let every =
            if self.options.work.is_zero() { ANSWERS_EVERY } else { ANSWERS_EVERY_WHEN_BUSY };
        self.injector.judge_leader(self.prober.answered_at(), every)?;
        let unanswered = self.history.take_unanswered();
        if self.injector.is_calm_since(lately) {
            let judged = unanswered.iter().try_for_each(|target| patience::unanswered(target));
            Exemption::SlowCpu.excuses(judged, !self.options.work.is_zero())?;
        }
        self.observer.look_at_claims(&self.cluster)
    }

    fn start_clients(&self) {
        for (number, host) in self.cluster.clients().iter().enumerate() {
            let (world, until, host) = (self.world().clone(), self.options.length, *host);
            let insists = self.options.insist;
            let steps =
                self.options.steps.iter().filter(|step| step.client == number).cloned().collect();
            let caller = self.caller(number);
            self.world().boot(host, move |env| {
                Client { world, host, caller: caller(env), insists }.work(steps, until)
            });
        }
    }

    /// A caller with this number, for a host whose programs see this Env.
    fn caller(&self, number: usize) -> impl FnOnce(Env) -> Caller + use<> {
        let masters = (0..self.options.masters).map(master_addr).collect();
        let (zones, nodes, history) =
            (self.options.zones, self.cluster.fleet().kinds(), self.history.clone());
        move |env| Caller {
            env,
            number,
            masters,
            zones,
            nodes,
            answer_within: ANSWER_WITHIN,
            history,
        }
    }

    /// Something is gone permanently: what follows is judged without it.
    fn lose(&self, loss: Loss) {
        if !loss.is_of_nodes() {
            // With another master under repair the group would lose its quorum.
            if self.operator.busy_with().is_some() {
                return;
            }
            self.injector.lose_a_master();
        }
        if let Loss::Master { who, errs } = loss {
            self.operator.take_on(who);
            let operator = self.operator.clone();
            drop(madsim::task::spawn(async move { operator.remove_lost(who, errs).await }));
        }
        self.world().note(None, What::Fault(format!("permanently lost: {loss:?}")));
        self.cluster.lose(loss);
    }
}

//! One run of one program: new processes on a filled cluster, and the rows in their order.

use crate::cluster::{Cluster, HUSHED, IDLE, RESTART};
use crate::figure::{Figure, Number};
use crate::load::{
    self, AWAY, BACK, FLOOR, FULL, OURS, READS, Row, Server, TOGETHER, UNKNOWN, WRITES,
};
use crate::polls::Callers;
use crate::stores::Stores;
use crate::{Size, floor, traffic};
use cfs_master::env::{Purpose, tokio::production};
use cfs_master::limits::HEARTBEAT_INTERVAL;
use cfs_master::master::live::FIRST_REPORTS_A_ROUND;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const ASKS_FOR: Duration = Duration::from_secs(2);
/// Three rounds of heartbeats.
const WATCHES_FOR: Duration = Duration::from_secs(18);
/// The mixed requests and the restart must not count against the writes of a large Go master.
const GO_RECOVERS_FOR: Duration = Duration::from_secs(15);
const SNAPSHOT: &str = "writes during a snapshot transfer";

struct Run<'a> {
    cluster: &'a mut Cluster,
    size: &'a Size,
    is_ours: bool,
    figures: Vec<Figure>,
}

/// Measures the rows that `size` selects, and prints each. The masters are stopped afterwards.
pub async fn run(
    cluster: &mut Cluster,
    stores: &Stores,
    size: &Size,
    is_ours: bool,
) -> Result<Vec<Figure>, String> {
    println!("\n{}", if is_ours { "cfs-master" } else { "Go master" });
    let mut run = Run { cluster, size, is_ours, figures: Vec::new() };
    let measured = run.measure(stores).await.map_err(|why| run.cluster.explain(&why));
    run.cluster.stop().await;
    measured.map(|()| run.figures)
}

impl Run<'_> {
    async fn measure(&mut self, stores: &Stores) -> Result<(), String> {
        let size = self.size;
        // The Go master has no setting for the report interval, so its nodes keep it for it.
        let lists_every =
            if self.is_ours { 1 } else { size.reports / HEARTBEAT_INTERVAL.as_secs() };
        self.cluster.nodes.list_every(lists_every);
        let callers =
            size.mounts.map(|_| stores.state().map(|it| Callers::of(&it, size, self.cluster.net)));
        let callers = callers.transpose().map_err(|e| format!("reading the stores: {e}"))?;
        let started = self.cluster.restart(stores).await?;
        self.note([started]);
        let rounds = (size.partitions / FIRST_REPORTS_A_ROUND) as u32;
        // Otherwise the same rows would meet a round of reports in every run.
        let shift = HEARTBEAT_INTERVAL
            * (production().entropy.next_u64(Purpose::Request) % 100) as u32
            / 100;
        let asked = Instant::now() + HEARTBEAT_INTERVAL * rounds + shift;
        sleep_until(asked + HEARTBEAT_INTERVAL).await;
        self.cluster.whole_view().await?;
        let term = self.cluster.term().await?;
        if self.is_ours {
            self.cluster.enable_autopilot().await?;
        }
        if let Some(callers) = callers {
            sleep_until(asked + Duration::from_secs(size.warm_up)).await;
            return self.under_traffic(&callers).await;
        }
        if self.is_ours {
            self.baselines().await?;
        }
        if size.is_large() {
            sleep_until(asked + Duration::from_secs(size.warm_up)).await;
        }
        self.ask(READS).await?;
        if size.selects(IDLE) || size.selects(&TOGETHER[0]) {
            sleep_until(asked + Duration::from_secs(size.warm_up)).await;
        }
        if size.selects(IDLE) {
            self.note([self.cluster.idle(WATCHES_FOR).await?]);
        }
        self.note(self.cluster.memory()?);
        // Before the floods of changes: the disk is busy with those for a while.
        if size.selects(&TOGETHER[0]) {
            self.note(together(self.cluster, size, WATCHES_FOR).await?);
        }
        // While both programs hold the same records: the faster one gets more of them later.
        if size.selects(RESTART) {
            let restarted = self.cluster.restart_follower().await?;
            self.note([restarted]);
        }
        if size.selects(HUSHED) {
            self.note([self.cluster.idle_without_reports().await?]);
        }
        if !self.is_ours && size.is_large() {
            sleep(GO_RECOVERS_FOR).await;
        }
        self.ask(WRITES).await?;
        if size.selects(SNAPSHOT) {
            let stalled = with_a_snapshot(self.cluster, size).await?;
            self.note([stalled]);
        }
        if self.is_ours && size.hold > 0 {
            self.note([hold(self.cluster, size).await?]);
        }
        if self.is_ours {
            self.cluster.protect().await?;
            self.ask(OURS).await?;
        }
        if self.cluster.term().await? != term {
            println!("warning: there was an election, so some rows may have measured a follower");
            self.cluster.find_leader().await?;
        }
        // Real nodes would tell a new Go leader sooner.
        let failed_over = self.cluster.fail_over(lists_every <= 1).await?;
        self.note(failed_over);
        Ok(())
    }

    async fn under_traffic(&mut self, callers: &Callers) -> Result<(), String> {
        self.cluster.find_leader().await?;
        self.note(traffic::calm(self.cluster, callers).await?);
        if self.is_ours && self.size.selects("new leader") {
            let figures = traffic::after_failover(self.cluster, callers).await?;
            self.note(figures);
        }
        Ok(())
    }

    /// What the machine allows.
    async fn baselines(&mut self) -> Result<(), String> {
        if self.size.selects(FLOOR) {
            let addr = format!("127.0.{}.9:17010", self.cluster.net);
            let process = floor::start(&addr).await.map_err(|e| format!("{addr}: {e}"))?;
            let processes = process.id().into_iter().collect();
            let server = Server { addr, processes, ..self.cluster.server()? };
            self.note([load::ask(&server, self.size, &FLOOR, sleep(ASKS_FOR)).await?]);
        }
        if self.size.selects(floor::DISK) {
            self.note([floor::disk().map_err(|e| format!("{}: {e}", floor::DISK))?]);
        }
        Ok(())
    }

    async fn ask(&mut self, rows: &[Row]) -> Result<(), String> {
        let size = self.size;
        // In a large cluster, a burst of periodic work can fill a shorter sample.
        let lasts = if size.is_large() { HEARTBEAT_INTERVAL } else { ASKS_FOR };
        for row in rows.iter().filter(|row| size.selects(row)) {
            let figure = load::ask(&self.cluster.server()?, size, row, sleep(lasts)).await?;
            let unknown = self.figures.iter().find(|it| it.name == UNKNOWN.to_string());
            let details = row.details(&figure, unknown);
            self.note([figure].into_iter().chain(details));
        }
        Ok(())
    }

    fn note(&mut self, figures: impl IntoIterator<Item = Figure>) {
        self.figures.extend(figures.into_iter().inspect(|figure| println!("{figure}")));
    }
}

/// Many that look at one thing each, and changes meanwhile.
async fn together(cluster: &Cluster, size: &Size, lasts: Duration) -> Result<[Figure; 3], String> {
    let server = cluster.server()?;
    let [many, nodes, changes] =
        TOGETHER.each_ref().map(|row| load::ask(&server, size, row, sleep(lasts)));
    let (many, nodes, changes) = tokio::try_join!(many, nodes, changes)?;
    Ok([many, nodes, Figure { name: "concurrent writes".into(), ..changes }])
}

/// Callers keep the leader as busy as they can, for as many minutes as are asked for.
async fn hold(cluster: &Cluster, size: &Size) -> Result<Figure, String> {
    let (server, before) = (cluster.server()?, cluster.term().await?);
    let mut rates = [0.0; 2];
    for minute in 1..=size.hold {
        let lasts = Duration::from_secs(60);
        let [reads, changes] =
            FULL.each_ref().map(|row| load::ask(&server, size, row, sleep(lasts)));
        let (reads, changes, _) = tokio::try_join!(reads, changes, together(cluster, size, lasts))?;
        let [reads, changes] = [reads, changes].map(|figure| figure.numbers[0].0);
        rates = [rates[0] + reads, rates[1] + changes];
        let terms = cluster.term().await? - before;
        eprintln!("minute {minute}: {reads:.0} reads/s, {changes:.0} writes/s, {terms} new terms");
    }
    let [reads, changes] = rates.map(|sum| sum / size.hold as f64);
    let terms = Number((cluster.term().await? - before) as f64, "new terms");
    let numbers = [terms, Number(reads, "reads/s"), Number(changes, "writes/s")];
    Ok(Figure::new(&format!("{} minutes of full load", size.hold), &numbers))
}

/// Changes from the start of a master that was away until it has caught up.
async fn with_a_snapshot(cluster: &mut Cluster, size: &Size) -> Result<Figure, String> {
    let follower = cluster.stop_follower().await;
    let server = cluster.server()?;
    load::ask(&server, size, &AWAY, cluster.forgets_its_log()).await?;
    cluster.start_master(follower)?;
    let changes = load::ask(&server, size, &BACK, cluster.catches_up(follower)).await?;
    cluster.pause().await;
    Ok(Figure { name: SNAPSHOT.into(), ..changes })
}

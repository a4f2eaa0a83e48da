//! `cfs-master ctl restart`: a rolling restart with the operator's own command.

mod hook;
mod journal;

use super::master::{await_caught_up, step_down};
use super::output::note;
use super::progress::{Poll, follow};
use super::request::{listed, to};
use super::restart::Terms;
use super::{Ctl, Outcome};
use cfs_master::api::routing::typed;
use cfs_master::view::restart::{MASTER, Process, Step};
use cfs_master::view::units::{age, count};
use cfs_master::wire::reply::{abridged, printable};
use clap::{ArgGroup, Args};
use hook::Hook;
use journal::Journal;
use std::collections::BTreeSet;
use std::future::Future;
use std::path::PathBuf;
use std::time::{Duration, Instant};

const NAMED_MAX: usize = 10;

#[derive(Args)]
#[command(group(ArgGroup::new("scope").args(["nodes", "rack", "zone", "all"]).required(true).multiple(true)))]
pub struct Rolling {
    /// HOST:PORT of a node or master, HOST for all of them on that machine, rack=[ZONE/]NAME or zone=NAME.
    #[arg(conflicts_with_all = ["rack", "zone", "all"])]
    nodes: Vec<String>,
    /// All on the machines of this rack.
    #[arg(long)]
    rack: Option<String>,
    /// The storage nodes of this zone, and the masters on their machines. With --rack, the zone of the rack.
    #[arg(long)]
    zone: Option<String>,
    /// All storage nodes and masters.
    #[arg(long, conflicts_with_all = ["rack", "zone"])]
    all: bool,
    /// The command restarts everything on a machine at once, as a reboot does.
    #[arg(long)]
    machines: bool,
    /// Record progress in this file, and resume from it. It is deleted at the end.
    #[arg(long, value_name = "FILE")]
    state: Option<PathBuf>,
    /// The limit for each wait, and for the command.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = timeout)]
    timeout: Duration,
    /// Accept that overwrites in volumes with two replicas wait until the node is back.
    #[arg(long)]
    allow_stalls: bool,
    /// Accept that writes of new data fail where no other nodes can take them.
    #[arg(long)]
    allow_failed_writes: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Runs without a shell. The arguments {host}, {addr} and {role} are replaced, and CFS_HOST, CFS_ADDR and CFS_ROLE are set.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

fn timeout(text: &str) -> Result<Duration, String> {
    let time = typed::duration(text).map_err(|it| format!("expected {it}"))?;
    (!time.is_zero()).then_some(time).ok_or("expected more than 0".into())
}

/// One field of all these processes, with commas.
fn joined(processes: &[Process], field: fn(&Process) -> &str) -> String {
    Vec::from_iter(processes.iter().map(field)).join(",")
}

fn describe(processes: &[Process]) -> String {
    printable(&abridged(processes.iter().map(|it| format!("{} {}", it.role, it.addr)), NAMED_MAX))
}

fn has_restarted(now: &Process, before: &[Process]) -> bool {
    now.instance.is_some()
        && before.iter().any(|it| it.addr == now.addr && it.instance != now.instance)
}

/// These processes, as soon as `awaited` names nothing that one of them has yet to do.
async fn await_all(
    ctl: &Ctl,
    all: &[Process],
    awaited: impl Fn(&Process) -> Option<&'static str>,
) -> Result<Vec<Process>, String> {
    follow(async || {
        let steps: Vec<Step> =
            ctl.read(to("/restartPlan").with("addr", joined(all, |it| &it.addr))).await?;
        let all = Vec::from_iter(steps.into_iter().flat_map(|it| it.processes));
        let first = all.iter().find_map(|it| Some(format!("{} {}", it.addr, awaited(it)?)));
        Ok(first.map_or(Poll::Ended(all), Poll::Waiting))
    })
    .await
}

fn unless_ready(it: &Process) -> Option<&'static str> {
    (!it.ready).then_some("is down, or is loading its partitions")
}

impl Rolling {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let hook = Hook::new(&self.command)?;
        let mut journal = Journal::open(self.state.clone())?;
        let request = to("/restartPlan")
            .given("addr", &(!self.nodes.is_empty()).then(|| listed(&self.nodes)))
            .given("rack", &self.rack)
            .given("zone", &self.zone);
        let mut steps: Vec<Step> = ctl.read(request.with("machines", self.machines)).await?;
        steps.iter().flat_map(|it| &it.processes).try_for_each(hook::check_address)?;
        let all = steps.len();
        steps.retain(|step| {
            !step.processes.iter().all(|it| {
                it.ready && has_restarted(it, &journal.begun) || journal.done.contains(&it.addr)
            })
        });

        let mut preview = format!("Restart in {}", count(steps.len(), "step"));
        if steps.len() < all {
            preview += &format!(", after {} already done", all - steps.len());
        }
        preview += ":";
        preview.extend(steps.iter().map(|it| format!("\n  {}", describe(&it.processes))));
        let costs = self.costs(&steps);
        preview.extend(costs.iter().map(|(text, _)| format!("\n{text}")));
        let change = ctl.preview(preview);
        if costs.iter().any(|(_, is_accepted)| !is_accepted) {
            return change.ended(Err("Nothing was restarted.".into()));
        } else if ctl.dry_run {
            return change.previewed();
        }
        change.confirm(self.yes)?;
        journal.save()?;

        for (done, step) in steps.iter().enumerate() {
            let (name, began) = (describe(&step.processes), Instant::now());
            note(&format!("[{}/{}] {name}", done + 1, steps.len()));
            if let Err(why) = self.take(ctl, step, &hook, &mut journal).await {
                return change.ended(Err(format!(
                    "Stopped at {name}: {why}\n{}",
                    self.way_on(&steps[done..])
                )));
            }
            note(&format!("done in {}", age(began.elapsed().as_secs())));
        }
        journal.remove()?;
        change.done(format!("The restart is complete: {}.", count(all, "step")))
    }

    /// What clients would suffer, and whether the operator has accepted it.
    fn costs(&self, steps: &[Step]) -> Vec<(String, bool)> {
        let mut all = Vec::new();
        let mut add = |names: BTreeSet<&String>, what: &str, remedy: &str, is_accepted: bool| {
            let remedy = if is_accepted { "Accepted" } else { remedy };
            all.extend((!names.is_empty()).then(|| {
                (format!("{what}: {}. {remedy}.", abridged(names, NAMED_MAX)), is_accepted)
            }));
        };
        let volumes =
            |field: fn(&Step) -> &BTreeSet<String>| steps.iter().flat_map(field).collect();
        let processes = |is: fn(&Step, &Process) -> bool| {
            steps
                .iter()
                .flat_map(|step| step.processes.iter().filter(move |it| is(step, it)))
                .map(|it| &it.addr)
                .collect()
        };
        let health = "See cfs-master ctl health";
        add(processes(|_, it| !it.ready), "Down or still loading", health, false);
        add(
            processes(|step, it| step.masters_blocked && it.role == MASTER),
            "The masters would lose their quorum without",
            health,
            false,
        );
        add(volumes(|it| &it.without_quorum), "Volumes that would lose a quorum", health, false);
        add(
            volumes(|it| &it.stalling),
            "Overwrites wait while a node is down in volumes",
            "To accept that: --allow-stalls",
            self.allow_stalls,
        );
        let remedy = "Add a node or unfreeze the cluster, or accept that: --allow-failed-writes";
        add(
            volumes(|it| &it.unwritable),
            "Writes of new data fail while a node is down in volumes",
            remedy,
            self.allow_failed_writes,
        );
        all
    }

    fn way_on(&self, left: &[Step]) -> String {
        let addrs = Vec::from_iter(left.iter().map(|it| joined(&it.processes, |it| &it.addr)));
        match self.state {
            Some(_) => "To resume, run the same command again.".into(),
            None => format!("To resume, restart these: {}", addrs.join(" ")),
        }
    }

    async fn take(
        &self,
        ctl: &Ctl,
        step: &Step,
        hook: &Hook<'_>,
        journal: &mut Journal,
    ) -> Result<(), String> {
        let before = self.in_time("it was not safe to stop", self.prepare(ctl, step)).await?;
        journal.begin(&before)?;
        self.in_time("the command did not exit", hook.run(&before)).await?;
        let unless_restarted =
            |it: &Process| (!has_restarted(it, &before)).then_some("has not started again");
        self.in_time("it did not restart", await_all(ctl, &before, unless_restarted)).await?;
        self.in_time("it did not load its partitions", await_all(ctl, &before, unless_ready))
            .await?;
        if before.iter().any(|it| it.role == MASTER) {
            self.in_time("the masters did not catch up", await_caught_up(ctl, None)).await?;
        }
        journal.finish(&before)
    }

    /// Returns the processes as they are just before their restart.
    async fn prepare(&self, ctl: &Ctl, step: &Step) -> Result<Vec<Process>, String> {
        // Only the failures that the preview has named are accepted.
        let terms = Terms {
            keep_writable: false,
            allow_failed_writes: !step.unwritable.is_empty(),
            allow_stalls: self.allow_stalls,
        };
        let (all, addrs) = (&step.processes, joined(&step.processes, |it| &it.addr));
        if all.iter().any(|it| it.role == MASTER) {
            await_caught_up(ctl, None).await?;
        }
        // The leader that prepares the nodes has to see them return.
        if await_all(ctl, all, unless_ready).await?.iter().any(|it| it.leads) {
            note(&printable(&step_down(ctl).await?));
        }
        match all.iter().all(|it| it.role == MASTER) {
            true => terms.await_approval(ctl, &addrs).await?,
            false => terms.await_preparation(ctl, &addrs).await?,
        };
        let mut now = await_all(ctl, all, unless_ready).await?;
        // A master that has missed one request must not pass for restarted at the next.
        for it in now.iter_mut().filter(|it| it.instance.is_none()) {
            it.instance =
                all.iter().find(|old| old.addr == it.addr).and_then(|old| old.instance.clone());
        }
        Ok(now)
    }

    async fn in_time<T>(
        &self,
        late: &str,
        work: impl Future<Output = Result<T, String>>,
    ) -> Result<T, String> {
        let result = tokio::time::timeout(self.timeout, work).await;
        result.map_err(|_| format!("{late} within {}", age(self.timeout.as_secs())))?
    }
}

//! `cfs-master ctl events`.

use super::output::{note, print, print_json};
use super::request::{Request, to};
use super::{Ctl, Outcome, quorum, watch};
use cfs_master::features::status::views::Event;
use cfs_master::go::GoTime;
use cfs_master::wire::reply::printable;
use clap::Args;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const COUNT_MAX: u32 = 10_000;
/// Each poll of a watch reaches so far behind the last one: the clocks of two leaders may differ.
const OVERLAP: Duration = Duration::from_secs(60);

#[derive(Args)]
pub struct Events {
    /// Keep printing new events, through failovers. With --json, print one object per line.
    #[arg(long, short)]
    watch: bool,
    /// List only events newer than this, such as 2h.
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// A node, host, disk path or volume; dp:ID, mp:ID or move:NUMBER; or a kind, such as election or move.
    #[arg(long, value_name = "THING")]
    about: Option<String>,
    /// List the last ones, up to 10,000. The default is 100, or all with --since.
    #[arg(long)]
    count: Option<u32>,
}

fn line(it: &Event) -> String {
    format!("{}  {:<15} {}", GoTime::of_secs(it.at), printable(&it.kind), printable(&it.text))
}

fn lines(all: Vec<Event>) -> String {
    if all.len() == COUNT_MAX as usize {
        note("these are the last 10,000 events; earlier ones may be found with --about");
    }
    all.iter().map(line).reduce(|a, b| a + "\n" + &b).unwrap_or("No events.".into())
}

impl Events {
    fn request(&self, path: &str) -> Request {
        let count = self.count.or(self.since.as_ref().map(|_| COUNT_MAX));
        to(path).given("about", &self.about).given("since", &self.since).given("count", &count)
    }

    /// Lists the events of the master that knows the latest one.
    async fn without_quorum(&self, ctl: &Ctl) -> Outcome {
        let lists = quorum::ask_each::<Vec<Event>>(ctl, &self.request("/status/ownEvents")).await;
        let latest = lists.into_iter().max_by_key(|all| (all.last().map(|it| it.at), all.len()));
        let all = latest.ok_or("the masters have no quorum, and none lists its own events")?;
        note(
            "the masters have no quorum, so the latest events may be missing: cfs-master ctl status",
        );
        if ctl.json { print_json(&all) } else { print(&lines(all)) }
    }

    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let (all, first) =
            (to("/status/events").given("about", &self.about), self.request("/status/events"));
        if !self.watch {
            return match quorum::unless_lost(ctl, ctl.render(first, lines)).await {
                Ok(outcome) => outcome,
                Err(_) => self.without_quorum(ctl).await,
            };
        }
        let recent = |polled: Instant| {
            all.clone()
                .with("count", COUNT_MAX)
                .with("since", format!("{}s", (polled.elapsed() + OVERLAP).as_secs()))
        };
        let show = |it: &Event| if ctl.json { print_json(it) } else { print(&line(it)) };
        let (mut polled, mut is_failing) = (Instant::now(), false);
        let (earlier, listed): (Vec<Event>, Vec<Event>) =
            (ctl.read(recent(polled)).await?, ctl.read(first).await?);
        listed.iter().try_for_each(|it| show(it).map(drop))?;
        let mut seen: BTreeMap<String, Instant> =
            earlier.into_iter().chain(listed).map(|it| (it.id, polled)).collect();
        loop {
            tokio::time::sleep(watch::INTERVAL).await;
            let now = Instant::now();
            match ctl.read::<Vec<Event>>(recent(polled)).await {
                Ok(events) => {
                    events
                        .iter()
                        .filter(|it| seen.insert(it.id.clone(), now).is_none())
                        .try_for_each(|it| show(it).map(drop))?;
                    seen.retain(|_, at| at.elapsed() < 10 * OVERLAP);
                    (polled, is_failing) = (now, false);
                }
                Err(it) if it.is_final() => return Err(it.text),
                Err(it) if !std::mem::replace(&mut is_failing, true) => {
                    note(&format!("retrying: {}", printable(&it.text)))
                }
                Err(_) => {}
            }
        }
    }
}

//! `cfs-master ctl autopilot`.

use super::answer::ask;
use super::change::assignments;
use super::progress::{Poll, follow};
use super::request::{listed, to};
use super::restart::Period;
use super::{Ctl, Outcome};
use crate::cli::arguments;
use cfs_master::features::status::views::{Summary, Work, WorkState};
use cfs_master::plan::autopilot::ROUND_INTERVAL;
use cfs_master::view::units::count;
use clap::Subcommand;
use serde::Deserialize;

#[derive(Subcommand)]
pub enum Order {
    /// Preview all moves, as if the duties were on and no brake held them. Changes nothing.
    #[command(after_help = example!("autopilot plan --add 6"))]
    Plan {
        /// Duties, separated by commas. The default is all that are not off.
        duty: Option<String>,
        /// Assume that this many empty data nodes join.
        #[arg(long, value_name = "COUNT")]
        add: Option<String>,
        /// The zone of the added nodes. The default is each zone in turn.
        #[arg(long, requires = "add")]
        zone: Option<String>,
        /// Assume that this node is lost. Can be repeated.
        #[arg(long, value_name = "HOST[:PORT]")]
        without: Vec<String>,
    },
    /// Set the mode of duties, or a budget.
    #[command(arg_required_else_help = true)]
    #[command(after_help = example!("autopilot set heal,space on"))]
    Set {
        /// heal, space, placement, balance, leaders or slow, separated by commas; or all.
        #[arg(requires = "mode")]
        duty: Option<String>,
        /// advise only shows what on would start.
        #[arg(value_parser = arguments::keyword(["off", "advise", "on"]))]
        mode: Option<String>,
        /// How long a node is unreachable before it is healed, such as 10m.
        #[arg(long, value_name = "TIME")]
        wait: Option<String>,
        /// Concurrent repairs into a node, and out of it.
        #[arg(long, value_name = "COUNT")]
        node_copies: Option<String>,
        /// Concurrent repairs into a disk, and out of it.
        #[arg(long, value_name = "COUNT")]
        disk_copies: Option<String>,
        /// GiB that balance may copy in 24 hours; 0 means 5 % of the stored bytes, at least 1 TiB.
        #[arg(long, value_name = "GIB", value_parser = |it: &str| arguments::gib(it).map(|it| it.to_string()))]
        balance_gib: Option<String>,
        /// When balance may start moves, in UTC: such as 22:00-06:00, or always.
        #[arg(long, value_name = "FROM-TO")]
        window: Option<String>,
        /// Whether heal may rebuild a data partition of two replicas from its survivor. That forces its raft group.
        #[arg(long, value_name = "BOOL", value_parser = |it: &str| arguments::switch(it).map(|it| it.to_string()))]
        heal_pairs: Option<String>,
    },
    /// Run duties until nothing is left to do, without changing their modes.
    #[command(after_help = example!("autopilot run balance --wait"))]
    Run {
        /// heal, space, placement, balance or leaders, separated by commas; or all.
        duty: String,
        /// Wait until nothing is left to do, and show progress. Exits 1 if partitions are blocked.
        #[arg(long)]
        wait: bool,
    },
    /// Start nothing for a period. Moves in flight continue.
    #[command(after_help = example!("autopilot hold --for 4h --reason 'network work'"))]
    Hold(Period),
    /// Confirm that unreachable nodes are lost, so that they are healed without waiting, however many have failed.
    #[command(after_help = example!("autopilot approve 10.0.1.1:17310"))]
    Approve {
        /// Addresses of the nodes, rack=[ZONE/]NAME or zone=NAME.
        #[arg(value_name = "HOST[:PORT]", required_unless_present_any = ["rack", "zone"])]
        nodes: Vec<String>,
        /// The unreachable nodes of this rack.
        #[arg(long, conflicts_with = "nodes")]
        rack: Option<String>,
        /// The unreachable nodes of this zone. With --rack, the zone of the rack.
        #[arg(long, conflicts_with = "nodes")]
        zone: Option<String>,
    },
}

pub async fn run(ctl: &Ctl, order: Option<&Order>) -> Outcome {
    match order {
        None => ctl.show(to("/autopilot")).await,
        Some(Order::Plan { duty, add, zone, without }) => {
            ctl.show(
                to("/autopilot/plan")
                    .given("duty", duty)
                    .given("add", add)
                    .given("zone", zone)
                    .with("without", listed(without)),
            )
            .await
        }
        Some(Order::Set {
            duty,
            mode,
            wait,
            node_copies,
            disk_copies,
            balance_gib,
            window,
            heal_pairs,
        }) => {
            let budgets = [
                ("wait", wait),
                ("window", window),
                ("nodeCopies", node_copies),
                ("diskCopies", disk_copies),
                ("balanceGiB", balance_gib),
                ("healPairs", heal_pairs),
            ];
            let request = budgets
                .iter()
                .fold(to("/autopilot/set"), |it, (name, value)| it.given(name, value));
            let values = assignments(
                &[&[(duty.as_deref().unwrap_or_default(), mode)], &budgets[..]].concat(),
            );
            let plan = plan(ctl, duty.as_deref().filter(|_| mode.as_deref() == Some("on"))).await;
            ctl.preview(format!("Set {values}.{plan}"))
                .show(request.given("duty", duty).given("mode", mode))
                .await
        }
        Some(Order::Run { duty, wait }) => {
            let change = ctl.preview(format!("Run {duty} once.{}", plan(ctl, Some(duty)).await));
            let request = to("/autopilot/run").with("duty", duty);
            if !wait || ctl.dry_run {
                return change.show(request).await;
            }
            // It may have a warning.
            ctl.preview(change.send(request).await?.unwrap_or_default());
            change.ended(await_duties(ctl, duty).await?)
        }
        Some(Order::Hold(period)) => {
            period.apply(ctl, "the hold of the autopilot", to("/autopilot/hold")).await
        }
        Some(Order::Approve { nodes, rack, zone }) => {
            let nodes = Some(listed(nodes)).filter(|it| !it.is_empty());
            let what = match (rack, zone) {
                (Some(rack), _) => format!("the unreachable nodes of rack {rack}"),
                (_, Some(zone)) => format!("the unreachable nodes of zone {zone}"),
                _ => nodes.clone().unwrap_or_default(),
            };
            let request = to("/autopilot/approve").given("node", &nodes);
            let preview = format!("Treat {what} as lost, so that healing does not wait.");
            ctl.preview(preview).show(request.given("rack", rack).given("zone", zone)).await
        }
    }
}

/// What these duties would move. A new leader cannot tell yet, which must not block the change.
async fn plan(ctl: &Ctl, duties: Option<&str>) -> String {
    let Some(duties) = duties else { return String::new() };
    let plan = ask(&ctl.client, &to("/autopilot/plan").with("duty", duties)).await;
    plan.unwrap_or_default().lines().map(|it| format!("\n  {it}")).collect()
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    duties: Vec<Duty>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Duty {
    duty: String,
    runs_once: bool,
    running: usize,
    waiting: usize,
}

/// Waits until a run of these duties is over. An error names what it has left undone.
async fn await_duties(ctl: &Ctl, duties: &str) -> Result<Result<String, String>, String> {
    let duties = duties.to_lowercase();
    let is_meant = |name: &str| {
        (duties == "all" && name != "replicas") || duties.split(',').any(|it| it.trim() == name)
    };
    // The figures are those of the autopilot's last round.
    tokio::time::sleep(2 * ROUND_INTERVAL).await;
    let (mut most, mut most_bytes) = (0, 0);
    follow(async || {
        let Status { duties: mut all } = ctl.read(to("/autopilot?format=json")).await?;
        all.retain(|it| is_meant(&it.duty));
        let goes_on = |it: &Duty| it.runs_once || it.running > 0;
        if !all.is_empty() && !all.iter().any(goes_on) {
            return Ok(Poll::Ended(match all.iter().map(|it| it.waiting).sum() {
                0 => Ok("The autopilot has finished.".into()),
                left => Err(format!(
                    "The run has ended with {} left; see cfs-master ctl autopilot",
                    count(left, "partition")
                )),
            }));
        }
        let work = ctl
            .read::<Summary>(to("/status"))
            .await?
            .work
            .into_iter()
            .filter(|work| all.iter().any(|it| it.duty == work.kind));
        let Some(it) = work.min_by_key(|it| it.state != WorkState::Running) else {
            return Ok(Poll::Waiting("the autopilot's next round".into()));
        };
        (most, most_bytes) = (it.left.max(most), it.bytes_left.max(most_bytes));
        let it = Work { done: most - it.left, bytes_done: most_bytes - it.bytes_left, ..it };
        Ok(Poll::Working(Work { secs_left: it.secs_left, ..it.estimated(0) }))
    })
    .await
}

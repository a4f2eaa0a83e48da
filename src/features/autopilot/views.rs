//! The autopilot's replies, as JSON and as text.

use crate::model::own::slow::{Marks, Steering};
use crate::model::{Autopilot, Brake, Cause, Duty, DutyMode};
use crate::plan::autopilot::{Preview, Progress, Proposal, Spread, Status};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::sum;
use crate::plan::waits::{Obstacle, explain};
use crate::view::autopilot::{down_secs, outage_text, slow_text};
use crate::view::units::{age, count, size};
use crate::wire::reply::printable;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Moves of one duty that JSON lists, and that text lists.
const LISTED_MAX: usize = 10_000;
const SHOWN_MAX: usize = 10;

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct SettingsView {
    modes: BTreeMap<&'static str, DutyMode>,
    /// `modes` has the duties that can be planned.
    slow_mode: DutyMode,
    wait_secs: u64,
    node_copies: u32,
    disk_copies: u32,
    #[serde(rename = "BalanceGiB")]
    balance_gib: u64,
    window: String,
    heal_pairs: bool,
}

impl SettingsView {
    pub(crate) fn of(record: &Autopilot) -> Self {
        let it = &record.settings;
        let time = |minute: u32| format!("{:02}:{:02}", minute / 60, minute % 60);
        Self {
            modes: Duty::PLANNED.map(|duty| (duty.text(), it.mode(duty))).into(),
            slow_mode: it.mode(Duty::Slow),
            wait_secs: it.wait_secs,
            node_copies: it.node_copies,
            disk_copies: it.disk_copies,
            balance_gib: it.balance_gib,
            heal_pairs: record.healing.heals_pairs,
            window: it
                .window
                .map_or("always".to_owned(), |(from, to)| format!("{}-{}", time(from), time(to))),
        }
    }

    pub fn modes_text(&self) -> String {
        let modes =
            Duty::PLANNED.map(Duty::text).map(|it| format!("{it} {}", self.modes[it].text()));
        format!("modes: {}, slow {}\n", modes.join(", "), self.slow_mode.text())
    }

    pub fn text(&self) -> String {
        let Self { node_copies, disk_copies, window, .. } = self;
        let budget = match self.balance_gib {
            0 => "5 % of the stored bytes (at least 1 TiB)".to_owned(),
            gib => format!("{gib} GiB"),
        };
        let pairs = if self.heal_pairs { "; also from the survivor of two replicas" } else { "" };
        format!(
            "heal: waits {}; at most {node_copies} copies per node and {disk_copies} per disk{pairs}\nbalance: {budget} in 24 hours; window (UTC): {window}\n",
            age(self.wait_secs)
        )
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct MoveView {
    kind: &'static str,
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    from: String,
    to: String,
    to_disk: String,
    bytes: u64,
    cause: Cause,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BlockedView {
    obstacle: Obstacle,
    partitions: usize,
}

/// Moves that have not started, and the partitions that get none.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct WorkView {
    duty: Duty,
    move_count: usize,
    moves: Vec<MoveView>,
    blocked: Vec<BlockedView>,
    bytes_left: u64,
    secs_left: Option<u64>,
}

impl WorkView {
    fn of((duty, it): (&Duty, &Progress)) -> Self {
        let view = |it: &Proposal| {
            let Proposal { cause, key: (kind, id), from, to, to_disk, bytes, .. } = it.clone();
            MoveView { kind: kind.text(), partition_id: id.0, from, to, to_disk, bytes, cause }
        };
        Self {
            duty: *duty,
            move_count: it.next.len(),
            moves: it.next.iter().take(LISTED_MAX).map(view).collect(),
            blocked: it
                .blocked
                .iter()
                .map(|&(obstacle, partitions)| BlockedView { obstacle, partitions })
                .collect(),
            bytes_left: it.bytes_left,
            secs_left: it.secs_left,
        }
    }

    fn lines(&self) -> String {
        let mut text = String::new();
        for MoveView { kind, partition_id, from, to, bytes, cause, .. } in
            self.moves.iter().take(SHOWN_MAX)
        {
            let way = match (from.as_str(), to.as_str()) {
                _ if self.duty == Duty::Leaders => format!("leader from {from} to {to}"),
                ("", "") => "keep the replicas that it has".to_owned(),
                (_, "") => format!("remove the replica on {from}"),
                ("", _) => format!("{} to {to}", size(*bytes)),
                _ => format!("{} from {from} to {to}", size(*bytes)),
            };
            let _ =
                writeln!(text, "  {kind} {partition_id}: {} ({})", printable(&way), cause.text());
        }
        if self.move_count > SHOWN_MAX {
            let _ =
                writeln!(text, "  and {} more (--json lists them)", self.move_count - SHOWN_MAX);
        }
        for BlockedView { obstacle, partitions } in &self.blocked {
            let _ = writeln!(text, "  {partitions} blocked: {}", obstacle.text());
        }
        text
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SpreadView {
    zone: String,
    media: String,
    nodes: usize,
    lowest_percent: f64,
    mean_percent: f64,
    highest_percent: f64,
}

impl SpreadView {
    fn of(it: &Spread) -> Self {
        let [lowest_percent, mean_percent, highest_percent] =
            [it.lowest, it.mean, it.highest].map(|it| (it * 1e4).round() / 1e2);
        Self {
            zone: it.zone.clone(),
            media: it.media.text().to_string(),
            nodes: it.nodes,
            lowest_percent,
            mean_percent,
            highest_percent,
        }
    }

    fn lines(all: &[Self], prefix: &str) -> String {
        let line =
            |Self { zone, media, nodes, lowest_percent, mean_percent, highest_percent }: &Self| {
                format!(
                    "{prefix}zone {} ({media}): {nodes} data nodes, {lowest_percent:.1} to {highest_percent:.1} % full, mean {mean_percent:.1} %\n",
                    printable(zone)
                )
            };
        all.iter().map(line).collect()
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct DutyView {
    #[serde(flatten)]
    work: WorkView,
    mode: DutyMode,
    runs_once: bool,
    brake: Option<Brake>,
    running: usize,
    waiting: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct OutageView {
    addr: String,
    secs: u64,
    is_lost: bool,
    brake: Option<Brake>,
    text: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SlowView {
    node: String,
    disk: String,
    steering: Steering,
    text: String,
}

impl SlowView {
    fn all(marks: &Marks) -> Vec<Self> {
        let all = marks.current().map(|it| Self {
            node: it.device.node.clone(),
            disk: it.device.disk.clone(),
            steering: it.steering,
            text: slow_text(it),
        });
        all.collect()
    }
}

/// The reply of `/autopilot`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct StatusView {
    settings: SettingsView,
    hold_secs: u64,
    hold_reason: String,
    duties: Vec<DutyView>,
    unreachable: Vec<OutageView>,
    slow: Vec<SlowView>,
    spread: Vec<SpreadView>,
    /// Of the last 24 hours.
    balanced_bytes: u64,
}

impl StatusView {
    pub fn of(record: &Autopilot, status: &Status, wall_secs: i64) -> Self {
        let duty = |(duty, it): (&Duty, &Progress)| DutyView {
            work: WorkView::of((duty, it)),
            mode: record.settings.mode(*duty),
            runs_once: record.passes.contains(duty),
            brake: record
                .hold
                .as_ref()
                .map(|_| Brake::Hold)
                .or(it.brake.filter(|it| *it != Brake::Hold)),
            running: it.running,
            waiting: it.waiting,
        };
        let unreachable = record.outages.iter().map(|(addr, it)| OutageView {
            addr: addr.clone(),
            secs: status.clock.saturating_sub(it.since),
            is_lost: it.is_lost,
            brake: it.brake,
            text: outage_text(record, status, addr),
        });
        let hold = record.hold.clone().unwrap_or_default();
        Self {
            settings: SettingsView::of(record),
            hold_secs: hold.until.saturating_sub(wall_secs).max(0).unsigned_abs(),
            hold_reason: hold.reason,
            duties: status.duties.iter().map(duty).collect(),
            unreachable: unreachable.collect(),
            slow: Vec::new(),
            spread: status.spread.iter().map(SpreadView::of).collect(),
            balanced_bytes: sum(record.spent.iter().map(|it| it.1)),
        }
    }

    /// Adds what only reports tell.
    pub(super) fn with_reports(mut self, cluster: &Cluster<'_>, status: &Status) -> Self {
        self.unreachable
            .iter_mut()
            .for_each(|it| it.secs = down_secs(cluster, status, &it.addr).unwrap_or(it.secs));
        Self { slow: SlowView::all(cluster.reports.slow()), ..self }
    }

    pub fn text(&self) -> String {
        let mut text = "DUTY       MODE    RUNNING  WAITING  BYTES LEFT  ENDS IN\n".to_owned();
        let (mut details, mut brakes) = (String::new(), BTreeMap::<&str, Vec<&str>>::new());
        let is_shown =
            |it: &&DutyView| it.work.duty != Duty::Replicas || it.running + it.waiting > 0;
        for DutyView { work, mode, runs_once, brake, running, waiting } in
            self.duties.iter().filter(is_shown)
        {
            let (duty, mode) = (work.duty.text(), if *runs_once { "once" } else { mode.text() });
            let end = work.secs_left.filter(|_| *running > 0).map_or("-".to_owned(), age);
            let _ = writeln!(
                text,
                "{duty:<10} {mode:<7} {running:>7}  {waiting:>7}  {:>10}  {end:>7}",
                size(work.bytes_left)
            );
            brake.iter().for_each(|it| brakes.entry(explain(*it)).or_default().push(duty));
            let _ = match (work.move_count, work.blocked.len()) {
                (0, 0)
                    if work.bytes_left > 0
                        && running + waiting == 0
                        && brake.is_none()
                        && mode != "off" =>
                {
                    writeln!(
                        details,
                        "\n{duty} pauses after recent moves, or has no useful move; see docs/operating/autopilot.md#limits"
                    )
                }
                (0, 0) => Ok(()),
                (0, _) => write!(details, "\n{duty}:\n{}", work.lines()),
                _ => write!(details, "\n{duty} would start:\n{}", work.lines()),
            };
        }
        let avoided = self.slow.iter().filter(|it| it.steering == Steering::Avoided).count();
        let (mode, waiting) = (self.settings.slow_mode.text(), self.slow.len() - avoided);
        let _ = writeln!(
            text,
            "{:<10} {mode:<7} {avoided:>7}  {waiting:>7}  {1:>10}  {1:>7}\n",
            Duty::Slow.text(),
            "-"
        );
        self.slow.iter().for_each(|it| _ = writeln!(text, "{}", printable(&it.text)));
        brakes
            .iter()
            .for_each(|(why, duties)| _ = writeln!(text, "{} held: {why}", duties.join(", ")));
        if self.hold_secs > 0 {
            let line = format!(
                "on hold for another {}: {}",
                age(self.hold_secs),
                printable(&self.hold_reason)
            );
            let _ = writeln!(text, "{}", line.trim_end_matches(": "));
        }
        for OutageView { addr, secs, text: what, .. } in &self.unreachable {
            let _ = writeln!(
                text,
                "{}",
                printable(&format!("{addr} has been unreachable for {}: {what}", age(*secs)))
            );
        }
        text + &SpreadView::lines(&self.spread, "") + &self.settings.text() + &details
    }
}

/// The reply of `/autopilot/plan`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct PlanView {
    duties: Vec<WorkView>,
    before: Vec<SpreadView>,
    after: Vec<SpreadView>,
    is_truncated: bool,
    /// The last brake that delays or stops each duty.
    brakes: Vec<(Duty, Brake)>,
}

impl PlanView {
    pub fn of(it: &Preview) -> Self {
        let [before, after] =
            [&it.before, &it.after].map(|all| all.iter().map(SpreadView::of).collect());
        Self {
            duties: it.duties.iter().map(WorkView::of).collect(),
            before,
            after,
            is_truncated: it.is_truncated,
            brakes: it.duties.iter().filter_map(|(duty, it)| Some((*duty, it.brake?))).collect(),
        }
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for it in self.duties.iter().filter(|it| it.move_count + it.blocked.len() > 0) {
            let cost =
                it.secs_left.map(|secs| format!(", {}, about {}", size(it.bytes_left), age(secs)));
            let _ = write!(
                text,
                "{}: {}{}\n{}",
                it.duty.text(),
                count(it.move_count, "move"),
                cost.unwrap_or_default(),
                it.lines()
            );
        }
        if text.is_empty() {
            text += "nothing would move\n";
        }
        for (duty, brake) in &self.brakes {
            let _ = writeln!(text, "brake on {}: {}", duty.text(), explain(*brake));
        }
        if self.is_truncated {
            text += "the plan is truncated: more moves would follow; to see the end: cfs-master rehearse\n";
        }
        text + &SpreadView::lines(&self.before, "before: ")
            + &SpreadView::lines(&self.after, "after:  ")
    }
}

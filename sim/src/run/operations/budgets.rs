//! O10 for the autopilot's limits: its window, its bytes a day, the fill of its targets, and the copies that
//! read one node. They hold across a failover.

use super::autopilot::{of_duty, STATUS};
use super::desk::{Desk, REPORTED_WITHIN};
use super::truth::MOVED_WITHIN;
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use cfs_master::limits::GIB;
use cfs_master::model::{Counter, Duty, PartitionKind, Phase};
use cfs_master::wire::report::DiskStat;
use serde_json::json;
use std::collections::BTreeMap;

const DAY_MINUTES: i64 = 24 * 60;
/// Enough for several rounds of moves.
const WATCHED_FOR: u64 = 240;

impl Desk {
    /// The most data replicas that the autopilot is copying from one node.
    pub(super) fn busiest_source(&self) -> usize {
        let mut copies: BTreeMap<&str, usize> = BTreeMap::new();
        for mv in self.state().moves.values().filter(|it| it.kind == PartitionKind::Data) {
            let is_copying = mv.duty.is_some() && mv.phase == Phase::Repairing;
            *copies.entry(&mv.repaired_from).or_default() += usize::from(is_copying);
        }
        copies.into_values().max().unwrap_or_default()
    }

    pub(super) async fn keep_budgets(&mut self) -> Judged {
        self.pilot("set?wait=1m").await?;
        self.order(&format!("/dataPartition/create?name={VOLUME}&count=20&force=true")).await?;
        let nodes = self.nodes(Kind::Data);
        let full = &nodes.iter().max_by_key(|it| it.parts.len()).expect("a node").addr;
        match self.stream.chance(500) {
            true => self.keeps_window_and_bytes(full).await?,
            false => self.fills_no_target(full).await?,
        }
        self.pilot("set?duty=all&mode=advise&window=always&balanceGiB=0").await?;
        nodes.iter().for_each(|it| self.fleet().resize(&it.addr, None));
        self.pass(REPORTED_WITHIN).await
    }

    async fn keeps_window_and_bytes(&mut self, full: &str) -> Judged {
        self.fleet().resize(full, Some(40 * GIB));
        let now = self.env.wall().secs() / 60;
        let window = |minutes: [i64; 2]| {
            let time = |it: i64| (now + it).rem_euclid(DAY_MINUTES);
            minutes.map(|it| format!("{:02}:{:02}", time(it) / 60, time(it) % 60)).join("-")
        };
        let closed = window(*self.stream.pick(&[[60, 120], [30, -1]]));
        self.pilot(&format!("set?duty=balance&mode=on&balanceGiB=1&window={closed}")).await?;
        self.nothing_starts("outside the window").await?;
        self.shows(STATUS, MOVED_WITHIN, "the window", |it| {
            of_duty(it, Duty::Balance)["Brake"] == "window"
        })
        .await?;
        let first = self.state().counter(Counter::Move) + 1;
        let open = window(*self.stream.pick(&[[-1, 120], [-1, -30]]));
        self.pilot(&format!("set?window={open}")).await?;
        self.pass(WATCHED_FOR).await?;
        self.fail_over();
        self.pass(WATCHED_FOR / 2).await?;
        self.shows(STATUS, MOVED_WITHIN, "the budget", |it| {
            of_duty(it, Duty::Balance)["Brake"] == "budget"
        })
        .await?;
        let moved = self.state().past_moves.range(first..).map(|(_, it)| it.partition.0);
        let bytes: u64 = moved.map(|id| self.fleet().usage(id).0).sum();
        self.expect(bytes <= GIB, format!("balance moves at most 1 GiB a day, not {bytes} bytes"))
    }

    /// One node is over 90 % full. It is relieved only once the others are below 80 %.
    async fn fills_no_target(&mut self, full: &str) -> Judged {
        let (total, used) = (1_000 * GIB, 800 * GIB);
        let disk = |path: &str| {
            let (total, used, disk_path) = (total / 2, used / 2, path.to_owned());
            DiskStat {
                status: 2,
                disk_path,
                total,
                used,
                available: total - used,
                ..DiskStat::default()
            }
        };
        let report =
            json!({"Total": total, "Used": used, "DiskStats": [disk("/disk1"), disk("/disk2")]});
        for node in self.nodes(Kind::Data).iter().filter(|it| it.addr != full) {
            self.reports(&node.addr, &report);
        }
        self.fleet().resize(full, Some(self.fleet().space(full).1 * 21 / 20));
        self.pass(REPORTED_WITHIN).await?;
        self.pilot("set?duty=space&mode=on").await?;
        self.nothing_starts("without room").await?;
        self.fleet().heal();
        self.until(MOVED_WITHIN, "a move starts", |it| !it.state().moves.is_empty()).await
    }
}

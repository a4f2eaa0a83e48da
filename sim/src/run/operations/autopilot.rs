//! O10: the autopilot does nothing until it may, then does what it has advised, and stops when it is done.

use super::desk::{CHECKED_WITHIN, Desk};
use super::{Judged, VOLUME};
use crate::nodes::{Kind, Mishap};
use cfs_master::limits::GIB;
use cfs_master::model::{Counter, Duty, PartitionKind};
use cfs_master::plan::volumes::fence::appends_continue;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::release::Release;
use serde_json::Value;
use std::collections::BTreeSet;

pub const STATUS: &str = "/autopilot?format=json";
/// Longer than the wait of one minute, and than a new leader's.
const WATCHED_FOR: u64 = 130;
/// Older advice has been replaced by then.
const ADVISED_WITHIN: u64 = 50;

pub fn of_duty(status: &Value, duty: Duty) -> &Value {
    &status["Duties"][duty as usize]
}

impl Desk {
    pub async fn pilot(&mut self, order: &str) -> Judged {
        self.order(&format!("/autopilot/{order}&format=json")).await.map(drop)
    }

    pub(super) async fn nothing_starts(&mut self, why: &str) -> Judged {
        let last = self.state().counter(Counter::Move);
        self.pass(WATCHED_FOR).await?;
        self.expect(self.state().counter(Counter::Move) == last, format!("nothing starts {why}"))
    }

    /// Waits for the duty's advice, and lets it work until `is_done`.
    pub async fn let_work(&mut self, duty: Duty, is_done: impl Fn(&Self) -> bool) -> Judged {
        let copies = *self.stream.pick(&[1, 2, 4]);
        self.pilot(&format!("set?nodeCopies={copies}")).await?;
        let (name, first) = (duty.text(), self.state().counter(Counter::Move) + 1);
        self.pass(ADVISED_WITHIN).await?;
        self.shows(STATUS, "advice", |it| of_duty(it, duty)["MoveCount"].as_u64() > Some(0))
            .await?;
        let plan = self.order(&format!("/autopilot/plan?duty={name}&format=json")).await?;
        self.expect(plan.to_string().contains("\"Cause\""), format!("the plan has moves: {plan}"))?;
        let is_held = self.stream.chance(300);
        self.pilot(if is_held { "hold?for=3m" } else { "hold?end=true" }).await?;
        let order = [format!("run?duty={name}"), format!("set?duty={name}&mode=on")];
        let order = self.stream.pick(&order);
        self.pilot(order).await?;
        if is_held {
            self.nothing_starts("on hold").await?;
        }
        self.fails_over = self.stream.chance(300);
        self.until(name, |it| is_done(it) && it.state().moves.is_empty()).await?;
        self.fails_over = false;
        self.shows(STATUS, "the end of the pass", |it| of_duty(it, duty)["RunsOnce"] == false)
            .await?;
        let mut left = BTreeSet::new();
        for (_, it) in
            self.state().past_moves.range(first..).filter(|(_, it)| it.last.attempts.is_empty())
        {
            self.expect(
                !left.contains(&(it.partition, &it.last.to.addr)),
                format!("no replica returns: {it:?}"),
            )?;
            left.insert((it.partition, &it.last.from));
        }
        self.pilot("set?duty=all&mode=advise").await
    }

    /// The partitions that can lose the replica on a node without losing their quorum, and still name it.
    fn healable_on(&self, addr: &str) -> usize {
        self.state().data_partitions_on(addr).filter(|it| it.replica_num > 2).count()
            + self.state().meta_partition_count_on(addr)
    }

    /// A node dies, alone or with a reason to doubt that.
    pub(super) async fn heal_node(&mut self) -> Judged {
        self.pilot("set?duty=heal&mode=advise&wait=1m").await?;
        let kind = *self.stream.pick(&[Kind::Data, Kind::Data, Kind::Meta]);
        let (addr, other) = (self.any_host(kind).addr, self.any_host(kind).addr);
        let addr = if self.healable_on(&addr) > 0 { addr } else { return Ok(()) };
        let is_of_kind =
            |it: &String| *it != addr && self.nodes(kind).iter().any(|node| node.addr == *it);
        let is_blown = self.state().autopilot.iter().any(|it| it.given_up.keys().any(is_of_kind));
        let brake = match self.stream.below(6) {
            _ if is_blown => "fuse",
            0 | 1 if other != addr => "common-cause",
            2 => "maintenance",
            3 => "second-opinion",
            _ => "",
        };
        match brake {
            "common-cause" => self.stop(&other),
            "maintenance" => {
                drop(self.order(&format!("/maintenance?node={addr}&for=4m&format=json")).await?)
            }
            _ => {}
        }
        let heartbeat = if kind == Kind::Data {
            Opcode::DATA_NODE_HEARTBEAT
        } else {
            Opcode::META_NODE_HEARTBEAT
        };
        match brake {
            "second-opinion" => {
                self.fleet().mishap(Some(&addr), heartbeat.0, Mishap::LoseReport, u32::MAX)
            }
            _ => self.stop(&addr),
        }
        if !brake.is_empty() {
            self.pilot("set?duty=heal&mode=on").await?;
            self.nothing_starts(brake).await?;
            self.shows_now(STATUS, brake, |it| it["Unreachable"][0]["Brake"] == brake).await?;
            self.health_has(
                "AUTOPILOT_HELD",
                usize::from(brake != "maintenance") + usize::from(brake == "common-cause"),
            )
            .await?;
            self.pilot("set?duty=heal&mode=advise").await?;
            self.start(&other);
            self.stop(&addr);
            if is_blown || self.stream.chance(400) {
                self.pilot(&format!("approve?node={addr}")).await?;
            }
        }
        self.let_work(Duty::Heal, |it| it.healable_on(&addr) == 0).await?;
        self.expect(self.is_registered(&addr), format!("{addr} stays registered"))?;
        self.ask(&format!("/maintenance?node={addr}&end=true")).await;
        self.fleet().heal();
        self.start(&addr);
        Ok(())
    }

    /// The nodes become so small that their fill matters. Or one of them leads all that it can.
    pub(super) async fn even_out(&mut self) -> Judged {
        self.pilot("set?duty=heal&mode=advise&wait=1m").await?;
        self.order(&format!("/dataPartition/create?name={VOLUME}&count=20&force=true")).await?;
        let node =
            self.nodes(Kind::Data).into_iter().max_by_key(|it| it.parts.len()).expect("a node");
        if self.stream.chance(300) {
            for id in node.parts.keys() {
                self.order(&format!("/dataPartition/changeleader?id={id}&addr={}", node.addr))
                    .await?;
            }
            let led = |it: &Self| {
                node.parts
                    .keys()
                    .filter(|id| {
                        it.fleet().leader_of(Kind::Data, **id).as_ref() == Some(&node.addr)
                    })
                    .count()
            };
            self.fail_over();
            self.pass(CHECKED_WITHIN).await?;
            return self.let_work(Duty::Leaders, |it| led(it) <= node.parts.len() / 2 + 2).await;
        }
        let used = self.fleet().space(&node.addr).1;
        // `balance` skips partitions that have moved today, so it may not reach the goal.
        let has_moved =
            self.state().past_moves.values().any(|it| {
                it.kind == PartitionKind::Data && node.parts.contains_key(&it.partition.0)
            });
        let duties = [(Duty::Space, used * 21 / 20), (Duty::Balance, 40 * GIB)];
        let (duty, total) = *self.stream.pick(&duties[..if has_moved { 1 } else { 2 }]);
        self.fleet().resize(&node.addr, Some(total));
        // `space` judges each disk: one that was never above 90 % may stay above 85 %.
        let disks = self.fleet().disks(&node.addr);
        let limits: Vec<u64> =
            disks.iter().map(|it| if it.used * 10 > it.total * 9 { 85 } else { 90 }).collect();
        let shows_disks = self.fleet().release(&node.addr) >= Release::V3_5_1;
        let is_relieved = |it: &Self| {
            // The duty ends once its moves in flight would reach the goal, and an open file can fail one.
            let mut past = it.state().past_moves.values();
            let least =
                if past.any(|it| it.last.error == *appends_continue().msg) { 90 } else { 85 };
            if !shows_disks {
                return it.fleet().space(&node.addr).1 * 100 <= total * least;
            }
            let disks = it.fleet().disks(&node.addr);
            disks
                .iter()
                .zip(&limits)
                .all(|(disk, limit)| disk.used * 100 <= disk.total * least.max(*limit))
        };
        let is_even = |it: &Self| it.fleet().space(&node.addr).1 <= used * 3 / 4;
        self.say(format!(
            "disks of {}: {:?}",
            node.addr,
            Vec::from_iter(disks.iter().map(|it| it.used * 100 / it.total.max(1)))
        ));
        self.let_work(duty, |it| if duty == Duty::Space { is_relieved(it) } else { is_even(it) })
            .await?;
        self.fleet().resize(&node.addr, None);
        self.takes_partitions(&node.addr).await
    }
}

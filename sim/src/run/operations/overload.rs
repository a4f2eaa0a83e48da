//! O19: a leader that is behind blames no healthy node, creates nothing, names itself, and catches up.

use super::desk::{Desk, REPORTED_WITHIN};
use super::silence::writable;
use super::truth::{HEALTH, problems};
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use std::time::Duration;

const CODE: &str = "LEADER_OVERLOADED";
const POLL_EVERY: u64 = 3;
const DEAD_FOUND_WITHIN: u64 = 30;
const NORMAL_WITHIN: u64 = 30;
/// The leader's two threads for reports have so much time in a round of heartbeats.
const CPU_A_ROUND: Duration = Duration::from_secs(12);
/// One that waits, and one that was requested before the leader noticed its load.
const POSTS_MAX: usize = 2;

/// What must not change: the nodes' replicas, and the partitions that clients can write to.
#[derive(Debug, PartialEq)]
struct Census {
    partitions: [usize; 2],
    writable: usize,
}

impl Desk {
    pub(super) async fn overload(&mut self) -> Judged {
        // The volume is then old enough to get further partitions.
        self.pass(150).await?;
        match self.stream.below(5) {
            0 | 1 => self.starve_leader().await?,
            2 => self.hold_reports().await?,
            3 => self.reorder_reports().await?,
            _ => self.pause_leader().await?,
        }
        self.pass(NORMAL_WITHIN).await?;
        self.shows_now(HEALTH, "that the leader has caught up", |it| {
            !problems(it).contains_key(CODE)
        })
        .await
    }

    async fn starve_leader(&mut self) -> Judged {
        let (before, nodes) = (self.census().await, self.fleet().addrs());
        let (percent, secs) = (*self.stream.pick(&[60, 30, 10]), *self.stream.pick(&[90, 90, 600]));
        self.say(format!("the leader has {percent} % of the CPU for {secs} s"));
        self.cluster.world().set_price_of_reports(CPU_A_ROUND * 100 / percent / nodes.len() as u32);
        for _ in 0..secs / POLL_EVERY {
            self.stays(&before, POLL_EVERY).await?;
            let most = nodes.iter().map(|it| self.fleet().posts_in_flight(it)).max();
            self.expect(
                most <= Some(POSTS_MAX),
                format!("no node posts {most:?} reports at once"),
            )?;
        }
        if percent == 10 {
            self.names_leader().await?;
        }
        self.finds_dead_node().await?;
        self.cluster.world().set_price_of_reports(Duration::ZERO);
        Ok(())
    }

    async fn hold_reports(&mut self) -> Judged {
        let before = self.census().await;
        self.delay_posts(120);
        self.stays(&before, 90).await?;
        self.names_leader().await?;
        self.delay_posts(0);
        self.stays(&before, 120).await
    }

    /// Reports that lack new partitions arrive after those that have them.
    async fn reorder_reports(&mut self) -> Judged {
        let secs = self.stream.range(40, 60);
        self.delay_posts(secs);
        self.pass(6).await?;
        self.delay_posts(0);
        self.order(&format!("/dataPartition/create?name={VOLUME}&count=3")).await?;
        self.pass(2 * REPORTED_WITHIN).await?;
        let before = self.census().await;
        self.stays(&before, secs).await
    }

    async fn pause_leader(&mut self) -> Judged {
        let (before, host) = (self.census().await, self.cluster.masters()[0]);
        let secs = *self.stream.pick(&[15, 25, 70]);
        self.say(format!("the leader stands still for {secs} s"));
        self.cluster.world().pause(host);
        self.pass(secs).await?;
        self.cluster.world().resume(host);
        self.stays(&before, 15).await
    }

    fn delay_posts(&self, secs: u64) {
        self.say(format!("reports take {secs} s"));
        for addr in self.fleet().addrs() {
            self.fleet().delay_posts(&addr, Duration::from_secs(secs));
        }
    }

    async fn finds_dead_node(&mut self) -> Judged {
        let kind = *self.stream.pick(&[Kind::Data, Kind::Meta]);
        let addr = self.any_host(kind).addr;
        self.stop(&addr);
        self.pass(DEAD_FOUND_WITHIN).await?;
        self.shows_now(HEALTH, "the dead node", |it| problems(it).get("NODE_DOWN") == Some(&1))
            .await?;
        self.start(&addr);
        Ok(())
    }

    async fn names_leader(&mut self) -> Judged {
        self.shows_now(HEALTH, "the overload", |it| it["Incidents"][0]["Code"] == CODE).await
    }

    async fn census(&mut self) -> Census {
        Census {
            partitions: [Kind::Data, Kind::Meta].map(|it| self.holders(it, VOLUME).len()),
            writable: writable(&self.ask(&format!("/client/partitions?name={VOLUME}")).await),
        }
    }

    async fn stays(&mut self, before: &Census, secs: u64) -> Judged {
        for _ in 0..secs / POLL_EVERY {
            self.shows_now(HEALTH, "no other problem", |it| {
                problems(it).keys().all(|it| *it == CODE)
            })
            .await?;
            let now = self.census().await;
            self.expect(now == *before, format!("{before:?} stays, and is not {now:?}"))?;
            self.pass(POLL_EVERY).await?;
        }
        Ok(())
    }
}

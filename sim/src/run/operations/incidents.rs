//! O16: an outage is one incident whose figures are true, and its events outlast their leader.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use super::truth::HEALTH;
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::incidents::items;
use crate::nodes::Kind;
use crate::world::Crash;
use serde_json::Value;

pub const EVENTS: &str = "/status/events?count=10000";
/// A node counts as down by then, and the checks of its volumes have run.
const NOTICED_WITHIN: u64 = 35;

/// The numbers that stand before this word.
fn numbers_before(text: &Value, word: &str) -> Vec<u64> {
    let words = Vec::from_iter(text.as_str().unwrap_or_default().split(' '));
    words
        .windows(2)
        .filter(|it| it[1].starts_with(word))
        .filter_map(|it| it[0].parse().ok())
        .collect()
}

impl Desk {
    pub(super) async fn events_are_true(&mut self) -> Judged {
        let events = self.order(EVENTS).await?;
        self.past
            .contradicts(&events)
            .map_or(Ok(()), |text| Err(Violation::new(Invariant::O16, text)))
    }

    pub(super) async fn count_events(&mut self, kind: &str, addr: &str) -> Judged<usize> {
        let events = self.order(&format!("{EVENTS}&about={addr}")).await?;
        Ok(items(&events).filter(|it| it["Kind"] == kind).count())
    }

    pub(super) async fn tell_outage(&mut self) -> Judged {
        if self.stream.chance(700) {
            return self.follow_advice().await;
        }
        let kind = *self.stream.pick(&[Kind::Data, Kind::Data, Kind::Meta]);
        let addr = self.any_host(kind).addr;
        self.flap(&addr).await?;
        self.tell_death(&addr).await?;
        if self.options.masters == 3 {
            self.lose_quorum().await?;
        }
        Ok(())
    }

    /// The leader changes during the second outage.
    async fn flap(&mut self, addr: &str) -> Judged {
        self.pass(REPORTED_WITHIN).await?;
        let before = [
            self.count_events("node-down", addr).await?,
            self.count_events("node-up", addr).await?,
        ];
        for outage in 1..=3 {
            self.stop(addr);
            self.pass(NOTICED_WITHIN).await?;
            if outage == 2 && self.options.masters > 1 {
                self.fail_over();
                self.pass(NOTICED_WITHIN).await?;
            }
            self.start(addr);
            self.health_has("NODE_DOWN", 0).await?;
            self.pass(REPORTED_WITHIN).await?;
            let now = [
                self.count_events("node-down", addr).await?,
                self.count_events("node-up", addr).await?,
            ];
            self.expect(
                now == before.map(|it| it + outage),
                format!("{outage} outages follow {before:?}, not {now:?}"),
            )?;
        }
        let flapping = |it: &Value| {
            items(&it["Incidents"])
                .find(|it| it["Code"] == "NODE_FLAPPING")
                .map(|it| it["Nodes"].clone())
        };
        let named = flapping(&self.order(HEALTH).await?).unwrap_or_default();
        self.expect(items(&named).any(|it| it == addr), format!("{addr} flaps: {named}"))?;
        self.create("steady", &format!("dpCount=10&{}", self.zones(false))).await?;
        let is_used = self
            .fleet()
            .dump()
            .into_iter()
            .any(|node| node.addr == addr && node.parts.values().any(|it| it.vol == "steady"));
        self.expect(!is_used || items(&named).count() > 1, format!("{addr} gets no new replica"))?;
        self.delete("steady").await
    }

    /// The incident of a node that has just died, and its events.
    async fn tell_death(&mut self, addr: &str) -> Judged {
        self.pass(2 * NOTICED_WITHIN).await?;
        let held = self.held(addr, None).len() as u64;
        let ended = self.count_events("incident-ended", addr).await?;
        self.stop(addr);
        self.pass(NOTICED_WITHIN).await?;
        let health = self.order(HEALTH).await?;
        let all =
            Vec::from_iter(items(&health["Incidents"]).filter(|it| it["Code"] != "NODE_FLAPPING"));
        self.expect(
            all.len() == 1 && all[0]["Nodes"][0] == addr,
            format!("{addr} is the one incident: {health}"),
        )?;
        let (it, down) = (all[0], NOTICED_WITHIN - 1..NOTICED_WITHIN + REPORTED_WITHIN);
        let is_true = numbers_before(&it["Effect"], "partition").iter().sum::<u64>() == held
            && numbers_before(&it["Cause"], "s").first().is_some_and(|secs| down.contains(secs));
        self.expect(is_true, format!("{held} partitions have lacked it for {down:?} s: {it}"))?;
        self.start(addr);
        self.pass(NOTICED_WITHIN).await?;
        let now = self.count_events("incident-ended", addr).await?;
        self.expect(now > ended, format!("the end of the incident of {addr} is an event"))
    }

    async fn lose_quorum(&mut self) -> Judged {
        self.pass(NOTICED_WITHIN).await?;
        let survivor = self.any_master();
        // A leader goes on noting the state until it steps down.
        let ages = if self.cluster.leader() == Some(survivor) { 0..30 } else { 5..30 };
        let others = [1, 2].map(|n| (survivor + n) % 3);
        self.cluster.kill_master(others[0], Crash::Process);
        self.cluster.kill_master(others[1], Crash::Power);
        self.pass(5).await?;
        let asked = self.now();
        let it =
            self.send_to(survivor, &self.env, &[], "/status/masters", String::new()).await["data"]
                .take();
        let is_true = (&it["Voting"], &it["Needed"]) == (&1.into(), &2.into())
            && others.iter().all(|n| it["Masters"][n]["State"] == "down")
            && it["LastKnown"]["AgeSecs"].as_u64().is_some_and(|secs| ages.contains(&secs));
        self.expect(
            is_true && (self.now() - asked).as_secs() < 1,
            format!("the survivor tells it at once: {it}"),
        )?;
        others.into_iter().for_each(|n| self.cluster.start_master(n));
        self.has_one_leader().await
    }
}

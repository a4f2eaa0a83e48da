//! O3: a leader that goes silent, and a frozen node, are not mistaken for dead nodes.

use super::desk::{Desk, REPORTED_WITHIN};
use super::truth::{HEALTH, problems};
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use crate::world::Crash;
use serde_json::Value;

/// Longer than the two timeouts of a report that is posted to the silent master.
const SILENT_FOR: u64 = 100;
const POLL_EVERY: u64 = 2;

impl Desk {
    pub(super) async fn silence_leader(&mut self) -> Judged {
        let Some(old) = self.cluster.leader().filter(|_| self.options.masters > 1) else {
            return self.freeze_meta_node().await;
        };
        let (host, other) = (self.cluster.masters()[old], (old + 1) % self.options.masters);
        let (env, view) = (self.env.clone(), format!("/client/partitions?name={VOLUME}"));
        let before = self.ask(&view).await;
        // A new leader begins with the view that it has fetched as a follower.
        self.pass(REPORTED_WITHIN).await?;
        self.cluster.world().pause(host);
        self.pass(REPORTED_WITHIN).await?;
        // It may restart while reports still hang on it.
        let back_at =
            self.stream.chance(500).then(|| self.stream.below(SILENT_FOR / POLL_EVERY / 2));
        for poll in 0..SILENT_FOR / POLL_EVERY {
            if back_at == Some(poll) {
                self.cluster.kill_master(old, Crash::Power);
                self.cluster.start_master(old);
            }
            let health = self.send_to(other, &env, &[], HEALTH, String::new()).await;
            let mut codes = problems(&health["data"]).into_keys();
            let is_true =
                codes.all(|code| ["MASTER_DOWN", "NEW_LEADER", "NODE_FLAPPING"].contains(&code));
            self.expect(is_true, format!("only the silent master is reported: {health}"))?;
            let now = self.send_to(other, &env, &[], &view, String::new()).await;
            self.expect(
                writable(&now) >= writable(&before),
                format!("the partitions of {before} stay writable: {now}"),
            )?;
            self.pass(POLL_EVERY).await?;
        }
        if back_at.is_some() {
            return Ok(());
        }
        // The old leader wakes up alone, and is asked for what its records say already.
        let set = |mib: u64| format!("/scrub/set?format=json&scrubMiB={mib}");
        let mib = self.state().scrub.as_ref().map(|it| it.settings).unwrap_or_default().scrub_mib;
        self.send_to(other, &env, &[], &set(mib + 1), String::new()).await;
        let others: Vec<_> =
            self.cluster.masters().iter().copied().filter(|it| *it != host).collect();
        others.iter().for_each(|it| self.cluster.world().pause(*it));
        self.cluster.world().resume(host);
        let reply = self.send_to(old, &env, &[], &set(mib), String::new()).await;
        others.iter().for_each(|it| self.cluster.world().resume(*it));
        self.expect(reply["code"] != 0, format!("a deposed leader acknowledges nothing: {reply}"))?;
        self.has_one_leader().await?;
        // The leader has been paused too, so its reports are old.
        self.pass(REPORTED_WITHIN).await
    }

    /// The node accepts connections, and never responds.
    async fn freeze_meta_node(&mut self) -> Judged {
        let addr = self.any_host(Kind::Meta).addr;
        self.cluster.world().pause(self.host_of(&addr));
        self.health_has("NODE_FROZEN", 1).await?;
        self.stop(&addr);
        self.health_has("NODE_FROZEN", 0).await?;
        self.health_has("NODE_DOWN", 1).await?;
        self.start(&addr);
        Ok(())
    }
}

pub(super) fn writable(reply: &Value) -> usize {
    let all = reply["data"]["DataPartitions"].as_array().into_iter().flatten();
    all.filter(|it| it["Status"] == 2).count()
}

//! Random failures that last, for an operator who follows the advice of `health`.

use super::Judged;
use super::desk::{CHECKED_WITHIN, Desk, REPORTED_WITHIN};
use crate::nodes::{Fleet, Kind};
use crate::run::Cluster;
use crate::run::clients::advice::{self, Site};
use cfs_master::state::State;
use serde_json::Value;
use std::time::Duration;

impl Site for Desk {
    async fn request(&mut self, target: &str) -> Value {
        self.ask(target).await
    }

    async fn wait(&mut self, secs: u64) -> Judged {
        self.pass(secs).await
    }

    fn truth(&self) -> (&State, &Fleet, Duration) {
        (self.state(), self.fleet(), self.now())
    }

    fn cluster(&self) -> &Cluster {
        &self.cluster
    }
}

impl Desk {
    pub(super) async fn follow_advice(&mut self) -> Judged {
        let (mode, wait) =
            (*self.stream.pick(&["on", "on", "advise", "off"]), self.stream.range(1, 3));
        self.pilot(&format!("set?duty=heal&mode={mode}&wait={wait}m")).await?;
        let (mut stopped, mut failed) = (Vec::new(), None);
        self.has_lost_replicas = true;
        for _ in 0..*self.stream.pick(&[1, 1, 1, 2, 2, 3]) {
            self.fail_something(&mut stopped, &mut failed).await?;
            let secs = *self.stream.pick(&[0, 5, 40, 100]);
            self.pass(secs).await?;
        }
        // The failures are noticed by then, and a new leader has ended its watch.
        self.pass(CHECKED_WITHIN).await?;
        advice::follow(self).await?;

        self.pilot("set?duty=all&mode=advise").await?;
        self.fleet().addrs().iter().for_each(|addr| self.fill_up(addr, false));
        stopped.iter().for_each(|addr| self.start(addr));
        self.pass(CHECKED_WITHIN).await?;
        self.moves_end().await?;
        if let Some(addr) = &failed {
            self.fleet().truth(addr);
            self.pass(REPORTED_WITHIN).await?;
            self.recommission(addr).await?;
        }
        self.restore_placement().await
    }

    async fn fail_something(
        &mut self,
        stopped: &mut Vec<String>,
        failed: &mut Option<String>,
    ) -> Judged {
        let (data, meta) = (self.any_host(Kind::Data), self.any_host(Kind::Meta));
        let victims = match self.stream.below(12) {
            0..4 => vec![data.addr],
            4..6 => vec![meta.addr],
            6 if self.options.zones > 1 => {
                let all = self.fleet().addrs().into_iter();
                all.filter(|it| self.fleet().zone_of(it) == data.zone).collect()
            }
            6..9 if failed.is_none()
                && !self.fleet().is_old(&data.addr)
                && !stopped.contains(&data.addr) =>
            {
                let disk = self.fleet().held(&data.addr).into_values().next().unwrap_or_default();
                self.fleet().lose_disk(&data.addr, &disk);
                *failed = Some(data.addr);
                Vec::new()
            }
            9 => {
                self.nodes(Kind::Data).iter().for_each(|it| self.fill_up(&it.addr, true));
                vec![data.addr]
            }
            _ => {
                let id = data.parts.keys().next().copied().unwrap_or_default();
                self.ask(&format!("/dataPartition/decommission?id={id}&addr={}", data.addr)).await;
                Vec::new()
            }
        };
        self.say(format!("stopping {victims:?}; node with a failed disk: {failed:?}"));
        for addr in victims.into_iter().filter(|it| !stopped.contains(it)).collect::<Vec<_>>() {
            self.stop(&addr);
            stopped.push(addr);
        }
        Ok(())
    }

    /// Something else takes 93 % of each disk of a data node, or nothing.
    pub(super) fn fill_up(&self, addr: &str, is_full: bool) {
        let disks = self.fleet().disks(addr);
        let taken = |n: usize| disks.get(n).filter(|_| is_full).map_or(0, |it| it.total / 100 * 93);
        self.fleet().occupy(addr, [taken(0), taken(1)]);
    }
}

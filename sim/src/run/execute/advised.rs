//! O20 at the end of a run in which nodes were permanently lost.

use super::Run;
use crate::checks::Violation;
use crate::http;
use crate::nodes::Fleet;
use crate::run::clients::advice::{self, Site};
use crate::run::report::Verdict;
use crate::run::setup::cluster::{Cluster, master_addr};
use ::http::Method;
use cfs_master::env::Env;
use cfs_master::state::State;
use serde_json::Value;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(30);

struct Visit<'a> {
    run: &'a mut Run,
    env: &'a Env,
}

impl Site for Visit<'_> {
    async fn request(&mut self, target: &str) -> Value {
        let server = master_addr(self.run.cluster.leader().unwrap_or_default());
        let by = self.env.now() + ANSWER_WITHIN;
        let reply = http::call(self.env, &server, Method::GET, target, Default::default(), by, by);
        serde_json::from_slice(&reply.await.map(|it| it.body).unwrap_or_default())
            .unwrap_or_default()
    }

    async fn wait(&mut self, secs: u64) -> Result<(), Violation> {
        let until = self.run.world().now() + Duration::from_secs(secs);
        self.run.look_until(until).await.map_err(|verdict| match verdict {
            Verdict::Safety(it) | Verdict::Progress(it) => it,
            other => unreachable!("a look has the verdict {other}"),
        })
    }

    fn truth(&self) -> (&State, &Fleet, Duration) {
        (self.run.observer.newest(), self.run.cluster.fleet(), self.run.world().now())
    }

    fn cluster(&self) -> &Cluster {
        &self.run.cluster
    }
}

impl Run {
    pub(super) async fn follow_advice(&mut self, env: &Env) -> Result<(), Violation> {
        let mut visit = Visit { run: self, env };
        visit.request("/autopilot/set?wait=1m").await;
        visit.wait(10).await?;
        advice::follow(&mut visit).await
    }
}

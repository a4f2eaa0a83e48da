//! All masters stop at any moment. New ones import their stores, and finish what was in progress.

use super::{SEC, Scene, go_leader};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::survival::Estate;
use crate::run::faults::crash_point::{CrashPoint, STATE_DIR};
use crate::run::faults::inject::Injector;
use crate::run::report::Verdict;
use crate::run::setup::conditions::Condition;
use crate::world::disk::Image;
use crate::world::{Crash, HostId};
use cfs_master::env::{Batch, Env};
use cfs_master::offline::import;
use cfs_master::offline::restore::Pairs;
use cfs_master::state::State;
use std::path::Path;
use std::time::Duration;

/// The new masters have noticed by then that the Go leader is gone.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);

impl Scene {
    pub(super) async fn import(&mut self) -> Result<(), Verdict> {
        self.a_day().await;
        self.work_until_a_commit().await;
        let state = self.move_stores().await;
        self.mark(if state.moves.is_empty() { "imports" } else { "imports in a move" });
        let mut estate = Estate::of(&state);
        // Drains continue, so any replica may still move.
        estate.0.values_mut().for_each(|it| it.spare.clone_from(&it.hosts));
        self.protect(estate);
        let rival = self
            .options
            .has(Condition::GoLeader)
            .then(|| go_leader::start(self.cluster.world(), &state));
        self.observer.lock().expect("lock").begin_again(&self.cluster);
        self.cluster.start_all();
        let injector = self.inject();
        if let Some(host) = rival {
            self.stand_by(host, &injector).await?;
        }
        self.outlast_faults().await;
        self.sleep(NOTICED_WITHIN).await;
        let since = self.now();
        while !self.state().await.moves.is_empty() {
            self.converges(since, "the imported moves do not end")?;
            self.sleep(SEC * 5).await;
        }
        self.all_is_reachable().await?;
        self.use_new_ids("new0").await?;
        self.restart_all_in_turn().await?;
        self.all_is_reachable().await
    }

    /// `cfs-master import` on the master with the newest store, and on some others. Returns that state.
    async fn move_stores(&mut self) -> State {
        let world = self.cluster.world().clone();
        let mut stores = Vec::new();
        for (n, host) in self.cluster.masters().iter().enumerate() {
            self.cluster.kill_master(n, Crash::Process);
            let pairs =
                Pairs::from_iter(world.disk(*host).read(Path::new(STATE_DIR)).expect("a store"));
            stores.push((State::from_pairs(pairs.clone()).expect("records"), pairs, *host));
            world.disk(*host).replace(Image::default());
        }
        stores.sort_by_key(|it| std::cmp::Reverse(it.0.applied));
        for (n, (_, pairs, host)) in stores.iter().enumerate() {
            if n == 0 || self.stream.chance(700) {
                fill(world.enter(*host).await, pairs, vec![go_leader::ADDR.to_owned()]).await;
                world.kill(*host, Crash::Process);
            }
        }
        stores.swap_remove(0).0
    }

    /// B4, until the Go leader stops.
    async fn stand_by(&mut self, rival: HostId, injector: &Injector) -> Result<(), Verdict> {
        self.mark("a Go leader is left");
        let until = self.now() + self.stream.millis(SEC * 5, SEC * 60);
        self.faults_end = self.faults_end.max(until + NOTICED_WITHIN);
        while self.now() < until {
            let wrong = if self.ask("/cluster/freeze?enable=false").await["code"] == 0 {
                "acknowledges a change"
            } else if injector.steps().0.contains_key(&CrashPoint::BeforeTask) {
                "sends a packet to a node"
            } else {
                self.pause(SEC * 5).await;
                continue;
            };
            return Err(Violation::new(
                Invariant::B4,
                format!("a master {wrong} beside a Go leader"),
            )
            .into());
        }
        self.cluster.world().kill(rival, *self.stream.pick(&[Crash::Process, Crash::Power]));
        self.faults_end = self.faults_end.max(self.now() + NOTICED_WITHIN);
        Ok(())
    }
}

/// Writes the empty store of a master, as `import`, `restore` and `rebuild` do.
pub(super) async fn fill(env: Env, records: &Pairs, go_masters: Vec<String>) {
    let target = env.storage.open(Path::new(STATE_DIR)).await.expect("a disk");
    let mut done = Batch::default();
    import::stand_by(records, go_masters, &mut done).expect("records in memory");
    import::copy_with(records, &*target, "a backup", done).await.expect("an empty store");
}

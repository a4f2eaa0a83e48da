//! Runs in which an operator follows the manual. The only faults are failovers and those that a chore is
//! about, so each request has one right outcome. It is judged by what the nodes hold.
//!
//! * `desk.rs`: requests, waiting and verdicts. `truth.rs`: what the nodes hold, and what follows from it.
//! * The other files have the chores.

mod access;
mod autopilot;
mod cache;
mod cleanup;
mod desk;
mod dithering;
mod drains;
mod growth;
mod incidents;
mod meta_drains;
mod node_sets;
mod overload;
mod placement;
mod planned;
mod precedence;
mod quotas;
mod races;
mod racks;
mod reasons;
mod repairs;
mod restarts;
mod scrubs;
mod silence;
mod slowness;
mod stored;
mod tickets;
mod tls;
mod truth;
mod unverified;

use super::chores::Chore;
use super::execute::Ended;
use super::fault::{Fault, Target};
use super::history::Op;
use super::observe::Observer;
use super::options::Options;
use super::report::Verdict;
use crate::checks::Violation;
use crate::tally;
use crate::world::entropy::Stream;
use crate::world::World;
use desk::Desk;

/// The volume that every run has.
const VOLUME: &str = "main";

type Judged<T = ()> = Result<T, Violation>;

/// Plays a run to its verdict.
pub async fn play(world: World, options: &Options, observer: Observer) -> Ended {
    let mut desk = Desk::open(world, options, observer).await;
    let verdict = desk.work().await.map_or_else(Verdict::from, |()| Verdict::Passed);
    desk.say(verdict.to_string());
    Ended {
        verdict,
        faults: [(Fault::Kill { who: Target::Leader, power: false }.class(), desk.failovers)]
            .into(),
        ..Ended::default()
    }
}

impl Desk {
    async fn work(&mut self) -> Judged {
        self.found().await?;
        for step in self.options.steps.clone() {
            let Op::Chore { chore, number } = step.op else { continue };
            self.say(format!("chore: {chore:?}"));
            tally::count(format!("chore/{chore:?}"));
            (self.stream, self.invariant) = (Stream::new(number, &["chore"]), chore.invariant());
            self.perform(chore).await?;
            (self.fails_over, self.invariant) = (false, "O8");
            self.is_healthy_again().await?;
            self.events_are_true().await?;
        }
        Ok(())
    }

    async fn found(&mut self) -> Judged {
        self.cluster.start_all();
        self.pass(3).await?;
        if self.is_set("holdUnknownNodes") {
            for addr in self.fleet().addrs() {
                self.order(&format!("/admit?addr={addr}&format=json")).await?;
            }
        }
        self.pass(20).await?;
        let spans =
            self.is_set("faultDomain") || (self.options.zones > 1 && self.stream.chance(500));
        let replicas = if self.options.zones == 1 { *self.stream.pick(&[3, 3, 3, 2]) } else { 3 };
        self.create(VOLUME, &format!("dpCount=10&replicaNum={replicas}&{}", self.zones(spans)))
            .await?;
        self.pass(20).await?;
        self.mounts(VOLUME).await
    }

    async fn perform(&mut self, chore: Chore) -> Judged {
        match chore {
            Chore::DrainNode => self.drain_node().await,
            Chore::DrainDisk => self.drain_disk().await,
            Chore::BreakDisk => self.break_disk().await,
            Chore::DrainMetaNode => self.drain_meta_node().await,
            Chore::Balance => self.balance().await,
            Chore::Scrub => self.scrub().await,
            Chore::RepairReplicas => self.repair_replicas().await,
            Chore::Restart => self.restart().await,
            Chore::Place => self.place().await,
            Chore::Race => self.race().await,
            Chore::PlaceUnheard => self.place_unheard().await,
            Chore::Tier => self.tier().await,
            Chore::Fill => self.fill().await,
            Chore::Split => self.split().await,
            Chore::Protect => self.protect().await,
            Chore::Encrypt => self.encrypt().await,
            Chore::Authenticate => self.authenticate().await,
            Chore::PlaceByKeys => self.place_by_keys().await,
            Chore::HealNode => self.heal_node().await,
            Chore::HealReplica => self.heal_replica().await,
            Chore::Reshape => self.reshape().await,
            Chore::EvenOut => self.even_out().await,
            Chore::UseRacks => self.use_racks().await,
            Chore::SelectSets => self.select_sets().await,
            Chore::WatchMove => self.watch_a_move().await,
            Chore::SetQuotas => self.set_quotas().await,
            Chore::CleanUp => self.clean_up().await,
            Chore::Explain => self.explain().await,
            Chore::Cache => self.cache().await,
            Chore::StoreMeta => self.store_meta().await,
            Chore::DrainBesideDead => self.drain_beside_dead().await,
            Chore::SilenceLeader => self.silence_leader().await,
            Chore::ReturnReplica => self.return_replica().await,
            Chore::CopySlowly => self.copy_slowly().await,
            Chore::SlowDown => self.slow_down().await,
            Chore::TellOutage => self.tell_outage().await,
            Chore::HealPair => self.heal_pair().await,
            Chore::Overload => self.overload().await,
            Chore::Planned => self.work_as_planned().await,
        }
    }
}

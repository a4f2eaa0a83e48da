//! Runs in which an operator follows the manual. The only faults are failovers and those that a chore is
//! about, so each request has one right outcome. It is judged by what the nodes hold.
//!
//! * `desk.rs`: requests, waiting and verdicts. `truth.rs`: what the nodes hold, and what follows from it.
//! * `churn.rs`: random requests and faults for one partition.
//! * The other files have the chores.

mod access;
mod autopilot;
mod churn;
mod cleanup;
pub mod desk;
mod dithering;
mod drains;
mod growth;
mod hazards;
mod incidents;
mod meta_drains;
mod mishaps;
mod overload;
mod placement;
mod planned;
mod quotas;
mod racks;
mod restarts;
mod scrubs;
mod silence;
mod slowness;
mod tls;
mod truth;
mod unverified;

use super::clients::history::Op;
use super::execute::Ended;
use super::faults::fault::{Fault, Target};
use super::observers::observe::Observer;
use super::report::Verdict;
use super::setup::chores::Chore;
use super::setup::options::Options;
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::tally;
use crate::world::World;
use crate::world::entropy::Stream;
use desk::Desk;

pub use super::clients::request::AUTH_KEY;

/// The volume that every run has.
pub const VOLUME: &str = "main";

pub type Judged<T = ()> = Result<T, Violation>;

/// Plays a run to its verdict.
pub(super) async fn play(world: World, options: &Options, observer: Observer) -> Ended {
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
    /// A healthy cluster with one volume, for a directed test.
    pub async fn founded(world: World, options: &Options) -> Judged<Self> {
        let observer = Observer::new(Default::default(), Default::default());
        let mut desk = Self::open(world, options, observer).await;
        desk.found().await?;
        Ok(desk)
    }

    async fn work(&mut self) -> Judged {
        self.found().await?;
        for step in self.options.steps.clone() {
            match step.op {
                Op::Chore { chore, number } => {
                    self.say(format!("chore: {chore:?}"));
                    tally::count(format!("chore/{chore:?}"));
                    self.stream = Stream::new(number, &["chore"]);
                    self.invariant = chore.invariant();
                    self.perform(chore).await?;
                }
                Op::Churn(churn) => churn::play(self, &churn).await?,
                _ => continue,
            }
            self.ends_well().await?;
        }
        Ok(())
    }

    pub async fn ends_well(&mut self) -> Judged {
        (self.fails_over, self.invariant) = (false, Invariant::O8);
        self.is_healthy_again().await?;
        self.events_are_true().await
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
            Chore::Scrub => self.scrub().await,
            Chore::Restart => self.restart().await,
            Chore::Place => self.place().await,
            Chore::Fill => self.fill().await,
            Chore::Protect => self.protect().await,
            Chore::Encrypt => self.encrypt().await,
            Chore::HealNode => self.heal_node().await,
            Chore::EvenOut => self.even_out().await,
            Chore::UseRacks => self.use_racks().await,
            Chore::SetQuotas => self.set_quotas().await,
            Chore::CleanUp => self.clean_up().await,
            Chore::SilenceLeader => self.silence_leader().await,
            Chore::SlowDown => self.slow_down().await,
            Chore::TellOutage => self.tell_outage().await,
            Chore::Overload => self.overload().await,
            Chore::Hazard => self.meet_hazard().await,
            Chore::Planned => self.work_as_planned().await,
        }
    }
}

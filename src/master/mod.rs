//! The master: what ties state, raft, plans and storage nodes together.
//!
//! * `leadership.rs`: which master leads, and the background tasks of the leader.
//! * `live.rs`: what a leader knows besides the state.
//! * `moves`: moving replicas from node to node. `adoption`: comparing a backup with the nodes.
//! * `access`, `group`, `nodes`, `replicas`, `volumes`: the other operations, by subject.
//!
//! An operation is a function that takes the [`Master`]. The methods of `Master` are what all
//! operations need.
//!
//! Invariant: nothing here knows HTTP, and no lock is held across an await.

pub mod access;
pub mod adoption;
pub mod group;
pub mod leadership;
pub mod live;
pub(crate) mod mirror;
pub mod moment;
pub mod moves;
pub mod nodes;
pub mod rehearsal;
pub mod replicas;
pub mod scrub;
pub mod setting_history;
pub mod settings;
pub mod volumes;

use access::audit;
use group::{commit, instance, machine, safeguards, speculative, standby};
use nodes::{fresh, probe, senders};
use replicas::compare;
use volumes::{cached, clients, followed};

use crate::config::Config;
use crate::env::disks::Disks;
use crate::env::{Env, Mono};
use crate::features::hooks;
use crate::features::memory::Recorded;
use crate::ids::Term;
use crate::plan::cluster::reports::Reports;
use crate::raft::{Proposed, Raft, Reader};
use crate::state::{Outcome, State};
use crate::wire::reply::{ApiError, errors};
use leadership::Leadership;
use live::{Held, Remembered};
use machine::Published;
use senders::Senders;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// One master of the cluster. Shared by the HTTP layer and the background loops.
pub struct Master {
    pub env: Env,
    pub config: Arc<Config>,
    raft: Raft<Outcome>,
    reader: Reader<Outcome>,
    published: Published,
    disks: Disks,
    live: Remembered,
    proposers: commit::Proposers,
    speculative: speculative::SpeculativeState<Proposed<Outcome>>,
    audit_numbers: audit::Numbers,
    pub(crate) senders: Senders,
    leadership: watch::Sender<Leadership>,
    pub cached: cached::Cached,
    pub followed: followed::Followed,
    pub clients: clients::Clients,
    pub(crate) node_releases: nodes::releases::Releases,
    pub(crate) client_releases: nodes::releases::Releases<nodes::releases::Client>,
    started: crate::env::Wall,
    pub moves: moves::Moves,
    pub(crate) comparisons: compare::Comparisons,
    awaited: fresh::Awaited,
    /// It has a lock of its own, which is taken last.
    pacer: parking_lot::Mutex<nodes::pacing::Pacer>,
    own: safeguards::Own,
    pub(crate) recorded: Recorded,
    pub(crate) standby: Arc<standby::Standby>,
    /// Set before it runs, and only by `inspect`.
    pub(crate) mirror: OnceLock<Arc<mirror::Mirror>>,
    /// Set before it runs, and only by the simulation.
    pub(crate) only_rounds: OnceLock<&'static [&'static str]>,
}

impl Master {
    /// Puts a master together; [`Master::run`] makes it lead when raft says so.
    pub fn new(
        env: Env,
        config: Arc<Config>,
        raft: Raft<Outcome>,
        published: Published,
        disks: Disks,
    ) -> Arc<Self> {
        let started = env.wall().secs();
        let standby = Arc::<standby::Standby>::default();
        let senders = Senders::new(&env, started, {
            let (raft, standby) = (raft.clone(), standby.clone());
            move || raft.role().leads() && standby.reason().is_none()
        });
        let master = Arc::new(Self {
            started: env.wall(),
            env,
            config,
            reader: Reader::start(raft.clone()),
            raft,
            published,
            disks,
            live: Remembered::default(),
            proposers: commit::Proposers::default(),
            speculative: speculative::SpeculativeState::default(),
            audit_numbers: audit::Numbers::default(),
            senders,
            leadership: watch::Sender::new(Leadership::default()),
            cached: cached::Cached::default(),
            followed: followed::Followed::default(),
            clients: clients::Clients::default(),
            node_releases: Default::default(),
            client_releases: Default::default(),
            moves: moves::Moves::default(),
            comparisons: compare::Comparisons::default(),
            awaited: fresh::Awaited::default(),
            pacer: Default::default(),
            own: safeguards::Own::default(),
            recorded: Recorded::default(),
            standby,
            mirror: OnceLock::new(),
            only_rounds: OnceLock::new(),
        });
        let (weak, scan) = (Arc::downgrade(&master), compare::scanner(&master));
        master.raft.run_errands(Box::new(move |errand| match errand == safeguards::ERRAND {
            true => {
                Box::pin(std::future::ready(weak.upgrade().and_then(|it| safeguards::answer(&it))))
            }
            false if errand == instance::ERRAND => {
                Box::pin(std::future::ready(weak.upgrade().map(|it| instance::own(&it).into())))
            }
            false if errand.starts_with(probe::ERRAND.as_bytes()) => {
                Box::pin(probe::answer(weak.upgrade(), errand))
            }
            false => weak
                .upgrade()
                .and_then(|it| hooks::answer_errand(it, &errand))
                .unwrap_or_else(|| scan(errand)),
        }));
        master
    }

    /// The newest applied state.
    pub fn state(&self) -> Arc<State> {
        self.published.get()
    }

    /// The records come from a backup, and have not been compared with the nodes yet.
    pub fn is_restored(&self) -> bool {
        self.state().restored.is_some()
    }

    /// It changes nothing on nodes while the records are those of a backup, and in standby.
    pub(crate) fn leaves_nodes_alone(&self) -> bool {
        self.is_restored() || self.standby.reason().is_some()
    }

    /// A snapshot of the leader is replacing the state right now.
    pub fn is_installing(&self) -> bool {
        self.published.is_installing()
    }

    /// What this leader knows besides the state. Held briefly, never across an await.
    pub fn live(&self) -> Held<'_> {
        self.live.hold()
    }

    /// How often that was changed.
    pub fn live_changes(&self) -> u64 {
        self.live.changes()
    }

    /// What nodes have reported by now. Whoever reads it holds up nobody.
    pub fn reports(&self) -> Reports {
        self.live().reports.clone()
    }

    /// Raft, for status and membership.
    pub fn raft(&self) -> &Raft<Outcome> {
        &self.raft
    }

    /// The leader, as this master sees it. None when raft or a disk hangs for an election time-out.
    pub fn leadership(&self) -> Leadership {
        match self.standstill() {
            Some(_) => Leadership::default(),
            None => self.leadership.borrow().clone(),
        }
    }

    /// Changes of [`Master::leadership`].
    pub fn watch_leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// `ip:port` of this master's HTTP service.
    pub fn own_addr(&self) -> String {
        self.addr_of(self.config.id).unwrap_or_else(|| self.config.own_addr().to_owned())
    }

    /// HTTP address of a master by id: from the replicated membership, or from the configuration
    /// before there is one.
    pub fn addr_of(&self, id: crate::ids::MasterId) -> Option<String> {
        self.raft
            .membership()
            .members
            .get(&id)
            .map(|m| m.addr.clone())
            .or_else(|| self.config.peers.get(&id).cloned())
    }

    /// Confirms that this master still leads and has applied all that was acknowledged before the
    /// call: what it reads from the state after that is linearizable.
    ///
    /// # Errors
    /// [`errors::NO_LEADER`] when leadership could not be confirmed before `deadline`.
    pub async fn confirm_leadership(&self, deadline: Mono) -> Result<(), ApiError> {
        match self.raft.read_index(deadline).await {
            Ok(_) => Ok(()),
            Err(_) => Err(errors::NO_LEADER),
        }
    }

    /// The same at less cost, for a caller on the threads of requests.
    ///
    /// # Errors
    /// As [`Master::confirm_leadership`].
    pub async fn confirm_read(&self, deadline: Mono) -> Result<(), ApiError> {
        self.reader.read_index(deadline).await.map(drop).map_err(|_| errors::NO_LEADER)
    }

    /// The term in which this master leads and may act on nodes, if it does.
    pub fn ready_term(&self) -> Option<Term> {
        match self.leadership() {
            Leadership::Leader { term, ready: true } => Some(term),
            _ => None,
        }
    }
}

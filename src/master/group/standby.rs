//! Keeps masters with imported or restored records from commanding nodes that have other masters.
//!
//! A node obeys any heartbeat, which carries bans and quotas, but posts its responses only to the masters in its own
//! configuration. So the leader asks data nodes to load a partition that cannot exist, and sends nothing else until a
//! response reaches it. It also stays silent while a Go leader of the same cluster responds at a known address.

use crate::env::Env;
use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::live::Live;
use crate::model::own::Handover;
use crate::model::{Autopilot, ClusterValue, Key};
use crate::mutants::mutant;
use crate::nodes::exchange::exchange;
use crate::nodes::go_master::{self, Read};
use crate::nodes::pool::Pool;
use crate::nodes::{encode, new_task};
use crate::observe::ALWAYS;
use crate::state::State;
use crate::wire::opcode::Opcode;
use crate::wire::request::LoadDataPartitionRequest;
use crate::wire::task::Subject;
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const CHECKED_WITHIN: Duration = Duration::from_secs(10);
const RESPONDS_WITHIN: Duration = Duration::from_secs(1);
/// Requests that must fail in a row before the first task is sent.
const ATTEMPTS: usize = 3;
/// A Go leader counts as gone after this time, which is longer than its masters need for an election.
const GO_GONE_AFTER: Duration = Duration::from_secs(20);
/// Data nodes that are probed at a time.
const PROBES: usize = 8;
/// Partition IDs begin at 1.
pub(crate) const NO_PARTITION: PartitionId = PartitionId(0);

/// Why the leader sends no tasks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Reason {
    #[error("the leader is looking for other masters of this cluster")]
    Checking,
    #[error("a Go master of this cluster responds at {0}")]
    GoLeader(String),
    #[error("no data node has responded to these masters since the import or restore")]
    Unconfirmed,
}

/// What nodes have sent to this leader.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
pub(crate) enum Heard {
    #[default]
    Nothing,
    Registration,
    Probe,
}

#[derive(Default)]
pub(crate) struct Standby {
    reason: watch::Sender<Option<Reason>>,
    heard: watch::Sender<Heard>,
}

impl Standby {
    pub fn reason(&self) -> Option<Reason> {
        self.reason.borrow().clone()
    }

    /// Why a caller must turn to another master: these records may be outdated. A request that `acts` on them
    /// needs the first check of the term. That check itself waits for a report.
    pub async fn rival(&self, env: &Env, acts: bool) -> Option<String> {
        if acts {
            self.checked(env).await;
        }
        let refuses =
            |it: &Reason| matches!(it, Reason::GoLeader(_)) || (acts && *it == Reason::Checking);
        self.reason().filter(refuses).map(|it| it.to_string())
    }

    /// Waits for the first check of the term.
    pub async fn checked(&self, env: &Env) {
        if self.reason() == Some(Reason::Checking) {
            let mut reason = self.reason.subscribe();
            let _ = env
                .until(
                    env.now() + CHECKED_WITHIN,
                    reason.wait_for(|it| *it != Some(Reason::Checking)),
                )
                .await;
        }
    }

    pub async fn ended(&self) {
        let _ = self.reason.subscribe().wait_for(Option::is_none).await;
    }

    pub fn hear(&self, heard: Heard) {
        self.heard.send_if_modified(|it| *it < heard && std::mem::replace(it, heard) != heard);
    }

    /// Begins a term. True: [`watch_others`] has to run.
    pub fn begin(&self, state: &State) -> bool {
        let is_due = handover(state) != Handover::default();
        self.heard.send_replace(Heard::Nothing);
        self.reason.send_replace(is_due.then_some(Reason::Checking));
        is_due
    }
}

fn handover(state: &State) -> Handover {
    state.autopilot.as_ref().map(|it| it.handover.clone()).unwrap_or_default()
}

/// Keeps the reason up to date for a term.
pub(crate) async fn watch_others(master: Arc<Master>) {
    let (env, mut rival, mut probes) = (&master.env, None, Probes::default());
    loop {
        let Handover { is_unconfirmed, go_masters } = handover(&master.state());
        let found =
            join_all(go_masters.into_iter().map(|it| go_leader_at(&master, it, is_unconfirmed)))
                .await;
        rival = found.into_iter().flatten().next().map(|it| (it, env.now())).or(rival);
        rival.take_if(|(_, at)| env.now().since(*at) > GO_GONE_AFTER);
        let reason = match &rival {
            Some((addr, _)) => Some(Reason::GoLeader(addr.clone())),
            None if is_unconfirmed && !probes.confirm(&master).await => Some(Reason::Unconfirmed),
            None => None,
        };
        if reason.is_none() && master.standby.reason().is_some_and(|it| it != Reason::Checking) {
            // As for a new leader, nodes are unknown until they have had time to report.
            let reports = Live::new(&master.state(), env.now()).reports;
            master.live().reports = reports;
            *master.pacer.lock() = Default::default();
        }
        if master.standby.reason.send_replace(reason.clone()) != reason {
            match &reason {
                Some(why) => tracing::warn!(target: ALWAYS, "sending no tasks to nodes: {why}"),
                None => tracing::info!("no other masters command the nodes: sending tasks"),
            }
        }
        // Probing has waited already.
        if reason != Some(Reason::Unconfirmed) {
            env.sleep(CHECK_INTERVAL).await;
        }
    }
}

/// The address, if a Go master there has a leader, and its cluster has our name and creation time. While `is_wary`, also that of
/// one without a leader: it may be in an election.
async fn go_leader_at(master: &Master, addr: String, is_wary: bool) -> Option<String> {
    let (env, ours) = (&master.env, master.state().cluster.clone()?);
    let is_ours = master.members().iter().any(|it| it.addr == addr && it.active);
    if is_ours || !go_master_responds(env, &addr, is_wary).await {
        return None;
    }
    let Ok(replies) = go_master::read(env, &addr, Read::Settings, 5 * RESPONDS_WITHIN).await else {
        return is_wary.then_some(addr);
    };
    let mut theirs = replies
        .iter()
        .filter_map(|it| crate::go::json::from_str::<ClusterValue>(it.data.get()).ok());
    theirs.any(|it| (&it.name, it.create_time) == (&ours.name, ours.create_time)).then_some(addr)
}

/// A lost packet or a pause of this process makes one attempt time out.
async fn go_master_responds(env: &Env, addr: &str, is_wary: bool) -> bool {
    let retries = is_wary && !mutant!("one timeout means no Go leader");
    for _ in 0..if retries { ATTEMPTS } else { 1 } {
        if go_master::responds(env, addr, RESPONDS_WITHIN).await {
            return true;
        }
    }
    false
}

/// Probes the recorded data nodes in turn.
#[derive(Default)]
struct Probes {
    sent: usize,
    has_reached_any: bool,
}

impl Probes {
    /// True once it is recorded that the nodes respond to these masters.
    async fn confirm(&mut self, master: &Master) -> bool {
        let (env, state) = (&master.env, master.state());
        let (nodes, until) =
            (Vec::from_iter(state.data_nodes.values()), env.now() + CHECK_INTERVAL);
        let next = (self.sent..).take(PROBES.min(nodes.len())).map(|n| nodes[n % nodes.len()]);
        self.has_reached_any |=
            join_all(next.map(|it| probe(master, &it.addr))).await.contains(&true);
        self.sent += PROBES;
        // After the restore of an old backup, all recorded nodes may be gone.
        let needed =
            match state.restored.is_some() && self.sent >= nodes.len() && !self.has_reached_any {
                _ if nodes.is_empty() => Heard::Nothing,
                true => Heard::Registration,
                false => Heard::Probe,
            };
        let mut heard = master.standby.heard.subscribe();
        let is_heard = env.until(until, heard.wait_for(|it| *it >= needed)).await.is_ok();
        let is_confirmed = is_heard && record_confirmation(master).await;
        if !is_confirmed {
            env.clock.sleep_until(until).await;
        }
        is_confirmed
    }
}

/// True if the node accepts the connection. It bypasses the node's sender, which is silent.
async fn probe(master: &Master, addr: &str) -> bool {
    let (env, pool) = (&master.env, Pool::new(addr.to_owned(), Arc::new(Semaphore::new(0))));
    let Ok(Ok(mut stream)) = env.until(env.now() + RESPONDS_WITHIN, pool.connect(env)).await else {
        return false;
    };
    let request = encode(&LoadDataPartitionRequest { partition_id: NO_PARTITION });
    let task = new_task(
        env,
        addr,
        Opcode::LOAD_DATA_PARTITION,
        Subject::DataPartition(NO_PARTITION),
        request,
    );
    let packet = task.to_packet(1).expect("an encoded task is JSON already");
    let leads = || master.raft().role().leads();
    let _ = exchange(env, &mut *stream, &packet, RESPONDS_WITHIN, &leads).await;
    true
}

async fn record_confirmation(master: &Master) -> bool {
    let recorded = master.commit("confirm handover", |_, txn| {
        let mut record = Arc::unwrap_or_clone(
            txn.read::<Autopilot>(&Key::Autopilot.to_string()).unwrap_or_default(),
        );
        record.handover.is_unconfirmed = false;
        txn.put(record);
        Ok(())
    });
    recorded.await.is_ok()
}

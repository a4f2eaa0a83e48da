//! The clients of `raft` runs: random transactions, made within a master.
//!
//! A record is a zone, whose limit holds the attempt that has written it. Each attempt that writes also
//! leaves a record of its own, which nobody reads: its revision tells where the attempt is in the log.

use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::ledger::{Access, Ledger, Outcome};
use crate::run::clients::history::Op;
use crate::run::clients::request::is_in_doubt;
use crate::run::setup::cluster::Cluster;
use crate::run::setup::workload::Step;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use cfs_master::limits::PROPOSAL_DEADLINE;
use cfs_master::master::Master;
use cfs_master::model::{Counter, Key, MediaType, Zone};
use cfs_master::state::{State, Txn};
use cfs_master::wire::reply::ApiError;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

const RECORDS: u64 = 6;
/// Transactions do not read this record. They may expect it to be absent instead.
const UNREAD: u64 = 0;
const TRACE: &str = "attempt";

pub struct Clients {
    pub cluster: Cluster,
    ledger: Mutex<Ledger>,
    /// When a master last confirmed a read.
    pub answered: Mutex<Duration>,
    /// The first confirmed read that was behind a leader.
    stale: OnceLock<Violation>,
}

impl Clients {
    pub fn new(cluster: Cluster) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            ledger: Mutex::default(),
            answered: Mutex::default(),
            stale: OnceLock::new(),
        })
    }

    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().expect("lock")
    }

    /// Runs an operation within a master that believes to lead, the step's own if it does.
    pub fn perform(self: &Arc<Self>, step: &Step) {
        let count = self.cluster.masters().len();
        let mut masters = (0..count).filter_map(|k| self.cluster.master((step.master + k) % count));
        let Some(master) = masters.find(|it| it.raft().role().leads()) else { return };
        let (clients, op, env) = (self.clone(), step.op.clone(), master.env.clone());
        drop(env.spawn("client", async move {
            match op {
                Op::Transact { number } => clients.transact(&master, number).await,
                _ => clients.read(&master).await,
            }
        }));
    }

    /// Notes a committed state, in which every write must show before the next one replaces it.
    pub fn saw(&self, state: &State) {
        let records = (0..RECORDS).filter(|at| state.zones.contains_key(&at.to_string())).count();
        self.ledger().saw(state.zones.len() - records, || read_all(state));
    }

    /// C1, by the newest state.
    pub fn judge(&self, state: &State) -> Result<(), Violation> {
        if let Some(violation) = self.stale.get() {
            return Err(violation.clone());
        }
        let traces = state.zones.values().filter(|it| it.name.starts_with(TRACE));
        let mut applied: Vec<_> =
            traces.map(|it| (state.revision(&key(&it.name)), writer(it))).collect();
        // Those that share an entry of the log were built in their order.
        applied.sort();
        let applied: Vec<usize> = applied.into_iter().map(|(_, attempt)| attempt).collect();
        self.saw(state);
        self.ledger().check(&applied)
    }

    async fn transact(&self, master: &Master, number: u64) {
        let op = self.ledger().begin();
        let (mut last, mut is_unsent) = (0, false);
        let outcome = master
            .commit("transact", |_, txn| {
                let mut stream = Stream::new(number, &["transaction"]);
                let (is_picky, mut refuses) = (stream.chance(200), false);
                last = self.ledger().attempt(op, |attempt| {
                    let accesses = build(&mut stream, txn, attempt);
                    refuses = is_picky && matches!(accesses[0], Access::Read(_, Some(_)));
                    accesses
                });
                is_unsent = refuses || txn.is_empty();
                if !is_unsent {
                    txn.put(record(format!("{TRACE}{last}"), last));
                }
                refuses.then_some(EXISTS).map_or(Ok(()), Err)
            })
            .await;
        let told = outcome.as_ref().map_err(ApiError::text);
        self.cluster.world().note(None, What::Client(format!("operation {op}: {told:?}")));
        match outcome {
            Ok(()) if !is_unsent => self.ledger().end(op, Outcome::Committed(last)),
            Ok(()) => self.ledger().end_unsent(last),
            Err(why) if why == EXISTS => self.ledger().end_unsent(last),
            Err(why) if is_in_doubt(&why.text()) => {}
            Err(_) => self.ledger().end(op, Outcome::Refused),
        }
    }

    async fn read(&self, master: &Master) {
        let op = self.ledger().begin();
        let all = (0..self.cluster.masters().len()).filter_map(|n| self.cluster.master(n));
        let newest = all.filter(|it| it.raft().role().leads()).map(|it| it.state().applied).max();
        if master.confirm_read(master.env.now() + PROPOSAL_DEADLINE).await.is_ok() {
            // The ledger would see it only if a client had written meanwhile.
            if let Some(newest) = newest.filter(|it| *it > master.state().applied) {
                let text = format!(
                    "a confirmed read misses entry {newest}, which a leader had applied before"
                );
                self.stale.get_or_init(|| Violation::new(Invariant::C1, text));
            }
            *self.answered.lock().expect("lock") = self.cluster.world().now();
            self.ledger().end(op, Outcome::Read(read_all(&master.state())));
        }
    }
}

/// A transaction's own refusal.
const EXISTS: ApiError = ApiError::predefined(1, "the record exists");

/// Makes one to five random accesses.
fn build(stream: &mut Stream, txn: &mut Txn<'_>, attempt: usize) -> Vec<Access> {
    let length = 1 + stream.below(5);
    let access = |_| {
        let at = stream.below(RECORDS);
        let name = at.to_string();
        match stream.below(100) {
            // Otherwise it would conflict until it is given up.
            0..=39 if at == UNREAD && !txn.base().zones.contains_key(&name) => {
                txn.expect_absent(&key(&name));
                Access::ExpectAbsent(at)
            }
            0..=39 if at != UNREAD => Access::Read(at, txn.zone(&name).map(|it| writer(&it))),
            40..=64 => {
                txn.put(record(name, attempt));
                Access::Put(at)
            }
            65..=79 => {
                txn.delete::<Zone>(&key(&name));
                Access::Delete(at)
            }
            80..=92 => Access::Alloc(txn.alloc(Counter::Common)),
            _ => {
                // About as often below the counter as above it.
                let to = stream.below(1 + attempt as u64);
                txn.raise(Counter::Common, to);
                Access::Raise(to)
            }
        }
    };
    (0..length).map(access).collect()
}

/// All records, and the next ID.
fn read_all(state: &State) -> Vec<Access> {
    let read = |at: u64| Access::Read(at, state.zones.get(&at.to_string()).map(|it| writer(it)));
    (0..RECORDS).map(read).chain([Access::Alloc(state.counter(Counter::Common) + 1)]).collect()
}

fn key(name: &str) -> String {
    Key::Zone(name.to_owned()).to_string()
}

fn record(name: String, attempt: usize) -> Zone {
    Zone { qos_iops_w_limit: attempt as u64, ..Zone::new(name, MediaType::SSD) }
}

fn writer(record: &Zone) -> usize {
    record.qos_iops_w_limit as usize
}

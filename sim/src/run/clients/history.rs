//! The operations of all clients, and their answers.

use crate::nodes::Kind;
use crate::run::clients::routes::Request;
use crate::run::setup::chores::Chore;
use crate::run::setup::churn::Churn;
use crate::run::setup::incidents::{Incident, Job};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// How a replica is moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// Off its node, to one that the master chooses.
    Off,
    /// One more replica, on a node without one.
    Add,
    /// One replica less, where there are too many.
    Drop,
    /// Off a node that is down, without a quorum if need be.
    Force,
}

/// An operation of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Op {
    Create {
        volume: String,
    },
    Delete {
        volume: String,
    },
    Get {
        volume: String,
    },
    List,
    /// More data partitions for a volume.
    Grow {
        volume: String,
    },
    View {
        volume: String,
    },
    /// More capacity for a volume, GB.
    Expand {
        volume: String,
        capacity: u64,
    },
    CreateUser {
        user: String,
    },
    DeleteUser {
        user: String,
    },
    GetUser {
        user: String,
    },
    /// A replica of a volume is moved. The client first looks where it has some; the number
    /// chooses.
    Move {
        volume: String,
        kind: Kind,
        number: u64,
        way: Way,
    },
    /// A replica comes back to a node that it left not long ago; the number chooses.
    MoveBack {
        number: u64,
    },
    /// A few partitions leave a disk of a data node; the number chooses the node.
    EmptyDisk {
        node: u64,
    },
    /// A running move is cancelled; the number chooses.
    EndMove {
        number: u64,
    },
    /// A read as part of a sequence, of which only the form of the answer is judged.
    Other {
        target: String,
    },
    /// A request to any route; only the form of the answer is judged.
    Any(Request),
    /// A random transaction; the number chooses its accesses.
    Transact {
        number: u64,
    },
    /// A change of a node, a volume or a setting in a run of moves; the number chooses.
    Alter {
        number: u64,
    },
    /// A linearizable read of the records of transactions.
    ReadRecords,
    /// In a run of bytes: work on all its partitions, and the faults that hit it.
    Job {
        job: Job,
        incidents: Vec<Incident>,
    },
    Churn(Churn),
    /// A procedure of the manual; the number chooses its nodes and its variant.
    Chore {
        chore: Chore,
        number: u64,
    },
}

impl Op {
    /// It changes something when it is done.
    pub fn is_write(&self) -> bool {
        use Op::*;
        !matches!(
            self,
            Get { .. } | List | View { .. } | GetUser { .. } | Other { .. } | Any(_) | ReadRecords
        )
    }

    /// The operation as the checks of the history know it: a random request may create or delete a volume.
    pub fn as_judged(&self) -> Op {
        let Op::Any(request) = self else { return self.clone() };
        let name =
            request.params.iter().find(|(name, _)| name == "name").map(|(_, value)| value.clone());
        match (request.path.as_str(), name) {
            ("/admin/createVol", Some(volume)) => Op::Create { volume },
            ("/vol/delete", Some(volume)) => Op::Delete { volume },
            _ => self.clone(),
        }
    }

    /// It asks that another master leads.
    pub fn asks_for_a_leader(&self) -> bool {
        self.calls("/master/changeleader")
    }

    /// It is a random request to this path.
    pub fn calls(&self, path: &str) -> bool {
        matches!(self, Op::Any(request) if request.path == path)
    }
}

/// Code of a refusal that has none: no connection, or a plain reply such as `no leader`.
pub const NO_CODE: i64 = -1;

/// What a client knows after its operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing heard yet.
    Pending,
    /// Done. For `Get`: the volume's id and status; for `List`: name, id and status of each; else
    /// nothing.
    Done(Vec<Seen>),
    /// Not done, and not to be done later.
    Refused { code: i64, text: String },
    /// No master answered with status 200: it may be done, now or later, or never.
    Unknown(String),
    /// It was answered with a failure, and may be done all the same.
    Failed(String),
}

/// A volume as a reply shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    pub volume: String,
    /// Not every reply shows it.
    pub id: Option<u64>,
    /// 1: marked deleted.
    pub status: u64,
}

/// An operation from its beginning to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub client: usize,
    /// The master that was asked, by position.
    pub master: usize,
    pub op: Op,
    pub begun: Duration,
    pub ended: Option<Duration>,
    pub outcome: Outcome,
}

impl Event {
    pub fn is_done(&self) -> bool {
        matches!(self.outcome, Outcome::Done(_))
    }

    /// The master has recorded a volume, but the nodes have not created its first partitions.
    pub fn has_failed_at_nodes(&self) -> bool {
        let steps = ["initMetaPartitions failed", "initDataPartitionsForCreateVol"];
        matches!(&self.outcome, Outcome::Failed(text) if steps.iter().any(|it| text.contains(it)))
    }

    /// It may have been done, or may still be.
    pub fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Pending | Outcome::Unknown(_) | Outcome::Failed(_))
    }

    /// A master answered with status 200. Clients of v3.5.3 ask the next one otherwise.
    pub fn is_answered(&self) -> bool {
        match self.outcome {
            Outcome::Done(_) | Outcome::Failed(_) => true,
            Outcome::Refused { code, .. } => code != NO_CODE,
            Outcome::Pending | Outcome::Unknown(_) => false,
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ended = self.ended.map_or("never".into(), |at| format!("{:.3}s", at.as_secs_f64()));
        let outcome = match &self.outcome {
            Outcome::Done(seen) if seen.len() > 1 => format!("Done({} volumes)", seen.len()),
            other => format!("{other:?}"),
        };
        write!(
            f,
            "{:>9.3}s-{ended} client {} at master {}: {:?} {outcome}",
            self.begun.as_secs_f64(),
            self.client,
            self.master + 1,
            self.op
        )
    }
}

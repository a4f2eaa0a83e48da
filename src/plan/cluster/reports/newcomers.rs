//! What a leader knows of nodes that start, and of nodes without a record.

use crate::ids::{NodeId, PartitionId};
use crate::limits::UNKNOWN_ADDRESSES_MAX;
use crate::model::PartitionKind;
use crate::wire::report::{DataPartitionReport, MetaPartitionReport};
use imbl::{OrdMap, OrdSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// A node that waits to be admitted asks again within this time.
const ASKS_AGAIN_WITHIN: Duration = Duration::from_secs(30);

/// A node's kind and address.
pub type NodeKey = (PartitionKind, String);

/// A node has registered under this leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Start {
    pub at: Duration,
    /// Its last report before that, if this leader has had one.
    pub heard_before: Option<Duration>,
    /// The id that its process runs with.
    pub id: NodeId,
}

/// The report of a running node that has no record.
#[derive(Clone, Debug, Default)]
pub struct Visitor {
    pub heard_at: Duration,
    pub zone: String,
    pub data: Vec<DataPartitionReport>,
    pub meta: Vec<MetaPartitionReport>,
}

/// A clone costs nothing.
#[derive(Clone, Debug, Default)]
pub struct Newcomers {
    pub starts: OrdMap<NodeKey, Start>,
    pub visitors: OrdMap<NodeKey, Arc<Visitor>>,
    /// After a restore: machines that have called, and whether a node was looked for there.
    pub callers: OrdMap<IpAddr, bool>,
    /// After a restore: data partitions without a record that nodes have asked for.
    pub asked_for: OrdSet<PartitionId>,
    /// After a restore: when records of partitions were last dropped, and their reports with them.
    pub dropped_at: Option<Duration>,
    /// When a registration was last held back. Lifecycle and flash nodes have no kind.
    held: OrdMap<(Option<PartitionKind>, String), Duration>,
}

impl Newcomers {
    pub fn started(&mut self, node: NodeKey, start: Start) {
        self.held.remove(&(Some(node.0), node.1.clone()));
        self.starts.insert(node, start);
    }

    pub fn hold(&mut self, kind: Option<PartitionKind>, addr: &str, now: Duration) {
        if self.held.len() >= UNKNOWN_ADDRESSES_MAX {
            self.held = self.held(now).map(|node| (node.clone(), self.held[node])).collect();
        }
        if self.held.len() < UNKNOWN_ADDRESSES_MAX {
            self.held.insert((kind, addr.to_owned()), now);
        }
    }

    /// The nodes that wait to be admitted.
    pub fn held(&self, now: Duration) -> impl Iterator<Item = &(Option<PartitionKind>, String)> {
        let lately = self.held.iter().filter(move |(_, at)| now < **at + ASKS_AGAIN_WITHIN);
        lately.map(|(node, _)| node)
    }

    pub fn has_called(&mut self, ip: IpAddr) {
        if self.callers.len() < UNKNOWN_ADDRESSES_MAX {
            self.callers.entry(ip).or_insert(false);
        }
    }

    pub fn has_asked_for(&mut self, id: PartitionId) {
        if self.asked_for.len() < UNKNOWN_ADDRESSES_MAX {
            self.asked_for.insert(id);
        }
    }
}

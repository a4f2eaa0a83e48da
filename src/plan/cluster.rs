//! The cluster at one moment: what every decision and every view is made from.

pub mod broken;
pub mod capability;
pub mod changed;
pub mod liveness;
pub mod maintenance;
pub mod meta_drains;
pub mod names;
pub mod partition;
pub mod pieces;
pub mod records;
pub mod replica_life;
pub mod reports;
pub mod safeguards;
pub mod settings;
pub mod stuck;
pub mod usable;

use crate::cluster::liveness::Liveness;
use crate::cluster::reports::{DataNodeReport, MetaNodeReport, Reports};
use crate::cluster::settings::Rules;
use crate::model::{InPool, Pool};
use crate::model::{InternedList, PartitionKind};
use crate::state::State;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// The records, the settings and the times that belong together.
pub struct Moment {
    pub state: Arc<State>,
    pub rules: Rules,
    /// Monotonic time since an origin of this process.
    pub now: Duration,
    /// Unix seconds.
    pub wall_secs: i64,
}

impl Moment {
    /// Two heartbeats of a node may get the lock out of order. The second must not be dated before the first: a replica
    /// that was last reported before its node's last heartbeat counts as lost.
    pub(crate) fn not_before(&self, heard_at: Option<Duration>) -> Self {
        let now = self.now.max(heard_at.unwrap_or_default());
        Self { state: self.state.clone(), rules: self.rules.clone(), now, ..*self }
    }

    /// The cluster with what its nodes reported.
    pub fn view<'a>(&'a self, reports: &'a Reports) -> Cluster<'a> {
        let Self { state, rules, now, wall_secs } = self;
        Cluster { state, reports, rules, now: *now, wall_secs: *wall_secs }
    }
}

/// The cluster as its leader knows it at one moment.
#[derive(Clone, Copy)]
pub struct Cluster<'a> {
    pub state: &'a State,
    pub reports: &'a Reports,
    pub rules: &'a Rules,
    /// Monotonic time since an origin of this process.
    pub now: Duration,
    /// Unix seconds.
    pub wall_secs: i64,
}

static UNHEARD_DATA_NODE: LazyLock<DataNodeReport> = LazyLock::new(DataNodeReport::default);
static UNHEARD_META_NODE: LazyLock<MetaNodeReport> = LazyLock::new(MetaNodeReport::default);

impl<'a> Cluster<'a> {
    /// The pool of a node or partition.
    pub fn pool_of(&self, record: &impl InPool) -> Pool {
        record.pool(self.rules.legacy_media_type)
    }

    /// Unix seconds of a moment of the monotonic clock.
    pub fn wall_of(&self, at: Duration) -> i64 {
        self.wall_secs - i64::try_from(self.now.saturating_sub(at).as_secs()).unwrap_or(0)
    }

    /// The last report of a data node. Before its first heartbeat: what v3.5.3 shows then.
    pub fn data_node(&self, addr: &str) -> &'a DataNodeReport {
        self.reports.data_node(addr).unwrap_or(&UNHEARD_DATA_NODE)
    }

    /// The last report of a meta node.
    pub fn meta_node(&self, addr: &str) -> &'a MetaNodeReport {
        self.reports.meta_node(addr).unwrap_or(&UNHEARD_META_NODE)
    }

    /// The same with whether the data node is alive.
    pub fn heard_data_node(&self, addr: &str) -> (&'a DataNodeReport, Liveness) {
        (self.data_node(addr), self.reports.data_liveness(addr, self.now))
    }

    /// The same with whether the meta node is alive.
    pub fn heard_meta_node(&self, addr: &str) -> (&'a MetaNodeReport, Liveness) {
        (self.meta_node(addr), self.reports.meta_liveness(addr, self.now))
    }

    /// All storage nodes: the kind of their partitions, address and zone.
    pub fn nodes(&self) -> impl Iterator<Item = (PartitionKind, &'a str, &'a str)> + use<'a> {
        let data = self
            .state
            .data_nodes
            .values()
            .map(|node| (PartitionKind::Data, node.addr.as_str(), node.effective_zone_name()));
        let meta = self
            .state
            .meta_nodes
            .values()
            .map(|node| (PartitionKind::Meta, node.addr.as_str(), node.effective_zone_name()));
        data.chain(meta)
    }

    /// Zone and node set of each host of a partition; "" and 0 for an unknown node.
    pub fn places(
        &self,
        kind: PartitionKind,
        hosts: &InternedList<String>,
    ) -> (Vec<String>, Vec<u64>) {
        let place = |host: &String| match kind {
            PartitionKind::Data => {
                let node = self.state.data_node_by_addr(host)?;
                Some((node.effective_zone_name().to_owned(), node.node_set_id.0))
            }
            PartitionKind::Meta => {
                let node = self.state.meta_node_by_addr(host)?;
                Some((node.effective_zone_name().to_owned(), node.node_set_id.0))
            }
        };
        hosts.iter().map(|host| place(host).unwrap_or_default()).unzip()
    }
}

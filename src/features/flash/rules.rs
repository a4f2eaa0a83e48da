//! What the leader knows of flash nodes besides their records: heartbeats, and caches to evict.

pub mod groups;
pub mod tasks;

use crate::go::List;
use crate::limits;
use crate::model::{FlashGroup, FlashGroupStatus, FlashNode};
use crate::plan::cluster::Cluster;
use crate::state::State;
use crate::wire::report::{
    FlashNodeDiskCacheStat, FlashNodeHeartbeatResponse, FlashNodeLimiterStatusInfo,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tasks::TaskWatch;

/// The cache of a flash node that left its group is emptied after this: clients know of it by then.
pub const FLASH_EVICT_AFTER: Duration = Duration::from_secs(65);

/// What the leader knows of the flash cache.
#[derive(Clone, Debug, Default)]
pub struct Fleet {
    /// When this master became leader.
    pub(super) began: Duration,
    nodes: BTreeMap<String, FlashNodeReport>,
    /// Flash groups whose slots the leader moves by itself.
    pub(super) groups: BTreeMap<u64, GroupWatch>,
    /// Manual tasks.
    pub tasks: TaskWatch,
    /// When to evict the caches of nodes that left their groups.
    evictions: BTreeMap<String, Duration>,
}

/// What decides when the leader moves slots of a flash group by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct GroupWatch {
    /// Since when no node serves it.
    pub lost_since: Option<Duration>,
    /// When slots were last removed or restored.
    pub moved: Option<Duration>,
    /// When the last step of a gradual change was taken.
    pub stepped: Option<Duration>,
}

/// The last heartbeat of a flash node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FlashNodeReport {
    /// Monotonic.
    pub heard: Duration,
    /// Unix seconds.
    pub heard_wall_secs: i64,
    pub stat: List<FlashNodeDiskCacheStat>,
    pub limiter_status: Option<FlashNodeLimiterStatusInfo>,
    /// Manual tasks that it runs, and how many it may run.
    pub tasks: usize,
    pub task_limit: i64,
}

impl Fleet {
    /// No heartbeat yet.
    pub fn new(now: Duration) -> Self {
        Self { began: now, ..Self::default() }
    }

    /// The last heartbeat of a node.
    pub fn report(&self, addr: &str) -> Option<&FlashNodeReport> {
        self.nodes.get(addr)
    }

    /// A node registered, which counts as a heartbeat.
    pub fn registered(&mut self, addr: &str, now: Duration, wall_secs: i64) {
        let report = self.nodes.entry(addr.to_owned()).or_default();
        (report.heard, report.heard_wall_secs) = (now, wall_secs);
    }

    /// A node was removed from the cluster.
    pub fn forget_node(&mut self, addr: &str) {
        self.nodes.remove(addr);
    }

    /// A node sent a heartbeat.
    pub fn heartbeat(
        &mut self,
        addr: &str,
        said: &FlashNodeHeartbeatResponse,
        now: Duration,
        wall_secs: i64,
    ) {
        let report = FlashNodeReport {
            heard: now,
            heard_wall_secs: wall_secs,
            stat: said.stat.clone(),
            limiter_status: said.limiter_status,
            tasks: said.manual_scanning_tasks.len(),
            task_limit: said.flash_node_task_count_limit,
        };
        self.nodes.insert(addr.to_owned(), report);
    }

    /// A node was given one more manual task.
    pub fn task_given(&mut self, addr: &str) {
        if let Some(report) = self.nodes.get_mut(addr) {
            report.tasks += 1;
        }
    }

    /// Did the node send a heartbeat within [`limits::NODE_TIMEOUT`]?
    pub fn is_active(&self, addr: &str, now: Duration) -> bool {
        self.nodes
            .get(addr)
            .is_some_and(|report| now.saturating_sub(report.heard) <= limits::NODE_TIMEOUT)
    }

    /// In no group and not silent for too long; under a new leader the silence is counted anew.
    pub fn may_join(&self, node: &FlashNode, now: Duration) -> bool {
        let heard = self.report(&node.addr).map_or(self.began, |report| report.heard);
        node.flash_group_id == 0 && now.saturating_sub(heard) < limits::NODE_TIMEOUT
    }

    /// Does the group lose its slots, now or soon, because no node serves it?
    pub fn is_losing_slots(&self, group: &FlashGroup) -> bool {
        !group.slots.is_empty()
            && self.groups.get(&group.id).is_some_and(|watch| watch.lost_since.is_some())
    }

    /// The enabled nodes that are down, and the active groups in which no other node serves. A node
    /// whose report may hang on a silent master is not down.
    pub(crate) fn outages(&self, cluster: &Cluster<'_>) -> (Vec<String>, Vec<u64>) {
        let (state, now) = (cluster.state, cluster.now);
        if now.saturating_sub(self.began) <= limits::NODE_TIMEOUT {
            return Default::default();
        }
        let may_be_up = |node: &FlashNode| {
            self.is_active(&node.addr, now) || cluster.reports.silent().awaited.contains(&node.addr)
        };
        let silent = state.flash_nodes.values().filter(|it| it.is_enable && !may_be_up(it));
        let unserved = active_groups(state).filter(|group| {
            !state.flash_nodes_of_group(group.id).any(|it| it.is_enable && may_be_up(it))
        });
        (silent.map(|it| it.addr.clone()).collect(), unserved.map(|it| it.id).collect())
    }

    /// The node is active and enabled.
    pub fn serves(&self, node: &FlashNode, now: Duration) -> bool {
        node.is_enable && self.is_active(&node.addr, now)
    }

    /// Active and enabled nodes of a group.
    pub fn serving<'a>(
        &'a self,
        state: &'a State,
        group: u64,
        now: Duration,
    ) -> impl Iterator<Item = &'a Arc<FlashNode>> {
        state.flash_nodes_of_group(group).filter(move |node| self.serves(node, now))
    }

    /// Does any group serve clients?
    pub fn any_serves(&self, state: &State, now: Duration) -> bool {
        active_groups(state).any(|group| self.serving(state, group.id, now).next().is_some())
    }

    /// Nodes that left their groups long enough ago for clients to know. The caller evicts the
    /// caches of those still in no group. A new leader waits from the beginning.
    pub fn evictions_due(&mut self, state: &State, now: Duration) -> Vec<String> {
        self.evictions.retain(|addr, _| state.flash_evictions.contains_key(addr));
        let wanted = state.flash_evictions.keys();
        let due = wanted.filter(|addr| {
            now >= *self.evictions.entry((*addr).clone()).or_insert(now + FLASH_EVICT_AFTER)
        });
        due.cloned().collect()
    }
}

/// Groups that clients are to use.
pub fn active_groups(state: &State) -> impl Iterator<Item = &Arc<FlashGroup>> {
    state.flash_groups.values().filter(|group| group.status == FlashGroupStatus::ACTIVE)
}

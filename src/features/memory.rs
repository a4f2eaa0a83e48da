//! What a leader knows for the features besides the state. Memory only, as all of
//! [`Live`](crate::master::live::Live).

use super::diagnostics::rules::health::{Onsets, Outages};
use super::diagnostics::rules::leaders::Relieved;
use super::diagnostics::rules::tolerance::Tolerance;
use super::flash::rules::Fleet;
use super::flow_limits::rules::ByVolume;
use super::lifecycle::rules::Jobs;
use super::status::rules::{history::History, latency::Latencies};
use super::versions::rules::VersionWork;
use super::{autopilot, flash, lifecycle, recovery, slow};
use crate::ids::VolumeId;
use crate::model::PartitionKey;
use crate::plan::autopilot::{Pilot, Status};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::changed::Checked;
use crate::plan::cluster::records::record_of;
use crate::state::State;
use crate::view::node::NodeView;
use crate::view::scrub;
use crate::wire::prometheus::Page;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The autopilot has locks of its own, so that it plans without holding up reports.
#[derive(Clone, Default)]
pub(crate) struct SharedPilot {
    pub pilot: Arc<parking_lot::Mutex<Pilot>>,
}

impl SharedPilot {
    pub fn status(&self) -> Arc<Status> {
        self.pilot.lock().status()
    }
}

/// What every master keeps for the console's charts and events, across changes of leader.
#[derive(Default)]
pub(crate) struct Recorded {
    pub history: parking_lot::Mutex<History>,
    pub requests: Latencies,
    pub journal: super::status::Shared,
}

/// One part for each feature.
#[derive(Default)]
pub struct Memory {
    pub(crate) autopilot: SharedPilot,
    pub(crate) trials: recovery::run::stranded::Trials,
    /// Flash nodes, their groups and manual tasks.
    pub flash: Fleet,
    /// Flow limits of volumes, from the first request for them on.
    pub flow_limits: ByVolume,
    /// Client ids for flow limits that are committed and not used yet.
    pub client_ids: Range<u64>,
    /// Lc nodes and their jobs.
    pub lifecycle: Jobs,
    /// Partitions that break the zones of their volumes, and when each volume was checked for that.
    pub misplaced: BTreeMap<VolumeId, Vec<PartitionKey>>,
    pub zones_checked: Checked,
    pub(crate) tolerance: BTreeMap<VolumeId, Tolerance>,
    pub(crate) forecast: super::diagnostics::run::forecast::Cache,
    pub(crate) drain_ends: super::status::run::drain_ends::Cache,
    /// Since when each thing needs care.
    pub onsets: Onsets,
    /// Nodes from which raft leaders were moved before a restart.
    pub relieved: Relieved,
    pub(crate) slow: Arc<parking_lot::Mutex<slow::rules::Memory>>,
    /// Snapshot versions that are being made or deleted.
    pub versions: VersionWork,
}

impl Memory {
    /// That of a leader whose term begins.
    pub fn new(now: Duration) -> Self {
        Self { flash: Fleet::new(now), lifecycle: Jobs::new(now), ..Self::default() }
    }

    /// The flash nodes in the view of the cluster.
    pub fn flash_nodes(&self, cluster: &Cluster<'_>) -> Vec<NodeView> {
        flash::views::in_cluster(cluster, &self.flash)
    }

    /// The flash nodes and lc nodes, and when each last reported to this leader.
    pub(crate) fn last_heard<'a>(&self, state: &'a State) -> Vec<(&'a str, Option<Duration>)> {
        let flash = state.flash_nodes.values().map(|it| it.addr.as_str());
        let flash = flash.map(|addr| (addr, self.flash.report(addr).map(|it| it.heard)));
        let lc = state.lc_nodes.keys().map(|addr| (addr.as_str(), self.lifecycle.heard(addr)));
        flash.chain(lc).collect()
    }

    /// What does not work of the flash cache and the lifecycle scans.
    pub(crate) fn outages(&self, cluster: &Cluster<'_>) -> Outages {
        let (flash_nodes, flash_groups) = self.flash.outages(cluster);
        Outages { flash_nodes, flash_groups, unscanned: lifecycle::rules::unscanned(cluster.state) }
    }

    /// Puts the gauges of all features onto the page.
    pub fn gauges(&self, page: &mut Page, cluster: &Cluster<'_>) {
        flash::views::disk_errors(page, cluster, &self.flash);
        lifecycle::gauges::scans(page, cluster);
        autopilot::gauges::all(page, &record_of(cluster.state), &self.autopilot.status());
        scrub::gauges(page, cluster.state);
        scrub::age_gauge(page, cluster);
    }
}

//! The forecast of healing that incidents are told from.

use crate::master::Master;
use crate::master::rehearsal::{self, forecast};
use crate::plan::autopilot::forecast::Forecast;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::faults_on;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::maintenance::maintained;
use std::sync::Arc;

pub(crate) type Cache = rehearsal::Cache<Failures, Forecast>;

/// What a forecast is about.
#[derive(Clone, PartialEq)]
pub(crate) struct Failures {
    /// The nodes that are down, and not on purpose.
    down: Vec<String>,
    broken_disks: usize,
    damaged_partitions: usize,
}

impl Failures {
    fn of(cluster: &Cluster<'_>) -> Self {
        let (state, maintained) = (cluster.state, maintained(cluster));
        let down = cluster.nodes().filter(|(kind, addr, _)| {
            cluster.reports.liveness(*kind, addr, cluster.now) == Liveness::Inactive
                && !maintained.contains(&(*kind, *addr))
        });
        Self {
            down: down.map(|(_, addr, _)| addr.to_owned()).collect(),
            broken_disks: state.data_nodes.values().map(|it| faults_on(cluster, it).len()).sum(),
            damaged_partitions: state.damage.len(),
        }
    }
}

/// `None`: no partition needs healing, or the forecast is not ready.
pub(super) async fn get(master: &Arc<Master>) -> Option<Arc<Forecast>> {
    let failures = Failures::of(&master.moment().view(&master.reports()));
    let has_trouble = master.live().checks.found().values().any(|it| !it.troubled.is_empty());
    if !has_trouble && failures.broken_disks + failures.damaged_partitions == 0 {
        master.live().features.forecast.clear();
        return None;
    }
    let lost = failures.down.clone();
    let compute = |snapshot, is_late: &dyn Fn() -> bool| forecast(snapshot, lost, is_late);
    Cache::get(master, |it| &mut it.features.forecast, failures, compute).await
}

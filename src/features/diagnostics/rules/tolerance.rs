//! The failures of racks and zones that a volume tolerates.

use crate::model::Volume;
use crate::plan::cluster::Cluster;
use crate::plan::margin::{of_volume, Margin};
use crate::plan::racks::RackLevel;
use crate::state::State;

/// With fewer zones, none can fail without costing a quorum.
const ZONES_MIN: usize = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tolerance {
    /// `None` without racks.
    pub racks: Option<Margin>,
    /// One zone's failure would cost a quorum, or leave no writable partition.
    pub needs_a_zone: bool,
}

/// A rack can fail whether or not placement minds it.
pub(crate) fn has_racks(state: &State) -> bool {
    RackLevel::of(state) != RackLevel::None
        || state.data_nodes.values().any(|it| !it.rack.is_empty())
}

impl Tolerance {
    pub fn of(cluster: &Cluster<'_>, volume: &Volume) -> Self {
        if volume.is_deleted() {
            return Self::default();
        }
        let (has_racks, has_zones) =
            (has_racks(cluster.state), cluster.state.zone_names().count() >= ZONES_MIN);
        let is_tight = |it: Margin| it.working == 0;
        Self {
            racks: has_racks.then(|| of_volume(cluster, volume, |it| it, |it| it.whole == 0)),
            needs_a_zone: has_zones && is_tight(of_volume(cluster, volume, |it| it.zone, is_tight)),
        }
    }

    /// What both tolerate.
    pub fn min(self, other: Self) -> Self {
        let racks = self.racks.into_iter().chain(other.racks).reduce(Margin::min);
        Self { racks, needs_a_zone: self.needs_a_zone || other.needs_a_zone }
    }
}

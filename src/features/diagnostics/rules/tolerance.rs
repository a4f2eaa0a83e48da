//! The failures of racks and zones that a volume tolerates, and the masters.

use crate::model::Volume;
use crate::plan::cluster::Cluster;
use crate::plan::placement::machine;
use crate::plan::placement::racks::{Rack, RackLevel};
use crate::plan::volumes::margin::{Margin, of_volume};
use crate::state::State;
use cfs_master_base::quorum::Quorum;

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

/// How many of the racks or zones that `place` names can fail before the masters lose their quorum. `up` has the
/// machines of the voters that are up. A master's place is that of a storage node on its machine, if there is one.
pub(crate) fn of_masters<'a, T: PartialEq>(
    cluster: &Cluster<'a>,
    (up, voters): (&[&str], usize),
    place: impl Fn(Rack<'a>) -> T,
) -> usize {
    let places = Vec::from_iter(up.iter().filter_map(|host| {
        let (kind, addr, _) = cluster.nodes().find(|it| machine(it.1) == *host)?;
        Some(place(Rack::of(cluster.state, kind, addr)))
    }));
    match Quorum::new(up.len(), voters).spare().unwrap_or(0) {
        spare if places.len() <= spare => usize::MAX,
        spare => Margin { working: spare, whole: 0 }.among(places.into_iter()).working,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::choices::for_all;
    use crate::plan::world::{World, data_addr};

    #[test]
    fn the_masters_tolerate_what_losing_each_set_of_racks_shows() {
        let mut world = World::one_zone(4);
        for (n, rack) in (1..).zip(["a", "a", "b", "c"]) {
            world.edit_data_node(&data_addr(1, n), |it| it.rack = rack.into());
        }
        let addrs = [1, 2, 3, 4].map(|n| data_addr(1, n));
        for_all(|choose| {
            // Position 4 is a machine without a storage node.
            let voters = choose.one([3, 5]);
            let at = choose.list(voters, &[0, 1, 2, 3, 4]);
            let up =
                Vec::from_iter(at.iter().map(|it| addrs.get(*it).map_or("x", |it| machine(it))));
            let is_fatal = |racks: &u32| {
                let lost = at.iter().filter(|it| racks & [1, 1, 2, 4, 0][**it] != 0).count();
                2 * (voters - lost) <= voters
            };
            let least = (0..8).filter(is_fatal).map(u32::count_ones).min();
            let truth = least.map_or(usize::MAX, |it| it as usize - 1);
            assert_eq!(of_masters(&world.view(), (&up, voters), |it| it), truth, "{at:?}");
        });
    }
}

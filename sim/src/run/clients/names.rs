//! Clients that create files and begin uploads all over the cluster.

use crate::checks::deletions::stays;
use crate::checks::{Violation, namespace};
use crate::nodes::Fleet;
use crate::world::entropy::Stream;
use cfs_master::ids::VolumeId;
use cfs_master::state::State;
use std::collections::BTreeMap;

pub struct Names {
    stream: Stream,
    /// The volume of each meta partition that has some.
    volumes: BTreeMap<u64, VolumeId>,
}

impl Names {
    pub fn new(seed: u64) -> Self {
        Self { stream: Stream::new(seed, &["names"]), volumes: BTreeMap::new() }
    }

    /// Adds to some of the meta partitions that clients can know.
    pub fn add(&mut self, fleet: &Fleet, state: &State) {
        let is_served = |id| stays(state, id) && !state.volume_intents.contains_key(&id);
        for mp in state.meta_partitions.values().filter(|it| is_served(it.vol_id)) {
            let uploads = self.stream.below(2);
            if self.stream.chance(200) && fleet.add_names(mp.partition_id.0, 1, uploads) {
                self.volumes.insert(mp.partition_id.0, mp.vol_id);
            }
        }
    }

    /// T15.
    pub fn judge(&self, fleet: &Fleet, state: &State) -> Result<(), Violation> {
        let mut lost = fleet.lost_names();
        lost.retain(|id| stays(state, self.volumes[id]));
        namespace::check(&lost)
    }
}

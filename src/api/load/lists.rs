//! The volumes in `/admin/getCluster`, which are most of that reply. Every mount asks for it each minute.

use crate::go;
use crate::ids::VolumeId;
use crate::model::Volume;
use crate::plan::statistics::Statistics;
use crate::state::State;
use crate::view::cluster::volume_stats;
use crate::wire::spliced::Piece;
use imbl::OrdMap;
use parking_lot::Mutex;
use std::sync::Arc;

/// Kept until a volume's record or the statistics change.
#[derive(Default)]
pub(crate) struct VolumeList(Mutex<Option<Rendered>>);

struct Rendered {
    volumes: OrdMap<VolumeId, Arc<Volume>>,
    statistics: Arc<Statistics>,
    items: Arc<Piece>,
}

impl VolumeList {
    pub fn items(&self, state: &State, statistics: &Arc<Statistics>) -> Arc<Piece> {
        let mut kept = self.0.lock();
        kept.take_if(|it| {
            !it.volumes.ptr_eq(&state.volumes) || !Arc::ptr_eq(&it.statistics, statistics)
        });
        let render = || {
            let list =
                go::json::to_vec(&volume_stats(state, statistics)).expect("it has no floats");
            let items = Piece::new(&list[1..list.len() - 1]);
            Rendered { volumes: state.volumes.clone(), statistics: statistics.clone(), items }
        };
        kept.get_or_insert_with(render).items.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Index;
    use crate::plan::world::World;
    use crate::state::{Outcome, Txn};

    #[test]
    fn the_list_outlasts_only_unrelated_changes() {
        let (mut world, _, dp) = World::with_data_partition(3);
        let (list, statistics) = (VolumeList::default(), Arc::default());
        let first = list.items(&world.state, &statistics);
        let mut txn = Txn::new(&world.state);
        txn.remove(&dp);
        let command = txn.finish("", 0);
        assert_eq!(world.state.apply(Index(1), &command).0, Outcome::Done);
        assert!(Arc::ptr_eq(&first, &list.items(&world.state, &statistics)));
        world.volume(77);
        let second = list.items(&world.state, &statistics);
        assert!(!Arc::ptr_eq(&first, &second));
        assert!(!Arc::ptr_eq(&second, &list.items(&world.state, &Arc::default())));
    }
}

//! The long lists in the replies that all mounts and nodes poll. They outlast commits that do not change them.

use crate::go;
use crate::ids::VolumeId;
use crate::model::Volume;
use crate::plan::volumes::statistics::Statistics;
use crate::state::State;
use crate::view::cluster::volume_stats;
use crate::view::node::NodeView;
use crate::wire::spliced::Piece;
use imbl::OrdMap;
use parking_lot::Mutex;
use serde::Serialize;
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct Lists {
    pub volumes: VolumeList,
    pub data_nodes: NodeList,
    /// After a restore, data nodes are not told of all their peers.
    pub peers: NodeList,
    pub meta_nodes: NodeList,
}

fn render(items: &[impl Serialize]) -> Arc<Piece> {
    let list = go::json::to_vec(items).expect("it has no floats");
    Piece::new(&list[1..list.len() - 1])
}

#[derive(Default)]
pub(crate) struct NodeList(Mutex<Option<(Vec<NodeView>, Arc<Piece>)>>);

impl NodeList {
    pub fn items(&self, nodes: &[NodeView]) -> Arc<Piece> {
        let mut kept = self.0.lock();
        kept.take_if(|(rendered, _)| rendered != nodes);
        kept.get_or_insert_with(|| (nodes.to_vec(), render(nodes))).1.clone()
    }
}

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
        let new = || {
            let items = render(&volume_stats(state, statistics));
            Rendered { volumes: state.volumes.clone(), statistics: statistics.clone(), items }
        };
        kept.get_or_insert_with(new).items.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Index;
    use crate::plan::world::World;
    use crate::state::{Outcome, Txn};

    #[test]
    fn nodes_are_rendered_again_only_after_a_change() {
        let (list, mut nodes) = (NodeList::default(), [NodeView::default()]);
        assert!(Arc::ptr_eq(&list.items(&nodes), &list.items(&nodes)));
        nodes[0].status = true;
        assert!(String::from_utf8_lossy(list.items(&nodes).text()).contains(r#""Status":true"#));
    }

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

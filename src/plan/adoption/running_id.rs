//! The ID with which a node runs. It learns its ID only when it registers, and adoption may change its record afterwards.

use crate::cluster::Cluster;
use crate::ids::NodeId;
use crate::model::record::{Extension, Extra};
use crate::unrecorded::was_restored;
use serde::{Deserialize, Serialize};

/// Part of a node's record: what its last registration returned. Stored only in a cluster that was restored.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub struct RunningId(pub Option<NodeId>);

impl Extension for RunningId {
    const NAME: &'static str = "running-id";
}

/// Nodes whose record has got another id since they started. A restart that this cluster's records have missed
/// is not known.
pub fn with_wrong_id<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    // Otherwise no registration renews the part, as after an export and a new import.
    let is_stored = was_restored(cluster.state);
    let differs = move |id, extra: &Extra| {
        is_stored && extra.part::<RunningId>().0.is_some_and(|it| it != id)
    };
    let data = cluster.state.data_nodes.values().filter(move |it| differs(it.id, &it.extra));
    let meta = cluster.state.meta_nodes.values().filter(move |it| differs(it.id, &it.extra));
    data.map(|it| it.addr.as_str()).chain(meta.map(|it| it.addr.as_str()))
}

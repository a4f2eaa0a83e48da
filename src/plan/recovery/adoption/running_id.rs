//! The ID with which a node runs. It learns its ID only when it registers, and adoption may change its record afterwards.

use crate::cluster::Cluster;
use crate::cluster::records::was_restored;
use crate::ids::NodeId;

/// Nodes whose record has got another id since they started. A restart that this cluster's records have missed
/// is not known.
pub fn with_wrong_id<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    // Otherwise no registration renews it, as after an export and a new import.
    let is_stored = was_restored(cluster.state);
    let differs =
        move |id, running: Option<NodeId>| is_stored && running.is_some_and(|it| it != id);
    let data = cluster.state.data_nodes.values().filter(move |it| differs(it.id, it.running_id));
    let meta = cluster.state.meta_nodes.values().filter(move |it| differs(it.id, it.running_id));
    data.map(|it| it.addr.as_str()).chain(meta.map(|it| it.addr.as_str()))
}

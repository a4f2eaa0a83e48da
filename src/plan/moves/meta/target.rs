//! Chooses the meta node that takes a replica.

use super::allowed;
use super::size::MetaSizes;
use crate::cluster::Cluster;
use crate::model::{MetaPartition, PartitionKind};
use crate::placement::{self, meta_target, refuse_beside, Random, Selectors};
use crate::racks;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;

/// Chooses the node for the replica that leaves `from`: `given`, or the best one that is not being
/// emptied. Never one that may still hold an earlier replica.
///
/// # Errors
/// No node can take it.
pub fn choose(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    mp: &MetaPartition,
    (from, given): (&str, Option<&str>),
    random: &mut Random<'_>,
) -> Result<Peer, ApiError> {
    let state = cluster.state;
    let sizes = MetaSizes::default();
    let to = match given {
        Some(to) => {
            sizes.check_room(cluster, mp, to)?;
            allowed::may_gain(cluster, mp, to)?;
            allowed::stays(cluster, to)?;
            to.to_owned()
        }
        None => {
            let left = state.leftovers_of(PartitionKind::Meta, mp.partition_id).cloned();
            // Not back to the source either.
            let mut avoid: Vec<String> =
                left.chain(state.empty_nodes.keys().cloned()).chain([from.to_owned()]).collect();
            let (volume, mut no_room) = (state.volumes.get(&mp.vol_id).map(|it| &**it), None);
            loop {
                let step = placement::Move { from, to_set: None, avoid: &avoid };
                let to = meta_target(cluster, selectors, mp, volume, step, random);
                let to = to.map_err(|why| no_room.take().unwrap_or(why))?;
                match sizes.check_room(cluster, mp, &to) {
                    Ok(()) => break to,
                    Err(why) => no_room = Some(why),
                }
                avoid.push(to);
            }
        }
    };
    state.peer(PartitionKind::Meta, &to).ok_or_else(|| allowed::unknown(&to))
}

/// May `to` take the replica? Not on the machine or in the rack of a host that stays, unless that is allowed.
///
/// # Errors
/// It may not.
pub fn fits(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    from: &str,
    to: &str,
) -> Result<(), ApiError> {
    racks::check_target(cluster, mp, from, to)?;
    if cluster.rules.several_replicas_per_machine {
        return Ok(());
    }
    refuse_beside(mp.hosts.iter().filter(|host| *host != from), to)
}

//! G2 for records that may outlive their subject: when one is added, the node, volume or partition that it names exists.

use super::{Violation, diff};
use crate::checks::Invariant;
use cfs_master::state::State;
use imbl::OrdMap;
use std::fmt::Debug;
use std::sync::Arc;

pub fn check(last: &State, state: &State) -> Result<(), Violation> {
    super::ran("references");
    macro_rules! resolves {
        ($table:ident, $exists:expr) => {
            added(stringify!($table), &last.$table, &state.$table, $exists)?
        };
    }
    // Entries that are applied together may add the record, and then delete its volume.
    let is_batch = state.applied.0 > last.applied.0 + 1;
    let is_volume = |id: &_| state.volumes.contains_key(id);
    let was_volume = |id: &_| is_volume(id) || (is_batch && last.volumes.contains_key(id));
    resolves!(empty_nodes, |addr, _| state.meta_node_by_addr(addr).is_some());
    resolves!(decommission_disks, |(addr, disk), _| {
        state.data_node_by_addr(addr).is_some() && !disk.is_empty()
    });
    resolves!(leftovers, |(.., addr), _| !addr.is_empty());
    resolves!(damage, |id, _| state.data_partitions.contains_key(id));
    resolves!(moves, |_, mv| is_volume(&mv.volume));
    resolves!(create_intents, |_, intent| was_volume(&intent.volume));
    resolves!(quotas, |(id, _), _| is_volume(id));
    resolves!(acls, |id, _| is_volume(id));
    resolves!(uid_spaces, |id, _| is_volume(id));
    Ok(())
}

fn added<K: Ord + Clone + Debug, V: PartialEq>(
    table: &str,
    last: &OrdMap<K, Arc<V>>,
    now: &OrdMap<K, Arc<V>>,
    exists: impl Fn(&K, &V) -> bool,
) -> Result<(), Violation> {
    match diff::new(last, now).find(|(key, record)| !exists(key, record)) {
        Some((key, _)) => Err(Violation::new(
            Invariant::G2,
            format!("the new record {key:?} in {table} names nothing"),
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use crate::checks::ground::tests::Stage;
    use cfs_master::model::EmptyNode;

    #[test]
    fn a_record_about_an_unknown_node_is_seen() {
        let mut stage = Stage::new();
        let last = stage.ground().state.clone();
        assert!(super::check(&last, &last).is_ok());
        stage.change(|txn| txn.put(EmptyNode { addr: "nobody".into(), ..EmptyNode::default() }));
        assert!(super::check(&last, stage.ground().state).is_err());
    }
}

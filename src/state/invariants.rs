//! Invariants G1 to G6 (sim/INVARIANTS.md) as predicates, each with a failing case.
//!
//! They read one state and nothing else. Where changes are seen, more is checked.

use super::State;
use crate::ids::{NodeSetId, PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::{Counter, InternedList, PartitionKind, Volume};
use crate::wire::peer::Peer;
use std::collections::{BTreeMap, BTreeSet};

/// An invariant that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{invariant:?}: {what}")]
pub struct Violation {
    pub invariant: Code,
    /// Where and how.
    pub what: String,
}

/// The number of an invariant in sim/INVARIANTS.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    G1,
    G2,
    G3,
    G4,
    G6,
}

/// A predicate.
pub type Invariant = fn(&State) -> Result<(), Violation>;

/// The invariants that hold after every command. [`meta_ranges_leave_no_gap`] is not among them.
pub const ALWAYS: &[Invariant] = &[
    counters_cover_ids,
    references_hold,
    hosts_are_distinct,
    meta_ranges_tile,
    users_equal_recount,
    indexes_equal_recount,
];

fn check(invariant: Code, holds: bool, what: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation { invariant, what: what() }) }
}

/// G1: no counter is behind an id that is in use, so that none is given twice.
pub fn counters_cover_ids(state: &State) -> Result<(), Violation> {
    let largest = |ids: &mut dyn Iterator<Item = u64>| ids.max().unwrap_or(0);
    let common = [
        largest(&mut state.volumes.keys().map(|id| id.0)),
        largest(&mut state.data_nodes.keys().map(|id| id.0)),
        largest(&mut state.meta_nodes.keys().map(|id| id.0)),
        largest(&mut state.node_sets.keys().map(|id| id.0)),
        largest(&mut state.node_set_groups.keys().copied()),
        largest(&mut state.lc_nodes.values().map(|node| node.id.0)),
        largest(&mut state.flash_nodes.keys().map(|id| id.0)),
        largest(&mut state.flash_groups.keys().copied()),
    ];
    let used = [
        (Counter::DataPartition, largest(&mut state.data_partitions.keys().map(|id| id.0))),
        (Counter::MetaPartition, largest(&mut state.meta_partitions.keys().map(|id| id.0))),
        (Counter::Common, largest(&mut common.into_iter())),
        (Counter::Quota, largest(&mut state.quotas.keys().map(|(_, id)| u64::from(*id)))),
    ];
    used.into_iter().try_for_each(|(counter, id)| {
        let last = state.counter(counter);
        check(Code::G1, last >= id, || {
            format!("{} is {last}, but ID {id} is in use", counter.key())
        })
    })
}

/// G2: a partition's volume exists and has the recorded name, and its hosts are registered unless
/// it is discarded; a node's set exists and is in its zone.
pub fn references_hold(state: &State) -> Result<(), Violation> {
    let set_in_zone = |set: NodeSetId, zone: &str| {
        state.node_sets.get(&set).is_some_and(|set| set.effective_zone_name() == zone)
    };
    let data = state
        .data_nodes
        .values()
        .map(|n| ("data", &n.addr, n.node_set_id, n.effective_zone_name()));
    let meta = state
        .meta_nodes
        .values()
        .map(|n| ("meta", &n.addr, n.node_set_id, n.effective_zone_name()));
    for (kind, addr, set, zone) in data.chain(meta) {
        check(Code::G2, set_in_zone(set, zone), || {
            format!("{kind} node {addr} is in node set {set}, which is not in zone {zone}")
        })?;
    }
    for partition in state.data_partitions.values() {
        let hosts = if partition.is_discard { &InternedList::default() } else { &partition.hosts };
        let id = partition.partition_id;
        belongs(state, PartitionKind::Data, id, (partition.vol_id, &partition.vol_name), hosts)?;
    }
    for partition in state.meta_partitions.values() {
        let (id, hosts) = (partition.partition_id, &partition.hosts);
        belongs(state, PartitionKind::Meta, id, (partition.vol_id, &partition.vol_name), hosts)?;
    }
    Ok(())
}

/// G2 of a partition.
fn belongs(
    state: &State,
    kind: PartitionKind,
    id: PartitionId,
    (volume, name): (VolumeId, &str),
    hosts: &InternedList<String>,
) -> Result<(), Violation> {
    let named = state.volumes.get(&volume).is_some_and(|volume| volume.name == name);
    let kind_text = kind.word();
    check(Code::G2, named, || {
        format!(
            "{kind_text} partition {id} belongs to volume {volume} {name:?}, which does not exist"
        )
    })?;
    let stray = hosts.iter().find(|host| state.peer(kind, host).is_none());
    check(Code::G2, stray.is_none(), || {
        format!("{kind_text} partition {id} is on {stray:?}, which is not a {kind_text} node")
    })
}

/// G3: a partition's hosts are distinct, at least one, at most one more than its replicas (a move
/// may add before it removes), and its peers are the same nodes.
pub fn hosts_are_distinct(state: &State) -> Result<(), Violation> {
    let data = state
        .data_partitions
        .values()
        .map(|dp| ("data", dp.partition_id, dp.replica_num, &dp.hosts, &dp.peers));
    let meta = state
        .meta_partitions
        .values()
        .map(|mp| ("meta", mp.partition_id, mp.replica_num, &mp.hosts, &mp.peers));
    for (kind, id, replicas, hosts, peers) in data.chain(meta) {
        let distinct: BTreeSet<&str> = hosts.iter().map(String::as_str).collect();
        let of_peers: BTreeSet<&str> = peers.iter().map(|peer: &Peer| peer.addr.as_str()).collect();
        check(Code::G3, distinct.len() == hosts.len(), || {
            format!("{kind} partition {id} has a duplicate host: {hosts:?}")
        })?;
        let count = (1..=usize::from(replicas) + 1).contains(&hosts.len());
        check(Code::G3, count, || {
            format!("{kind} partition {id} has {} hosts for {replicas} replicas", hosts.len())
        })?;
        check(Code::G3, distinct == of_peers && peers.len() == hosts.len(), || {
            format!("{kind} partition {id} is on {hosts:?}, but its peers are {of_peers:?}")
        })?;
    }
    Ok(())
}

/// G4: the meta partitions of a volume begin at inode 0, do not overlap, and just the last is open.
/// v3.5.3's cleaning of empty meta partitions takes some away, so that there may be gaps.
pub fn meta_ranges_tile(state: &State) -> Result<(), Violation> {
    meta_ranges_have_gaps_only_in(state, |_| true)
}

/// G4 of a cluster in which no empty meta partition was ever cleaned: each begins right after the
/// one before.
pub fn meta_ranges_leave_no_gap(state: &State) -> Result<(), Violation> {
    meta_ranges_have_gaps_only_in(state, |_| false)
}

/// G4 of a cluster in which only some volumes were cleaned.
pub fn meta_ranges_have_gaps_only_in(
    state: &State,
    is_cleaned: impl Fn(&Volume) -> bool,
) -> Result<(), Violation> {
    for volume in state.volumes.values() {
        let mut before: Option<u64> = None;
        for partition in state.meta_partitions_of_volume(volume.id) {
            let at = format!("meta partition {} of volume {}", partition.partition_id, volume.name);
            check(Code::G4, partition.start <= partition.end, || {
                format!("{at} ends at {} before it starts at {}", partition.end, partition.start)
            })?;
            match before {
                // The partitions of a deleted volume go one after the other.
                None => check(Code::G4, partition.start == 0 || volume.is_deleted(), || {
                    format!("{at} is the first and starts at {}", partition.start)
                })?,
                Some(end) => {
                    let start = partition.start;
                    check(
                        Code::G4,
                        start > end && (start - end == 1 || is_cleaned(volume)),
                        || format!("{at} starts at {start}, but the previous one ends at {end}"),
                    )?
                }
            }
            before = Some(partition.end);
        }
        // A volume that is being created or deleted may have none.
        check(Code::G4, before.unwrap_or(INODE_MAX) == INODE_MAX, || {
            format!("the last meta partition of volume {} ends at {before:?}", volume.name)
        })?;
    }
    Ok(())
}

/// G6: a volume lists just the users that own it or may use it.
pub fn users_equal_recount(state: &State) -> Result<(), Violation> {
    let mut users: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for user in state.users.values() {
        for volume in user.policy.own_vols.iter().chain(user.policy.authorized_vols.keys()) {
            users.entry(volume).or_default().insert(&user.user_id);
        }
    }
    for listed in state.volume_users.values() {
        let (volume, ids) =
            (&listed.volume, listed.user_ids.iter().map(String::as_str).collect::<BTreeSet<_>>());
        let counted = users.remove(&**volume).unwrap_or_default();
        check(Code::G6, ids == counted, || {
            format!(
                "volume {volume} lists the users {ids:?}, but the users with a policy for it are {counted:?}"
            )
        })?;
    }
    check(Code::G6, users.is_empty(), || {
        format!("users have policies for volumes that list no users: {users:?}")
    })
}

/// G6: an access key opens only the user that has it now.
pub fn keys_belong_to_users(state: &State) -> Result<(), Violation> {
    state.access_keys.values().try_for_each(|key| {
        let user = state.users.get(&key.user_id);
        check(Code::G6, user.is_some_and(|user| user.access_key == key.access_key), || {
            format!("a former access key of user {} is still stored", key.user_id)
        })
    })
}

/// G6: every index and the digest are what a recount from scratch gives.
pub fn indexes_equal_recount(state: &State) -> Result<(), Violation> {
    state.recount().map_err(|what| Violation { invariant: Code::G6, what })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Index, NodeId, PartitionId, VolumeId};
    use crate::model::AccessKey;
    use crate::model::{
        DataNode, DataPartition, MediaType, MetaNode, MetaPartition, NodeSet, Quota, StorageClass,
        User, UserPolicy, Volume, VolumeUsers,
    };
    use crate::{Outcome, Txn};

    fn change(state: &mut State, build: impl FnOnce(&mut Txn)) {
        let base = state.clone();
        let mut txn = Txn::new(&base);
        build(&mut txn);
        let (outcome, _) = state.apply(Index(base.applied.0 + 1), &txn.finish("test", 0));
        assert_eq!(outcome, Outcome::Done);
    }

    fn hosts(from: u64) -> (Vec<String>, Vec<Peer>) {
        let peer = |id| Peer { id: NodeId(id), addr: format!("n{id}"), ..Peer::default() };
        (from..from + 3).map(|id| (format!("n{id}"), peer(id))).unzip()
    }

    fn owner(volumes: &[&str]) -> User {
        let own_vols = volumes.iter().map(|volume| (*volume).to_owned()).collect();
        User {
            user_id: "o".into(),
            policy: UserPolicy { own_vols, ..UserPolicy::default() },
            ..User::default()
        }
    }

    /// One volume, a data partition, two meta partitions, three nodes of each kind.
    fn healthy() -> State {
        let mut state = State::new();
        let volume = Volume::new(VolumeId(8), "v", "o", 1, StorageClass::REPLICA_SSD);
        change(&mut state, |txn| {
            txn.put(NodeSet::new(NodeSetId(1), 18, "z"));
            for id in 2..5 {
                txn.put(DataNode::new(
                    NodeId(id),
                    format!("n{id}"),
                    "z",
                    NodeSetId(1),
                    MediaType::SSD,
                ));
            }
            for id in 5..8 {
                txn.put(MetaNode::new(NodeId(id), format!("n{id}"), "z", NodeSetId(1)));
            }
            let (data, data_peers) = hosts(2);
            txn.put(DataPartition::new(PartitionId(1), &volume, data, data_peers, MediaType::SSD));
            for (id, start, end) in [(1, 0, 99), (2, 100, INODE_MAX)] {
                let (meta, peers) = hosts(5);
                txn.put(MetaPartition::new(PartitionId(id), start, end, &volume, meta, peers));
            }
            txn.put(volume);
            txn.put(owner(&["v"]));
            txn.put(VolumeUsers {
                volume: "v".into(),
                user_ids: vec!["o".into()],
                ..VolumeUsers::default()
            });
            txn.raise(Counter::Common, 8);
            txn.raise(Counter::DataPartition, 1);
            txn.raise(Counter::MetaPartition, 2);
        });
        state
    }

    fn assert_holds(state: &State) {
        for invariant in ALWAYS {
            assert_eq!(invariant(state), Ok(()));
        }
    }

    /// After the change just this invariant fails, and says so.
    fn assert_breaks(invariant: Invariant, number: Code, what: &str, build: impl FnOnce(&mut Txn)) {
        let mut state = healthy();
        assert_holds(&state);
        change(&mut state, build);
        let violation = invariant(&state).expect_err(what);
        assert_eq!(violation.invariant, number);
        assert!(violation.what.contains(what), "{violation}");
    }

    fn edit_data(txn: &mut Txn, edit: impl FnOnce(&mut DataPartition)) {
        let mut partition = DataPartition::clone(&txn.data_partition(PartitionId(1)).unwrap());
        edit(&mut partition);
        txn.put(partition);
    }

    fn edit_meta(txn: &mut Txn, id: u64, edit: impl FnOnce(&mut MetaPartition)) {
        let mut partition = MetaPartition::clone(&txn.meta_partition(PartitionId(id)).unwrap());
        edit(&mut partition);
        txn.put(partition);
    }

    #[test]
    fn they_hold_of_nothing_and_of_a_store_of_v3_5_3() {
        assert_holds(&State::new());
        let lines = include_str!("../../tests/vectors/records.jsonl").lines();
        let pairs = lines.map(|line| {
            let pair: serde_json::Value = serde_json::from_str(line).unwrap();
            (pair["key"].as_str().unwrap().into(), pair["value"].as_str().unwrap().into())
        });
        let state = State::from_pairs(pairs).unwrap();
        assert_holds(&state);
    }

    #[test]
    fn a_counter_behind_an_id_is_found() {
        assert_breaks(counters_cover_ids, Code::G1, "#max_common_id is 8, but ID 9", |txn| {
            txn.put(NodeSet::new(NodeSetId(9), 18, "z"))
        });
        assert_breaks(counters_cover_ids, Code::G1, "#quota_id is 0, but ID 1", |txn| {
            txn.put(Quota { quota_id: 1, volume: VolumeId(8), ..Quota::default() })
        });
    }

    #[test]
    fn a_reference_to_nothing_is_found() {
        assert_breaks(references_hold, Code::G2, "data partition 1 belongs to volume 8", |txn| {
            txn.delete::<Volume>("#vol#8")
        });
        assert_breaks(references_hold, Code::G2, "\"n3\"), which is not a data node", |txn| {
            txn.delete::<DataNode>("#dn#3#n3")
        });
        assert_breaks(references_hold, Code::G2, "\"n6\"), which is not a meta node", |txn| {
            txn.delete::<MetaNode>("#mn#6#n6")
        });
        assert_breaks(references_hold, Code::G2, "not in zone z", |txn| {
            txn.put(NodeSet::new(NodeSetId(1), 18, "y"))
        });
        assert_breaks(references_hold, Code::G2, "\"other\"", |txn| {
            edit_meta(txn, 2, |partition| partition.vol_name = "other".into())
        });
    }

    #[test]
    fn hosts_that_are_not_its_replicas_are_found() {
        assert_breaks(hosts_are_distinct, Code::G3, "has a duplicate host", |txn| {
            edit_data(txn, |partition| partition.hosts.edit(|hosts| hosts[2] = "n2".into()))
        });
        assert_breaks(hosts_are_distinct, Code::G3, "has 0 hosts", |txn| {
            edit_data(txn, |partition| partition.hosts.truncate(0))
        });
        assert_breaks(hosts_are_distinct, Code::G3, "has 3 hosts", |txn| {
            edit_data(txn, |partition| partition.replica_num = 1)
        });
        assert_breaks(hosts_are_distinct, Code::G3, "its peers are", |txn| {
            edit_meta(txn, 1, |partition| partition.peers.edit(|peers| drop(peers.pop())))
        });
    }

    #[test]
    fn ranges_that_do_not_tile_are_found() {
        let breaks = |invariant: Invariant, id, range: (u64, u64), what: &str| {
            assert_breaks(invariant, Code::G4, what, |txn| {
                edit_meta(txn, id, |partition| (partition.start, partition.end) = range)
            });
        };
        for (id, range, what) in [
            (2, (99, INODE_MAX), "starts at 99, but the previous one ends at 99"),
            (1, (1, 99), "is the first and starts at 1"),
            (2, (100, 200), "ends at Some(200)"),
            (1, (0, INODE_MAX), "starts at 100, but the previous one ends at 9223372036854775807"),
        ] {
            breaks(meta_ranges_tile, id, range, what);
        }
        let gap = "starts at 101, but the previous one ends at 99";
        breaks(meta_ranges_leave_no_gap, 2, (101, INODE_MAX), gap);
    }

    #[test]
    fn rights_that_two_records_do_not_agree_on_are_found() {
        assert_breaks(
            users_equal_recount,
            Code::G6,
            "volume v lists the users {\"o\"}, but the users with a policy for it are {}",
            |txn| txn.put(owner(&[])),
        );
        assert_breaks(users_equal_recount, Code::G6, "{\"w\": {\"o\"}}", |txn| {
            txn.put(owner(&["v", "w"]))
        });
    }

    #[test]
    fn a_key_without_its_user_is_found() {
        assert_breaks(keys_belong_to_users, Code::G6, "a former access key", |txn| {
            txn.put(AccessKey {
                access_key: "k".into(),
                user_id: "gone".into(),
                ..Default::default()
            })
        });
    }

    #[test]
    fn an_index_that_was_not_kept_is_found() {
        let mut state = healthy();
        state.contents.volumes.remove(&VolumeId(8));
        assert_eq!(indexes_equal_recount(&state).unwrap_err().invariant, Code::G6);
        let mut state = healthy();
        state.contents.digest ^= 1;
        assert_eq!(indexes_equal_recount(&state).unwrap_err().invariant, Code::G6);
    }
}

//! The records of a backup, or of a store that is behind, as a new cluster can begin with them.
//!
//! The nodes have gone on since: they may hold partitions that the records lack, and replicas that
//! the records see elsewhere. So what was under way is left out, ids begin far behind the last one,
//! and a mark keeps the leader from changing anything on the nodes until the records are compared
//! with what they hold (`plan/adoption.rs`).

use crate::env::View;
use crate::env::storage::each_piece;
use crate::limits::META_IDS_STAGGERED;
use crate::master::access::rights::hash;
use crate::model::own::protection::Stage;
use crate::model::{
    Autopilot, Counter, DataNode, DataPartition, DecommissionDisk, DecommissionStatus, Key,
    MetaPartition, Mode, Proof, Protection, Record, RestoreReplica, Restored, Right, Role, Survey,
    VersionList, key,
};
use crate::offline::import::ImportError;
use std::collections::BTreeMap;

pub use crate::limits::IDS_LEFT_OUT;

/// Stored records by their keys.
pub type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

/// The records with which new masters take over the nodes. `made`: when the backup was made, unix
/// seconds, or 0.
///
/// # Errors
/// The source cannot be read.
pub fn restored(source: &dyn View, made: i64) -> Result<Pairs, ImportError> {
    let mut pairs = at_rest(source)?;
    let mark = Restored {
        made,
        last_data_partition: last(&pairs, Counter::DataPartition),
        last_meta_partition: last(&pairs, Counter::MetaPartition),
        ..Restored::default()
    };
    pairs.insert(mark.key().into(), mark.encode());
    // Without this, a gap between inode ranges that was forced would look like that of a cleanup.
    if has_gaps(source)? {
        let survey = Survey { has_gaps: true, ..Survey::default() };
        pairs.insert(survey.key().into(), survey.encode());
    }
    leave_ids_out(&mut pairs);
    doubt_versions(&mut pairs);
    void_tokens(&mut pairs);
    Ok(pairs)
}

/// Any token may have been withdrawn since. Programs that had one go on while the cluster learns them again.
fn void_tokens(pairs: &mut Pairs) {
    let is_token = |key: &Vec<u8>, _: &mut Vec<u8>| {
        matches!(str::from_utf8(key).ok().and_then(Key::parse), Some(Key::Right(Proof::Token, _)))
    };
    let is_of_program = |(_, value): &(Vec<u8>, Vec<u8>)| {
        let right = Right::decode(&Key::Right(Proof::Token, String::new()), value);
        right.is_ok_and(|it| matches!(it.role(), Role::Node | Role::ObjectNode))
    };
    let voided = Vec::from_iter(pairs.extract_if(.., is_token));
    let key = Key::Protection.to_string().into_bytes();
    let Some(record) = pairs.get(&key).filter(|_| voided.iter().any(is_of_program)).cloned() else {
        return;
    };
    let learning = |it: &mut Protection| {
        if it.mode().has_default_roles() {
            (it.stage, it.learns_until) = (Stage::Learning, 0);
        }
    };
    pairs.insert(key, changed(&Key::Protection, record, learning));
}

/// Under `enforce`, only a grant makes an admin. Adds a token with this secret then, and returns it.
pub fn add_admin(pairs: &mut Pairs, secret: &str, now: i64) -> Option<String> {
    let stored = pairs.get(Key::Protection.to_string().as_bytes())?;
    Protection::decode(&Key::Protection, stored).ok().filter(|it| it.mode() == Mode::Enforce)?;
    let (name, role) = ("restored".to_owned(), Role::Admin.text().to_owned());
    let right = Right {
        name,
        role,
        hash: hash(secret),
        since: now,
        by: "restore".into(),
        ..Right::default()
    };
    pairs.insert(right.key().into(), right.encode());
    Some(format!("{}.{secret}", right.name))
}

/// Any volume may have got snapshot versions since.
fn doubt_versions(pairs: &mut Pairs) {
    let volumes = pairs.keys().filter_map(|key| match Key::parse(str::from_utf8(key).ok()?)? {
        Key::Volume(id) => Some(id),
        _ => None,
    });
    for id in Vec::from_iter(volumes) {
        let place = Key::VersionList(id);
        let key = place.to_string().into_bytes();
        let list = pairs.remove(&key).unwrap_or_else(|| VersionList::new(id).encode());
        pairs.insert(key, changed(&place, list, |it: &mut VersionList| it.may_be_outdated = true));
    }
}

/// An earlier restore has left nodes or partitions out of these records.
fn has_gaps(source: &dyn View) -> Result<bool, ImportError> {
    let stored = source.get(Key::Survey.to_string().as_bytes())?;
    Ok(stored.and_then(|it| Survey::decode(&Key::Survey, &it).ok()).is_some_and(|it| it.has_gaps))
}

fn last(pairs: &Pairs, counter: Counter) -> u64 {
    let value = pairs.get(counter.key().as_bytes());
    value.and_then(|value| std::str::from_utf8(value).ok()?.parse().ok()).unwrap_or(0)
}

/// Lets all ids begin far above those that may have been given since these records were current.
pub fn leave_ids_out(pairs: &mut Pairs) {
    let is_ours = pairs.keys().next_back().is_some_and(|key| key.starts_with(b"~"));
    for counter in Counter::ALL.into_iter().filter(|it| is_ours || !it.key().starts_with('~')) {
        let begins = last(pairs, counter) + IDS_LEFT_OUT;
        pairs.insert(counter.key().into(), begins.to_string().into());
    }
}

/// Lets the ids of nodes depend on the time. An earlier restore of the same backup has given ids too,
/// and the nodes that have them may be away: raft groups would know two nodes by one id.
pub fn stagger_node_ids(pairs: &mut Pairs, now: i64) {
    const IDS_A_SECOND: u64 = 100;
    let ahead = now.unsigned_abs() * IDS_A_SECOND % (IDS_LEFT_OUT / 10 * 9);
    let begins = last(pairs, Counter::Common) + ahead;
    pairs.insert(Counter::Common.key().into(), begins.to_string().into());
}

/// The same for meta partitions too. A meta node that restarts does not load those of an unknown volume, so no
/// report shows their ids. Before v3.5.2 a new partition with such an id would inherit the old raft log.
pub fn stagger_ids(pairs: &mut Pairs, now: i64) {
    stagger_node_ids(pairs, now);
    let begins = last(pairs, Counter::MetaPartition) + now.unsigned_abs() % META_IDS_STAGGERED;
    pairs.insert(Counter::MetaPartition.key().into(), begins.to_string().into());
}

/// The store with which Go masters of v3.5.3 begin: they number their changes anew, and know none of
/// our own records.
///
/// # Errors
/// The source cannot be read.
pub fn for_go(source: &dyn View) -> Result<Pairs, ImportError> {
    let mut pairs = at_rest(source)?;
    pairs.retain(|key, _| !key.starts_with(b"~"));
    for (key, value) in &mut pairs {
        let place = std::str::from_utf8(key)
            .ok()
            .and_then(Key::parse)
            .filter(|it| matches!(it, Key::Volume(_)));
        if let Some(volume) =
            place.and_then(|it| crate::model::Volume::decode(&it, value).ok()?.for_3_6())
        {
            *value = volume.encode();
        }
    }
    pairs.insert(key::APPLIED.into(), b"0".to_vec());
    Ok(pairs)
}

/// All records without what was under way. It may have ended since, and to go on with it could
/// delete a replica that is in use by now.
///
/// # Errors
/// The source cannot be read.
pub fn at_rest(source: &dyn View) -> Result<Pairs, ImportError> {
    let mut kept = Pairs::new();
    each_piece(source, |pairs| {
        for (key, value) in pairs.into_iter().filter(|(key, _)| !key::is_note(key)) {
            let place = std::str::from_utf8(&key).ok().and_then(Key::parse);
            let value = match place {
                Some(place) => rested(&place, value),
                None => Some(value),
            };
            if let Some(value) = value {
                kept.insert(key, value);
            }
        }
        Ok::<(), ImportError>(())
    })?;
    Ok(kept)
}

fn rested(place: &Key, value: Vec<u8>) -> Option<Vec<u8>> {
    let is_under_way = |status| {
        [
            DecommissionStatus::MARKED,
            DecommissionStatus::PREPARE,
            DecommissionStatus::RUNNING,
            DecommissionStatus::PAUSE,
        ]
        .contains(&status)
    };
    match place {
        Key::CreateIntent(..)
        | Key::VolumeIntent(_)
        | Key::Move(..)
        | Key::Leftover(..)
        | Key::EmptyNode(_)
        | Key::FlashEviction(_)
        | Key::BalancePlan
        | Key::Damage(_)
        | Key::GroupVersion
        | Key::Survey
        | Key::Admission(_)
        | Key::Restored => None,
        Key::DecommissionDisk(..) => {
            let disk = DecommissionDisk::decode(place, &value);
            let is_over = disk.is_ok_and(|disk| !is_under_way(disk.decommission_status));
            is_over.then_some(value)
        }
        Key::DataPartition(..) => Some(changed(place, value, |partition: &mut DataPartition| {
            if partition.decommission_status != DecommissionStatus::INITIAL {
                partition.reset_decommission();
            }
            partition.restore_replica = RestoreReplica::STOP;
        })),
        // The lost masters may have finished the split, and the nodes tell how.
        Key::MetaPartition(..) => {
            Some(changed(place, value, |it: &mut MetaPartition| it.proposed_end = None))
        }
        Key::Autopilot => Some(changed(place, value, |it: &mut Autopilot| {
            (it.outages, it.passes, it.pending) = Default::default();
        })),
        Key::DataNode(..) => Some(changed(place, value, |node: &mut DataNode| {
            // A failed drain may still remove its node.
            let may_resume =
                node.decommission_status == DecommissionStatus::FAIL && node.to_be_offline;
            if is_under_way(node.decommission_status) || may_resume {
                node.decommission_status = DecommissionStatus::INITIAL;
                node.to_be_offline = false;
            }
        })),
        _ => Some(value),
    }
}

/// The record after `change`. One that cannot be read, or does not change, stays as it is.
fn changed<R: Record>(place: &Key, value: Vec<u8>, change: impl FnOnce(&mut R)) -> Vec<u8> {
    let Ok(before) = R::decode(place, &value) else { return value };
    let mut after = before.clone();
    change(&mut after);
    if after == before {
        return value;
    }
    after.encode()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{PartitionId, VolumeId};
    use crate::model::{CreateIntent, Leftover, Move, PartitionKind, Tombstone};

    fn pair(record: impl Record) -> (Vec<u8>, Vec<u8>) {
        (record.key().into_bytes(), record.encode())
    }

    #[test]
    fn a_second_restore_keeps_the_gaps_of_the_first() {
        for has_gaps in [false, true] {
            let before = Survey { has_gaps, surveyed: ["a:1".into()].into(), ..Survey::default() };
            let (key, kept) = pair(Survey { has_gaps, ..Survey::default() });
            let after = restored(&Pairs::from([pair(before)]), 0).unwrap();
            assert_eq!(after.get(&key), has_gaps.then_some(&kept));
        }
    }

    #[test]
    fn a_failed_drain_does_not_resume() {
        let decommission_status = DecommissionStatus::FAIL;
        let failed = DataNode {
            addr: "a:1".into(),
            decommission_status,
            to_be_offline: true,
            ..DataNode::default()
        };
        let kept = DataNode { addr: "a:1".into(), ..DataNode::default() };
        assert_eq!(at_rest(&Pairs::from([pair(failed)])).unwrap(), Pairs::from([pair(kept)]));
    }

    #[test]
    fn nothing_that_was_under_way_goes_on() {
        let (kind, id) = (PartitionKind::Data, PartitionId(7));
        let partition = DataPartition {
            partition_id: id,
            vol_id: VolumeId(1),
            hosts: vec!["a:1".into()].into(),
            decommission_status: DecommissionStatus::RUNNING,
            decommission_src_addr: "a:1".into(),
            ..DataPartition::default()
        };
        let source = Pairs::from([
            pair(partition),
            pair(Move { kind, partition: id, ..Move::default() }),
            pair(CreateIntent { kind, id: PartitionId(8), ..CreateIntent::default() }),
            pair(Leftover { kind, partition: id, addr: "b:1".into(), ..Leftover::default() }),
            pair(Tombstone { kind, id: PartitionId(3), ..Tombstone::default() }),
            (b"~rev##dp#1#7".to_vec(), b"5".to_vec()),
            (b"#max_dp_id".to_vec(), b"8".to_vec()),
        ]);
        let left = at_rest(&source).unwrap();
        let keys: Vec<_> = left.keys().map(|key| String::from_utf8_lossy(key)).collect();
        assert_eq!(keys, ["#dp#1#7", "#max_dp_id", "~gone#dp#3"]);
        let place = Key::DataPartition(VolumeId(1), id);
        let partition = DataPartition::decode(&place, &left[&b"#dp#1#7"[..]]).unwrap();
        assert_eq!(partition.decommission_status, DecommissionStatus::INITIAL);
        assert_eq!((partition.hosts.len(), partition.decommission_src_addr.as_str()), (1, ""));

        let go = for_go(&source).unwrap();
        let keys: Vec<_> = go.keys().map(|key| String::from_utf8_lossy(key)).collect();
        assert_eq!(keys, ["#dp#1#7", "#max_dp_id", "applied"]);

        let begun = restored(&source, 5).unwrap();
        assert_eq!(begun[&b"#max_dp_id"[..]], b"1000008");
        assert_eq!(begun[&b"#max_mp_id"[..]], b"1000000");
        let mark = br#"{"made":5,"lastDataPartition":8,"lastMetaPartition":0}"#;
        assert_eq!(begun[&b"~restored"[..]], mark);
    }
}

//! Compiles only while the shapes of 03ce831 that 857264c had lost can be used again.

#![allow(deprecated, dead_code, reason = "being there is all that is checked")]
#![allow(clippy::unneeded_wildcard_pattern, reason = "naming a field checks that it exists")]

use cfs_master::ids::PartitionId;
use cfs_master::master::live::Live;

use cfs_master::nodes::CallError;
use cfs_master::plan::moves::Answer;
use cfs_master::wire::{peer::Peer, report::ReplicaReport};

fn fields(live: Live) {
    let Live {
        changed: _, selectors: _, moves: _, cleanings: _, replica_meta: _, features: _, ..
    } = live;
    let Live {
        checked: _,
        found: _,
        creating: _,
        creating_volumes: _,
        undiscarding: _,
        buried: _,
        burials: _,
        tombstones_since: _,
        auto_created: _,
        ranges_to_change: _,
        deletions: _,
        statistics: _,
        loaded: _,
        unlike: _,
        ..
    } = live;
}

struct Report;

impl ReplicaReport for Report {
    fn id(&self) -> PartitionId {
        PartitionId(1)
    }
    fn volume(&self) -> &str {
        ""
    }
    fn leads(&self) -> bool {
        false
    }
    fn members(&self) -> &[Peer] {
        &[]
    }
    fn range(&self) -> (u64, u64) {
        (0, 0)
    }
}

#[test]
fn a_lost_response_is_neither_done_nor_refused() {
    let lost: Result<bytes::Bytes, _> = Err(CallError::Unknown { reason: "EOF".into() });
    assert!(matches!(Answer::from(lost), Answer::Unknown(_)));
}

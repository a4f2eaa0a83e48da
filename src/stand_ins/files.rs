//! What clients do on meta nodes: they take inode numbers, and fill a directory that has limits.

use super::fleet::Fleet;
use crate::go::List;
use crate::wire::report::{QuotaReportInfo, QuotaUsedInfo, UidReportSpaceInfo};
use serde_json::Value;
use std::collections::BTreeMap;

/// The volume with a quota, and with a limit for the user [`UID`].
pub const LIMITED_VOLUME: &str = "open-limited";
pub const UID: u32 = 1_000;

/// Files are made in one meta partition of so many.
const BUSY_ONE_IN: u64 = 7;
/// Such a partition has this many inodes from the start: a little less than masters let it have.
const INODES_AT_FIRST: u64 = 3_120_000;
const INODES_A_SECOND: u64 = 1_000;

/// The files of all meta nodes.
#[derive(Default)]
pub(super) struct Files {
    are_made: bool,
    /// The last inode number of each partition in which files are made.
    pub cursors: BTreeMap<u64, u64>,
    /// The dentries and uploads of each partition that clients were told of.
    pub acknowledged: BTreeMap<u64, (u64, u64)>,
    pub logs: BTreeMap<u64, super::meta_log::MetaLog>,
    /// See [`Fleet::hide_raft`].
    pub hides_raft: bool,
    /// See [`Fleet::receive_snapshot`].
    pub receivers: BTreeMap<u64, String>,
    /// Bytes in each partition of [`LIMITED_VOLUME`], and the id of its quota.
    bytes: u64,
    quota: Option<u32>,
    orders: Vec<Order>,
}

/// What a heartbeat told a meta node: whether the directory must take no more writes.
#[derive(Clone, Debug)]
pub struct Order {
    pub node: String,
    pub stops: bool,
}

impl Files {
    /// A new partition with this range of inodes.
    pub fn begin(&mut self, pid: u64, start: u64, end: u64) {
        if self.are_made && pid.is_multiple_of(BUSY_ONE_IN) {
            self.cursors.entry(pid).or_insert(end.min(start + INODES_AT_FIRST));
        }
    }

    pub fn cursor(&self, pid: u64) -> Option<u64> {
        self.cursors.get(&pid).copied()
    }

    /// A meta node got this heartbeat.
    pub fn obey(&mut self, node: &str, heartbeat: &Value) {
        let mut quotas = heartbeat["QuotaHbInfos"].as_array().into_iter().flatten();
        let quota = quotas.find(|limit| limit["VolName"] == LIMITED_VOLUME);
        let id = quota.and_then(|quota| quota["QuotaId"].as_u64()?.try_into().ok());
        self.quota = id.or(self.quota);
        if self.quota.is_some() {
            let stops = quota.is_some_and(|it| {
                it["Enable"] == true && it["LimitedInfo"]["LimitedBytes"] == true
            });
            self.orders.push(Order { node: node.to_owned(), stops });
        }
    }

    /// What a partition of this volume reports of users and quotas.
    pub fn usage(&self, volume: &str) -> (List<UidReportSpaceInfo>, List<QuotaReportInfo>) {
        if volume != LIMITED_VOLUME {
            return (List::NIL, List::NIL);
        }
        let user = UidReportSpaceInfo { uid: UID, size: self.bytes, ..Default::default() };
        let used_info = QuotaUsedInfo { used_files: 1, used_bytes: self.bytes as i64 };
        let quota = self.quota.map(|quota_id| QuotaReportInfo { quota_id, used_info });
        (vec![user].into(), quota.into_iter().collect())
    }
}

impl Fleet {
    /// From now on clients make files in some of the new meta partitions.
    pub fn let_files_be_made(&self) {
        self.lock().files.are_made = true;
    }

    /// Clients make files for a second. Returns the last inode number of each partition.
    pub fn make_files(&self) -> BTreeMap<u64, u64> {
        let mut state = self.lock();
        let mut cursors = state.files.cursors.clone();
        for (pid, cursor) in &mut cursors {
            let room = state.meta_leader(*pid).map_or(0, |it| it.end.saturating_sub(*cursor));
            *cursor += room.min(INODES_A_SECOND);
        }
        state.files.cursors.clone_from(&cursors);
        cursors
    }

    /// Each partition of [`LIMITED_VOLUME`] holds so many bytes from now on.
    pub fn fill(&self, bytes: u64) {
        self.lock().files.bytes = bytes;
    }

    /// What meta nodes were told of that volume since the last call, oldest first.
    pub fn take_orders(&self) -> Vec<Order> {
        std::mem::take(&mut self.lock().files.orders)
    }
}

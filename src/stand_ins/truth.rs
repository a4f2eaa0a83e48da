//! What each copy of a data partition has of the acknowledged pages, for the oracle of bytes.

use super::extent::{Extent, PAGE, is_tiny};
use super::fleet::{Fleet, Node};
use super::harm::Cause;
use super::replica::{Group, Replica, SECOND};
use std::collections::{BTreeMap, BTreeSet};

/// An extent, and the number of a page in it.
pub type Page = (u64, u64);

/// A replica, or one that its node has given up.
#[derive(Clone, Debug, Default)]
pub struct Holding {
    /// Since when its node is down or cut off, unix nanoseconds.
    pub unreachable_since: Option<i64>,
    /// When its node's process started, unix nanoseconds.
    pub started: i64,
    /// The pages that it lacks or has with other bytes, and the fault behind that, if any.
    pub wrong: BTreeMap<Page, Option<Cause>>,
    /// Those of them that its raft log will correct.
    pub pending: BTreeSet<Page>,
    /// Those that contradict an extent CRC which the node lists.
    pub against_crc: BTreeSet<Page>,
    /// Copied pages that a power loss would destroy now.
    pub exposed: BTreeSet<Page>,
    pub has_slow_disk: bool,
    /// The bytes of a page contradict its stored CRC, whichever is right.
    pub has_wrong_crc: bool,
}

/// The copies of a partition by node, at `now`, unix nanoseconds.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    pub now: i64,
    pub by_node: BTreeMap<String, Holding>,
}

impl Group {
    pub(super) fn cause(&self, replica: &Replica, page: Page) -> Option<Cause> {
        let file = replica.extents.get(&page.0);
        let harmed = file.and_then(|it| it.harmed.get(&page.1)).copied();
        // A replayed overwrite does not bring the appends that a backup has missed.
        let is_missed = replica.is_restored && file.is_some_and(|it| it.size <= page.1 * PAGE);
        let bypassed = self.bypassed.get(&page).map(|at| Cause::Bypassed(*at));
        harmed.or(bypassed).or(is_missed.then_some(Cause::Inherited))
    }
}

impl Replica {
    pub(super) fn has_wrong_crc(&self) -> bool {
        self.extents
            .values()
            .any(|it| it.summed.iter().any(|(page, bytes)| it.page(*page) != bytes))
    }
}

fn holding(node: &Node, pid: u64, group: &Group, now: i64) -> Option<Holding> {
    let former = node.former.get(&pid);
    let replica = node.replicas.get(&pid).or(former.map(|it| &it.replica))?;
    let exposed = replica.unsynced.iter().filter(|it| it.is_copy && now < it.on_disk_at);
    let mut holding = Holding {
        unreachable_since: (!node.is_reachable() || !node.has_open(pid)).then_some(node.heard),
        started: node.started * SECOND,
        pending: replica.pending(group).collect(),
        exposed: exposed.map(|it| (it.extent, it.page)).collect(),
        has_slow_disk: replica.has_slow_disk,
        has_wrong_crc: replica.has_wrong_crc(),
        ..Holding::default()
    };
    let absent = Extent::default();
    for (id, wanted) in &group.acknowledged {
        let file = replica.extents.get(id).unwrap_or(&absent);
        let crc = replica.crcs.get(id).copied().unwrap_or_default();
        // An overwrite can put bytes beyond the end of an extent, where no read reaches them.
        let beyond = wanted.pages().filter(|page| page * PAGE >= file.size);
        for page in file.wrong_pages(wanted).chain(beyond) {
            holding.wrong.insert((*id, page), group.cause(replica, (*id, page)));
            if !is_tiny(*id) && crc.is_known(file, now) && file.summed.contains_key(&page) {
                holding.against_crc.insert((*id, page));
            }
        }
    }
    Some(holding)
}

impl Fleet {
    pub fn holdings(&self, pid: u64) -> Holdings {
        let state = self.lock();
        let of = |node: &Node| {
            let holding = holding(node, pid, state.groups.get(&pid)?, state.now)?;
            Some((node.view.addr.clone(), holding))
        };
        Holdings { now: state.now, by_node: state.nodes.iter().filter_map(of).collect() }
    }

    /// A deleted replica of the partition had contradicted its CRC at some time.
    pub fn had_wrong_crc(&self, pid: u64) -> bool {
        self.lock().groups.get(&pid).is_some_and(|it| it.had_wrong_crc)
    }

    /// The node has a replica of the partition, or its backup.
    pub fn keeps(&self, addr: &str, pid: u64) -> bool {
        self.lock().node(addr).is_some_and(|node| {
            node.replicas.contains_key(&pid)
                || node.former.get(&pid).is_some_and(|it| it.backup_on.is_some())
        })
    }
}

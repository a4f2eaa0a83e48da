//! What a data replica holds, and the raft log that its group shares.
//!
//! As on v3.5.3: only overwrites and changes of the group go through the log. The log is cut, and a
//! member that lacks its beginning gets a snapshot without any data. A new replica starts raft by a
//! timer, and what it applies before it has an extent is lost.

use super::extent::{Crc, Extent, PAGE, is_tiny};
use super::fleet::{Kind, Part, State};
use super::harm::{Cause, Harm};
use super::power::Undo;
use super::truth::Page;
use std::collections::{BTreeMap, BTreeSet};

pub const SECOND: i64 = 1_000_000_000;
/// A new replica checks this often whether it may start raft.
const START_CHECK_EVERY: i64 = 5 * SECOND;
/// A normal extent is listed, and counts for the start of raft, this long after its last append.
pub(crate) const LISTED_AFTER: i64 = 60 * SECOND;
/// The first host lets the others copy what they lack this often.
const REPAIR_EVERY: i64 = 120 * SECOND;
/// A log is cut this long after its start, and then every minute.
const FIRST_CUT_AFTER: i64 = 600 * SECOND;
const CUT_EVERY: i64 = 60 * SECOND;
/// Entries that a cut leaves at least.
const ENTRIES_RETAINED: u64 = 10;
/// A replica that was reloaded hears from its leader after this time.
pub(crate) const RECONNECTS_AFTER: i64 = SECOND / 4;
/// A cleared CRC is computed again after this time.
const CRC_BACK_AFTER: i64 = 61 * SECOND;
/// A file that is not used is closed after this time.
const OPEN_FOR: i64 = 1_800 * SECOND;
/// The lowest number of a normal extent.
pub(crate) const FIRST_EXTENT: u64 = 1_025;
/// Its pages in random worlds. Otherwise it has two.
const VARIED_PAGES: u64 = 16;
/// Partitions with higher numbers begin empty. A cold start probes all, and the contents of 100,000 exceed a machine's memory.
const LAST_USED: u64 = 5_000;

pub type Extents = BTreeMap<u64, Extent>;

#[derive(Clone, Debug)]
pub enum Entry {
    Overwrite {
        extent: u64,
        offset: u64,
        data: Vec<u8>,
    },
    /// A change of the members, with the repairing flag.
    Members(bool),
    /// The removal of a node that is no member. It changes nothing on an old node.
    Marker(bool),
    /// The repairing flag alone. It does not count as applied.
    Repairing(bool),
    /// The first entry of a leader. It does not count either.
    Elected,
}

/// What the replicas of a partition have in common.
#[derive(Default)]
pub struct Group {
    /// Index of the last entry that was cut off.
    cut: u64,
    entries: Vec<Entry>,
    next_cut: i64,
    /// What the replicas hold that no test has touched yet.
    at_first: Extents,
    /// All that clients were told is written.
    pub acknowledged: Extents,
    /// The numbers of the extents that meta nodes have deleted. They may do so again.
    pub numbers: BTreeSet<u64>,
    /// Deletions that reached only some hosts: extent, offset and length, and when a meta node retries.
    pub unfinished: Vec<((u64, u64, u64), i64)>,
    /// Counts the writes of clients, and the new replicas.
    pub writes: u64,
    copies: u64,
    pub next_copy: Option<Harm>,
    /// It has elected its leader before the followers stopped, and their nodes go on responding to heartbeats.
    pub keeps_leader: bool,
    /// A replica that contradicted its CRC has been removed.
    pub had_wrong_crc: bool,
    /// The pages of an open file, which may have missed a newer host, and when they were appended.
    pub bypassed: BTreeMap<Page, i64>,
}

#[derive(Default)]
pub struct Replica {
    /// Every access ends in an I/O error.
    pub fails_since: Option<i64>,
    pub extents: Extents,
    /// The highest number of an extent that it has deleted.
    pub last_deleted: u64,
    /// Index of the last entry that it has passed, and of the last one that counts as applied.
    passed: u64,
    pub applied: u64,
    /// It acknowledges and skips the overwrites up to this index, which it has stored as applied.
    skips_until: u64,
    /// Index of the last entry in its own log, and when it gets more.
    received: u64,
    pub reconnects_at: i64,
    /// It was created to be repaired, and has applied no change of the members since.
    pub is_new: bool,
    /// When it next checks whether it may start raft; `None`: it does not wait for that.
    starts_at: Option<i64>,
    repairs_at: i64,
    /// While it is new it copies nothing, and starts raft only as the first host.
    pub is_paused: bool,
    /// It was reopened while new, and has not asked the first host for its size since.
    pub reserves: bool,
    /// Extents that take no write. An entry for one of them stops raft.
    pub locked: BTreeSet<u64>,
    /// Extents that no client has read since it was opened. They keep the size that they had before.
    pub closed: BTreeSet<u64>,
    /// How often it was opened. Copies in flight end with each time.
    pub opened: u32,
    pub crcs: BTreeMap<u64, Crc>,
    /// Extents that it has deleted since it was opened. A repair creates them again, but leaves them empty.
    pub deleted: BTreeSet<u64>,
    /// Extents whose files are gone. They are listed until the node tries to open them.
    pub vanished: BTreeSet<u64>,
    /// The writes that may not be on disk, oldest first.
    pub unsynced: Vec<Undo>,
    pub has_slow_disk: bool,
    /// What is still to go wrong with its copy.
    pub defect: Option<Harm>,
    /// Its disk or a power loss has changed it.
    pub was_damaged: bool,
    /// It was a backup, so it may keep extents that were deleted meanwhile.
    pub is_restored: bool,
    /// Bytes that it has fetched on a master's order. The first host's own repair can overtake one.
    pub copied: u64,
}

impl Replica {
    /// The number that it would give a new extent as first host.
    pub fn next_number(&self) -> u64 {
        let taken = self.extents.keys().chain([&self.last_deleted]);
        taken.map(|id| id + 1).fold(FIRST_EXTENT, u64::max)
    }
}

impl Group {
    fn last(&self) -> u64 {
        self.cut + self.entries.len() as u64
    }

    /// A partition that has been in use. Its number decides what it holds: most have small files
    /// with a deleted one among them, and a log that was cut.
    fn used(pid: u64, pages: u64, now: i64) -> Self {
        let page = |n: u64| vec![(pid + n) as u8 | 1; PAGE as usize];
        let mut group = Self { next_cut: now + FIRST_CUT_AFTER, ..Self::default() };
        let mut append = |id: u64, n: u64| {
            group.at_first.entry(id).or_default().append(id, n * PAGE, &page(n), 0);
        };
        (0..pages).for_each(|n| append(FIRST_EXTENT, n));
        if !pid.is_multiple_of(3) {
            (0..3).for_each(|n| append(1, n));
            group.at_first.entry(1).or_default().punch(PAGE, PAGE);
        }
        match pid % 5 {
            0 => {}
            1 => group.entries = vec![overwrite(FIRST_EXTENT, 0, page(0)); 12],
            _ => (group.cut, group.entries) = (99, vec![overwrite(FIRST_EXTENT, 0, page(0))]),
        }
        group.acknowledged.clone_from(&group.at_first);
        group
    }
}

fn overwrite(extent: u64, offset: u64, data: Vec<u8>) -> Entry {
    Entry::Overwrite { extent, offset, data }
}

impl Replica {
    pub fn extent(&mut self, id: u64) -> Option<&mut Extent> {
        match is_tiny(id) {
            true => Some(self.extents.entry(id).or_default()),
            false => self.extents.get_mut(&id),
        }
    }

    /// The node reads or writes an extent. Opening its file clears the CRC, and so does every write.
    pub(super) fn touch(&mut self, id: u64, writes: bool, now: i64) {
        let crc = self.crcs.entry(id).or_default();
        if crc.used.replace(now).is_none_or(|at| at + OPEN_FOR < now) || writes {
            (crc.cleared_until, crc.stamp) = (now + CRC_BACK_AFTER, self.applied);
        }
    }

    /// Bytes of the extents up to this number.
    pub(crate) fn bytes_up_to(&self, last: u64) -> u64 {
        self.extents.range(..=last).map(|(_, extent)| extent.size).sum()
    }

    /// The pages that the entries which it has not passed will overwrite.
    pub(super) fn pending<'a>(&self, group: &'a Group) -> impl Iterator<Item = Page> + use<'a> {
        let done = self.passed.checked_sub(group.cut).map_or(usize::MAX, |it| it as usize);
        group.entries.iter().skip(done).filter_map(|entry| match entry {
            Entry::Overwrite { extent, offset, .. } => Some((*extent, offset / PAGE)),
            _ => None,
        })
    }

    /// Applies what it has not passed yet, unless an entry stops its raft.
    fn follow(&mut self, group: &Group, part: &mut Part, now: i64, is_old: bool) {
        if now >= self.reconnects_at {
            self.received = group.last();
            // The snapshot stands for all that the leader has applied.
            if self.passed < group.cut {
                self.passed = group.last();
            }
        }
        let Some(done) = self.passed.checked_sub(group.cut) else { return };
        let pending = self.received.saturating_sub(self.passed);
        for entry in group.entries.iter().skip(done as usize).take(pending as usize) {
            if matches!(entry, Entry::Overwrite { .. }) && self.passed < self.skips_until {
                self.passed += 1;
                continue;
            } else if matches!(entry, Entry::Members(_) | Entry::Marker(_)) {
                self.skips_until = self.applied;
            }
            match entry {
                Entry::Elected => {}
                Entry::Overwrite { data, .. } if data.is_empty() => {}
                Entry::Overwrite { extent, .. } if self.locked.contains(extent) => {
                    return part.is_stopped = true;
                }
                Entry::Overwrite { extent, offset, .. }
                    if self.defect == Some(Harm::LostReplay) =>
                {
                    if let Some(file) = self.extents.get_mut(extent) {
                        file.harmed.insert(offset / PAGE, Cause::LostReplay);
                    }
                }
                Entry::Overwrite { extent, offset, data } => {
                    self.touch(*extent, true, now);
                    self.will_write(*extent, *offset, data.len(), now);
                    self.extent(*extent).into_iter().for_each(|it| it.overwrite(*offset, data));
                }
                Entry::Marker(_) | Entry::Repairing(_) if is_old => {}
                Entry::Members(_) if is_old => self.is_new = false,
                Entry::Members(flag) | Entry::Marker(flag) => {
                    (self.is_new, part.is_repairing) = (false, *flag)
                }
                Entry::Repairing(flag) => part.is_repairing = *flag,
            }
            self.passed += 1;
            if !matches!(entry, Entry::Repairing(_) | Entry::Elected) {
                self.applied = self.passed;
            }
        }
        self.defect.take_if(|_| !self.is_new && pending > 0);
        for (id, extent) in &self.extents {
            let crc = self.crcs.entry(*id).or_default();
            if !crc.is_known(extent, now) {
                crc.stamp = self.applied;
            }
        }
    }
}

impl State {
    pub fn group(&mut self, pid: u64) -> &mut Group {
        let (now, is_used) = (self.now, self.repairs && pid <= LAST_USED);
        let pages = if self.varies { VARIED_PAGES } else { 2 };
        self.groups.entry(pid).or_insert_with(|| match is_used {
            true => Group::used(pid, pages, now),
            false => Group { next_cut: now + FIRST_CUT_AFTER, ..Group::default() },
        })
    }

    /// The replica of a data partition on a node. Its contents are made when it is first asked for,
    /// because most replicas never are.
    pub fn replica(&mut self, addr: &str, pid: u64) -> Option<(&mut Replica, &mut Part)> {
        self.node(addr).filter(|node| node.view.kind == Kind::Data)?.view.parts.get(&pid)?;
        if !self.groups.contains_key(&pid) {
            let (now, group) = (self.now, self.group(pid));
            let (extents, last) = (group.at_first.clone(), group.last());
            for node in self.nodes.iter_mut().filter(|node| node.view.kind == Kind::Data) {
                let replica = match node.view.parts.get(&pid) {
                    Some(part) if part.is_stopped => Replica::new(now),
                    Some(_) => Replica::of(extents.clone(), last),
                    None => continue,
                };
                node.replicas.insert(pid, replica);
            }
        }
        let node = self.nodes.iter_mut().find(|node| node.view.addr == addr)?;
        let first = || Replica::of(self.groups[&pid].at_first.clone(), 0);
        let replica = node.replicas.entry(pid).or_insert_with(first);
        Some((replica, node.view.parts.get_mut(&pid)?))
    }

    /// The node has created an empty replica, which is to be repaired.
    pub(crate) fn created_empty(&mut self, addr: &str, pid: u64) {
        let now = self.now;
        if self.replica(addr, pid).is_none() {
            return;
        }
        let spoils = self.spoils_copies;
        let group = self.group(pid);
        group.copies += 1;
        let turn = (group.copies + pid) as usize;
        let drawn = (spoils && turn.is_multiple_of(3)).then(|| Harm::OF_COPIES[turn / 3 % 3]);
        let defect = group.next_copy.take().or(drawn);
        let has_slow_disk = defect == Some(Harm::SlowDisk);
        if let Some((replica, _)) = self.replica(addr, pid) {
            *replica = Replica { defect, has_slow_disk, ..Replica::new(now) };
        }
    }

    /// A new replica gets the extents of another one with their place in the log, and starts raft.
    pub(super) fn copy_at_once(&mut self, from: &str, to: &str, pid: u64) -> Option<()> {
        self.node(from).filter(|node| node.is_reachable())?;
        self.advance(pid);
        let (source, _) = self.replica(from, pid)?;
        let copy = Replica::of(source.extents.clone(), source.passed);
        let (replica, part) = self.replica(to, pid)?;
        (*replica, part.is_stopped, part.is_recovering) = (copy, false, false);
        self.advance(pid);
        Some(())
    }

    /// The replica is closed and opened again, as at the start of its node.
    pub fn reload(&mut self, addr: &str, pid: u64) {
        let now = self.now;
        let Some((replica, part)) = self.replica(addr, pid) else { return };
        replica.opened += 1;
        replica.locked.clear();
        replica.deleted.clear();
        let vanished = std::mem::take(&mut replica.vanished);
        replica.extents.retain(|id, _| !vanished.contains(id));
        for id in replica.extents.keys() {
            let crc = replica.crcs.entry(*id).or_default();
            (crc.used, crc.cleared_until) = (None, now + CRC_BACK_AFTER);
        }
        replica.closed = replica.extents.keys().copied().collect();
        replica.starts_at = replica.is_new.then_some(now + START_CHECK_EVERY);
        replica.reserves = replica.is_new;
        (part.is_stopped, part.is_recovering) = (replica.is_new, replica.is_new);
        part.has_crashed = false;
        self.advance(pid);
    }

    /// No replica had synced the last entries of its raft log, but each has stored its applied index.
    pub(super) fn shorten_log(&mut self, pid: u64, entries: usize) {
        let (now, group) = (self.now, self.group(pid));
        group.next_cut = now + FIRST_CUT_AFTER;
        group.entries.truncate(group.entries.len().saturating_sub(entries));
        let last = group.last();
        for replica in self.nodes.iter_mut().filter_map(|it| it.replicas.get_mut(&pid)) {
            replica.skips_until = replica.applied;
            replica.passed = replica.passed.min(last);
            replica.received = replica.received.min(last);
        }
    }

    /// Commits an entry through the leader that this node knows.
    pub fn commit(&mut self, addr: &str, pid: u64, entry: Entry) -> Option<()> {
        let members = self.replica(addr, pid)?.1.peers.clone();
        self.commits(Kind::Data, pid, &members).then_some(())?;
        self.append_entry(pid, entry);
        Some(())
    }

    /// The group has committed an entry.
    pub(crate) fn append_entry(&mut self, pid: u64, entry: Entry) {
        let group = self.group(pid);
        if let Entry::Overwrite { extent, offset, data } = &entry {
            group
                .acknowledged
                .get_mut(extent)
                .into_iter()
                .for_each(|it| it.overwrite(*offset, data));
        }
        group.entries.push(entry);
        self.advance(pid);
    }

    /// Does what the timers of a partition's nodes have done by now, and lets its members follow.
    pub fn advance(&mut self, pid: u64) {
        let holds = |node: &&super::fleet::Node| node.view.up && node.replicas.contains_key(&pid);
        let holders: Vec<String> =
            self.nodes.iter().filter(holds).map(|node| node.view.addr.clone()).collect();
        for addr in &holders {
            self.run_timers(addr, pid);
            self.meet_hole(addr, pid);
            self.end_fork(addr, pid);
        }
        for addr in &holders {
            if !self.follows(addr, pid) {
                continue;
            }
            let node =
                self.nodes.iter_mut().find(|node| node.view.addr == *addr).expect("a holder");
            let is_old = node.is_old();
            let (replica, part) = (node.replicas.get_mut(&pid), node.view.parts.get_mut(&pid));
            if let Some((replica, part)) = replica.zip(part) {
                replica.follow(&self.groups[&pid], part, self.now, is_old);
            }
        }
        self.cut_log(pid, &holders);
        self.retry_deletions(pid, &holders);
    }

    /// The replica runs raft, and a leader counts it as a member and reaches it.
    pub fn follows(&self, addr: &str, pid: u64) -> bool {
        let data_nodes = || self.nodes.iter().filter(|node| node.view.kind == Kind::Data);
        let runs = data_nodes().any(|node| {
            let is_reached = node.view.addr == addr
                && node.is_reachable()
                && (!self.deaf.contains(addr) || self.is_leader(node, pid));
            is_reached && node.view.parts.get(&pid).is_some_and(Part::is_member)
        });
        runs && data_nodes().any(|node| {
            node.view.parts.get(&pid).is_some_and(|part| {
                part.peers.iter().any(|peer| peer.addr == addr)
                    && self.leader(Kind::Data, pid, &part.peers) == Some(node.view.id)
            })
        })
    }

    /// Raft stops when it stores an entry behind a hole, and each new leader makes one. A v3.6.0 node exits then.
    fn meet_hole(&mut self, addr: &str, pid: u64) {
        let has_hole = self.replica(addr, pid).is_some_and(|(_, part)| part.has_hole);
        if has_hole && self.follows(addr, pid) {
            self.replica(addr, pid).into_iter().for_each(|(_, part)| part.has_crashed = true);
            let exits = self.node(addr).filter(|it| it.upgraded.is_some());
            exits.inspect(|it| it.restarts.notify_waiters());
        }
    }

    /// Once the leader cuts its log, a replica with a forked one gets a snapshot.
    fn end_fork(&mut self, addr: &str, pid: u64) -> Option<()> {
        let (now, group) = (self.now, self.groups.get(&pid)?);
        let node = self.nodes.iter().find(|it| it.view.addr == addr && it.is_reachable())?;
        let part = node.view.parts.get(&pid).filter(|it| it.is_ahead && now >= group.next_cut)?;
        let (last, skipped) = (group.last(), Vec::from_iter(node.replicas[&pid].pending(group)));
        let members = part.peers.clone();
        self.commits(Kind::Data, pid, &members).then_some(())?;
        let (replica, part) = self.replica(addr, pid)?;
        for (extent, page) in skipped {
            let file = replica.extents.get_mut(&extent);
            file.into_iter().for_each(|it| _ = it.harmed.insert(page, Cause::Power(now)));
            replica.was_damaged = true;
        }
        (replica.passed, replica.received, replica.applied) = (last, last, last);
        part.is_ahead = false;
        Some(())
    }

    fn run_timers(&mut self, addr: &str, pid: u64) {
        let now = self.now;
        let Some((replica, part)) = self.replica(addr, pid) else { return };
        let first = part.hosts.first().cloned().unwrap_or_default();
        let is_paused = replica.is_new && replica.is_paused;
        let checks = replica.starts_at.is_some_and(|at| at <= now);
        if now >= replica.repairs_at + REPAIR_EVERY {
            replica.repairs_at = now;
            // Nodes take the first host from the masters' record.
            if let Some(source) = self.first_hosts.get(&pid).cloned().filter(|_| !is_paused) {
                self.copy_all(&source, addr, pid);
            }
        }
        if !checks {
            return;
        }
        let is_up = self.node(&first).is_some_and(|node| node.view.up);
        let is_old = self.is_old(addr);
        let listed = |replica: &Replica| -> BTreeSet<u64> {
            let all = replica.extents.iter();
            let old = all.filter(|(id, it)| !is_tiny(**id) && it.appended + LISTED_AFTER < now);
            old.map(|(id, _)| *id).collect()
        };
        let wanted =
            self.replica(&first, pid).map(|(it, _)| (it.bytes_up_to(u64::MAX), listed(it)));
        let Some((replica, part)) = self.replica(addr, pid) else { return };
        let is_complete = wanted.is_some_and(|(bytes, extents)| {
            replica.bytes_up_to(u64::MAX) >= bytes
                && (is_old || extents.is_subset(&listed(replica)))
        });
        replica.reserves &= first == addr || is_paused || !is_up;
        if first == addr || (is_up && is_complete && !is_paused) {
            replica.is_new &= first == addr;
            (replica.starts_at, part.is_stopped) = (None, false);
        } else {
            replica.starts_at = Some(now + START_CHECK_EVERY);
        }
    }

    /// Cuts the log up to the lowest applied index, when all members are up.
    fn cut_log(&mut self, pid: u64, up: &[String]) {
        if self.groups.get(&pid).is_none_or(|group| group.next_cut > self.now) {
            return;
        }
        let members = up.first().and_then(|addr| Some(self.replica(addr, pid)?.1.peers.clone()));
        let applied = members.unwrap_or_default().into_iter().map(|peer| {
            let replica = self.replica(&peer.addr, pid).filter(|_| up.contains(&peer.addr));
            replica.map_or(0, |(replica, _)| replica.applied)
        });
        let (lowest, now) = (applied.min().unwrap_or_default(), self.now);
        let group = self.group(pid);
        let cut = lowest.min(group.last().saturating_sub(ENTRIES_RETAINED)).max(group.cut);
        group.entries.drain(..(cut - group.cut) as usize);
        (group.cut, group.next_cut) = (cut, now + CUT_EVERY);
    }
}

impl Replica {
    fn of(extents: Extents, applied: u64) -> Self {
        Self { extents, passed: applied, applied, ..Self::default() }
    }

    fn new(now: i64) -> Self {
        let starts_at = Some(now + START_CHECK_EVERY);
        Self { is_new: true, starts_at, repairs_at: now, ..Self::default() }
    }
}

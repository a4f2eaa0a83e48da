//! Clients that write to data partitions, disks that damage them, and the truth about each replica.

use super::extent::{PAGE, is_tiny};
use super::fleet::{Fleet, Kind, State};
use super::harm::Cause;
use super::replica::{Entry, FIRST_EXTENT};

/// What a client does to a data partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Write {
    /// Changes a page of a file, through the raft leader.
    Overwrite,
    /// Writes a new file.
    Append,
    /// Deletes the newest file.
    Delete,
}

/// What happens to an extent of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// The disk inverts the byte at this offset.
    Rot(u64),
    /// The page at this offset has older contents, as after a move that lost an overwrite.
    Stale(u64),
    /// The file is gone. The node notices that when it tries to read it.
    Lost,
}

/// Files that a partition gets at most, to keep comparisons short.
const EXTENTS_MAX: usize = 5;
/// In random worlds, all but one overwrite in so many go to the first pages of an extent. Otherwise the workload
/// would soon repair whatever was lost.
const COLD_ONE_IN: u64 = 16;
const HOT_BYTES: u64 = 2 * PAGE;

impl State {
    /// A page that carries the number of its write.
    fn next_page(&mut self, pid: u64, draw: u64) -> Vec<u8> {
        let group = self.group(pid);
        group.writes += 1;
        [draw, group.writes].map(u64::to_be_bytes).concat().repeat(PAGE as usize / 16)
    }

    /// Extends the first extent. Returns the number of the page, if it was acknowledged.
    fn append_page(&mut self, pid: u64, hosts: &[String]) -> Option<u64> {
        if hosts.iter().any(|host| self.replica(host, pid).is_none()) {
            return None;
        }
        let data = self.next_page(pid, 0);
        let size = self.group(pid).acknowledged.get(&FIRST_EXTENT).map_or(0, |it| it.size);
        self.append(hosts, pid, FIRST_EXTENT, size, &data).ok().map(|()| size / PAGE)
    }

    /// Has the replica every extent at its full length? Overwrites and open files are not looked at.
    pub(crate) fn has_all_extents(&self, addr: &str, pid: u64) -> Option<bool> {
        let node = self.nodes.iter().find(|node| node.view.addr == addr)?;
        let part = node.view.parts.get(&pid)?;
        let Some((replica, group)) = node.replicas.get(&pid).zip(self.groups.get(&pid)) else {
            return Some(!part.is_stopped);
        };
        let size = |id: &u64| replica.extents.get(id).map_or(0, |extent| extent.size);
        let is_bypassed = |id: &u64| group.bypassed.contains_key(&(*id, size(id) / PAGE));
        Some(group.acknowledged.iter().all(|(id, it)| size(id) >= it.size || is_bypassed(id)))
    }
}

impl Fleet {
    /// Whether a client that knows these hosts can create an extent.
    pub fn takes_extent(&self, pid: u64, hosts: &[String]) -> bool {
        self.lock().takes_appends(hosts, pid, false).is_ok()
    }

    /// Both that and appends need free space on the disk of each replica.
    pub fn has_free_space(&self, pid: u64, hosts: &[String]) -> bool {
        let state = self.lock();
        let mut nodes =
            state.nodes.iter().filter(|it| it.capacity.is_some() && hosts.contains(&it.view.addr));
        nodes.all(|node| {
            let path = node.view.parts.get(&pid).map(|it| &it.disk);
            state
                .disks_after_reservations(node)
                .iter()
                .all(|it| it.available > 0 || Some(&it.disk_path) != path)
        })
    }

    /// Whether it can append to one.
    pub fn takes_append(&self, pid: u64, hosts: &[String]) -> bool {
        self.lock().takes_appends(hosts, pid, true).is_ok()
    }

    /// A client that knows these hosts of a partition writes. `draw` chooses the place and the bytes.
    /// Returns whether the write was acknowledged.
    pub fn write(&self, now: i64, pid: u64, hosts: &[String], write: Write, draw: u64) -> bool {
        let mut state = self.lock();
        state.now = now;
        if !hosts.iter().any(|host| state.replica(host, pid).is_some()) {
            return false;
        }
        state.advance(pid);
        let data = state.next_page(pid, draw);
        let varies = state.varies;
        let files = &state.group(pid).acknowledged;
        let (count, last) = (files.len(), files.keys().copied().fold(FIRST_EXTENT, u64::max));
        match write {
            Write::Overwrite => {
                let pages = files.iter().flat_map(|(id, extent)| {
                    let pages = (0..extent.size).step_by(PAGE as usize);
                    pages.filter(|at| extent.run_at(*at, PAGE).1).map(|at| (*id, at))
                });
                let is_hot = varies && !(draw >> 32).is_multiple_of(COLD_ONE_IN);
                let pages = Vec::from_iter(pages.filter(|(_, at)| !is_hot || *at < HOT_BYTES));
                let Some(&(extent, offset)) = pages.get(draw as usize % pages.len().max(1)) else {
                    return false;
                };
                let is_led = hosts.iter().any(|host| state.takes_overwrites(host, pid));
                if is_led {
                    state.append_entry(pid, Entry::Overwrite { extent, offset, data });
                }
                is_led
            }
            Write::Append if count >= EXTENTS_MAX => false,
            Write::Append => {
                let first = hosts.first().and_then(|host| state.replica(host, pid));
                // The first number is that of the open file.
                let number = first.map(|(it, _)| it.next_number().max(FIRST_EXTENT + 1));
                let Some(id) = number else { return false };
                state.create_extent(hosts, pid, id).is_ok()
                    && state.append(hosts, pid, id, 0, &data).is_ok()
            }
            Write::Delete => {
                last > FIRST_EXTENT && state.delete(hosts, pid, (last, 0, 0), true).is_ok()
            }
        }
    }

    /// A client appends a page to a file that it has kept open since these were the hosts. The file was idle
    /// when a newer host was added, so no check blames a master if that one lacks the page.
    pub fn append_to_open_file(&self, pid: u64, hosts: &[String]) -> bool {
        let mut state = self.lock();
        let (page, now) = (state.append_page(pid, hosts), state.now);
        page.map(|page| state.group(pid).bypassed.insert((FIRST_EXTENT, page), now)).is_some()
    }

    /// The same for a file that is never idle.
    pub fn append_to_log(&self, pid: u64, hosts: &[String]) -> bool {
        self.lock().append_page(pid, hosts).is_some()
    }

    /// The node has a replica of the data partition, and has yet to copy some of it.
    pub fn lacks_extents(&self, addr: &str, pid: u64) -> bool {
        self.lock().has_all_extents(addr, pid) == Some(false)
    }

    /// A meta node deletes the first small file of a partition.
    pub fn delete_small_file(&self, pid: u64, hosts: &[String]) -> bool {
        self.lock().delete(hosts, pid, (1, 0, PAGE), true).is_ok()
    }

    /// What a data replica takes on its disk, bytes.
    pub fn bytes_on_disk(&self, addr: &str, pid: u64) -> u64 {
        let mut state = self.lock();
        state.replica(addr, pid).map_or(0, |(it, _)| {
            it.extents.values().map(super::extent::Extent::bytes_on_disk).sum()
        })
    }

    /// Damages an extent of one replica.
    ///
    /// # Panics
    /// The node has no such extent, or it is too short.
    pub fn damage(&self, addr: &str, pid: u64, extent: u64, damage: Damage) {
        let mut state = self.lock();
        let cause = Cause::Silent(state.now);
        let (replica, _) = state.replica(addr, pid).expect("a replica");
        replica.was_damaged = true;
        let file = replica.extents.get_mut(&extent).expect("an extent");
        match damage {
            Damage::Rot(offset) => file.rot(offset),
            Damage::Stale(offset) => file.overwrite(offset, &[0xEE; PAGE as usize]),
            Damage::Lost => drop(replica.vanished.insert(extent)),
        }
        if let Damage::Rot(offset) | Damage::Stale(offset) = damage {
            file.harmed.insert(offset / PAGE, cause);
        }
    }

    /// A replica keeps these bytes of an append that nobody has acknowledged.
    pub fn break_off_append(&self, addr: &str, pid: u64, extent: u64, data: &[u8]) {
        let mut state = self.lock();
        let file = state.replica(addr, pid).and_then(|it| it.0.extents.get_mut(&extent));
        file.into_iter().for_each(|it| it.append(extent, it.size, data, 0));
    }

    /// The nodes' own repair: a replica gets an extent that it lacks from another one.
    pub fn copy_extent(&self, [from, to]: [&str; 2], pid: u64, extent: u64) {
        let mut state = self.lock();
        let file = state.replica(from, pid).expect("a replica").0.extents[&extent].clone();
        state.replica(to, pid).expect("a replica").0.extents.insert(extent, file);
    }

    /// A power failure during a copy: the files keep their lengths, but not their bytes.
    pub fn lose_unsynced(&self, addr: &str, pid: u64) {
        if let Some((replica, _)) = self.lock().replica(addr, pid) {
            replica.was_damaged = true;
            replica.extents.values_mut().for_each(|extent| extent.file.fill(0));
        }
    }

    /// Nothing has damaged the data replica, and it lacks no acknowledged write.
    pub fn is_intact(&self, addr: &str, pid: u64) -> bool {
        let is_untouched = self.lock().replica(addr, pid).is_some_and(|(it, _)| !it.was_damaged);
        is_untouched && self.lost_write(Kind::Data, addr, pid).is_none()
    }

    /// Whether a follower read from this replica can return other bytes than were last acknowledged. A read
    /// of what it lacks fails, and the client tries another host.
    pub fn serves_wrong_bytes(&self, addr: &str, pid: u64) -> bool {
        let mut state = self.lock();
        state.advance(pid);
        let acknowledged = state.group(pid).acknowledged.clone();
        let Some((replica, _)) = state.replica(addr, pid) else { return false };
        acknowledged.iter().any(|(id, wanted)| {
            let pages =
                (0..wanted.size).step_by(PAGE as usize).filter(|at| wanted.run_at(*at, PAGE).1);
            let read = |at: u64| replica.extents.get(id)?.read(at..at + PAGE);
            pages
                .into_iter()
                .any(|at| read(at).is_some_and(|it| Some(it) != wanted.read(at..at + PAGE)))
        })
    }

    /// What a replica lacks of the acknowledged writes, if anything. One that is cut off from its
    /// leader may lag: only its appends and deletions are judged.
    pub fn lost_write(&self, kind: Kind, addr: &str, pid: u64) -> Option<String> {
        self.lacks(kind, addr, pid, false)
    }

    /// The same, but for the pages that a fault has destroyed.
    pub fn lost_without_fault(&self, kind: Kind, addr: &str, pid: u64) -> Option<String> {
        self.lacks(kind, addr, pid, true)
    }

    fn lacks(&self, kind: Kind, addr: &str, pid: u64, skips_faults: bool) -> Option<String> {
        let mut state = self.lock();
        if kind == Kind::Meta {
            let is_empty = state.node(addr)?.view.parts.get(&pid)?.is_recovering;
            return is_empty.then(|| "all inodes".to_owned());
        }
        let reconnects_at = state.node(addr)?.replicas.get(&pid)?.reconnects_at;
        state.advance(pid);
        let follows = state.follows(addr, pid) && state.now >= reconnects_at;
        let node = state.nodes.iter().find(|node| node.view.addr == addr)?;
        let (replica, group) = (&node.replicas[&pid], &state.groups[&pid]);
        let (held, acknowledged) = (&replica.extents, &group.acknowledged);
        for (id, wanted) in acknowledged {
            let counts = |page| !skips_faults || group.cause(replica, (*id, page)).is_none();
            match held.get(id).filter(|_| !replica.vanished.contains(id)) {
                Some(extent) if extent.size < wanted.size && counts(extent.size / PAGE) => {
                    return Some(format!("an append to extent {id}"));
                }
                Some(extent) if follows && extent.wrong_pages(wanted).any(counts) => {
                    return Some(format!("an overwrite of extent {id}"));
                }
                Some(_) => {}
                None => return Some(format!("extent {id}")),
            }
        }
        if skips_faults && replica.is_restored {
            return None;
        }
        let mut kept = held.iter().filter(|(id, extent)| !is_tiny(**id) && extent.size > 0);
        let is_retried = |id: u64| group.unfinished.iter().any(|(place, _)| place.0 == id);
        kept.find(|(id, _)| !acknowledged.contains_key(id) && !is_retried(**id))
            .map(|(id, _)| format!("the deletion of extent {id}"))
    }
}

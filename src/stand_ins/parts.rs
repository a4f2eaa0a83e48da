//! A node creates and deletes its replicas, and tries to lead their raft groups.

use super::backups::Former;
use super::fleet::{Breach, Kind, Part, State};
use super::replica::{Entry, SECOND};
use crate::wire::peer::Peer;

const SPACE_MEASURED_EVERY: i64 = 5 * SECOND;

impl State {
    /// Creates a data replica, and returns its disk. `is_new`: it is empty, and is to be repaired.
    pub(super) fn create_data(
        &mut self,
        addr: &str,
        pid: u64,
        part: Part,
        is_new: bool,
        avoided: &[String],
    ) -> Result<String, String> {
        // A partition that exists already stays as it is.
        if let Some(present) = self.node(addr).and_then(|node| node.view.parts.get(&pid)) {
            return match part.hosts.iter().zip(&present.hosts).all(|(new, old)| new == old) {
                true => Ok(present.disk.clone()),
                false => Err(format!("exist partition({pid}) has hosts {:?}", present.hosts)),
            };
        }
        let disk = self.disk_for(addr, pid, avoided).filter(|_| !self.is_reserved(addr));
        let disk = disk.ok_or("No disk space to create a data partition")?.to_owned();
        let peers = self.joined_members(addr, pid, &part.peers).unwrap_or(part.peers);
        let (is_stopped, is_recovering, is_repairing) =
            (is_new, is_new, is_new && !self.is_old(addr));
        self.keep(
            addr,
            pid,
            Part { is_stopped, is_recovering, is_repairing, peers, disk: disk.clone(), ..part },
        );
        self.judge_disk(addr, pid);
        if is_new {
            self.created_empty(addr, pid);
        }
        Ok(disk)
    }

    fn is_reserved(&self, addr: &str) -> bool {
        let node = self.nodes.iter().find(|it| it.view.addr == addr && self.now < it.reserved.1);
        node.is_some_and(|it| self.disks(it).iter().all(|disk| disk.available <= it.reserved.0))
    }

    fn disk_for(&mut self, addr: &str, pid: u64, avoided: &[String]) -> Option<&'static str> {
        let mounts = self.node(addr)?.mounts;
        if !self.varies && self.node(addr)?.capacity.is_none() {
            return Some(mounts[0]);
        }
        let one_in = if self.varies { 4 } else { 2 };
        let in_turn = mounts
            .into_iter()
            .cycle()
            .skip(usize::from(pid.is_multiple_of(one_in)))
            .take(mounts.len());
        in_turn.into_iter().find(|disk| !avoided.iter().any(|it| it == disk))
    }

    /// Creates a meta replica. `is_repeated`: the network has repeated the request, not a master.
    pub(super) fn create_meta(&mut self, addr: &str, pid: u64, part: Part, is_repeated: bool) {
        if !is_repeated && self.node(addr).is_some_and(|node| node.view.parts.contains_key(&pid)) {
            // A v3.5.3 meta node loses the running partition's directory then.
            let what = format!("meta partition {pid} created where it is already");
            self.breaches.push(Breach { node: addr.to_owned(), what });
        }
        let members = self.joined_members(addr, pid, &part.peers);
        if members.is_none() {
            self.files.begin(pid, part.start, part.end);
        }
        let is_recovering = self.repairs && self.moved.contains(&(Kind::Meta, pid));
        let source = self.snapshot_source(pid).filter(|_| members.is_some());
        let (names, uploads) = source.map_or((0, 0), |it| (it.names, it.uploads));
        let peers = members.unwrap_or(part.peers);
        self.forget_lag(addr, pid);
        self.keep(addr, pid, Part { is_recovering, peers, names, uploads, ..part });
    }

    /// The members of the raft group that has this node already.
    fn joined_members(&mut self, addr: &str, pid: u64, told: &[Peer]) -> Option<Vec<Peer>> {
        let (kind, id) = self.node(addr).map(|node| (node.view.kind, node.view.id))?;
        self.members(kind, pid, id, told)
    }

    fn keep(&mut self, addr: &str, pid: u64, part: Part) {
        if let Some(node) = self.node(addr) {
            node.view.parts.insert(pid, part);
            node.unloaded.remove(&pid);
            node.changed.notify_one();
        }
    }

    /// `backup_on`: where a data node keeps a backup.
    pub(super) fn delete_replica(&mut self, addr: &str, pid: u64, backup_on: Option<String>) {
        if self
            .node(addr)
            .and_then(|it| it.replicas.get(&pid))
            .is_some_and(|it| it.has_wrong_crc() || it.extents.values().any(|it| it.had_wrong_crc))
        {
            self.group(pid).had_wrong_crc = true;
        }
        let measured_at = self.now + SPACE_MEASURED_EVERY;
        let Some(node) = self.node(addr) else { return };
        if let Some((part, replica)) = node.view.parts.remove(&pid).zip(node.replicas.remove(&pid))
        {
            // Reopened before its copy, a new replica has reserved the whole size of its partition.
            if replica.opened > 0 && replica.bytes_up_to(u64::MAX) == 0 {
                node.reserved = (part.total, measured_at);
            }
            node.former.insert(pid, Former { part, replica, backup_on });
        }
        node.changed.notify_one();
    }

    pub(super) fn try_to_lead(&mut self, addr: &str, pid: u64) {
        let Some((kind, id)) = self.node(addr).map(|node| (node.view.kind, node.view.id)) else {
            return;
        };
        self.leaders.insert((kind, pid), id);
        if kind == Kind::Meta {
            self.interrupt_snapshots(pid);
            self.begin_term(pid);
        }
        if kind == Kind::Data && self.groups.contains_key(&pid) {
            self.commit(addr, pid, Entry::Elected);
        }
    }
}

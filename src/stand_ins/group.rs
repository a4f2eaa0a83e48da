//! The raft group of a partition, which its nodes share: who leads, who joins and
//! who leaves. Refuses what the groups of v3.5.3's nodes refuse.

use super::fleet::{Breach, Kind, Node, Part, State};
use super::replica::Entry;
use crate::wire::peer::Peer;

/// A master knows by then that a node is silent.
const NOTICED_AFTER: i64 = 30_000_000_000;
/// The answer of a node whose group has no leader.
const NO_LEADER: &str = "no leader";

impl State {
    /// The members of a partition's raft group, as a new one sees them; `None` if `own_id` is none. It hears
    /// only from the peers that it was `told`: a removed replica may have a list from long ago.
    pub fn members(&self, kind: Kind, pid: u64, own_id: u64, told: &[Peer]) -> Option<Vec<Peer>> {
        let is_told = |id: u64| told.iter().any(|peer| peer.id.0 == id);
        let of_kind = self.nodes.iter().filter(|it| it.view.kind == kind && is_told(it.view.id));
        let groups =
            of_kind.filter_map(|node| Some((node.view.up, &node.view.parts.get(&pid)?.peers)));
        let naming = groups.filter(|(_, peers)| peers.iter().any(|peer| peer.id.0 == own_id));
        // The list of a node that is down may be that of an earlier membership.
        naming.min_by_key(|(is_up, _)| !is_up).map(|(_, peers)| peers.clone())
    }

    /// Members whose nodes are up, can be reached, and have their replica.
    fn live<'a>(
        &'a self,
        kind: Kind,
        pid: u64,
        members: &'a [Peer],
    ) -> impl Iterator<Item = u64> + 'a {
        members.iter().map(|peer| peer.id.0).filter(move |id| {
            self.nodes.iter().any(|node| {
                let view = &node.view;
                let is_up = view.id == *id && view.kind == kind && node.is_reachable();
                is_up
                    && (members.len() == 1 || !self.deaf.contains(&view.addr))
                    && node.has_open(pid)
                    && view.parts.get(&pid).is_some_and(Part::is_member)
            })
        })
    }

    /// A partition's leader is its live member with the lowest id unless told otherwise; none
    /// without a majority.
    pub fn leader(&self, kind: Kind, pid: u64, members: &[Peer]) -> Option<u64> {
        if self.is_raft_blocked && kind == Kind::Data {
            return None;
        }
        let (told, mut live) = (self.leaders.get(&(kind, pid)), 0);
        let first = self.live(kind, pid, members).inspect(|_| live += 1);
        let first = first.min_by_key(|id| (Some(id) != told, *id));
        let has_votes = |votes: usize| votes * 2 > members.len();
        first.filter(|_| has_votes(live) || has_votes(live + self.forked(kind, pid, members)))
    }

    /// Replicas that take no entries, and keep a leader in office. Meta replicas with a forked log still vote.
    fn forked(&self, kind: Kind, pid: u64, members: &[Peer]) -> usize {
        if kind == Kind::Data && !self.groups.get(&pid).is_some_and(|it| it.keeps_leader) {
            return 0;
        }
        let votes = |node: &&Node| {
            node.view.kind == kind
                && node.is_reachable()
                && node.view.parts.get(&pid).is_some_and(|it| it.is_ahead || it.has_crashed)
                && members.iter().any(|it| it.id.0 == node.view.id)
        };
        self.nodes.iter().filter(votes).count()
    }

    /// A majority takes the leader's entries.
    pub(super) fn commits(&self, kind: Kind, pid: u64, members: &[Peer]) -> bool {
        self.leader(kind, pid, members).is_some()
            && self.live(kind, pid, members).count() * 2 > members.len()
    }

    /// The data replica leads a group that commits.
    pub(super) fn takes_overwrites(&mut self, addr: &str, pid: u64) -> bool {
        let members = self.known_to(addr, pid).unwrap_or_default();
        self.leads(addr, pid) && self.commits(Kind::Data, pid, &members)
    }

    pub(super) fn has_crashed(&mut self, addr: &str, pid: u64) -> bool {
        self.node(addr).and_then(|it| it.view.parts.get(&pid)).is_some_and(|it| it.has_crashed)
    }

    /// The members that a node's replica knows.
    fn known_to(&mut self, addr: &str, pid: u64) -> Option<Vec<Peer>> {
        Some(self.node(addr)?.view.parts.get(&pid)?.peers.clone())
    }

    /// The replica on `addr` counts this member.
    pub fn knows(&mut self, addr: &str, pid: u64, member: &Peer) -> bool {
        self.known_to(addr, pid).is_some_and(|members| members.iter().any(|it| it.id == member.id))
    }

    /// The node `addr` is asked to let a member join, and to set the repairing flag.
    pub fn add_member(
        &mut self,
        addr: &str,
        pid: u64,
        add: &Peer,
        repairing: bool,
    ) -> Result<(), String> {
        let (Some(kind), Some(members)) = (self.kind(addr), self.known_to(addr, pid)) else {
            return Err(format!("partition {pid} not exists"));
        };
        if members.iter().any(|peer| peer.id == add.id) {
            return Ok(());
        }
        self.commits(kind, pid, &members).then_some(()).ok_or(NO_LEADER)?;
        self.change(addr, pid, repairing, |part| {
            part.peers.push(add.clone());
            if kind == Kind::Meta {
                part.peers.sort_by_key(|peer| peer.id);
            }
            part.hosts.push(add.addr.to_string());
        });
        // A meta replica that was removed and is still there learns from the log that it is back.
        let members = self.known_to(addr, pid).filter(|_| kind == Kind::Meta);
        let returned = self.node(&add.addr).and_then(|node| node.view.parts.get_mut(&pid));
        returned.into_iter().zip(members).for_each(|(part, members)| part.peers = members);
        Ok(())
    }

    /// The node `addr` is asked to let a member go. By force it forgets the member alone.
    pub fn remove_member(
        &mut self,
        addr: &str,
        pid: u64,
        remove: &Peer,
        by_force: bool,
        repairing: bool,
    ) -> Result<(), String> {
        let (Some(kind), Some(members)) = (self.kind(addr), self.known_to(addr, pid)) else {
            return Ok(());
        };
        let forget = |part: &mut Part| {
            part.peers.retain(|peer| peer.id != remove.id);
            part.hosts.retain(|host| **host != *remove.addr);
        };
        if by_force {
            self.moved.insert((kind, pid));
            let is_old = self.is_old(addr);
            let has_effect = !is_old || self.knows(addr, pid, remove);
            if let Some((replica, part)) = self.replica(addr, pid).filter(|_| has_effect) {
                (replica.is_new, part.is_repairing) = (false, repairing && !is_old);
            }
            if let Some(node) = self.node(addr) {
                node.view.parts.get_mut(&pid).into_iter().for_each(forget);
                node.changed.notify_one();
            }
            return Ok(());
        }
        if members.iter().all(|peer| peer.id != remove.id) {
            return Ok(());
        }
        let leader = self.leader(kind, pid, &members).filter(|_| self.commits(kind, pid, &members));
        let leader = leader.ok_or(NO_LEADER)?;
        let others: Vec<Peer> =
            members.iter().filter(|peer| peer.id != remove.id).cloned().collect();
        let down = others.len() - self.live(kind, pid, &others).count();
        let (left, majority) = (members.len() - down, members.len() / 2 + 1);
        if left < majority + members.len() % 2 {
            // An old data node forwards the request, and ignores the result.
            if kind == Kind::Data
                && self.node(addr).is_some_and(|it| it.is_old() && it.view.id != leader)
            {
                return Ok(());
            }
            return Err(format!("{down} other members are down, so {} stays", remove.addr));
        }
        self.change(addr, pid, repairing, forget);
        Ok(())
    }

    /// Changes the group for all its nodes. One that is down learns it from the log.
    fn change(&mut self, addr: &str, pid: u64, repairing: bool, change: impl Fn(&mut Part)) {
        let Some(kind) = self.kind(addr) else { return };
        let before = self.known_to(addr, pid).unwrap_or_default();
        self.moved.insert((kind, pid));
        self.commit(addr, pid, Entry::Members(repairing));
        self.each(kind, pid, &before, change);
        let members = self.known_to(addr, pid).unwrap_or_default();
        let known = members.iter().filter(|peer| self.seems_up(pid, &peer.addr)).count();
        if self.is_late && kind == Kind::Data {
            self.changed_late.insert(pid, self.now);
        }
        // No master can know yet of a member that a delayed request has added, or that has vanished.
        let is_unknown = self.is_late
            || (kind == Kind::Data
                && self.changed_late.get(&pid).is_some_and(|at| self.now < at + NOTICED_AFTER));
        // The group of a single replica stands still until its second one runs.
        let is_dissolved = self.dissolved.contains(&(kind, pid));
        if before.len() > 1 && known * 2 <= members.len() && !is_unknown && !is_dissolved {
            let what = format!(
                "the raft group of {kind:?} partition {pid} loses its majority: {known} of {} \
                 members are up",
                members.len()
            );
            self.breaches.push(Breach { node: addr.to_owned(), what });
        }
    }

    /// The node has the replica, and no master can know yet that it is silent.
    fn seems_up(&self, pid: u64, addr: &str) -> bool {
        self.nodes.iter().any(|node| {
            node.view.addr == addr
                && node.view.parts.contains_key(&pid)
                && (node.is_reachable() || self.now < node.heard + NOTICED_AFTER)
        })
    }

    fn kind(&mut self, addr: &str) -> Option<Kind> {
        self.node(addr).map(|node| node.view.kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;
    use crate::stand_ins::{Fleet, FleetOptions, Shape};

    const PID: u64 = 9;

    /// Four nodes that are up, and a group of the first `members`.
    fn group(members: usize, f: impl FnOnce(&mut State, &[Peer])) {
        let shape = Shape { data: 4, meta: 0, zones: 1, hdd: 0, net: 7 };
        let fleet = Fleet::new(Vec::new(), &shape, FleetOptions::default());
        let mut state = fleet.lock();
        let peer =
            |(n, addr): (usize, String)| Peer { id: NodeId(n as u64 + 1), addr, ..Peer::default() };
        let nodes = state.nodes.iter().map(|node| node.view.addr.clone());
        let peers: Vec<Peer> = nodes.enumerate().map(peer).collect();
        for (n, peer) in peers.iter().enumerate() {
            let node = state.node(&peer.addr).expect("a node");
            (node.view.id, node.view.up) = (peer.id.0, true);
            let part = Part { peers: peers[..members].to_vec(), ..Part::default() };
            node.view.parts.extend((n < members).then_some((PID, part)));
        }
        f(&mut state, &peers);
    }

    #[test]
    fn a_member_leaves_only_where_enough_others_are_up() {
        group(3, |state, peers| {
            state.node(&peers[2].addr).expect("a node").view.up = false;
            assert!(state.remove_member(&peers[0].addr, PID, &peers[1], false, false).is_err());
            // The silent one may go.
            assert_eq!(state.remove_member(&peers[0].addr, PID, &peers[2], false, false), Ok(()));
            assert_eq!(state.known_to(&peers[1].addr, PID), Some(peers[..2].to_vec()));
            assert!(state.breaches.is_empty());
        });
    }

    #[test]
    fn a_member_too_many_takes_the_majority_away() {
        group(3, |state, peers| {
            state.now = NOTICED_AFTER;
            state.node(&peers[2].addr).expect("a node").is_cut_off = true;
            assert_eq!(state.add_member(&peers[0].addr, PID, &peers[3], true), Ok(()));
            assert_eq!(state.breaches.len(), 1);
            assert!(state.remove_member(&peers[0].addr, PID, &peers[3], false, false).is_err());
        });
    }
}

//! The raft log of a meta partition, as far as its replicas show it, and what a power cut does to it.

use super::fleet::{Fleet, Kind, Node, State};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct MetaLog {
    elections: u64,
    /// Entries that have added no dentry or upload.
    empty: u64,
    /// The index of the snapshots that a cut has left, and the end of the log then.
    cut: Option<(u64, u64)>,
    /// Where the replicas that take no entries have stopped.
    lags: BTreeMap<String, Position>,
}

#[derive(Clone, Copy)]
struct Position {
    index: u64,
    term: u64,
}

impl State {
    fn meta_end(&self, pid: u64) -> Position {
        let (names, uploads) = self.files.acknowledged.get(&pid).copied().unwrap_or_default();
        let log = self.files.logs.get(&pid).filter(|_| !self.files.hides_raft);
        let (elections, empty) = log.map_or((0, 0), |it| (it.elections, it.empty));
        Position { index: 1 + names + uploads + empty + elections, term: 1 + elections }
    }

    fn is_lagging(&self, node: &Node, pid: u64) -> bool {
        let is_deaf = self.deaf.contains(&node.view.addr) && !self.is_leader(node, pid);
        node.view.parts.get(&pid).is_some_and(|it| it.is_ahead || is_deaf)
    }

    /// A forked replica learns each term, and a deaf one none.
    fn meta_position(&self, node: &Node, pid: u64) -> Position {
        let (end, log) = (self.meta_end(pid), self.files.logs.get(&pid));
        match log.and_then(|it| it.lags.get(&node.view.addr)) {
            Some(_) if !self.is_lagging(node, pid) => end,
            Some(at) if self.deaf.contains(&node.view.addr) => *at,
            Some(at) => Position { term: end.term, ..*at },
            None => end,
        }
    }

    fn meta_holders(&self, pid: u64) -> impl Iterator<Item = &Node> {
        let holds =
            move |it: &&Node| it.view.kind == Kind::Meta && it.view.parts.contains_key(&pid);
        self.nodes.iter().filter(holds)
    }

    /// Precedes each entry.
    pub(super) fn will_append(&mut self, pid: u64) {
        let lagging = self.meta_holders(pid).filter(|it| self.is_lagging(it, pid));
        let lags = lagging.map(|it| (it.view.addr.clone(), self.meta_position(it, pid))).collect();
        self.files.logs.entry(pid).or_default().lags = lags;
    }

    pub(super) fn begin_term(&mut self, pid: u64) {
        self.will_append(pid);
        self.files.logs.entry(pid).or_default().elections += 1;
    }

    pub(super) fn forget_lag(&mut self, addr: &str, pid: u64) {
        self.files.logs.get_mut(&pid).into_iter().for_each(|it| _ = it.lags.remove(addr));
    }

    /// A leader appends the entry also if no majority takes it.
    pub(super) fn commit_nothing(&mut self, addr: &str, pid: u64) -> Result<(), String> {
        let part = self.node(addr).and_then(|it| it.view.parts.get(&pid));
        let members = part.ok_or("unknown meta partition")?.peers.clone();
        self.leader(Kind::Meta, pid, &members).ok_or("no leader")?;
        self.will_append(pid);
        self.files.logs.entry(pid).or_default().empty += 1;
        self.commits(Kind::Meta, pid, &members).then_some(()).ok_or("timeout".into())
    }

    /// The response of a node that has the replica. The index and counts of a snapshot are published before it is stored.
    pub(super) fn load_meta(&self, addr: &str, pid: u64) -> Value {
        let node = self.meta_holders(pid).find(|it| it.view.addr == addr).expect("a holder");
        let (part, Position { index, term }) =
            (&node.view.parts[&pid], self.meta_position(node, pid));
        let stored = if part.is_recovering { 0 } else { index };
        let cut = self.files.logs.get(&pid).and_then(|it| it.cut);
        let applied = cut.filter(|it| it.1 == index).map_or(index, |it| it.0);
        let mut loaded = json!({
            "PartitionID": pid, "DoCompare": true, "ApplyID": applied, "CommittedID": stored, "MaxInode": 1,
            "DentryCount": part.names, "InodeCount": 1 + part.names, "Addr": addr,
        });
        let matched = |it: &Node| {
            let at = self.meta_position(it, pid);
            (it.view.id.to_string(), json!({"Match": if at.term == term { at.index } else { 0 }}))
        };
        let replicas =
            self.is_leader(node, pid).then(|| Map::from_iter(self.meta_holders(pid).map(matched)));
        if self.files.hides_raft {
            loaded["RaftInfo"] = json!({"RaftStatus": {"Applied": stored}});
        } else if !node.is_old() {
            let leader = self.leader(Kind::Meta, pid, &part.peers).unwrap_or_default();
            loaded["RaftInfo"] = json!({"Hosts": part.peers, "RaftStatus": {
                "NodeID": node.view.id, "Leader": leader, "Term": term, "Index": stored, "Commit": stored,
                "Applied": stored, "RestoringSnapshot": part.is_recovering, "Replicas": replicas,
            }});
        }
        loaded
    }
}

impl Fleet {
    /// Meta nodes show only an applied index of their raft, as those with which the Go master's replies were recorded.
    pub fn hide_raft(&self) {
        self.lock().files.hides_raft = true;
    }

    /// After a long life, all hosts have stored a snapshot with so many entries that their logs have lost.
    pub fn leave_snapshots_ahead(&self, pid: u64, entries: u64) {
        let mut state = self.lock();
        state.files.logs.entry(pid).or_default().empty += 100_000;
        let end = state.meta_end(pid).index;
        state.files.logs.entry(pid).or_default().cut = Some((end + entries, end));
    }

    /// A restart of its nodes would skip the next entries.
    pub fn is_behind_snapshots(&self, pid: u64) -> bool {
        let state = self.lock();
        let cut = state.files.logs.get(&pid).and_then(|it| it.cut);
        cut.is_some_and(|it| state.meta_end(pid).index <= it.0)
    }

    /// The replica returns with so many entries that the others have lost, after they have elected a leader.
    pub fn fork_meta_log(&self, addr: &str, pid: u64, entries: u64) {
        let mut state = self.lock();
        let end = state.meta_end(pid);
        let lags = &mut state.files.logs.entry(pid).or_default().lags;
        lags.insert(addr.to_owned(), Position { index: end.index + entries, ..end });
        if let Some(part) = state.node(addr).and_then(|it| it.view.parts.get_mut(&pid)) {
            (part.is_ahead, part.names) = (true, part.names + entries);
        }
    }

    /// The replica applies a creation again that its snapshot has, and whose deletion the log has lost.
    pub fn revive_name(&self, addr: &str, pid: u64) {
        let mut state = self.lock();
        let part = state.node(addr).and_then(|it| it.view.parts.get_mut(&pid));
        part.into_iter().for_each(|it| it.names += 1);
    }
}

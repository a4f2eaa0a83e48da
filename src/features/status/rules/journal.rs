//! The events that leaders have observed. Every master keeps them outside the raft log; the daemon saves them in a file.
//!
//! Moves and requests are not in it: their records are replicated already.

use super::conditions::{Condition, Conditions, DOWN};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::maintenance::is_in_maintenance;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::units::age;
use crate::wire::reply::abridged;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

/// Of each kind, so that a storm of one kind does not push out the others.
const KIND_BYTES_MAX: usize = 128 << 10;
const ENTRY_BYTES: usize = 100;
/// Subjects of one event that can be searched, and that its text names.
const SUBJECTS_MAX: usize = 2_000;
const NAMED_MAX: usize = 5;
/// A node flaps while it has had this many outages within this time.
const FLAPS_MIN: usize = 3;
const FLAPS_WITHIN_SECS: u64 = 3_600;

/// The leader's term, and a count.
pub type Position = (u64, u64);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Entry {
    pub position: Position,
    /// Unix seconds.
    pub at: i64,
    pub kind: String,
    pub text: String,
    pub subjects: Vec<String>,
}

/// An incident whose start is in the journal, and whose end is not.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct OpenIncident {
    code: String,
    nodes: Vec<String>,
    /// Unix seconds.
    since: i64,
}

impl OpenIncident {
    /// Only outages are told apart, by their nodes.
    fn is(&self, incident: &Incident) -> bool {
        self.code == incident.code
            && (self.code != Code::NodeDown.text()
                || self.nodes.iter().any(|it| incident.nodes.contains(it)))
    }
}

/// What another master lacks of a journal.
#[derive(Default, Serialize, Deserialize)]
pub struct Tail {
    entries: Vec<Entry>,
    open: Conditions,
    #[serde(default)]
    incidents: Vec<OpenIncident>,
}

impl Tail {
    pub fn end(&self) -> Position {
        self.entries.last().map(|it| it.position).unwrap_or_default()
    }
}

#[derive(Default)]
pub struct Journal {
    entries: BTreeMap<Position, Entry>,
    /// The conditions that have begun and not ended. With them, a new leader reports nothing twice.
    open: Conditions,
    incidents: Vec<OpenIncident>,
    /// When this master last looked for nodes that have started.
    observed_at: Duration,
}

impl Journal {
    pub fn last(&self) -> Position {
        self.entries.keys().next_back().copied().unwrap_or_default()
    }

    pub fn open(&self) -> &Conditions {
        &self.open
    }

    pub fn after(&self, position: Position) -> impl Iterator<Item = &Entry> {
        self.entries.range((Excluded(position), Unbounded)).map(|it| it.1)
    }

    pub fn tail(&self, after: Position) -> Tail {
        match self.last() > after {
            true => Tail {
                entries: self.after(after).cloned().collect(),
                open: self.open.clone(),
                incidents: self.incidents.clone(),
            },
            false => Tail::default(),
        }
    }

    /// Returns the position at which the tail ends.
    pub fn merge(&mut self, tail: Tail) -> Option<Position> {
        let end = tail.entries.last()?.position;
        if end > self.last() {
            self.open = tail.open;
            self.incidents = tail.incidents;
        }
        self.entries.extend(tail.entries.into_iter().map(|it| (it.position, it)));
        self.trim();
        Some(end)
    }

    pub fn add(
        &mut self,
        (term, at): (u64, i64),
        (kind, what): (&str, &str),
        subjects: Vec<String>,
    ) {
        let text = match subjects.len() {
            0 => return,
            1..=NAMED_MAX => format!("{what}: {}", subjects.join(", ")),
            all => format!("{what}: {} ({all} in all)", abridged(&subjects, NAMED_MAX)),
        };
        self.insert((term, at), kind, text, subjects);
    }

    fn insert(
        &mut self,
        (term, at): (u64, i64),
        kind: &str,
        text: String,
        mut subjects: Vec<String>,
    ) {
        subjects.truncate(SUBJECTS_MAX);
        let position = (term, self.last().1 + 1);
        self.entries.insert(position, Entry { position, at, kind: kind.into(), text, subjects });
        self.trim();
    }

    /// Adds one event for each kind of change, however many subjects it has.
    pub fn follow(&mut self, cluster: &Cluster<'_>, term: u64, now: Conditions) {
        let mut changes: BTreeMap<_, Vec<String>> = BTreeMap::new();
        let since = std::mem::replace(&mut self.observed_at, cluster.now);
        let started = cluster.reports.newcomers.starts.iter().filter(|it| it.1.at > since);
        self.add(
            (term, cluster.wall_secs),
            ("node-started", "node has started"),
            started.map(|it| it.0.1.clone()).collect(),
        );
        for it @ (condition, subject) in self.open.symmetric_difference(&now) {
            let begins = now.contains(it);
            let zone = cluster.state.data_node_by_addr(subject).map(|it| it.effective_zone_name());
            let zone = zone
                .or_else(|| Some(cluster.state.meta_node_by_addr(subject)?.effective_zone_name()));
            let event = match (condition, zone) {
                (Condition::Down, None) => {
                    Some(("node-removed", "node was removed while it was down".into()))
                }
                (Condition::Down, Some(zone))
                    if begins && is_in_maintenance(cluster, subject, zone) =>
                {
                    Some(("node-stopped", "node is down for maintenance".into()))
                }
                _ => condition.event(begins),
            };
            event.into_iter().for_each(|event| {
                changes.entry((begins, *condition, event)).or_default().push(subject.clone())
            });
        }
        for ((.., (kind, what)), subjects) in changes {
            self.add((term, cluster.wall_secs), (kind, &what), subjects);
        }
        self.open = now;
    }

    /// Adds the start of each new incident, and the end of those that are gone. `when` is the term and the unix time.
    pub fn follow_incidents(&mut self, when @ (_, at): (u64, i64), now: &[Incident]) {
        let subjects = |code: &str, nodes: &[String]| [&[code.to_owned()], nodes].concat();
        let (open, ended): (Vec<_>, Vec<_>) = std::mem::take(&mut self.incidents)
            .into_iter()
            .partition(|old| now.iter().any(|it| old.is(it)));
        self.incidents = open;
        for OpenIncident { code, nodes, since } in ended {
            let of =
                if nodes.is_empty() { String::new() } else { format!(" of {}", nodes.join(", ")) };
            let text = format!("{code}{of} has ended after {}", age(at.abs_diff(since)));
            self.insert(when, "incident-ended", text, subjects(&code, &nodes));
        }
        for it @ Incident { code, nodes, cause, .. } in now {
            if !self.incidents.iter().any(|old| old.is(it)) {
                self.insert(
                    when,
                    "incident-begun",
                    format!("{code}: {cause}"),
                    subjects(code, nodes),
                );
                self.incidents.push(OpenIncident {
                    code: code.clone(),
                    nodes: nodes.clone(),
                    since: at,
                });
            }
        }
    }

    /// The nodes that flap, with their outages. One of more than a third of all nodes is not their fault.
    pub fn flapping(&self, cluster: &Cluster<'_>) -> BTreeMap<String, usize> {
        let state = cluster.state;
        let most = ((state.data_nodes.len() + state.meta_nodes.len()) / 3).max(2);
        let recent = self
            .entries
            .values()
            .rev()
            .take_while(|it| it.at.abs_diff(cluster.wall_secs) < FLAPS_WITHIN_SECS);
        let mut outages: BTreeMap<&str, usize> = BTreeMap::new();
        for addr in recent
            .filter(|it| it.kind == DOWN && it.subjects.len() <= most)
            .flat_map(|it| &it.subjects)
        {
            *outages.entry(addr).or_default() += 1;
        }
        let is_node = |addr| {
            state.data_node_by_addr(addr).is_some() || state.meta_node_by_addr(addr).is_some()
        };
        outages
            .into_iter()
            .filter(|it| it.1 >= FLAPS_MIN && is_node(it.0))
            .map(|it| (it.0.to_owned(), it.1))
            .collect()
    }

    fn trim(&mut self) {
        let mut newer: BTreeMap<&str, usize> = BTreeMap::new();
        let old = self.entries.values().rev().filter(|it| {
            let bytes = newer.entry(&it.kind).or_default();
            let size =
                ENTRY_BYTES + it.text.len() + it.subjects.iter().map(String::len).sum::<usize>();
            std::mem::replace(bytes, *bytes + size) >= KIND_BYTES_MAX
        });
        for position in Vec::from_iter(old.map(|it| it.position)) {
            self.entries.remove(&position);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::World;

    #[test]
    fn an_incident_begins_and_ends_once_whoever_leads() {
        let down = |nodes: &[&str]| Incident {
            code: "NODE_DOWN".into(),
            cause: "down".into(),
            nodes: nodes.iter().map(|it| it.to_string()).collect(),
            ..Incident::default()
        };
        let (mut journal, mut follower) = (Journal::default(), Journal::default());
        journal.follow_incidents((1, 100), &[down(&["a:1"])]);
        journal.follow_incidents((1, 110), &[down(&["a:1", "a:2"]), down(&["b:1"])]);
        follower.merge(
            serde_json::from_slice(&serde_json::to_vec(&journal.tail((0, 0))).unwrap()).unwrap(),
        );
        follower.follow_incidents((2, 190), &[down(&["b:1"])]);
        let texts = Vec::from_iter(follower.after((0, 0)).map(|it| it.text.as_str()));
        assert_eq!(
            texts,
            ["NODE_DOWN: down", "NODE_DOWN: down", "NODE_DOWN of a:1 has ended after 90 s"]
        );
    }

    #[test]
    fn a_thousand_failures_are_one_event_and_a_storm_pushes_out_only_its_own_kind() {
        let (world, mut journal, mut follower) =
            (World::one_zone(3), Journal::default(), Journal::default());
        journal.add((1, 0), ("election", "leader"), vec!["m:1".into()]);
        let failed: Conditions =
            (0..1_000).map(|n| (Condition::DiskFailed, format!("10.0.0.1:17310 /{n}"))).collect();
        journal.follow(&world.view(), 1, failed.clone());
        follower.merge(journal.tail((0, 0)));
        follower.follow(&world.view(), 2, failed.clone());
        assert_eq!(Vec::from_iter(follower.after((0, 0)).map(|it| it.subjects.len())), [1, 1_000]);
        for now in [Conditions::new(), failed].iter().cycle().take(100) {
            journal.follow(&world.view(), 1, now.clone());
        }
        assert!(serde_json::to_vec(&journal.tail((0, 0))).unwrap().len() < 3 * KIND_BYTES_MAX);
        assert_eq!(journal.after((0, 0)).next().unwrap().kind, "election");
    }
}

//! Changes of nodes and settings that a choice may not have seen, because it was made before they were committed.

use crate::checks::diff::changes;
use cfs_master::model::{Actor, Move};
use cfs_master::state::State;
use std::time::Duration;

/// A decision is committed within this time, or within so many commits.
const DECIDED_BEFORE: (Duration, u64) = (Duration::from_secs(5), 3);

struct Change {
    /// `None`: it concerns something else.
    meta_node: Option<String>,
    at: Duration,
    commits_since: u64,
}

#[derive(Default)]
pub struct RecentChanges(Vec<Change>);

impl RecentChanges {
    pub fn committed(&mut self, now: Duration, last: &State, state: &State) {
        self.0.retain_mut(|it| {
            it.commits_since += 1;
            now < it.at + DECIDED_BEFORE.0 || it.commits_since < DECIDED_BEFORE.1
        });
        let records = changes(&last.meta_nodes, &state.meta_nodes)
            .filter_map(|(_, old, new)| Some(old.or(new)?.addr.clone()));
        let drains = changes(&last.empty_nodes, &state.empty_nodes).map(|(addr, ..)| addr.clone());
        let all = records.chain(drains).map(Some).chain(is_reshaped(last, state).then_some(None));
        self.0.extend(all.map(|meta_node| Change { meta_node, at: now, commits_since: 0 }));
    }

    pub fn may_be_unknown(&self) -> bool {
        !self.0.is_empty()
    }

    /// The request for a drain changes its node, and the first moves follow at once. They cannot precede it.
    pub fn may_be_unknown_to(&self, mv: &Move) -> bool {
        let is_its_cause =
            |it: &Change| mv.actor == Actor::MetaDrain && it.meta_node.as_ref() == Some(&mv.from);
        !self.0.iter().all(is_its_cause)
    }
}

/// Something other than a meta node has changed that a choice depends on.
fn is_reshaped(last: &State, state: &State) -> bool {
    let piloted = |it: &State| {
        it.autopilot
            .as_ref()
            .map(|it| (it.settings.clone(), Vec::from_iter(it.outages.keys().cloned())))
    };
    let mut volumes =
        changes(&last.volumes, &state.volumes).filter_map(|(_, old, new)| old.zip(new));
    last.settings != state.settings
        || changes(&last.data_nodes, &state.data_nodes).next().is_some()
        || changes(&last.zones, &state.zones).next().is_some()
        || changes(&last.quiets, &state.quiets).next().is_some()
        || volumes
            .any(|(old, new)| (&old.zone_name, old.cross_zone) != (&new.zone_name, new.cross_zone))
        || piloted(last) != piloted(state)
}

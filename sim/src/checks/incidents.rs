//! A6, O16: incidents and events tell what has really happened.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub fn items(list: &Value) -> impl Iterator<Item = &Value> + Clone {
    list.as_array().into_iter().flatten()
}

/// The event is of this kind, and names the node.
pub fn is_about(event: &Value, kind: &str, addr: &str) -> bool {
    event["Kind"] == kind && event["Text"].as_str().is_some_and(|it| it.contains(addr))
}

/// Every problem belongs to an incident, and no running node is blamed for an outage.
pub fn wrong(health: &Value, running: &[String]) -> Vec<String> {
    let incidents = items(&health["Incidents"]);
    let is_told = |code: &Value| {
        incidents
            .clone()
            .any(|it| it["Code"] == *code || items(&it["Symptoms"]).any(|it| it == code))
    };
    let untold = items(&health["Problems"])
        .filter(|it| !is_told(&it["Code"]))
        .map(|it| format!("no incident has {it}"));
    let blames = |it: &&Value| {
        it["Code"] == "NODE_DOWN"
            && items(&it["Nodes"]).any(|node| running.iter().any(|it| node == it))
    };
    untold
        .chain(incidents.clone().filter(blames).map(|it| format!("a running node is blamed: {it}")))
        .collect()
}

#[derive(Default)]
pub struct Past {
    /// Whether each node runs, and how often it has stopped or was frozen.
    stops: BTreeMap<String, (bool, usize)>,
    pub slowed: BTreeSet<String>,
}

impl Past {
    pub fn note(&mut self, addr: &str, runs: bool) {
        let it = self.stops.entry(addr.to_owned()).or_default();
        *it = (runs, it.1 + usize::from(it.0 && !runs));
    }

    /// An accusation without a reason.
    pub fn contradicts(&self, events: &Value) -> Option<String> {
        self.stops.iter().find_map(|(addr, (_, stops))| {
            let is_false = |it: &&Value| {
                (is_about(it, "slow", addr) && !self.slowed.contains(addr))
                    || (is_about(it, "node-flapping", addr) && *stops < 3)
            };
            Some(format!(
                "{addr} has stopped {stops} times, and {:?} were slowed: {}",
                self.slowed,
                items(events).find(is_false)?
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn omissions_and_false_accusations_are_seen() {
        let health = json!({"Problems": [{"Code": "NODE_DOWN"}, {"Code": "X"}], "Incidents": [{"Code": "NODE_DOWN", "Nodes": ["a:1"]}]});
        assert_eq!([wrong(&health, &[]).len(), wrong(&health, &["a:1".into()]).len()], [1, 2]);
        let (mut past, flaps) =
            (Past::default(), json!([{"Kind": "node-flapping", "Text": "a:1"}]));
        for stops in 1..=3 {
            [true, false].into_iter().for_each(|runs| past.note("a:1", runs));
            assert_eq!(past.contradicts(&flaps).is_some(), stops < 3);
        }
    }
}

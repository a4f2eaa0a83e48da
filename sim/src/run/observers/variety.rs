//! Samples the fields of reports and the settings in records, so that a sweep can list those that never varied.

use crate::nodes::{Fleet, Kind};
use crate::tally;
use cfs_master::model::Record;
use cfs_master::state::State;
use serde_json::Value;
use std::time::Duration;

const EVERY_SECS: u64 = 10;
/// Members whose own fields count.
const NESTED: [&str; 4] = ["PartitionReports", "MetaPartitionReports", "DiskStats", "settings"];

/// To be called at least every other second. It looks at one node and one record at a time.
pub fn sample(now: Duration, fleet: &Fleet, state: &State) {
    let (nodes, turn) = (fleet.kinds(), (now.as_secs() / EVERY_SECS) as usize);
    if now.as_secs() % EVERY_SECS > 1 || nodes.is_empty() || state.data_partitions.len() > 1_000 {
        return;
    }
    let is_odd =
        |(_, addr): &&(Kind, String)| fleet.epoch(addr).is_none() && fleet.has_started(addr);
    let (kind, addr) = nodes.iter().find(is_odd).unwrap_or(&nodes[turn % nodes.len()]);
    note(&format!("{kind:?}Report"), fleet.report_of(addr));
    fn one<'a, R: Record + 'a>(
        all: impl ExactSizeIterator<Item = &'a std::sync::Arc<R>>,
        turn: usize,
    ) -> Option<Vec<u8>> {
        let skipped = turn % all.len().max(1);
        all.into_iter().nth(skipped).map(|it| it.encode())
    }
    match turn % 7 {
        0 => note("Cluster", Some(state.settings.encode())),
        1 => note("Volume", one(state.volumes.values(), turn)),
        2 => note("DataNode", one(state.data_nodes.values(), turn)),
        3 => note("MetaNode", one(state.meta_nodes.values(), turn)),
        4 => note("Zone", one(state.zones.values(), turn)),
        5 => note("NodeSet", one(state.node_sets.values(), turn)),
        _ => note("Autopilot", state.autopilot.as_ref().map(|it| it.encode())),
    }
}

fn note(path: &str, json: Option<Vec<u8>>) {
    walk(path, &json.and_then(|it| serde_json::from_slice(&it).ok()).unwrap_or_default());
}

fn walk(path: &str, value: &Value) {
    value.as_array().into_iter().flatten().take(4).for_each(|it| walk(path, it));
    for (name, value) in value.as_object().into_iter().flatten() {
        match NESTED.contains(&name.as_str()) {
            true => walk(&format!("{path}.{name}"), value),
            false => tally::value(format!("{path}.{name}"), &value.to_string()),
        }
    }
}

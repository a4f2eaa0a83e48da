//! The last changes of the cluster's settings, and the way back from one.

use super::Master;
use super::access::caller::caller_text;
use crate::model::{ClusterValue, Key, Record, SettingChange};
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Changes of the cluster's settings that are remembered.
pub const SETTING_CHANGES_KEPT: usize = 200;

/// The settings of a cluster record by name, as they are stored.
pub fn settings(cluster: &ClusterValue) -> BTreeMap<String, String> {
    let stored: BTreeMap<String, Box<RawValue>> =
        serde_json::from_slice(&cluster.encode()).expect("a record is an object");
    stored.into_iter().map(|(name, value)| (name, value.get().to_owned())).collect()
}

/// Notes in a transaction which settings it changes.
pub(super) fn note(state: &State, txn: &mut Txn<'_>, route: &str, wall_secs: i64) {
    if !state.cluster.as_ref().is_some_and(|it| txn.has_written(&it.key())) {
        return;
    }
    let Some(after) = txn.cluster() else { return };
    // The first change of a v3.5.3 master's record also stores the defaults that it lacks.
    let mut changed = state.settings.differences(&after.effective());
    changed.sort();
    let last = state.setting_changes.get_max().map_or(0, |(number, _)| *number);
    let added = changed.len();
    for ((setting, before, after), number) in changed.into_iter().zip(last + 1..) {
        let change = SettingChange {
            number,
            setting: setting.to_owned(),
            before,
            after,
            at: wall_secs,
            route: route.to_owned(),
            by: caller_text(),
            ..SettingChange::default()
        };
        txn.expect_absent(&change.key());
        txn.put(change);
    }
    let too_many = (state.setting_changes.len() + added).saturating_sub(SETTING_CHANGES_KEPT);
    state.setting_changes.values().take(too_many).for_each(|old| txn.remove(&**old));
}

/// Gives a setting the value that it had before a change.
///
/// # Errors
/// There is no such change, or the setting has been changed again.
pub async fn undo(master: &Master, route: &str, number: u64) -> Result<SettingChange, ApiError> {
    master
        .commit(route, |state, txn| {
            let change = state.setting_changes.get(&number);
            let change =
                change.ok_or_else(|| ApiError::param(format!("change {number} not found")))?;
            let cluster = txn.cluster().ok_or(errors::INTERNAL_ERROR)?;
            let mut values = settings(&cluster.effective());
            let name = &change.setting;
            if values.get(name).map_or("", String::as_str) != change.after {
                return Err(ApiError::param(format!("{name} has been modified since that change")));
            }
            values.insert(name.clone(), change.before.clone());
            let members = values.iter().filter(|(_, value)| !value.is_empty());
            let members =
                members.map(|(name, value)| format!("{}:{value}", serde_json::json!(name)));
            let text = format!("{{{}}}", members.collect::<Vec<_>>().join(","));
            let place = Key::Cluster(cluster.name.clone());
            let back = ClusterValue::decode(&place, text.as_bytes());
            txn.put(back.map_err(|why| ApiError::internal(why.to_string()))?);
            Ok(SettingChange::clone(change))
        })
        .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Index;

    fn changed(state: &mut State, index: u64, change: impl FnOnce(&mut ClusterValue)) {
        let base = state.clone();
        let mut txn = Txn::new(&base);
        let mut cluster = base.cluster.as_deref().cloned().unwrap_or(ClusterValue::new("c", 1));
        change(&mut cluster);
        txn.put(cluster);
        note(&base, &mut txn, "/route", 7);
        state.apply(Index(index), &txn.finish("test", 0));
    }

    #[test]
    fn every_changed_setting_is_noted_and_old_changes_go() {
        let mut state = State::new();
        changed(&mut state, 1, |_| ());
        assert!(state.setting_changes.is_empty(), "a new cluster has changed nothing");
        changed(&mut state, 2, |cluster| {
            cluster.decommission_limit = 40;
            cluster.load_factor = 1.5;
        });
        let noted = |state: &State| -> Vec<(u64, String, String, String)> {
            let all = state.setting_changes.values();
            all.map(|it| (it.number, it.setting.clone(), it.before.clone(), it.after.clone()))
                .collect()
        };
        let line = |number, setting: &str, before: &str, after: &str| {
            (number, setting.to_owned(), before.to_owned(), after.to_owned())
        };
        assert_eq!(
            noted(&state),
            [line(1, "DecommissionLimit", "10", "40"), line(2, "LoadFactor", "0", "1.5")]
        );
        for index in 3..3 + SETTING_CHANGES_KEPT as u64 {
            changed(&mut state, index, |cluster| cluster.decommission_limit = index);
        }
        assert_eq!(state.setting_changes.len(), SETTING_CHANGES_KEPT);
        assert_eq!(state.setting_changes.get_min().unwrap().0, 3);
    }
}

//! The cluster's settings with their defaults and last changes.

mod catalog;

use crate::model::{ClusterValue, SettingChange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Write;

/// What is in the cluster record and is no setting.
const NO_SETTINGS: [&str; 3] = ["Name", "CreateTime", "ClusterUuid"];

/// A setting, in the reply of `/settings`. Values are JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct SettingView {
    pub name: String,
    pub value: String,
    pub default: String,
    /// The last change that is known.
    pub changed: Option<ChangeView>,
    pub unit: String,
    pub meaning: String,
    /// The request that sets it, to which the value is appended; empty if there is none.
    pub set_by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ChangeView {
    /// For `/settings/undo`.
    pub number: u64,
    pub before: String,
    /// Unix seconds.
    pub at: i64,
    pub by: String,
    pub route: String,
}

impl SettingView {
    /// All settings, from what a record has and what that of a new cluster would have.
    pub fn all<'a>(
        values: BTreeMap<String, String>,
        defaults: &BTreeMap<String, String>,
        changes: impl Iterator<Item = &'a SettingChange>,
    ) -> Vec<Self> {
        let mut last: BTreeMap<&str, &SettingChange> =
            changes.map(|change| (change.setting.as_str(), change)).collect();
        let all = values.into_iter().filter(|(name, _)| !NO_SETTINGS.contains(&name.as_str()));
        all.map(|(name, value)| {
            let [_, unit, meaning, set_by] = catalog::entry(&name).map(str::to_owned);
            Self {
                unit,
                meaning,
                set_by,
                value,
                default: defaults.get(&name).cloned().unwrap_or_default(),
                changed: last.remove(name.as_str()).map(|change| ChangeView {
                    number: change.number,
                    before: change.before.clone(),
                    at: change.at,
                    by: change.by.clone(),
                    route: change.route.clone(),
                }),
                name,
            }
        })
        .collect()
    }

    pub fn differs(&self) -> bool {
        self.value != self.default || self.changed.is_some()
    }
}

/// A line for each setting. `date` writes unix seconds for people.
pub fn text(settings: &[SettingView], date: impl Fn(i64) -> String) -> String {
    let mut text = String::new();
    for SettingView { name, value, default, changed, .. } in settings {
        let usual = if value == default { String::new() } else { format!(" (default {default})") };
        let _ = write!(text, "{name}: {value}{usual}");
        if let Some(ChangeView { number, before, at, by, route }) = changed {
            let by = if by.is_empty() { "the masters" } else { by };
            let at = date(*at);
            let _ = write!(
                text,
                "; was {before} until {at}, changed by {by} via {route}, change {number}"
            );
        }
        text.push('\n');
    }
    text
}

/// Those of a cluster that was just created.
pub fn defaults() -> ClusterValue {
    ClusterValue::new("", 0).effective()
}

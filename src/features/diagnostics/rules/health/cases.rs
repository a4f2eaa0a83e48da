//! All occurrences of a problem. A [`Problem`] names only the first; mutes and incidents need each.

use super::{Problem, Severity, volume_name};
use crate::ids::VolumeId;
use crate::model::PartitionKey;
use crate::plan::cluster::Cluster;
use crate::wire::reply::printable;
use std::fmt::Display;
use std::time::Duration;

/// Names of a problem that are shown.
const NAMED_MAX: usize = 10;

#[derive(Clone)]
pub(super) enum Name {
    /// It begins with the thing itself. Figures follow in parentheses.
    Text(String),
    /// There may be a million, so they are not formatted.
    Partition(PartitionKey, VolumeId),
}

#[derive(Clone)]
pub(super) struct Case {
    pub name: Name,
    pub age: Option<Duration>,
    /// An incident covers it.
    pub is_explained: bool,
}

impl Case {
    /// Without its figures. Empty for a partition.
    pub fn thing(&self) -> &str {
        let Name::Text(text) = &self.name else { return "" };
        text.rsplit_once(" (").filter(|_| text.ends_with(')')).map_or(text, |it| it.0)
    }

    /// A word of [`Self::thing`].
    pub fn word(&self, at: usize) -> &str {
        self.thing().split(' ').nth(at).unwrap_or_default().trim_end_matches(':')
    }
}

#[derive(Default)]
pub(super) struct Cases(Vec<Case>);

impl Cases {
    pub fn of(names: impl Iterator<Item = impl Display>) -> Self {
        let mut cases = Self::default();
        names.for_each(|name| cases.add(name, None));
        cases
    }

    pub fn add(&mut self, name: impl Display, age: Option<Duration>) {
        self.push(Name::Text(name.to_string()), age);
    }

    pub fn push(&mut self, name: Name, age: Option<Duration>) {
        self.0.push(Case { name, age, is_explained: false });
    }

    pub fn problem(
        self,
        code: &'static str,
        severity: Severity,
        what: &'static str,
        help: impl Into<String>,
    ) -> Option<Symptom> {
        (!self.0.is_empty()).then(|| Symptom {
            code,
            severity,
            what,
            help: help.into(),
            cases: self.0,
        })
    }
}

#[derive(Clone)]
pub(crate) struct Symptom {
    pub(super) code: &'static str,
    pub(super) severity: Severity,
    what: &'static str,
    pub(super) help: String,
    pub(super) cases: Vec<Case>,
}

impl Symptom {
    pub(super) fn problem(&self, cluster: &Cluster<'_>) -> Problem {
        let name = |it: &Case| match &it.name {
            Name::Text(text) => printable(text),
            Name::Partition((kind, id), volume) => {
                printable(&format!("{} {id} of {}", kind.text(), volume_name(cluster, *volume)))
            }
        };
        Problem {
            code: self.code,
            severity: self.severity,
            what: self.what,
            count: self.cases.len(),
            names: self.cases.iter().take(NAMED_MAX).map(name).collect(),
            age_secs: self.cases.iter().filter_map(|it| it.age).max().map(|it| it.as_secs()),
            help: self.help.clone(),
        }
    }
}

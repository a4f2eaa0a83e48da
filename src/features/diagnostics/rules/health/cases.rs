//! All occurrences of a problem. A [`Problem`] names only the first; mutes and incidents need each.

use super::{Problem, Severity, volume_name};
use crate::ids::VolumeId;
use crate::model::{Duty, PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::view::health_code::Code;
use crate::wire::reply::printable;
use std::fmt::{self, Display};
use std::time::Duration;

/// Names of a problem that are shown.
const NAMED_MAX: usize = 10;

/// What a case is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// A storage or flash node.
    Node(String),
    Master(String),
    Disk {
        node: String,
        path: String,
    },
    Partition(PartitionKey),
    Volume(String),
    Move(u64),
    Duty(Duty),
    /// It has no page of its own.
    Other(String),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(name) | Self::Master(name) | Self::Volume(name) | Self::Other(name) => {
                f.write_str(name)
            }
            Self::Disk { node, path } => write!(f, "{node} {path}"),
            Self::Partition((PartitionKind::Data, id)) => write!(f, "partition {id}"),
            Self::Partition((PartitionKind::Meta, id)) => write!(f, "meta partition {id}"),
            Self::Move(number) => write!(f, "{number}"),
            Self::Duty(duty) => f.write_str(duty.text()),
        }
    }
}

#[derive(Clone)]
pub(super) struct Case {
    pub subject: Subject,
    /// Follows the subject in the case's name.
    detail: Option<Box<str>>,
    /// That of a partition which is named with its volume. There may be a million, so they are not formatted.
    pub volume: Option<VolumeId>,
    pub age: Option<Duration>,
    /// An incident covers it.
    pub is_explained: bool,
}

impl Case {
    pub fn of(subject: Subject) -> Self {
        Self { subject, detail: None, volume: None, age: None, is_explained: false }
    }

    pub fn node(addr: impl Display) -> Self {
        Self::of(Subject::Node(addr.to_string()))
    }

    pub fn master(addr: impl Display) -> Self {
        Self::of(Subject::Master(addr.to_string()))
    }

    pub fn disk(node: &str, path: &str) -> Self {
        Self::of(Subject::Disk { node: node.to_owned(), path: path.to_owned() })
    }

    pub fn volume(name: impl Display) -> Self {
        Self::of(Subject::Volume(name.to_string()))
    }

    pub fn other(name: impl Display) -> Self {
        Self::of(Subject::Other(name.to_string()))
    }

    pub fn partition(key: PartitionKey, volume: VolumeId) -> Self {
        Self { volume: Some(volume), ..Self::of(Subject::Partition(key)) }
    }

    /// Something that was found in a partition.
    pub fn finding(key: PartitionKey, text: impl Display) -> Self {
        Self::of(Subject::Partition(key)).with(format!(": {text}"))
    }

    pub fn with(self, detail: String) -> Self {
        Self { detail: Some(detail.into()), ..self }
    }

    pub fn detail(&self) -> &str {
        self.detail.as_deref().unwrap_or_default()
    }

    pub fn aged(self, age: impl Into<Option<Duration>>) -> Self {
        Self { age: age.into(), ..self }
    }

    /// The address of its node or master, or the name of its volume. Empty for other subjects.
    pub fn owner(&self) -> &str {
        match &self.subject {
            Subject::Node(name) | Subject::Master(name) | Subject::Volume(name) => name,
            Subject::Disk { node, .. } => node,
            _ => "",
        }
    }

    pub fn name(&self, cluster: &Cluster<'_>) -> String {
        match (&self.subject, self.volume) {
            (Subject::Partition((kind, id)), Some(volume)) => {
                format!("{} {id} of {}", kind.text(), volume_name(cluster, volume))
            }
            (subject, _) => format!("{subject}{}", self.detail()),
        }
    }
}

#[derive(Default)]
pub(super) struct Cases(Vec<Case>);

impl Cases {
    pub fn of(cases: impl IntoIterator<Item = Case>) -> Self {
        Self(Vec::from_iter(cases))
    }

    pub fn with_capacity(cases: usize) -> Self {
        Self(Vec::with_capacity(cases))
    }

    pub fn add(&mut self, case: Case) {
        self.0.push(case);
    }

    pub fn problem(
        self,
        code: Code,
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
    pub(super) code: Code,
    pub(super) severity: Severity,
    what: &'static str,
    pub(super) help: String,
    pub(super) cases: Vec<Case>,
}

impl Symptom {
    pub(super) fn problem(&self, cluster: &Cluster<'_>) -> Problem {
        let named = || self.cases.iter().take(NAMED_MAX);
        Problem {
            code: self.code,
            severity: self.severity,
            what: self.what,
            count: self.cases.len(),
            names: named().map(|it| printable(&it.name(cluster))).collect(),
            subjects: named().map(|it| it.subject.clone()).collect(),
            age_secs: self.cases.iter().filter_map(|it| it.age).max().map(|it| it.as_secs()),
            help: self.help.clone(),
        }
    }
}

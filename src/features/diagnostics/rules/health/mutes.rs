//! A mute hides only the cases that were there when it was set.

use super::cases::{Case, Subject, Symptom};
use crate::model::{Muted, PartitionKind, QuietKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::maintenance::quiet;
use crate::view::health_code::Code;

/// More cases are not told apart. They are hidden while their number does not grow.
const TOLD_APART_MAX: usize = 10_000;
/// For rounding, and for the clocks of two leaders.
const SLACK_SECS: i64 = 10;

/// The present cases of a code.
pub(crate) fn present(all: &[Symptom], code: Code) -> Muted {
    let cases = all.iter().find(|it| it.code == code).map_or(&[][..], |it| &it.cases);
    let hashes = cases.iter().take_while(|_| cases.len() <= TOLD_APART_MAX).map(hash);
    Muted { count: Some(cases.len()), hashes: hashes.collect() }
}

/// Of what stays the same while a case lasts. Mutes store it.
fn hash(case: &Case) -> u32 {
    let identity = match &case.subject {
        // A data partition can have several findings.
        Subject::Partition((PartitionKind::Data, _)) if case.volume.is_none() => {
            format!("{}{}", case.subject, case.detail())
        }
        Subject::Partition((kind, id)) => return (id.0 as u32) << 1 | *kind as u32,
        // Times and figures follow the first word.
        Subject::Other(name) => name.split(' ').next().unwrap_or_default().to_owned(),
        subject => subject.to_string(),
    };
    crc32fast::hash(identity.as_bytes())
}

pub(crate) fn hide(cluster: &Cluster<'_>, mut all: Vec<Symptom>) -> Vec<Symptom> {
    for mute in quiet(cluster).filter(|it| it.kind == QuietKind::Code) {
        let Some(Symptom { code, cases, .. }) =
            all.iter_mut().find(|it| it.code.text() == mute.name)
        else {
            continue;
        };
        // It has been back in between.
        let is_relapse = |case: &Case| {
            let began = case.age.map(|age| cluster.wall_of(cluster.now.saturating_sub(age)));
            *code == Code::NodeDown && began > Some(mute.since.saturating_add(SLACK_SECS))
        };
        match &mute.muted {
            Muted { count: Some(..=TOLD_APART_MAX), hashes } => {
                cases.retain(|it| !hashes.contains(&hash(it)) || is_relapse(it))
            }
            Muted { count: Some(count), .. } if cases.len() > *count => {}
            Muted { .. } => cases.clear(),
        }
    }
    all.retain(|it| !it.cases.is_empty());
    all
}

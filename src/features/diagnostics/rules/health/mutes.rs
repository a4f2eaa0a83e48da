//! A mute hides only the cases that were there when it was set.

use super::cases::{Case, Name, Symptom};
use crate::model::{Muted, QuietKind};
use crate::plan::cluster::Cluster;
use crate::plan::maintenance::quiet;

/// More cases are not told apart. They are hidden while their number does not grow.
const TOLD_APART_MAX: usize = 10_000;
/// For rounding, and for the clocks of two leaders.
const SLACK_SECS: i64 = 10;

/// The present cases of a code.
pub(crate) fn present(all: &[Symptom], code: &str) -> Muted {
    let cases = all.iter().find(|it| it.code == code).map_or(&[][..], |it| &it.cases);
    let hashes =
        cases.iter().take_while(|_| cases.len() <= TOLD_APART_MAX).map(|it| hash(code, it));
    Muted { count: Some(cases.len()), hashes: hashes.collect() }
}

/// Of what stays the same while a case lasts.
fn hash(code: &str, case: &Case) -> u32 {
    let has_parts = code.starts_with("DISK_") || case.word(0) == "partition";
    match &case.name {
        Name::Partition((kind, id), _) => (id.0 as u32) << 1 | *kind as u32,
        Name::Text(_) => {
            crc32fast::hash(if has_parts { case.thing() } else { case.word(0) }.as_bytes())
        }
    }
}

pub(crate) fn hide(cluster: &Cluster<'_>, mut all: Vec<Symptom>) -> Vec<Symptom> {
    for mute in quiet(cluster).filter(|it| it.kind == QuietKind::Code) {
        let Some(Symptom { code, cases, .. }) = all.iter_mut().find(|it| it.code == mute.name)
        else {
            continue;
        };
        // It has been back in between.
        let is_relapse = |case: &Case| {
            let began = case.age.map(|age| cluster.wall_of(cluster.now.saturating_sub(age)));
            *code == "NODE_DOWN" && began > Some(mute.since.saturating_add(SLACK_SECS))
        };
        match &mute.muted {
            Muted { count: Some(..=TOLD_APART_MAX), hashes } => {
                cases.retain(|it| !hashes.contains(&hash(code, it)) || is_relapse(it))
            }
            Muted { count: Some(count), .. } if cases.len() > *count => {}
            Muted { .. } => cases.clear(),
        }
    }
    all.retain(|it| !it.cases.is_empty());
    all
}

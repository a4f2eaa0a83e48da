//! States whose beginning and end are events.

use crate::model::own::slow::Steering;
use crate::model::{Brake, DutyMode};
use crate::plan::autopilot::Status;
use crate::plan::autopilot::capacity::Verdict;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::faults_on;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::records::record_of;
use crate::plan::integrity::meta_scrub;
use crate::plan::volumes::findings::{Found, Trouble, Troubled};
use crate::plan::waits::explain;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Subjects of one kind that are followed.
const SUBJECTS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Condition {
    MasterDown,
    Down,
    Lost,
    Flapping,
    DiskFailed,
    Slow,
    Avoided,
    Damaged,
    Differs,
    NodeHeld(Brake),
    DutyHeld(Brake),
    Unavailable,
    ZoneFull,
}

/// The subjects of each condition that holds. The words of a subject are what `--about` finds.
pub type Conditions = BTreeSet<(Condition, String)>;

impl Condition {
    /// The kind of its event, and the words before the subjects. `None`: its end is no news.
    pub fn event(self, begins: bool) -> Option<(&'static str, String)> {
        let (kind, text) = match (self, begins) {
            (Self::MasterDown, true) => ("master-down", "master is unreachable"),
            (Self::MasterDown, false) => ("master-up", "master is back"),
            (Self::Down, true) => (DOWN, "node is down"),
            (Self::Down, false) => ("node-up", "node is back"),
            (Self::Lost, true) => ("node-lost", "node counts as lost"),
            (Self::Flapping, true) => ("node-flapping", "node keeps going down"),
            (Self::Flapping, false) => ("node-stable", "node is stable again"),
            (Self::DiskFailed, true) => ("disk-failed", "disk is broken or missing"),
            (Self::DiskFailed, false) => ("disk-cleared", "disk is no longer reported as failed"),
            (Self::Slow, true) => ("slow", "slower than its peers"),
            (Self::Slow, false) => ("slow-cleared", "no longer marked as slow"),
            (Self::Avoided, true) => {
                ("steered-away", "new writes and raft leaders are steered away")
            }
            (Self::Avoided, false) => ("steered-back", "new writes and raft leaders return"),
            (Self::Damaged, true) => ("finding", "a scrub found a damaged replica"),
            (Self::Differs, true) => ("finding", "a scrub found replicas that differ"),
            (Self::Damaged | Self::Differs, false) => {
                ("finding-cleared", "a finding no longer holds")
            }
            (Self::NodeHeld(brake) | Self::DutyHeld(brake), true) => {
                return Some(("brake", format!("the autopilot holds back ({})", explain(brake))));
            }
            (Self::NodeHeld(_) | Self::DutyHeld(_), false) => {
                ("brake-lifted", "a brake has lifted")
            }
            (Self::Unavailable, true) => {
                ("volume-unavailable", "volume has partitions without a quorum")
            }
            (Self::Unavailable, false) => {
                ("volume-available", "volume has no partition without a quorum")
            }
            (Self::ZoneFull, true) => ("zone-full", "zone has no room for new partitions"),
            (Self::ZoneFull, false) => ("zone-has-room", "zone is no longer full"),
            (Self::Lost, false) => return None,
        };
        Some((kind, text.to_owned()))
    }
}

/// The kind of the events that count as outages.
pub const DOWN: &str = "node-down";

/// What holds now. Where a new leader cannot tell yet, what held `before` goes on.
pub fn observe(
    cluster: &Cluster<'_>,
    (autopilot, found): (&Status, &Found),
    silent_masters: Vec<String>,
    before: &Conditions,
) -> Conditions {
    use Condition::*;
    let (state, reports, record) = (cluster.state, cluster.reports, record_of(cluster.state));
    let mut all: BTreeMap<Condition, Vec<String>> = [(MasterDown, silent_masters)].into();
    let mut add = |condition, subject: &dyn ToString| {
        all.entry(condition).or_default().push(subject.to_string())
    };
    for (kind, addr, _) in cluster.nodes() {
        let is_down = match reports.heard(kind, addr, cluster.now) {
            (_, Liveness::Active) => false,
            (heard, Liveness::Inactive)
                if heard.is_some() || !is_starting(cluster, (kind, addr)) =>
            {
                true
            }
            _ => before.contains(&(Down, addr.to_owned())),
        };
        if is_down {
            add(Down, &addr);
        }
    }
    for (addr, outage) in &record.outages {
        outage
            .brake
            .map(NodeHeld)
            .into_iter()
            .chain(outage.is_lost.then_some(Lost))
            .for_each(|it| add(it, addr));
    }
    reports.flapping().keys().for_each(|addr| add(Flapping, addr));
    for node in state.data_nodes.values() {
        faults_on(cluster, node)
            .keys()
            .for_each(|disk| add(DiskFailed, &format!("{} {disk}", node.addr)));
    }
    let has_no_quorum = |it: &Troubled| it.trouble == Trouble::NoMajority;
    let stalled = found.iter().filter(|(_, it)| it.troubled.iter().any(has_no_quorum));
    for volume in stalled.filter_map(|((_, id), _)| state.volumes.get(id)) {
        add(Unavailable, &volume.name);
    }
    for it in Verdict::of_full(cluster) {
        add(ZoneFull, &format!("{} {}", it.zone, it.pool.kind().word()));
    }
    for mark in reports.slow().current() {
        add(Slow, &mark.device);
        match mark.steering {
            Steering::Avoided => add(Avoided, &mark.device),
            Steering::TooMany => add(NodeHeld(Brake::CommonCause), &mark.device),
            _ => {}
        }
    }
    for (id, damage) in state.damage.iter().take(SUBJECTS_MAX) {
        let volume = state.data_partitions.get(id).map_or("", |it| &it.vol_name);
        for it in &damage.findings {
            add(
                if it.certain { Damaged } else { Differs },
                &format!("dp:{id} {volume} {}", it.nodes.join(" ")),
            );
        }
    }
    for it in meta_scrub::findings(state, &state.scrubber().meta, None) {
        add(Differs, &format!("mp:{}", it.partition));
    }
    let working =
        autopilot.duties.iter().filter(|it| record.mode(*it.0) == DutyMode::On && it.1.has_work());
    for (duty, brake) in working.filter_map(|(duty, it)| Some((duty, it.brake?))) {
        match brake {
            Brake::NewLeader | Brake::Hold => {}
            _ => add(DutyHeld(brake), &duty.text()),
        }
    }
    record.hold.iter().for_each(|_| add(DutyHeld(Brake::Hold), &"autopilot"));
    let is_new = autopilot.duties.values().all(|it| it.brake == Some(Brake::NewLeader));
    let unknown = before.iter().filter(|(condition, _)| match condition {
        DiskFailed | MasterDown | Unavailable | ZoneFull => reports.presumes(cluster.now),
        DutyHeld(brake) => is_new && *brake != Brake::Hold,
        _ => false,
    });
    let known = all.into_iter().flat_map(|(condition, all)| {
        all.into_iter().take(SUBJECTS_MAX).map(move |it| (condition, it))
    });
    known.chain(unknown.cloned()).collect()
}

/// It has just registered, and its first report is not due yet.
fn is_starting(cluster: &Cluster<'_>, (kind, addr): (crate::model::PartitionKind, &str)) -> bool {
    let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    start.is_some_and(|it| cluster.now < it.at + crate::limits::NODE_TIMEOUT)
}

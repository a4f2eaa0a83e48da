//! Nodes and disks that work, but slowly or not for long.

use super::{NAMED_MAX, Triage, agree, ctl};
use crate::model::Duty;
use crate::model::own::slow::Steering;
use crate::view::autopilot::steering_text;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::units::{age, count};
use crate::wire::reply::abridged;

impl Triage<'_> {
    pub(super) fn slow(&mut self) {
        let (cluster, state) = (self.cx.cluster, self.cx.cluster.state);
        for (code, noun, check) in [
            (Code::NodeSlow, "node", "its CPU, memory, network and disks"),
            (Code::DiskSlow, "disk", "its SMART data, and what else uses it"),
        ] {
            let names = self.subjects(code);
            let mut marks = Vec::from_iter(
                cluster
                    .reports
                    .slow()
                    .current()
                    .filter(|it| names.contains(&it.device.to_string())),
            );
            marks.sort_by_key(|it| it.steering as u8);
            for alike in marks.chunk_by(|a, b| a.steering == b.steering) {
                let (first, devices) = (alike[0], alike.iter().map(|it| &it.device));
                let replicas = devices.clone().map(|it| {
                    let data = state
                        .data_partitions_on(&it.node)
                        .filter(|dp| it.covers(&it.node, dp.disk_on(&it.node)));
                    data.count() + state.meta_partition_count_on(&it.node)
                });
                let (action, command) = match first.steering {
                    Steering::NotOn => (
                        format!("check {check}. Meanwhile, steer clients away from it:"),
                        ctl(["autopilot", "set", Duty::Slow.text(), "on"]),
                    ),
                    Steering::TooMany => (
                        "look for what they share, such as a switch or a busy volume:".into(),
                        ctl(["top"]),
                    ),
                    _ => (format!("check {check}. No command is needed"), String::new()),
                };
                let it = Incident {
                    cause: format!(
                        "{noun}{} {} {} found slow {} ago: {}",
                        agree(alike.len(), "", "s"),
                        abridged(devices.clone(), NAMED_MAX),
                        agree(alike.len(), "was", "were"),
                        age(first.since.abs_diff(cluster.wall_secs)),
                        first.evidence
                    ),
                    effect: format!(
                        "clients are slowed down where they use one of its {}; no data is at risk",
                        count(replicas.sum(), "replica")
                    ),
                    next: steering_text(first),
                    action,
                    command,
                    nodes: devices.map(|it| it.node.clone()).collect(),
                    ..Incident::default()
                };
                self.add(code, it, |_, _| false);
            }
        }
    }

    pub(super) fn flapping(&mut self) {
        let (nodes, outages) =
            (self.subjects(Code::NodeFlapping), self.cx.cluster.reports.flapping());
        let Some(first) = nodes.first() else { return };
        let each = nodes.iter().map(|it| format!("{it} went down {} times", outages[it]));
        let it = Incident {
            cause: format!("{} within an hour", abridged(each, NAMED_MAX)),
            effect: "clients stall for a moment each time, and its partitions lack a replica".into(),
            next: "new replicas go to other nodes. Its replicas are not rebuilt while it keeps returning".into(),
            action: "find the cause in its logs, or drain it. For the times:".into(),
            command: ctl(["events", "--about", first]),
            nodes,
            ..Incident::default()
        };
        self.add(Code::NodeFlapping, it, |_, _| false);
    }
}

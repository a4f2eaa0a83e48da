//! Nodes that are down. Those that have failed together are one incident.

use super::loss::{with_nodes, Loss, Remedy};
use super::{ctl, Triage, APART_MAX, NAMED_MAX};
use crate::model::nodes::DEFAULT_RACK;
use crate::model::Brake;
use crate::plan::autopilot::{meets_fuse, record_of};
use crate::plan::cluster::Cluster;
use crate::plan::placement::machine;
use crate::plan::racks::Rack;
use crate::plan::waits::Reason;
use crate::view::autopilot::down_secs;
use crate::view::units::age;
use crate::wire::reply::abridged;
use std::collections::BTreeSet;

const TOGETHER_SECS: u64 = 60;

impl Triage<'_> {
    pub(super) fn nodes_down(&mut self) {
        let cx = self.cx;
        let down = self
            .cases("NODE_DOWN")
            .map(|it| (down_secs(&cx.cluster, cx.autopilot, it.thing()), it.thing().to_owned()));
        let mut down = Vec::from_iter(down);
        down.sort();
        let mut groups = Vec::from_iter(
            down.chunk_by(|a, b| b.0 <= a.0.map(|it| it + TOGETHER_SECS)).take(APART_MAX - 1),
        );
        groups.push(&down[groups.iter().map(|it| it.len()).sum()..]);
        let all = down.iter().map(|it| it.1.as_str()).collect();
        for group in groups.into_iter().filter(|it| !it.is_empty()) {
            self.outage(&group.iter().map(|it| it.1.as_str()).collect(), group[0].0, &all);
        }
    }

    fn outage(&mut self, nodes: &BTreeSet<&str>, secs: Option<u64>, all_down: &BTreeSet<&str>) {
        let (cx, record) = (self.cx, record_of(self.cx.cluster.state));
        let first = nodes
            .iter()
            .find(|it| record.outages.contains_key(**it))
            .or(nodes.first())
            .copied()
            .unwrap_or_default();
        let (loss, reason) = (
            Loss::of(&cx, nodes, true, &|_, _, _| true),
            cx.autopilot.reason_of_outage(&record, first),
        );
        let reason = match reason {
            Reason::NodeMayReturn { .. } if meets_fuse(&cx.cluster, &record, first) => {
                Reason::NodeHeld { node: first.into(), brake: Brake::Fuse }
            }
            reason => reason,
        };
        let by_hand = match reason {
            Reason::NodeHeld { .. } => (
                "check power and network, and start what is down. Only if it is permanently lost:",
                approval(&cx.cluster, nodes),
            ),
            _ => (
                "start it. To have its replicas rebuilt if it stays down:",
                ctl(["autopilot", "set", "heal", "on"]),
            ),
        };
        let meanwhile = "start it if you can. If it is lost, no command is needed";
        let mut it =
            self.tell(&loss, nodes, Remedy { waits_for: Some(reason), meanwhile, by_hand });
        it.cause = cause(&cx.cluster, nodes, secs);
        if let Some(frozen) =
            nodes.iter().find(|it| cx.cluster.reports.silent().frozen.contains(**it))
        {
            it.cause +=
                &format!("; {frozen} is frozen: it accepts connections, but does not respond");
            it.action = "kill it (kill -9) and start it again. Do not resume it: a meta node would replay old requests".into();
            it.command.clear();
        } else if loss.partitions.is_empty() {
            (it.action, it.command) =
                ("start it, or remove it from the cluster:".into(), ctl(["node", "drain", first]));
        } else if loss.recoverable > 0 {
            it.command = with_nodes(&["recover"], all_down);
        }
        self.add("NODE_DOWN", it, |code, case| match code {
            "NODE_FROZEN" | "NODE_FLAPPING" | "AUTOPILOT_HELD" => nodes.contains(case.thing()),
            _ => loss.explains(&cx, code, case),
        });
    }
}

/// The command that approves these nodes: as a zone if they are all of one.
fn approval(cluster: &Cluster<'_>, down: &BTreeSet<&str>) -> String {
    let zone = cluster.nodes().find(|it| down.contains(it.1)).map_or("", |it| it.2);
    match cluster.nodes().all(|it| down.contains(it.1) == (it.2 == zone)) {
        true => ctl(["autopilot", "approve", "--zone", zone]),
        false => with_nodes(&["autopilot", "approve"], down),
    }
}

/// Names the smallest failure domain that holds all the nodes.
fn cause(cluster: &Cluster<'_>, down: &BTreeSet<&str>, secs: Option<u64>) -> String {
    let time =
        secs.map_or("since before this leader's election".into(), |it| format!("for {}", age(it)));
    let nodes = Vec::from_iter(cluster.nodes().filter(|it| down.contains(it.1)));
    let Some(&(kind, addr, zone)) = nodes.first() else { return String::new() };
    let rack = Rack::of(cluster.state, kind, addr);
    let place = if nodes.len() == 1 {
        let again = cluster
            .reports
            .flapping()
            .get(addr)
            .map(|times| format!("; it went down {times} times within an hour"));
        return format!(
            "{} node {addr} has been down {time}{}",
            kind.word(),
            again.unwrap_or_default()
        );
    } else if nodes.iter().all(|it| machine(it.1) == machine(addr)) {
        format!(" on machine {}", machine(addr))
    } else if rack.name != DEFAULT_RACK
        && nodes.iter().all(|it| Rack::of(cluster.state, it.0, it.1) == rack)
    {
        format!(" in rack {}", rack.name)
    } else if nodes.iter().all(|it| it.2 == zone) {
        format!(" of the {} in zone {zone}", cluster.nodes().filter(|it| it.2 == zone).count())
    } else {
        String::new()
    };
    format!("{} nodes{place} have been down {time}: {}", nodes.len(), abridged(down, NAMED_MAX))
}

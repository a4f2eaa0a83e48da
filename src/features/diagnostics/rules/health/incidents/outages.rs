//! Nodes that are down. Those that have failed together are one incident, and so is a machine, rack or zone whose
//! nodes are all down, with the masters on its machines.

use super::loss::{Loss, Remedy, with_nodes};
use super::{APART_MAX, NAMED_MAX, Triage, agree, ctl};
use crate::model::cubefs::nodes::DEFAULT_RACK;
use crate::model::{Brake, PartitionKind};
use crate::plan::autopilot::meets_fuse;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::record_of;
use crate::plan::placement::machine;
use crate::plan::placement::racks::Rack;
use crate::plan::waits::Reason;
use crate::view::autopilot::down_secs;
use crate::view::health_code::Code;
use crate::view::units::age;
use crate::wire::reply::abridged;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const TOGETHER_SECS: u64 = 60;
const EXITS_WITHIN: Duration = Duration::from_secs(30);

impl Triage<'_> {
    pub(super) fn nodes_down(&mut self) {
        let cx = self.cx;
        let down = self
            .cases(Code::NodeDown)
            .map(|it| (down_secs(&cx.cluster, cx.autopilot, it.owner()), it.owner().to_owned()));
        let mut down = Vec::from_iter(down);
        date_by_domain(&cx.cluster, &mut down);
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
        let holders = nodes.iter().copied().filter(|it| record.outages.contains_key(*it));
        let first = holders.clone().next().or(nodes.first().copied()).unwrap_or_default();
        let loss = Loss::of(&cx, nodes, true, &|_, _, _| true);
        let reason_of = |addr: &str| match cx.autopilot.reason_of_outage(&record, addr) {
            Reason::NodeMayReturn { .. } if meets_fuse(&cx.cluster, &record, addr) => {
                Reason::NodeHeld { node: addr.into(), brake: Brake::Fuse }
            }
            reason => reason,
        };
        // A brake can hold some of the nodes only, for example the meta nodes.
        let held = holders.map(reason_of).find(|it| matches!(it, Reason::NodeHeld { .. }));
        let reason = held.unwrap_or_else(|| reason_of(first));
        let by_hand = match reason {
            Reason::NodeHeld { .. } => (
                "check power and network, and start what is down. Only if it is permanently lost:",
                with_nodes(&cx.cluster, &["autopilot", "approve"], nodes),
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
        } else if let Some(addr) = nodes.iter().find(|it| has_exited_at_start(&cx.cluster, it)) {
            it.cause += &format!("; {addr} went down again right after its start");
            it.action = "read its log. If that says \"append discontinuous log\", repair that raft log (docs/operating/power.md)".into();
            it.command.clear();
        } else if loss.partitions.is_empty() {
            (it.action, it.command) =
                ("start it, or remove it from the cluster:".into(), ctl(["node", "drain", first]));
        } else if loss.recoverable > 0 {
            it.command = with_nodes(&cx.cluster, &["recover"], all_down);
        }
        let machines = BTreeSet::from_iter(nodes.iter().map(|it| machine(it)));
        let is_there = |addr: &str| machines.contains(machine(addr));
        let mut masters = self.subjects(Code::MasterDown);
        masters.retain(|it| is_there(it));
        if !masters.is_empty() {
            let noun = agree(masters.len(), "so is master", "so are masters");
            it.cause += &format!("; {noun} {}", masters.join(", "));
            it.effect += &format!(". {}", self.margin_of_masters());
        }
        self.add(Code::NodeDown, it, |code, case| match code {
            Code::MasterDown | Code::FlashNodeDown => is_there(case.owner()),
            Code::MasterVersion => masters.iter().any(|it| it == case.owner()),
            Code::NodeFrozen | Code::NodeFlapping | Code::AutopilotHeld => {
                nodes.contains(case.owner())
            }
            _ => loss.explains(&cx, code, case),
        });
    }
}

/// A v3.6.0 data node exits at the first entry for a raft log with a hole.
fn has_exited_at_start(cluster: &Cluster<'_>, addr: &str) -> bool {
    let start = cluster.reports.newcomers.starts.get(&(PartitionKind::Data, addr.to_owned()));
    let node = cluster.data_node(addr);
    let has_restarted = || {
        let overdue = &cluster.state.scrubber().overdue;
        let mut held = cluster.state.data_partitions_on(addr);
        held.any(|it| overdue.joint_restarts(it).any(|it| it.is_observed))
    };
    start.is_some_and(|it| node.heard_at.is_none_or(|at| at < it.at + EXITS_WITHIN))
        && has_restarted()
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Domain<'a> {
    Machine(&'a str),
    Rack(Rack<'a>),
    Zone(&'a str),
}

/// Gives the nodes of a domain that is down as a whole the time of its last one. `None` is the longest time.
fn date_by_domain(cluster: &Cluster<'_>, down: &mut [(Option<u64>, String)]) {
    if down.len() < 2 {
        return;
    }
    let mut members: BTreeMap<Domain<'_>, Vec<&str>> = BTreeMap::new();
    for (kind, addr, zone) in cluster.nodes() {
        let rack = Some(Rack::of(cluster.state, kind, addr)).filter(|it| it.name != DEFAULT_RACK);
        let domains = [Domain::Machine(machine(addr)), Domain::Zone(zone)];
        for domain in domains.into_iter().chain(rack.map(Domain::Rack)) {
            members.entry(domain).or_default().push(addr);
        }
    }
    let at = BTreeMap::from_iter(down.iter().enumerate().map(|(at, it)| (it.1.clone(), at)));
    for addrs in members.values() {
        let Some(all) = addrs.iter().map(|it| at.get(*it).copied()).collect::<Option<Vec<_>>>()
        else {
            continue;
        };
        let shortest = all.iter().filter_map(|at| down[*at].0).min();
        all.iter().for_each(|at| down[*at].0 = shortest);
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

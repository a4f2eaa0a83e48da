//! Replicas that have failed on running nodes: with their disk, alone, or by a scrub's finding.

use super::loss::{Loss, Remedy, with_nodes};
use super::{NAMED_MAX, Triage, agree, ctl};
use crate::features::diagnostics::rules::health::Subject;
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::cluster::broken::fault_of;
use crate::plan::cluster::partition::{host_down, is_lost};
use crate::plan::cluster::stuck::Sign;
use crate::plan::integrity::copies::is_condemned;
use crate::plan::moves::disks::on_disk;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::units::count;
use crate::wire::reply::abridged;
use std::collections::BTreeSet;

const FILES: &str = "To list the files: cfs-master ctl files --findings";

impl Triage<'_> {
    pub(super) fn broken_disks(&mut self) {
        let cx = self.cx;
        let names = self.subjects(Code::DiskBroken);
        let broken = Vec::from_iter(self.cases(Code::DiskBroken).map(|it| it.subject.clone()));
        let disks: BTreeSet<(&str, &str)> = broken
            .iter()
            .filter_map(|it| match it {
                Subject::Disk { node, path } => Some((node.as_str(), path.as_str())),
                _ => None,
            })
            .collect();
        let (state, nodes) = (cx.cluster.state, disks.iter().map(|it| it.0).collect());
        let holds = |it: &&(&str, &str)| on_disk(state, it.0, it.1).next().is_some();
        let Some(&(node, path)) = disks.iter().find(holds).or(disks.first()) else { return };
        let loss = Loss::of(&cx, &nodes, false, &|_, node, disk| {
            disk.is_some_and(|it| disks.contains(&(node, it)))
        });
        let fault = state
            .data_node_by_addr(node)
            .and_then(|it| fault_of(it, cx.cluster.data_node(node), path));
        let (first, meanwhile) = match fault {
            _ if loss.partitions.is_empty() => ("", "replace the disk (docs/operating/nodes.md)"),
            Some("broken") => (
                "move its replicas to other nodes, then replace the disk:",
                "replace the disk when its replicas have been rebuilt",
            ),
            _ => (
                "mount it and restart the node. If the disk is dead, rebuild its replicas, then replace it:",
                "mount it and restart the node. If the disk is dead, replace it when its replicas have been rebuilt",
            ),
        };
        let by_hand = (first, ctl(["disk", "drain", node, path, "--wait"]));
        let mut it = self.tell(&loss, &nodes, Remedy { waits_for: None, meanwhile, by_hand });
        it.cause = match disks.len() {
            1 => format!("disk {path} of {node} is {}", fault.unwrap_or_default()),
            all => format!("{all} disks have failed: {}", abridged(&names, NAMED_MAX)),
        };
        self.add(Code::DiskBroken, it, |code, case| {
            (code == Code::ReplicaLost && nodes.contains(case.owner()))
                || loss.explains(&cx, code, case)
        });
    }

    pub(super) fn lost_replicas(&mut self) {
        let (cx, names) = (self.cx, self.subjects(Code::ReplicaLost));
        let (state, nodes) = (cx.cluster.state, names.iter().map(String::as_str).collect());
        if names.is_empty() {
            return;
        }
        let loss = Loss::of(&cx, &nodes, false, &|(kind, id), node, _| match kind {
            PartitionKind::Data => is_lost(&cx.cluster, &*state.data_partitions[&id], node),
            PartitionKind::Meta => is_lost(&cx.cluster, &*state.meta_partitions[&id], node),
        });
        let meanwhile = "nothing if the node has just started. Otherwise check its disks";
        let by_hand = (
            "unless the node is still loading them (docs/operating/failures.md), preview their recovery:",
            with_nodes(&cx.cluster, &["recover"], &nodes),
        );
        let mut it = self.tell(&loss, &nodes, Remedy { waits_for: None, meanwhile, by_hand });
        it.cause = format!(
            "{} {} running without some replicas",
            abridged(&names, NAMED_MAX),
            agree(names.len(), "is", "are")
        );
        self.add(Code::ReplicaLost, it, |code, case| loss.explains(&cx, code, case));
    }

    pub(super) fn stuck_replicas(&mut self) {
        let (cx, names) = (self.cx, self.subjects(Code::ReplicaStuck));
        let (probed, nodes) =
            (&cx.cluster.reports.probed, names.iter().map(String::as_str).collect());
        if names.is_empty() {
            return;
        }
        let loss = Loss::of(&cx, &nodes, true, &|key, node, _| probed.stuck(key, node).is_some());
        let is_cut_off = probed.all_stuck().all(|it| it.2.sign == Sign::CutOff);
        let (next, action) = match is_cut_off {
            true => (
                "they catch up once their nodes reach the others",
                "check the firewall: nodes of one kind need each other's raft ports",
            ),
            false => (
                "the heal duty, if it is on, rebuilds those that a restart has left so",
                "if this lasts over 10 minutes, see docs/operating/power.md, and preview a recovery:",
            ),
        };
        let it = Incident {
            cause: format!("replicas on {} take no part in raft", abridged(&names, NAMED_MAX)),
            effect: self.effect(&loss, "follower reads from them can return old contents"),
            next: next.into(),
            action: action.into(),
            command: if is_cut_off {
                String::new()
            } else {
                with_nodes(&cx.cluster, &["recover"], &nodes)
            },
            nodes: names.clone(),
            ..Incident::default()
        };
        self.add(Code::ReplicaStuck, it, |code, case| loss.explains(&cx, code, case));
    }

    pub(super) fn findings(&mut self) {
        let (cx, damaged) = (self.cx, self.names(Code::ReplicaDamaged));
        let state = cx.cluster.state;
        if !damaged.is_empty() {
            let certain = state.damage.values().flat_map(|it| &it.findings).filter(|it| it.certain);
            let nodes = certain.flat_map(|it| &it.nodes).map(String::as_str).collect();
            let loss = Loss::of(&cx, &nodes, false, &|key: PartitionKey, node, _| {
                is_condemned(state, key, node)
            });
            let scope = match loss.partitions[..] {
                [(_, id)] => format!(" --partition {id}"),
                _ => String::new(),
            };
            let is_skipped = |(_, id): &PartitionKey| {
                state.data_partitions.get(id).and_then(|dp| host_down(&cx.cluster, dp)).is_some()
            };
            let by_hand = match loss.partitions.iter().all(is_skipped) {
                true => (
                    "a scrub skips a partition while one of its replicas is down: bring that one back first, or replace it",
                    String::new(),
                ),
                false => (
                    "replace it with a verified copy, and check its disk:",
                    ctl(["scrub", "--repair", "--wait"]) + &scope,
                ),
            };
            let mut it = self.tell(
                &loss,
                &nodes,
                Remedy {
                    waits_for: None,
                    meanwhile:
                        "no command is needed. Check the disk's SMART data and the kernel log",
                    by_hand,
                },
            );
            it.cause = format!(
                "a scrub found {}: {}",
                count(loss.partitions.len(), "damaged replica"),
                abridged(&damaged, 1)
            );
            it.effect += &format!(". Earlier reads may have returned wrong bytes. {FILES}");
            self.add(Code::ReplicaDamaged, it, |code, case| loss.explains(&cx, code, case));
        }
        for (code, cause, effect) in [
            (Code::ReplicasDiffer, "replicas differ", "a read may return either version"),
            (
                Code::ExtentsAbsent,
                "a replica has lacked bytes for over an hour",
                "if a file still uses them, reads from that replica fail",
            ),
        ] {
            let all = self.names(code);
            if !all.is_empty() {
                let it = Incident {
                    cause: format!(
                        "{cause} in {}: {}",
                        count(all.len(), "extent"),
                        abridged(&all, 1)
                    ),
                    effect: effect.into(),
                    next: "all versions are kept, and nothing is repaired automatically".into(),
                    action:
                        "list the files, then keep the correct replica (docs/operating/scrub.md):"
                            .into(),
                    command: ctl(["files", "--findings"]),
                    ..Incident::default()
                };
                self.add(code, it, |_, _| false);
            }
        }
    }
}

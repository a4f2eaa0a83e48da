//! Full data disks and full meta memory: one incident for each resource.

use super::{NAMED_MAX, Triage, agree, ctl};
use crate::features::diagnostics::rules::health::Subject;
use crate::model::{Duty, PartitionKind};
use crate::plan::autopilot::capacity::Verdict;
use crate::view::capacity::{place, remedy};
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::units::count;
use crate::wire::reply::abridged;
use std::collections::BTreeSet;

const CODES: [Code; 3] = [Code::NodeOutOfMemory, Code::NodeFull, Code::DiskFull];

impl Triage<'_> {
    pub(super) fn room(&mut self) {
        if CODES.iter().all(|code| self.cases(*code).next().is_none()) {
            return;
        }
        let (cluster, verdicts) = (self.cx.cluster, Verdict::of_full(&self.cx.cluster));
        let kind_of = |addr: &str| match cluster.state.data_node_by_addr(addr) {
            Some(_) => PartitionKind::Data,
            None => PartitionKind::Meta,
        };
        let kinds = [PartitionKind::Data, PartitionKind::Meta].map(|kind| {
            let nodes = CODES.map(|code| {
                let addrs = self.cases(code).map(|it| it.owner().to_owned());
                BTreeSet::from_iter(addrs.filter(|it| kind_of(it) == kind))
            });
            (kind, nodes)
        });
        for (kind, nodes) in kinds {
            let Some(worst) = nodes.iter().position(|it| !it.is_empty()) else { continue };
            let all = BTreeSet::from_iter(nodes.iter().flatten());
            let zones = BTreeSet::from_iter(
                cluster.nodes().filter(|it| all.iter().any(|addr| *addr == it.1)).map(|it| it.2),
            );
            let pools =
                verdicts.iter().filter(|it| it.pool.kind() == kind && zones.contains(&*it.zone));
            let full = Vec::from_iter(pools);
            let incident = self.tell_room(kind, CODES[worst], &nodes[worst], &full);
            self.add(CODES[worst], incident, |code, case| match code {
                Code::VolumeNoWrites => !full.is_empty(),
                Code::AutopilotAdvice | Code::AutopilotBlocked => {
                    case.subject == Subject::Duty(Duty::Space)
                }
                _ => CODES.contains(&code) && kind_of(case.owner()) == kind,
            });
        }
    }

    /// `full`: the pools in which no partition can be created.
    fn tell_room(
        &self,
        kind: PartitionKind,
        code: Code,
        nodes: &BTreeSet<String>,
        full: &[&Verdict],
    ) -> Incident {
        let (state, effect) = match (code, kind) {
            (Code::NodeOutOfMemory, _) => (
                "beyond the configured memory",
                "clients can still create files, so memory keeps growing until the kernel kills a node",
            ),
            (Code::NodeFull, PartitionKind::Meta) => {
                ("short of memory", "they get no new partitions")
            }
            (Code::NodeFull, PartitionKind::Data) => ("full", "their partitions take no new data"),
            _ => (
                "running out of disk space",
                "none on clients so far. The partitions of a full disk take no new data",
            ),
        };
        let number = count(nodes.len(), &format!("{} node", kind.word()));
        let mut it = Incident {
            cause: format!(
                "{number} {} {state}: {}",
                agree(nodes.len(), "is", "are"),
                abridged(nodes, NAMED_MAX)
            ),
            effect: effect.into(),
            nodes: nodes.iter().cloned().collect(),
            ..Incident::default()
        };
        if !full.is_empty() {
            let places = abridged(full.iter().map(|it| place(it)).collect::<Vec<_>>(), NAMED_MAX);
            it.effect += &format!("; no volume or partition can be created in {places}");
            let stopped = self.subjects(Code::VolumeNoWrites);
            if !stopped.is_empty() {
                it.effect += &format!(
                    "; clients cannot write new data to {}",
                    abridged(&stopped, NAMED_MAX)
                );
            }
        }
        // Only the autopilot's own plan tells whether moving replicas can help.
        let space = self.cx.autopilot.duties.get(&Duty::Space);
        if space.is_some_and(|it| it.running > 0) {
            it.next = "the autopilot is moving replicas to emptier nodes".into();
        } else if space.is_some_and(|it| it.next.iter().any(|it| it.key.0 == kind)) {
            it.action = "move replicas to emptier nodes:".into();
            it.command = ctl(["autopilot", "run", "space"]);
        } else {
            let add = full.first().map_or(format!("add {} nodes", kind.word()), |it| remedy(it));
            it.action = format!("{add}, or delete files (docs/operating/full.md)");
        }
        it
    }
}

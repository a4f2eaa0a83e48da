//! What the records of a backup lack, as text for people and as JSON.

use crate::model::{PartitionKey, PartitionKind, Restored};
use crate::plan::adoption::{Group, Open, Plan, Step};
use crate::wire::reply::quoted;
use serde::Serialize;
use std::fmt::Write;

/// Names of one kind that the text lists.
const NAMED_MAX: usize = 20;

/// The reply of `/adopt`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AdoptionView {
    /// The records count.
    pub ok: bool,
    /// When the backup was made, unix seconds; 0 when that is not known.
    pub made: i64,
    /// Changes of the records: to be made, or made by this request.
    pub changes: Vec<String>,
    /// What is not known yet.
    pub open: Vec<String>,
    /// What stays on the nodes and gets no record.
    pub kept: Vec<String>,
}

impl AdoptionView {
    pub fn of(restored: Option<&Restored>, plan: &Plan) -> Self {
        let kept = |(volume, partitions): (&String, &usize)| {
            format!("{partitions} partitions of volume {}, which has no record", quoted(volume))
        };
        Self {
            ok: restored.is_none(),
            made: restored.map_or(0, |restored| restored.made),
            changes: plan.steps.iter().map(change).collect(),
            open: plan.open.iter().map(open).collect(),
            kept: plan.unknown.iter().map(kept).collect(),
        }
    }

    /// `has_changed`: the changes are made.
    pub fn text(&self, has_changed: bool) -> String {
        let mut text = match (self.ok, has_changed) {
            (true, _) => "OK: the records count, and the masters move and repair replicas\n",
            (_, true) => "not done yet: ask again; --force gives up nodes that do not come back\n",
            _ => "the records come from a backup: until they are compared with the nodes, nothing is moved, repaired or deleted\n",
        }
        .to_owned();
        let changes = if has_changed { "changed" } else { "to change" };
        let open = if self.ok { "given up" } else { "not known yet" };
        for (title, lines) in
            [(changes, &self.changes), (open, &self.open), ("kept as it is", &self.kept)]
        {
            if lines.is_empty() {
                continue;
            }
            let _ = writeln!(text, "{title}:");
            lines.iter().take(NAMED_MAX).for_each(|line| text += &format!("  {line}\n"));
            if lines.len() > NAMED_MAX {
                let _ = writeln!(text, "  and {} more", lines.len() - NAMED_MAX);
            }
        }
        text
    }
}

fn name((kind, id): PartitionKey) -> String {
    match kind {
        PartitionKind::Data => format!("data partition {id}"),
        PartitionKind::Meta => format!("meta partition {id}"),
    }
}

fn change(step: &Step) -> String {
    let lies = |of: PartitionKey, group: &Group| {
        let hosts: Vec<&str> = group.members.iter().map(|member| member.addr.as_str()).collect();
        let range = match of.0 {
            PartitionKind::Data => String::new(),
            PartitionKind::Meta => format!(", inodes {} to {}", group.range.0, group.range.1),
        };
        format!("{}{range}", hosts.join(", "))
    };
    match step {
        Step::Node { node, .. } => format!("node {} has no record yet", node.addr),
        Step::Change { of, group } => format!("{} lies on {}", name(*of), lies(*of, group)),
        Step::New { of, group, .. } => {
            let volume = quoted(&group.vol_name);
            format!("{} of volume {volume} is new: {}", name(*of), lies(*of, group))
        }
    }
}

fn open(open: &Open) -> String {
    let some = |names: &mut dyn Iterator<Item = String>, all: usize| {
        let more = if all > NAMED_MAX { ", …" } else { "" };
        format!("{}{more}", names.take(NAMED_MAX).collect::<Vec<_>>().join(", "))
    };
    match open {
        Open::Nodes(nodes) => {
            let named = some(&mut nodes.iter().cloned(), nodes.len());
            format!("{} nodes do not report: {named}", nodes.len())
        }
        Open::Leaderless(partitions) => {
            let named = some(&mut partitions.iter().copied().map(name), partitions.len());
            format!("{} partitions have no raft leader that reports: {named}", partitions.len())
        }
        Open::Ranges(volume) => {
            let volume = quoted(volume);
            format!("the inode ranges of volume {volume} do not join: a meta partition is missing")
        }
    }
}

//! What the records of a backup lack, and which nodes wait to be admitted, as text for people and as
//! JSON.

use crate::model::{PartitionKey, PartitionKind, Restored};
use crate::plan::cluster::Cluster;
use crate::plan::recovery::adoption::{Doubt, Group, Open, Plan, Step};
use crate::wire::reply::{abridged, printable, quoted};
use serde::Serialize;
use std::fmt::Write;

/// Names of one kind that the text lists.
const NAMED_MAX: usize = 20;

/// The reply of `/adopt`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AdoptionView {
    /// The records count, and nothing waits to be adopted.
    pub ok: bool,
    /// The records do not count yet.
    pub restored: bool,
    /// When the backup was made, unix seconds; 0 when that is not known.
    pub made: i64,
    /// Changes of the records: to be made, or made by this request.
    pub changes: Vec<String>,
    /// What an operator has to decide, each with the option that does it.
    pub decisions: Vec<String>,
    /// What is not known yet.
    pub open: Vec<String>,
    /// What stays on the nodes without a record.
    pub kept: Vec<String>,
    /// Retrying changes nothing until an operator has acted.
    pub needs_operator: bool,
}

impl AdoptionView {
    pub fn of(restored: Option<&Restored>, plan: &Plan) -> Self {
        let kept = |(volume, partitions): (&String, &usize)| {
            format!("{partitions} partitions of volume {}, which has no record", quoted(volume))
        };
        let is_stuck = |open: &Open| matches!(open, Open::Restart(_) | Open::Twin(_));
        let mut open: Vec<String> = plan.open.iter().map(open).collect();
        if plan.is_early {
            open.insert(0, "the leader is new, or has just dropped records: wait 20 s until all nodes have reported".to_owned());
        }
        let is_due = !open.is_empty() || !plan.doubts.is_empty() || !plan.steps.is_empty();
        Self {
            ok: restored.is_none() && (!is_due || plan.has_ended),
            restored: restored.is_some(),
            made: restored.map_or(0, |restored| restored.made),
            changes: plan.steps.iter().map(change).collect(),
            decisions: plan.doubts.iter().map(|(name, doubt)| decision(name, *doubt)).collect(),
            open,
            kept: plan.unknown.iter().map(kept).collect(),
            needs_operator: plan.steps.is_empty()
                && !plan.is_early
                && (plan.open.iter().any(is_stuck)
                    || (plan.open.is_empty() && !plan.doubts.is_empty())),
        }
    }

    /// `has_changed`: the changes are made.
    pub fn text(&self, has_changed: bool) -> String {
        let mut text = match (self.ok, has_changed) {
            (true, _) => "OK: the metadata is active; replica moves and repairs are enabled\n",
            _ if self.needs_operator => "action needed: resolve the items below, then run cfs-master ctl adopt --yes again\n",
            (_, true) => "not done yet: retry, or use --force to finish without the unreachable nodes\n",
            _ if self.restored => "restored from a backup: moves, repairs and deletions are paused until the metadata is reconciled with the nodes (--yes)\n",
            _ if self.changes.is_empty() && self.decisions.is_empty() => "not done yet: nodes may hold replicas that are missing from the metadata\n",
            _ => "nodes hold replicas that are missing from the metadata: rerun with --yes to adopt them\n",
        }
        .to_owned();
        let changes = if has_changed { "changed" } else { "to change" };
        let open = if self.ok { "skipped" } else { "unresolved" };
        for (title, lines, most) in [
            (changes, &self.changes, NAMED_MAX),
            ("to decide", &self.decisions, usize::MAX),
            (open, &self.open, NAMED_MAX),
            (
                "kept on the nodes, but inaccessible to clients until you decide",
                &self.kept,
                NAMED_MAX,
            ),
        ] {
            if lines.is_empty() {
                continue;
            }
            let _ = writeln!(text, "{title}: {}", lines.len());
            lines.iter().take(most).for_each(|line| text += &format!("  {line}\n"));
            if lines.len() > most {
                let _ = writeln!(text, "  and {} more", lines.len() - most);
            }
        }
        text
    }
}

fn name((kind, id): PartitionKey) -> String {
    format!("{} partition {id}", kind.word())
}

fn change(step: &Step) -> String {
    let lies = |of: PartitionKey, group: &Group| {
        let hosts: Vec<&str> = group.members.iter().map(|member| member.addr.as_str()).collect();
        let range = match of.0 {
            PartitionKind::Data => String::new(),
            PartitionKind::Meta => format!(", inodes {} to {}", group.range.0, group.range.1),
        };
        format!("{}{range}", printable(&hosts.join(", ")))
    };
    match step {
        Step::Node { node, .. } => {
            format!("node {} is registered with id {}", printable(&node.addr), node.id)
        }
        Step::Change { of, group } => format!("{} is on {}", name(*of), lies(*of, group)),
        Step::New { of, group, .. } => {
            let volume = quoted(&group.vol_name);
            format!("{} of volume {volume} is new: {}", name(*of), lies(*of, group))
        }
        Step::TakeBack { of: of @ (PartitionKind::Meta, _), node, .. } => {
            format!(
                "{} was being moved: its surplus replica on {} is removed",
                name(*of),
                printable(&node.addr)
            )
        }
        Step::TakeBack { of, node, .. } => {
            format!(
                "{} was being moved to {}: the incomplete replica is removed",
                name(*of),
                printable(&node.addr)
            )
        }
        Step::Volume(new) => format!(
            "volume {} is added: owner {}, {} GiB, default settings",
            quoted(&new.name),
            new.owner,
            new.capacity
        ),
        Step::Keep { name, owner, .. } => {
            format!("volume {} is kept, with owner {}", quoted(name), printable(owner))
        }
        Step::Replicas { name, count, .. } => {
            format!("volume {} has {count} data replicas", quoted(name))
        }
        Step::Forget { name, delete, .. } if delete.is_empty() => {
            format!("the old records of volume {} are dropped; no replica is deleted", quoted(name))
        }
        Step::Forget { name, delete, .. } => {
            format!("volume {} is DELETED with its {} partitions", quoted(name), delete.len())
        }
    }
}

/// A name as a word of a command: a node may report any text as the name of a volume.
fn word(name: &str) -> &str {
    let is_plain = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_.-".contains(&it));
    if is_plain && name.len() < 64 { name } else { "VOLUME" }
}

fn decision(name: &str, doubt: Doubt) -> String {
    let (volume, word) = (quoted(name), word(name));
    match doubt {
        Doubt::Unrecorded => format!(
            "volume {volume} was created after the backup: keep it with --owner {word}=USER. If it is left over from a deleted volume, use --delete {word}"
        ),
        Doubt::Recreated => format!(
            "volume {volume} was deleted and created again after the backup: keep the new one with --owner {word}=USER"
        ),
        Doubt::Marked => format!(
            "volume {volume} was being deleted at the time of the backup, and nodes may still hold it: use --keep {word} or --delete {word}"
        ),
        Doubt::Revived => format!(
            "volume {volume} was being deleted at the time of the backup, and has been in use since: keep it with --keep {word}, or --owner {word}=USER"
        ),
        Doubt::Gone => format!(
            "volume {volume} was deleted after the backup: remove its records with --drop {word}"
        ),
    }
}

fn open(open: &Open) -> String {
    let nodes = |nodes: &[String]| abridged(nodes.iter().map(|it| printable(it)), NAMED_MAX);
    match open {
        Open::Nodes(all) => {
            format!("{} nodes are unreachable; start them: {}", all.len(), nodes(all))
        }
        Open::Starting(all) => format!(
            "these nodes are starting or awaiting admission (cfs-master ctl admit), and have not reported: {}",
            nodes(all)
        ),
        Open::Twin(volume) => format!(
            "nodes hold an earlier volume {}, whose name is in use again: it stays on the nodes. To adopt it, empty and delete the later one",
            quoted(volume)
        ),
        Open::Leaderless(volume, all) => format!(
            "{} partitions of volume {} have no reachable raft leader, or have just been moved: {}. Start or restart their nodes, or specify unknown nodes with --data-node and --meta-node. If the volume was being deleted: --delete {}",
            all.len(),
            quoted(volume),
            abridged(all.iter().copied().map(name), NAMED_MAX),
            word(volume),
        ),
        Open::Ranges(volume) => format!(
            "the inode ranges of volume {} are not contiguous: restart the meta nodes that started while it had no record, or specify an unknown node with --meta-node",
            quoted(volume)
        ),
        Open::Restart(all) => {
            format!("restart these nodes, which may run with a provisional id: {}", nodes(all))
        }
        Open::Loading(all) => format!(
            "these meta nodes have not loaded all their replicas; wait for them, or restart those that started while a volume had no record: {}",
            nodes(all)
        ),
        Open::Unseen(ids) => format!(
            "unknown nodes are requesting data partitions {}: specify one of these nodes with --data-node",
            abridged(ids.iter(), NAMED_MAX)
        ),
        Open::Clash(of, volume, on) => format!(
            "{} holds {} for volume {}, but another volume uses that partition id: the replica stays on the node",
            printable(on),
            name(*of),
            quoted(volume)
        ),
        Open::SameId(node) => format!(
            "raft groups know {} by id {}, which cannot be assigned to it: its address may have changed",
            printable(&node.addr),
            node.id
        ),
    }
}

/// The reply of `/admit`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AdmissionView {
    /// Addresses of nodes that ask to register, and are held back.
    pub held: Vec<String>,
    /// Addresses that may register, and have not yet.
    pub admitted: Vec<String>,
}

impl AdmissionView {
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let admitted: Vec<String> = cluster.state.admissions.keys().cloned().collect();
        let held = cluster.reports.newcomers.held(cluster.now).map(|(_, addr)| addr.clone());
        Self { held: held.filter(|addr| !admitted.contains(addr)).collect(), admitted }
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        self.held.iter().for_each(|addr| _ = writeln!(text, "held: {}", printable(addr)));
        self.admitted.iter().for_each(|addr| _ = writeln!(text, "admitted: {}", printable(addr)));
        text + match self.held.is_empty() {
            true => "no nodes are awaiting admission\n",
            false => {
                "Admit only new, empty nodes: an admitted node sets aside any replicas it already has. If a known node's address has changed, restore its old address instead.\n"
            }
        }
    }
}

//! The verdict on a zone's room, for people.

use super::units::{count, size};
use crate::model::MediaType;
use crate::plan::autopilot::capacity::Verdict;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
#[non_exhaustive]
pub struct RoomView {
    pub zone: String,
    /// `data` or `meta`.
    pub kind: String,
    /// Empty for meta nodes, and for data nodes without one.
    pub medium: String,
    /// A partition of three replicas fits into the zone.
    pub can_create: bool,
    /// The zone's other machines can take the replicas of its largest one.
    pub can_heal: bool,
    /// All that, and what to add.
    pub text: String,
}

impl RoomView {
    pub(crate) fn of(it: &Verdict) -> Self {
        let creation = match it.nodes_to_add() {
            _ if it.can_create => "a volume fits".to_owned(),
            0 => "no volume fits, although nodes have room: see cfs-master ctl why node".to_owned(),
            _ => format!("no volume of three replicas fits: {}", remedy(it)),
        };
        let healing = match it.lacks_bytes {
            0 if it.can_heal() => "the largest machine can be healed".to_owned(),
            0 if it.has_spare => format!(
                "healing machine {} finds no target for {}: add a node",
                it.largest,
                count(it.stranded, "replica")
            ),
            0 => "no spare machine to heal three replicas on: add one".to_owned(),
            bytes => format!("healing machine {} lacks {}: add nodes", it.largest, size(bytes)),
        };
        let answer = match it.up {
            0 => "no node is up".to_owned(),
            _ => format!("{creation}; {healing}"),
        };
        Self {
            zone: it.zone.clone(),
            kind: it.pool.kind().word().to_owned(),
            medium: medium(it).unwrap_or_default(),
            can_create: it.can_create,
            can_heal: it.can_heal(),
            text: format!("{}, {}: {answer}", place(it), it.pool.kind().word()),
        }
    }
}

fn medium(it: &Verdict) -> Option<String> {
    (it.pool.media() != MediaType::UNSPECIFIED).then(|| it.pool.media().text().to_string())
}

pub(crate) fn place(it: &Verdict) -> String {
    format!("zone {}{}", it.zone, medium(it).map(|it| format!(" ({it})")).unwrap_or_default())
}

/// What lets a partition be created.
pub(crate) fn remedy(it: &Verdict) -> String {
    format!("add {}", count(it.nodes_to_add(), &format!("{} node", it.pool.kind().word())))
}

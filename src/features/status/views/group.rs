//! The masters as any of them sees them, with or without a quorum.

use super::Summary;
use crate::view::incident::Incident;
use crate::view::masters::MasterView;
use cfs_master_base::quorum::Quorum;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct MasterRow {
    #[serde(rename = "ID")]
    pub id: u64,
    pub addr: String,
    pub votes: bool,
    /// `leader`, `follower`, `candidate`, `joining`, `not joined`, `stalled` or `down`; `up` if it tells no more.
    pub state: String,
    pub version: String,
    pub term: Option<u64>,
    /// The last entry of its log.
    pub index: Option<u64>,
    pub applied: Option<u64>,
}

impl MasterRow {
    pub(crate) fn in_state(state: &str) -> Self {
        Self { state: state.into(), ..Self::default() }
    }

    pub(crate) fn seen(it: MasterView) -> Self {
        let state = super::first_word([(it.leads, "leader"), (it.active, "follower")], "down");
        Self { id: it.id, addr: it.addr, votes: it.votes, state, ..Self::default() }
    }
}

/// The cluster as a leader last saw it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct LastKnown {
    pub age_secs: u64,
    pub summary: Summary,
    pub problems: Vec<String>,
}

/// The reply of `/status/masters`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct GroupStatus {
    pub name: String,
    pub seen_from: String,
    pub masters: Vec<MasterRow>,
    /// The masters that can vote now, and how many a quorum needs.
    pub voting: usize,
    pub needed: usize,
    /// Only without a quorum.
    pub incident: Option<Incident>,
    /// `None` if this master has not heard a leader since its start.
    pub last_known: Option<LastKnown>,
}

impl GroupStatus {
    pub(crate) fn of(
        name: &str,
        seen_from: String,
        masters: Vec<MasterRow>,
        last_known: Option<LastKnown>,
    ) -> Self {
        let voters = masters.iter().filter(|it| it.votes);
        let out: Vec<&MasterRow> = voters
            .clone()
            .filter(|it| ["down", "stalled", "not joined"].contains(&&*it.state))
            .collect();
        let (all, needed) = (voters.clone().count(), Quorum::size(voters.count()));
        let voting = all - out.len();
        // A new group bootstraps as soon as all its peers run.
        let is_forming = masters
            .iter()
            .all(|it| it.state != "down" && it.term <= Some(1) && it.state != "stalled")
            && last_known.is_none();
        let incident = (voting < needed && !is_forming).then(|| Incident {
            code: "MASTER_NO_QUORUM".into(),
            severity: "error".into(),
            cause: format!("The masters have no quorum: {voting} of {all} can vote, and {needed} must"),
            effect: "Mounted clients keep working. New mounts, node starts, healing and all changes wait".into(),
            next: "The masters elect a leader within seconds of having a quorum".into(),
            action: action(&out, needed - voting),
            ..Incident::default()
        });
        Self { name: name.into(), seen_from, masters, voting, needed, incident, last_known }
    }
}

fn action(out: &[&MasterRow], lacking: usize) -> String {
    let each = out.iter().map(|MasterRow { addr, state, .. }| match state.as_str() {
        "down" => format!("start {addr} or repair its network"),
        "stalled" => format!("check the disk of {addr}"),
        _ => format!("read in the log of {addr} why it has not joined"),
    });
    format!(
        "Bring back at least {lacking}: {}. Only if their stores are permanently lost, restore from a survivor or a backup (docs/operating/masters.md)",
        each.collect::<Vec<_>>().join("; ")
    )
}

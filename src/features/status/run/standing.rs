//! Asks every master for its raft state. This needs no leader.

use super::journal::last_known;
use crate::features::status::views::{GroupStatus, MasterRow};
use crate::ids::MasterId;
use crate::master::Master;
use crate::master::group::masters::masters;
use crate::observe::BUILD;
use crate::raft::State;
use bytes::Bytes;
use futures::future::join_all;
use std::time::Duration;

const ERRAND: &[u8] = b"standing";
const RESPONDS_WITHIN: Duration = Duration::from_millis(800);

fn own(master: &Master) -> MasterRow {
    let status = master.raft().status();
    let state = match status.role.state {
        _ if master.standstill().is_some() => "stalled",
        State::Leader => "leader",
        State::Follower => "follower",
        State::Candidate => "candidate",
        State::Learner => "joining",
        State::Out => "not joined",
    };
    MasterRow {
        state: state.into(),
        version: BUILD.get().map_or(env!("CARGO_PKG_VERSION"), String::as_str).into(),
        term: Some(status.role.term.0),
        index: Some(status.last.0),
        applied: Some(status.applied.0),
        ..MasterRow::default()
    }
}

pub fn answer(master: &Master, errand: &[u8]) -> Option<Bytes> {
    (errand == ERRAND).then(|| serde_json::to_vec(&own(master)).ok().map(Bytes::from))?
}

async fn ask(master: &Master, addr: &str) -> Option<MasterRow> {
    let by = master.env.now() + RESPONDS_WITHIN;
    let asked = async {
        match master.raft().send_errand(addr, Bytes::from_static(ERRAND), by).await {
            Ok(answer) => serde_json::from_slice(&answer).ok(),
            // An older release only greets.
            Err(_) => master.raft().version_of(addr).await.ok().map(|_| MasterRow::in_state("up")),
        }
    };
    master.env.until(by, asked).await.ok()?
}

pub async fn of_group(master: &Master) -> GroupStatus {
    let membership = &master.raft().membership();
    let row = |(id, addr): (MasterId, String)| async move {
        let told =
            if id == master.config.id { Some(own(master)) } else { ask(master, &addr).await };
        let votes = membership.members.get(&id).is_none_or(|it| !it.learner);
        MasterRow { id: id.0, addr, votes, ..told.unwrap_or_else(|| MasterRow::in_state("down")) }
    };
    let rows = match master.mirror.get() {
        Some(_) => master.members().into_iter().map(MasterRow::seen).collect(),
        None => join_all(masters(master).into_iter().map(row)).await,
    };
    GroupStatus::of(&master.config.cluster_name, master.own_addr(), rows, last_known(master))
}

//! Confirms a change of raft members that an old data node says is done.
//!
//! A follower forwards the request to its leader. Before v3.5.2 it then responds with OK even if the leader has
//! refused, and the master may take any node for the leader. So only the members that it reports are evidence.

use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::nodes::fresh::report_now;
use crate::model::PartitionKind;
use crate::mutants::mutant;
use crate::plan::cluster::capability::FORWARDED_RESULT;
use crate::plan::cluster::partition::counts_since;
use crate::plan::moves::Answer;
use crate::wire::reply::ApiError;
use std::time::Duration;

/// A follower applies the change a moment after its leader.
const REPORTS_MAX: u32 = 3;
const BETWEEN_REPORTS: Duration = Duration::from_millis(500);

/// What the request was to make of a node.
#[derive(Clone, Copy)]
pub(super) enum Outcome<'a> {
    Member(&'a str),
    NoMember(&'a str),
}

pub(super) async fn confirm(
    master: &Master,
    (id, host): (PartitionId, &str),
    answer: Answer,
    outcome: Outcome<'_>,
) -> Answer {
    if !matches!(answer, Answer::Done(_))
        || !FORWARDED_RESULT.is_missing(&master.live().reports, host)
        || mutant!("an old follower repeats its leader's refusal")
    {
        return answer;
    }
    let (addr, is_member) = match outcome {
        Outcome::Member(addr) => (addr, true),
        Outcome::NoMember(addr) => (addr, false),
    };
    let since = master.env.now().0;
    for _ in 0..REPORTS_MAX {
        report_now(master, [(PartitionKind::Data, host.to_owned())].into()).await;
        let dp = master.state().data_partitions.get(&id).cloned();
        if dp.is_none_or(|dp| {
            counts_since(&master.reports(), &*dp, host, addr, since) == Some(is_member)
        }) {
            return answer;
        }
        master.env.sleep(BETWEEN_REPORTS).await;
    }
    Answer::Unknown(ApiError::internal(format!(
        "{host} does not report the change of raft members"
    )))
}

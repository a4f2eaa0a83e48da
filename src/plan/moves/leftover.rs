//! Deletes what a node still holds after its replica was removed from the partition. If a late
//! request made the node a raft member again, it is removed from the raft group too.
//!
//! Invariant: neither a host nor a node that its move asks is told to delete. A request still under
//! way when the leftover is settled would delete the replica of a node that is a host again.

use super::LATE_MAX;
use super::allowed::REPORTED_WITHIN_SECS;
use crate::ids::Term;
use crate::model::{Leftover, Move, PartitionKind, Phase};
use crate::waits::Reason;
use std::time::Duration;

/// Pause after a failed request.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// A v3.5.3 node whose replica is deleted in the midst of a copy keeps a connection with unread replies,
/// and can crash over them later.
const COPY_ENDS_WITHIN: Duration = Duration::from_secs(30);

/// What this leader knows of a leftover besides its record. Times are monotonic: the wall clock may
/// jump while a packet is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Known {
    /// When this leader learned of it.
    pub since: Duration,
    /// When the node last confirmed that it has no replica.
    pub confirmed: Option<Duration>,
    /// When a request of this leader was last lost: it may still be executed.
    pub lost: Option<Duration>,
    /// When the last request failed.
    pub failed_at: Option<Duration>,
}

impl Known {
    /// A leftover that this leader has just learned of.
    pub fn new(now: Duration) -> Self {
        Self { since: now, confirmed: None, lost: None, failed_at: None }
    }

    /// No late request can be executed from then on.
    fn settled_at(&self) -> Duration {
        self.lost.unwrap_or(self.since) + LATE_MAX
    }
}

/// The situation in which a step is decided.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub term: Term,
    /// Monotonic.
    pub now: Duration,
    /// The node is registered.
    pub registered: bool,
    /// The node is known to be down.
    pub down: bool,
    /// It is a host of the partition.
    pub is_host: bool,
    /// The move that removed the replica also deletes it.
    pub in_move: bool,
    /// It is a raft member. `None`: no replica that could know has reported.
    pub is_member: Option<bool>,
    /// There is a node that can be asked to remove it from the raft group.
    pub can_expel: bool,
}

/// What to do about a leftover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Ask,
    /// Remove it from the raft group.
    Expel,
    /// The node has no replica and will get none: forget the leftover.
    End,
}

/// Does the partition's move delete the replica on this node?
pub fn in_move(mv: Option<&Move>, addr: &str) -> bool {
    mv.is_some_and(|mv| mv.phase == Phase::Deleting && mv.from == addr)
}

/// Whether to treat the node as a raft member if the leader does not report them. Removing one that is none changes
/// nothing. So it is removed at once, and again when no late request can have added it. `expelled_at`: when the
/// leader last confirmed that.
pub fn may_be_member(
    leftover: &Leftover,
    known: &Known,
    expelled_at: Option<Duration>,
    (term, now): (Term, Duration),
) -> bool {
    let over = known.settled_at();
    !is_certain(leftover, known, term) && expelled_at.is_none_or(|at| at < over && over <= now)
}

fn is_certain(leftover: &Leftover, known: &Known, term: Term) -> bool {
    leftover.term == term && !leftover.doubtful && known.lost.is_none()
}

/// The next step. A leftover of this term without lost requests is settled by the first
/// confirmation. Any other needs one after [`LATE_MAX`], and a report that the raft group lacks it.
///
/// # Errors
/// It has to wait, at most until this time before it is looked at again.
pub fn step(
    leftover: &Leftover,
    known: &Known,
    at: &Now,
) -> Result<Step, (Reason, Option<Duration>)> {
    // A replica that was down may still list a node that has left the cluster since.
    let may_be_listed = leftover.kind == PartitionKind::Data && leftover.doubtful;
    let reported_by = known.since + Duration::from_secs(REPORTED_WITHIN_SECS);
    let over = known.settled_at();
    match at.is_member {
        _ if at.registered => {}
        Some(true) if may_be_listed => {}
        None if may_be_listed && at.now < reported_by => {
            return Err((Reason::MembersUnknown, Some(reported_by)));
        }
        // A late removal goes by address, so it would expel the node if that joined again.
        _ if may_be_listed && at.now < over => return Err((Reason::LatePacket, Some(over))),
        _ => return Ok(Step::End),
    }
    if at.is_host || at.in_move {
        return Err((Reason::LeftoverInUse, None));
    }
    let rests =
        known.failed_at.map(|failed| failed + ASK_AGAIN_AFTER).filter(|again| *again > at.now);
    let retry = |why: &str| {
        Err((Reason::Retry { secs: ASK_AGAIN_AFTER.as_secs(), why: why.to_owned() }, rests))
    };
    if at.is_member == Some(true) {
        return match rests {
            Some(_) => retry("the raft group has not removed the node yet"),
            None if at.can_expel => Ok(Step::Expel),
            None => Err((Reason::NoLeader, None)),
        };
    }
    match known.confirmed {
        Some(_) if is_certain(leftover, known, at.term) => return Ok(Step::End),
        Some(when) if when >= over && at.is_member.is_some() => return Ok(Step::End),
        Some(when) if when >= over => return Err((Reason::MembersUnknown, None)),
        Some(_) if at.now < over => return Err((Reason::LatePacket, Some(over))),
        _ => {}
    }
    if leftover.may_copy && at.now < known.since + COPY_ENDS_WITHIN {
        return Err((Reason::LateCopy, Some(known.since + COPY_ENDS_WITHIN)));
    }
    // Without a leader nobody knows whether it votes, and v3.5.3 cannot force a meta group.
    if leftover.kind == PartitionKind::Meta && leftover.doubtful && at.is_member.is_none() {
        return Err((Reason::MembersUnknown, None));
    }
    if at.down {
        return Err((Reason::LeftoverNodeDown, None));
    }
    rests.map_or(Ok(Step::Ask), |_| retry("the node failed to delete the replica"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This many seconds after this leader learned of it.
    fn at(secs: u64) -> Now {
        let now = SINCE + Duration::from_secs(secs);
        Now {
            term: Term(3),
            now,
            registered: true,
            down: false,
            is_host: false,
            in_move: false,
            is_member: Some(false),
            can_expel: true,
        }
    }

    const SINCE: Duration = Duration::from_secs(5_000);

    fn leftover() -> Leftover {
        Leftover { term: Term(3), since: 1_000, ..Leftover::default() }
    }

    fn confirmed(secs: u64) -> Known {
        Known { confirmed: Some(SINCE + Duration::from_secs(secs)), ..Known::new(SINCE) }
    }

    fn waits(leftover: &Leftover, known: &Known, now: &Now) -> bool {
        step(leftover, known, now).is_err()
    }

    #[test]
    fn the_first_confirmation_settles_a_leftover_without_other_requests() {
        assert_eq!(super::step(&leftover(), &Known::new(SINCE), &at(0)), Ok(Step::Ask));
        assert_eq!(super::step(&leftover(), &confirmed(0), &at(0)), Ok(Step::End));
    }

    #[test]
    fn a_lost_request_an_earlier_leader_and_a_doubtful_end_take_two_minutes() {
        let cases = [
            (leftover(), Known { lost: Some(SINCE), ..confirmed(0) }),
            (Leftover { term: Term(2), ..leftover() }, confirmed(0)),
            (Leftover { doubtful: true, ..leftover() }, confirmed(0)),
        ];
        for (leftover, known) in cases {
            assert!(waits(&leftover, &known, &at(100)));
            assert_eq!(
                super::step(&leftover, &known, &at(120)),
                Ok(Step::Ask),
                "the replica may have come back since it was confirmed"
            );
            let again = Known { lost: known.lost, ..confirmed(120) };
            assert_eq!(super::step(&leftover, &again, &at(121)), Ok(Step::End));
            let none_heard = Now { is_member: None, ..at(121) };
            assert!(waits(&leftover, &again, &none_heard), "it may be a member of the raft group");
        }
    }

    #[test]
    fn two_minutes_count_from_the_last_request_that_was_lost() {
        let known = Known { lost: Some(SINCE + Duration::from_secs(60)), ..confirmed(70) };
        assert!(waits(&leftover(), &known, &at(179)));
        assert_eq!(super::step(&leftover(), &known, &at(180)), Ok(Step::Ask));
    }

    #[test]
    fn a_member_of_the_raft_group_is_expelled_before_anything_is_settled() {
        let member = Now { is_member: Some(true), ..at(0) };
        assert_eq!(super::step(&leftover(), &confirmed(0), &member), Ok(Step::Expel));
        let failed = Known { failed_at: Some(SINCE), ..confirmed(0) };
        assert!(waits(&leftover(), &failed, &member));
        let leaderless = Now { can_expel: false, ..member };
        assert!(waits(&leftover(), &confirmed(0), &leaderless));
    }

    #[test]
    fn an_unregistered_node_is_still_expelled_and_never_asked() {
        let (left, known) = (Leftover { doubtful: true, ..leftover() }, Known::new(SINCE));
        let step = |secs, is_member| {
            super::step(&left, &known, &Now { registered: false, is_member, ..at(secs) })
        };
        assert!(step(29, None).is_err());
        assert_eq!(step(5, Some(true)), Ok(Step::Expel));
        let over = LATE_MAX.as_secs();
        assert!(step(over - 1, Some(false)).is_err());
        assert_eq!((step(over, Some(false)), step(over, None)), (Ok(Step::End), Ok(Step::End)));
    }

    #[test]
    fn a_host_a_node_that_is_down_and_one_whose_move_asks_it_are_asked_nothing() {
        let known = Known::new(SINCE);
        assert!(waits(&leftover(), &known, &Now { in_move: true, is_member: Some(true), ..at(0) }));
        assert!(waits(&leftover(), &known, &Now { is_host: true, ..at(9_000) }));
        assert!(waits(&leftover(), &known, &Now { down: true, ..at(9_000) }));
        assert_eq!(
            super::step(&leftover(), &known, &Now { registered: false, ..at(0) }),
            Ok(Step::End)
        );
    }
}

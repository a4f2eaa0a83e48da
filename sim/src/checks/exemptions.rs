//! The cases that a check does not judge, and how often each applied in this run. An exemption that
//! applies all the time has switched its check off.
//!
//! A run has one thread, so the counts are the thread's.

use super::Violation;
use std::cell::RefCell;

/// A case that a check does not judge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exemption {
    LostQuorum,
    Standing,
    Discarded,
    QuotaAfterLoss,
    VolumeAfterLoss,
    NoReader,
    SearchGivenUp,
    ReplayedReports,
    SlowCpu,
    ShortRanges,
    ReplacedDisk,
    DeposedLeader,
    RaisedWeight,
    FreshChange,
    Adoption,
    Condemned,
    StalledCopy,
    NoEvidence,
    OpenFile,
}

/// Each exemption with its invariant and its case, in the order of their declaration.
pub const ALL: [(Exemption, &str); 19] = [
    (Exemption::LostQuorum, "T4: a partition without quorum after a loss"),
    (Exemption::Standing, "T4: work that truly waits for a lost node, room or an operator"),
    (Exemption::Discarded, "T4: a discarded partition"),
    (Exemption::QuotaAfterLoss, "T5: quotas after a lost node"),
    (Exemption::VolumeAfterLoss, "L1: a new volume after a lost node"),
    (Exemption::NoReader, "A1: reads in a very large cluster"),
    (Exemption::SearchGivenUp, "A1: a linearizability search that was given up"),
    (Exemption::ReplayedReports, "A4: replayed reports"),
    (Exemption::SlowCpu, "A7: slow CPU"),
    (Exemption::ShortRanges, "G9: short inode ranges"),
    (Exemption::ReplacedDisk, "R4: a replaced disk"),
    (Exemption::DeposedLeader, "A12: a deposed leader that does not know it yet"),
    (Exemption::RaisedWeight, "A10: an error that says that it has raised a weight"),
    (
        Exemption::FreshChange,
        "G11 to G13, P6 to P8: a choice just after a change of nodes or settings",
    ),
    (Exemption::Adoption, "G2 to G5, G7, A11: restored records that adoption has not completed"),
    (Exemption::Condemned, "T7: a replica that a scrub has condemned, or a Go master has expelled"),
    (Exemption::StalledCopy, "P5: an earlier move whose partition has no quorum"),
    (Exemption::NoEvidence, "T6, T11, T12: damage that no reachable node could show"),
    (
        Exemption::OpenFile,
        "T7: one of three replicas on old nodes, beside a file that gets appends",
    ),
];

/// How often a check met its subject, and how often it was excused then.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub met: u64,
    pub excused: u64,
}

/// The tallies of a run, in the order of [`ALL`].
pub type Tallies = [Tally; ALL.len()];

thread_local!(static TALLIES: RefCell<Tallies> = RefCell::default());

impl Exemption {
    /// Counts that the check met its subject, and returns `excused`.
    pub fn applies(self, excused: bool) -> bool {
        TALLIES.with_borrow_mut(|all| {
            all[self as usize].met += 1;
            all[self as usize].excused += u64::from(excused);
        });
        excused
    }

    /// Counts a verdict, and drops a violation if this case `holds`.
    pub fn excuses(self, verdict: Result<(), Violation>, holds: bool) -> Result<(), Violation> {
        match self.applies(holds && verdict.is_err()) {
            true => Ok(()),
            false => verdict,
        }
    }
}

/// The tallies since the last call.
pub fn take() -> Tallies {
    TALLIES.take()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_exemption_is_counted_under_its_own_name() {
        for (at, (exemption, name)) in ALL.into_iter().enumerate() {
            assert!(exemption.applies(true) && !exemption.applies(false));
            let mut expected = Tallies::default();
            expected[at] = Tally { met: 2, excused: 1 };
            assert_eq!(take(), expected, "{name}");
        }
    }
}

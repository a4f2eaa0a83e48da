//! Faults wait only for marks that their run can reach.

use crate::run::faults::fault::Fault;
use crate::run::setup::options::{Disaster, Options, Profile};
use crate::world::entropy::Stream;
use cfs_master::marks::Branch;

/// Gives every fault that waits for an unreachable mark another one.
pub fn correct(mut options: Options) -> Options {
    let mut stream = Stream::new(options.seed, &["options", "aims"]);
    let reachable: Vec<Branch> =
        Branch::ALL.iter().copied().filter(|it| can_reach(&options, *it)).collect();
    let marks = options.faults.iter_mut().filter_map(|it| it.aim.as_mut()?.mark.as_mut());
    marks
        .filter(|mark| !reachable.contains(mark))
        .for_each(|mark| *mark = *stream.pick(&reachable));
    options
}

fn can_reach(options: &Options, mark: Branch) -> bool {
    use Branch::*;
    let (has_masters, has_nodes) =
        (options.profile != Profile::Moves, options.profile != Profile::Raft);
    match mark {
        AdoptionHalfway | AdoptionEnds => {
            matches!(options.disaster, Some(Disaster::Restore | Disaster::Rebuild))
        }
        // Other marks are rare during a recovery, and a fault that takes any mark still finds them.
        _ if options.disaster.is_some() => matches!(mark, TermBegins | ForcedRemoval),
        SnapshotSending | SnapshotFailed | SnapshotInstalled | InstallInterrupted
        | MembershipChanged | StateDistrusted | ReadRoundFailed => {
            has_masters && options.masters > 1
        }
        ProposalDisplaced | CommitConflicts | CommitMerged | CommitUnsure | CommitUnknown => {
            has_masters
        }
        ForwardFailed => has_masters && has_nodes && options.masters > 1,
        TermBegins | TermEnds | TaskPanicked | CreationFailed | CreationAbandoned
        | VolumeAbandoned | VolumeRemoved | RangeSplits | ReplicaReloads | StepNotCommitted
        | ForcedRemoval | MemberForgotten => has_masters && has_nodes,
        MemberJoined | ReplicaCreated | ReplicaPrimed | ReplicaCopied | ReplicaVerified
        | MemberLeft | SourceChanged | MoveRestarted | RollbackBegun | RollbackDone
        | AnswerLost | LeftoverExpelled => has_nodes,
        NodeLost | MovesProposed => options.config.contains_key("autopilot"),
        DamageFound | RepairOrdered => {
            options.faults.iter().any(|it| matches!(it.fault, Fault::Rot { .. }))
        }
        DrainQueued => has_masters && has_nodes,
        // Only chores get so far.
        NodeDrained => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_runs_aim_at_snapshots_and_never_at_moves() {
        let faults = (1..50).flat_map(|seed| Options::draw(seed, Profile::Raft).faults);
        let marks: Vec<Branch> = faults.filter_map(|it| it.aim?.mark).collect();
        assert!(marks.contains(&Branch::SnapshotSending) && !marks.contains(&Branch::MemberJoined));
    }
}

//! Marks on rare branches. The simulation counts them, and starts faults at them. Without the feature
//! `simulation`, which no release has, reaching one does nothing.

macro_rules! marks {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A rare branch.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[cfg_attr(feature = "simulation", derive(serde::Serialize, serde::Deserialize))]
        pub enum Branch {
            $($(#[$doc])* $name,)*
        }

        impl Branch {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }
    };
}

marks! {
    /// A leader begins to send a snapshot.
    SnapshotSending,
    /// It could not be sent.
    SnapshotFailed,
    /// A master has replaced its state by one.
    SnapshotInstalled,
    /// A starting master finds that it crashed meanwhile.
    InstallInterrupted,
    /// A change of the masters is applied.
    MembershipChanged,
    /// A master learns that its state differs from the majority's.
    StateDistrusted,
    /// The followers that a leader has chosen did not confirm its reads.
    ReadRoundFailed,
    /// A proposal did not get the index that was guessed for it.
    ProposalDisplaced,
    /// A transaction is built again after a conflict.
    CommitConflicts,
    /// A transaction shares the log entry of the one before it.
    CommitMerged,
    /// A transaction waits for the outcome of those it was built on.
    CommitUnsure,
    /// The outcome of a transaction is unknown.
    CommitUnknown,
    /// A new leader is about to start its tasks.
    TermBegins,
    /// A leader is about to stop them.
    TermEnds,
    /// One of them has panicked.
    TaskPanicked,
    /// A follower could not forward a request.
    ForwardFailed,
    /// A node has failed to create its replica of a new partition.
    CreationFailed,
    /// The creation of a partition is given up.
    CreationAbandoned,
    /// That of a volume is.
    VolumeAbandoned,
    /// The record of a deleted volume is gone.
    VolumeRemoved,
    /// A meta partition is about to be split.
    RangeSplits,
    /// A move has added a raft member.
    MemberJoined,
    /// The member has its empty replica.
    ReplicaCreated,
    /// That is about to be closed and opened.
    ReplicaReloads,
    /// It has its place in the raft log.
    ReplicaPrimed,
    /// It has all extents.
    ReplicaCopied,
    /// It is proven complete.
    ReplicaVerified,
    /// A move has removed the old member.
    MemberLeft,
    /// Another host has become the source of a copy.
    SourceChanged,
    /// A move starts again without priming.
    MoveRestarted,
    /// A move gives its target up.
    RollbackBegun,
    /// The target has left the raft group again.
    RollbackDone,
    /// The outcome of a move's request is unknown.
    AnswerLost,
    /// What follows from an answer could not be committed.
    StepNotCommitted,
    /// Hosts are about to drop a member without a quorum.
    ForcedRemoval,
    /// Some replicas still count a member that the others have dropped.
    MemberForgotten,
    /// A raft group was asked to remove a member that is no host.
    LeftoverExpelled,
    /// The autopilot is about to commit that a node is lost.
    NodeLost,
    /// It is about to commit new moves.
    MovesProposed,
    /// The scrubber is about to store findings.
    DamageFound,
    /// It is about to start the repair of a replica.
    RepairOrdered,
    /// A drain has queued its moves, and is not recorded as running yet.
    DrainQueued,
    /// A drained node is about to be removed.
    NodeDrained,
    /// Adoption has stored nodes and volumes, but not yet their partitions.
    AdoptionHalfway,
    /// It is about to end.
    AdoptionEnds,
}

#[cfg(feature = "simulation")]
type Listener = Option<Box<dyn Fn(Branch)>>;

#[cfg(feature = "simulation")]
thread_local!(static LISTENER: std::cell::RefCell<Listener> = const { std::cell::RefCell::new(None) });

impl Branch {
    /// The program has taken this branch.
    #[inline(always)]
    pub fn reach(self) {
        #[cfg(feature = "simulation")]
        LISTENER.with_borrow(|listener| listener.iter().for_each(|listener| listener(self)));
    }
}

/// Calls `listener` for each branch that this thread reaches. The program may hold its locks then.
#[cfg(feature = "simulation")]
pub fn follow(listener: impl Fn(Branch) + 'static) {
    LISTENER.set(Some(Box::new(listener)));
}

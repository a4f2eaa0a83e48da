//! The arithmetic of raft groups: those of partitions, and that of the masters.

/// A group, and how many of its members are up. That of a partition comes from its `Members`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    up: usize,
    members: usize,
}

impl Quorum {
    pub fn new(up: usize, members: usize) -> Self {
        Self { up, members }
    }

    pub fn up(self) -> usize {
        self.up
    }

    /// How many of so many members are a majority.
    pub fn size(members: usize) -> usize {
        members / 2 + 1
    }

    /// The group can elect a leader and commit.
    pub fn holds(self) -> bool {
        self.spare().is_some()
    }

    /// How many more members may fail. `None`: there is no quorum.
    pub fn spare(self) -> Option<usize> {
        self.up.checked_sub(Self::size(self.members))
    }

    /// The group with a new member, which does not vote until it has caught up.
    pub fn with_new_member(self) -> Self {
        Self::new(self.up, self.members + 1)
    }

    /// Every majority includes a member that is up, so one of them has each committed entry.
    pub fn has_every_commit(self) -> bool {
        self.up > 0 && !Self::new(self.members.saturating_sub(self.up), self.members).holds()
    }

    /// Appends bypass raft, and need every replica of a data partition.
    pub fn takes_appends(self) -> bool {
        self.up >= self.members
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_members_have_every_commit_but_are_no_quorum() {
        let half = Quorum::new(2, 4);
        assert!(half.has_every_commit() && !half.holds());
        assert!(!Quorum::new(1, 3).has_every_commit() && !Quorum::new(0, 0).has_every_commit());
        assert_eq!([1, 2, 3].map(|up| Quorum::new(up, 3).spare()), [None, Some(0), Some(1)]);
    }

    #[test]
    fn a_new_member_costs_the_quorum_of_a_group_that_lacks_one() {
        let (whole, short) = (Quorum::new(3, 3), Quorum::new(2, 3));
        assert!(whole.with_new_member().holds() && !short.with_new_member().holds());
        assert!(whole.takes_appends() && !short.takes_appends());
    }
}

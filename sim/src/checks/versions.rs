//! R13: every voter can read what the group stores.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::state::State;

/// `oldest`: the lowest version that the program of a voter supports.
pub fn check(state: &State, oldest: u32) -> Result<(), Violation> {
    super::ran("versions");
    let version = state.group_version();
    if oldest >= version {
        return Ok(());
    }
    let text = format!("a master of version {oldest} votes in a group of version {version}");
    Err(Violation::new(Invariant::R13, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_not_older_than_its_group() {
        assert!(check(&State::new(), 4).is_ok());
        assert!(check(&State::new(), 3).is_err());
    }
}

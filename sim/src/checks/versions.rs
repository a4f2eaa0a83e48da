//! R13: every voter can read what the group stores.

use super::Violation;
use cfs_master::model::Phase;
use cfs_master::state::State;

/// `oldest`: the lowest version that the program of a voter supports.
pub fn check(state: &State, oldest: u32) -> Result<(), Violation> {
    super::ran("versions");
    let moves = || state.moves.values();
    let is_verified = |phase| matches!(phase, Phase::Priming | Phase::Verifying);
    let stored = if oldest < state.group_version() {
        "a higher version"
    } else if oldest < 3 && moves().any(|it| is_verified(it.phase)) {
        "a verified move"
    } else if oldest < 3 && !state.damage.is_empty() {
        "a finding"
    } else if oldest < 4 && moves().any(|it| it.duty.is_some()) {
        "a move of the autopilot"
    } else {
        return Ok(());
    };
    let text = format!("a master of version {oldest} votes in a group that stores {stored}");
    Err(Violation::new("R13", text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_not_older_than_its_group() {
        assert!(check(&State::new(), 2).is_ok());
        assert!(check(&State::new(), 1).is_err());
    }
}

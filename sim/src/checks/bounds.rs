//! L2: every queue, map and buffer stays within its limit.

use super::Violation;
use crate::checks::Invariant;

/// Judges one filling level.
pub fn check(what: &str, level: u64, limit: u64) -> Result<(), Violation> {
    super::ran("bounds");
    match level <= limit {
        true => Ok(()),
        false => Err(Violation::new(Invariant::L2, format!("{what}: {level}, at most {limit}"))),
    }
}

/// Judges a level of a cluster at rest against what it was some minutes earlier.
pub fn at_rest(what: &str, before: u64, after: u64, more: u64) -> Result<(), Violation> {
    super::ran("bounds");
    match after <= before + more {
        true => Ok(()),
        false => {
            let text =
                format!("{what} grow while nobody asks for anything: {before}, then {after}");
            Err(Violation::new(Invariant::L2, text))
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_overflows_is_seen() {
        assert!(super::check("queue", 4_096, 4_096).is_ok());
        assert!(super::check("queue", 4_097, 4_096).is_err());
    }

    #[test]
    fn what_grows_at_rest_is_seen() {
        assert!(super::at_rest("records", 50, 52, 2).is_ok());
        assert!(super::at_rest("records", 50, 53, 2).is_err());
    }
}

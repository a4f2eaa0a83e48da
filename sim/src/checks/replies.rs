//! T2: a lost reply is never read as done. So each first host of a partition in the metadata has
//! answered that it created its replica. After healing T4 shows that a lost reply is not read as
//! failed either.

use super::Violation;
use crate::checks::Invariant;
use std::collections::BTreeSet;

/// Judges a partition that has just come into the metadata. `answered`: nodes that wrote an answer
/// that they created it.
pub fn check(
    kind: &str,
    partition: u64,
    hosts: &[String],
    answered: &BTreeSet<String>,
) -> Result<(), Violation> {
    super::ran("replies");
    match hosts.iter().find(|host| !answered.contains(*host)) {
        Some(host) => Err(Violation::new(
            Invariant::T2,
            format!(
                "{kind} partition {partition} is taken for created on {host}, which never said so"
            ),
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_never_answered_is_seen() {
        let hosts = ["a".to_owned(), "b".to_owned()];
        assert!(check("data", 1, &hosts, &hosts.iter().cloned().collect()).is_ok());
        assert!(check("data", 1, &hosts, &["a".to_owned()].into()).is_err());
    }
}

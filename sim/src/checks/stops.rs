//! A4: nodes that may stop, by a master's word, leave each of their partitions a majority.

use super::Violation;
use crate::checks::Invariant;

/// Judges one partition on `hosts`. `is_gone`: the replica there did not work when the master was asked.
pub fn judge(
    partition: &str,
    hosts: &[String],
    stopping: &[&str],
    is_gone: impl Fn(&str) -> bool,
) -> Result<(), Violation> {
    super::ran("stops");
    let (stop, stay): (Vec<&str>, Vec<&str>) =
        hosts.iter().map(String::as_str).partition(|host| stopping.contains(host));
    let left = stay.iter().filter(|host| !is_gone(host)).count();
    if stop.is_empty() || left > hosts.len() / 2 {
        return Ok(());
    }
    let text = format!(
        "a master said that {stopping:?} may stop: {partition} would have {left} of {} replicas",
        hosts.len()
    );
    Err(Violation::new(Invariant::A4, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_yes_that_costs_a_majority_is_seen() {
        let hosts = ["a", "b", "c"].map(str::to_owned);
        let yes = |stopping: &[&str], gone: &str| judge("p", &hosts, stopping, |host| host == gone);
        assert!(yes(&["a"], "").is_ok());
        assert!(yes(&["a", "b"], "").is_err());
        assert!(yes(&["a"], "b").is_err());
        assert!(yes(&["b"], "b").is_ok());
        assert!(yes(&["d"], "b").is_ok());
    }
}

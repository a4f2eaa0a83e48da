//! G10: a replica that lacks data does not become the first host while another host has all. Clients
//! write there first, and the others are repaired from it.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::DataPartition;

/// Judges a change of a record. `is_complete`: whether a node has all data, if it has a replica.
pub fn check(
    old: &DataPartition,
    new: &DataPartition,
    is_complete: impl Fn(&str) -> Option<bool>,
) -> Result<(), Violation> {
    super::ran("first_host");
    let Some(first) = new.hosts.first().filter(|first| old.hosts.first() != Some(first)) else {
        return Ok(());
    };
    let lacks = !is_complete(first).unwrap_or(old.has_host(first));
    match new.hosts.iter().find(|host| lacks && is_complete(host) == Some(true)) {
        None => Ok(()),
        Some(other) => {
            let id = new.partition_id;
            let text = format!(
                "{first} is the first host of data partition {id}, and lacks what {other} has"
            );
            Err(Violation::new(Invariant::G10, text))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_replica_in_front_is_seen() {
        let on = |hosts: &str| DataPartition {
            hosts: hosts.split(' ').map(str::to_owned).collect(),
            ..DataPartition::default()
        };
        let is_complete = |host: &str| Some(host != "new");
        assert!(check(&on("a b"), &on("b new"), is_complete).is_ok());
        assert!(check(&on("a b"), &on("new b"), is_complete).is_err());
    }
}

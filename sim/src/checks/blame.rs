//! T10: no intact replica is condemned. Only a condemned one is replaced as damaged.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::Damage;

/// Judges the findings of a partition. `is_intact` knows what its nodes really hold.
pub fn check(damage: &Damage, is_intact: impl Fn(&str) -> bool) -> Result<(), Violation> {
    super::ran("blame");
    let certain = damage.findings.iter().filter(|it| it.certain);
    let mut condemned = certain.flat_map(|it| it.nodes.iter().map(move |host| (it.extent, host)));
    condemned.find(|(_, host)| is_intact(host)).map_or(Ok(()), |(extent, host)| {
        let id = damage.partition;
        let text = format!(
            "the intact replica of partition {id} on {host} is condemned for extent {extent}"
        );
        Err(Violation::new(Invariant::T10, text))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::model::Finding;

    #[test]
    fn an_intact_replica_may_be_named_but_not_condemned() {
        let naming = |certain| Damage {
            findings: vec![Finding { nodes: vec!["a".into()], certain, ..Finding::default() }],
            ..Damage::default()
        };
        assert!(check(&naming(true), |host| host == "a").is_err());
        assert!(check(&naming(true), |host| host != "a").is_ok());
        assert!(check(&naming(false), |_| true).is_ok());
    }
}

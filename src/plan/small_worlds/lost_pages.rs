//! When the last right version of a page leaves with its replica, that page stays listed until it is overwritten.

use super::node;
use crate::limits::PAGE;
use crate::model::{Corrupt, Damage, Finding, FindingKind};
use crate::world::choices::for_all;

#[test]
fn a_removal_lists_the_page_that_it_has_lost() {
    let page = PAGE as u64;
    for_all(|choose| {
        // Version 0 is right, and the first replica leaves.
        let replicas = choose.one(2..=3);
        let versions = choose.list(replicas, &[0, 1, 2]);
        let certain = choose.flag();
        let is_outvoted =
            |at: usize| versions.iter().filter(|it| **it == versions[at]).count() * 2 <= replicas;
        let is_named = |at: &usize| if certain { versions[*at] != 0 } else { is_outvoted(*at) };
        let nodes = Vec::from_iter((0..replicas).filter(is_named).map(node));
        if nodes.is_empty() || !versions.contains(&0) {
            return;
        }
        let start = choose.one([0, page, 5 * page]);
        let offset = start + choose.one([0, 1, page - 1]);
        let finding = Finding {
            extent: 9,
            offset,
            kind: FindingKind::Differs,
            nodes,
            certain,
            ..Finding::default()
        };
        let mut damage = Damage { findings: vec![finding.clone()], ..Damage::default() };
        let staying = Vec::from_iter((1..replicas).map(node));
        let is_chosen = choose.flag();
        let mut corrupt = Corrupt::default();
        corrupt.inherit(&mut damage, &node(0), &staying, is_chosen);

        let case = format!("{versions:?} with {finding:?}, chosen {is_chosen}");
        let is_lost = !versions[1..].contains(&0);
        let may_be_lost = !versions[1..].contains(&versions[0]) && !is_chosen;
        let listed = Vec::from_iter(corrupt.iter().map(|(_, it)| it.clone()));
        assert_eq!(
            listed.len(),
            usize::from(if certain { is_lost } else { may_be_lost }),
            "{case}"
        );
        assert_eq!(damage.findings.is_empty(), certain && is_lost, "{case}");
        for it in listed {
            assert_eq!((it.extent, it.offset, it.certain), (9, start, certain), "{case}");
            corrupt.add(damage.partition, it.clone());
            corrupt.replace(damage.partition, &it, None);
        }
        assert_eq!(corrupt, Corrupt::default(), "an overwrite has not ended it: {case}");
    });
}

//! The damaged extents of a partition whose findings have no room in its record.
//!
//! A host's last finding stands for them, so it ends only when they have been read again.

use crate::{Damage, Finding};
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Those extents by condemned host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Unlisted(BTreeMap<String, RangeSet<u64>>);

impl Unlisted {
    pub fn add(&mut self, finding: &Finding) {
        for host in condemned(finding) {
            self.0.entry(host.clone()).or_default().insert(finding.extent..finding.extent + 1);
        }
    }

    /// They have been read again.
    pub fn forget(&mut self, extents: &[u64]) {
        self.0.retain(|_, all| {
            extents.iter().for_each(|it| all.remove(*it..it + 1));
            !all.is_empty()
        });
    }

    /// The extents that the finding may stand for.
    pub fn behind<'a>(&'a self, finding: &'a Finding) -> impl Iterator<Item = u64> + 'a {
        let of_hosts = condemned(finding).filter_map(|host| self.0.get(host));
        of_hosts.flat_map(RangeSet::iter).cloned().flatten()
    }

    /// Without the finding, `rest` would acquit a host that has such extents.
    pub fn needs(&self, finding: &Finding, rest: &Damage) -> bool {
        condemned(finding).any(|host| self.0.contains_key(host) && !rest.condemns(host))
    }
}

fn condemned(finding: &Finding) -> impl Iterator<Item = &String> {
    finding.nodes.iter().filter(|_| finding.certain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_stands_only_for_the_proven_damage_of_its_host() {
        let finding = |extent, host: &str, certain| Finding {
            extent,
            certain,
            nodes: vec![host.into()],
            ..Finding::default()
        };
        let (mut unlisted, none) = (Unlisted::default(), Damage::default());
        unlisted.add(&finding(7, "a", true));
        unlisted.add(&finding(8, "b", false));
        assert!(unlisted.behind(&finding(1, "a", true)).eq([7]));
        assert!(unlisted.needs(&finding(1, "a", true), &none));
        assert!(!unlisted.needs(&finding(1, "b", true), &none));
        unlisted.forget(&[7]);
        assert!(!unlisted.needs(&finding(1, "a", true), &none));
    }
}

//! The cheap comparison: what the lists of extents of the replicas say. It only gives suspicions.

use crate::wire::request::Extent;
use std::collections::BTreeMap;

/// What the replicas list of one extent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listed(pub Vec<Extent>);

/// By extent.
pub fn by_extent(lists: Vec<Vec<Extent>>) -> BTreeMap<u64, Listed> {
    let mut all: BTreeMap<u64, Listed> = BTreeMap::new();
    let with_bytes = lists.into_iter().flatten().filter(|extent| extent.bytes() > 0);
    with_bytes.for_each(|extent| all.entry(extent.id).or_default().0.push(extent));
    all
}

impl Listed {
    pub fn hosts(&self) -> Vec<String> {
        self.0.iter().map(|extent| extent.source.clone()).collect()
    }

    /// The replicas that have this byte.
    pub fn having(&self, offset: u64) -> Self {
        Self(
            self.0
                .iter()
                .filter(|it| it.ranges().any(|it| it.contains(&offset)))
                .cloned()
                .collect(),
        )
    }

    /// The part that all of them have.
    pub fn common(&self) -> Extent {
        let least = |of: fn(&Extent) -> u64| self.0.iter().map(of).min().unwrap_or_default();
        Extent {
            size: least(|it| it.size),
            snapshot_end: least(|it| it.snapshot_end),
            ..Extent::default()
        }
    }

    /// The bytes that at least half of so many replicas have. What fewer have was not acknowledged, or
    /// is being deleted.
    pub fn expected(&self, replicas: usize) -> u64 {
        let mut sizes: Vec<u64> = self.0.iter().map(Extent::bytes).collect();
        sizes.sort_unstable_by(|one, other| other.cmp(one));
        sizes.get(replicas.div_ceil(2) - 1).copied().unwrap_or_default()
    }

    pub fn bytes_on(&self, host: &str) -> u64 {
        self.0.iter().find(|extent| extent.source == host).map_or(0, Extent::bytes)
    }

    pub fn lacks_crc(&self) -> bool {
        self.0.iter().any(|extent| extent.crc == 0)
    }

    /// Two have the same size and different CRCs. An extent has one only ten minutes after its last
    /// append, and a tiny one never.
    pub fn crcs_differ(&self) -> bool {
        let with_crc = || self.0.iter().filter(|extent| extent.crc != 0);
        with_crc()
            .any(|one| with_crc().any(|other| one.bytes() == other.bytes() && one.crc != other.crc))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::choices::for_all;

    fn listed(extents: &[(u64, u32)]) -> Listed {
        Listed(
            extents.iter().map(|&(size, crc)| Extent { size, crc, ..Extent::default() }).collect(),
        )
    }

    #[test]
    fn a_byte_is_common_exactly_if_each_replica_has_it_also_in_a_snapshot() {
        const END: u64 = Extent::SIZE_MAX;
        for_all(|choose| {
            let sizes = [(); 3].map(|()| (choose.one(0..3), choose.one([0, END + 1, END + 2])));
            let extent = |(size, snapshot_end)| Extent { size, snapshot_end, ..Extent::default() };
            let listed = Listed(sizes.map(extent).into());
            for byte in (0..3).chain(END..END + 3) {
                let is_common = listed.common().ranges().any(|it| it.contains(&byte));
                assert_eq!(is_common, listed.having(byte) == listed, "{byte} of {sizes:?}");
            }
        });
    }

    #[test]
    fn only_what_half_of_the_replicas_have_is_expected_and_only_two_crcs_differ() {
        assert_eq!(listed(&[(9, 0), (9, 0)]).expected(3), 9);
        assert_eq!(listed(&[(9, 0), (5, 0), (5, 0)]).expected(3), 5);
        assert_eq!(listed(&[(9, 0)]).expected(3), 0);
        assert_eq!(listed(&[(9, 0)]).expected(2), 9);
        assert!(listed(&[(9, 1), (9, 0), (9, 2)]).crcs_differ());
        assert!(!listed(&[(9, 1), (9, 0), (8, 2)]).crcs_differ());
    }
}

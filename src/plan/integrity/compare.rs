//! Tells real differences between replicas from writes in flight.
//!
//! Replicas are read at different moments, so they may differ although none is wrong. A byte is
//! settled once all replicas agree on it, or once it changes on one: then an overwrite has reached
//! it, which the others apply too. A byte that differs in the same way in every round, with all
//! replicas caught up in between, is a real difference.

use crate::limits::PAGE;
use crate::wire::request::Extent;
use std::collections::{BTreeMap, BTreeSet};

/// The bytes of a range that are not settled yet.
pub struct Suspects {
    /// What each replica had in the first round.
    first: Vec<Vec<u8>>,
    offsets: Vec<usize>,
}

impl Suspects {
    /// The first round: the same range of each replica.
    pub fn of(first: Vec<Vec<u8>>) -> Self {
        let differs = |at: &usize| first.iter().any(|bytes| bytes[*at] != first[0][*at]);
        Self { offsets: (0..first[0].len()).filter(differs).collect(), first }
    }

    /// Another round.
    pub fn narrow(&mut self, now: &[Vec<u8>]) {
        let first = &self.first;
        self.offsets.retain(|at| first.iter().zip(now).all(|(then, now)| then[*at] == now[*at]));
    }

    pub fn are_settled(&self) -> bool {
        self.offsets.is_empty()
    }

    /// For each page with suspects: the first of them, and the replicas grouped by what they have.
    pub fn by_page(&self) -> Vec<(usize, Vec<Vec<usize>>)> {
        let of_page = |offsets: &[usize]| {
            let mut groups: BTreeMap<Vec<u8>, Vec<usize>> = BTreeMap::new();
            for (replica, bytes) in self.first.iter().enumerate() {
                groups
                    .entry(offsets.iter().map(|at| bytes[*at]).collect())
                    .or_default()
                    .push(replica);
            }
            let mut groups: Vec<_> = groups.into_values().collect();
            groups.sort();
            (offsets[0], groups)
        };
        self.offsets.chunk_by(|one, other| one / PAGE == other / PAGE).map(of_page).collect()
    }
}

/// What a new replica has to hold: each extent that any of these replicas has, from one that has
/// most of it. Among those the CRC that most share decides. Where CRCs differ without a majority, the
/// version on `leaving` is kept. Else the order of the lists decides. `is_bad` names the extents of a
/// host that are known to be damaged.
pub fn wanted(
    lists: &[Vec<Extent>],
    leaving: &str,
    is_bad: impl Fn(&Extent) -> bool,
) -> Vec<Extent> {
    let mut by_id: BTreeMap<u64, Vec<&Extent>> = BTreeMap::new();
    lists.iter().flatten().for_each(|extent| by_id.entry(extent.id).or_default().push(extent));
    let best = |all: Vec<&Extent>| {
        let votes =
            |it: &Extent| all.iter().filter(|other| it.crc != 0 && other.crc == it.crc).count();
        let is_contested =
            |it: &Extent| it.crc != 0 && all.iter().any(|other| ![0, it.crc].contains(&other.crc));
        let would_be_lost = |it: &Extent| it.source == leaving && is_contested(it);
        // A CRC that only one has says nothing.
        let rank = |it: &&&Extent| (!is_bad(it), it.bytes(), votes(it).max(1), would_be_lost(it));
        all.iter().rev().max_by_key(rank).map(|extent| (*extent).clone())
    };
    by_id.into_values().filter_map(best).filter(|extent| extent.bytes() > 0).collect()
}

/// The extents of which these replicas have different CRCs.
pub fn contested(lists: &[Vec<Extent>]) -> BTreeSet<u64> {
    let mut crcs: BTreeMap<u64, u32> = BTreeMap::new();
    let known = lists.iter().flatten().filter(|extent| extent.crc != 0);
    known.filter(|it| *crcs.entry(it.id).or_insert(it.crc) != it.crc).map(|it| it.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_in_flight_is_settled_and_a_stale_byte_beside_it_is_not() {
        let page = |stale: u8, written: u8| [vec![stale, written], vec![0; PAGE]].concat();
        let mut suspects = Suspects::of(vec![page(1, 5), page(1, 4), page(9, 4)]);
        suspects.narrow(&[page(1, 6), page(1, 5), page(9, 5)]);
        assert_eq!(suspects.by_page(), [(0, vec![vec![0, 1], vec![2]])]);
        suspects.narrow(&[page(2, 6), page(2, 6), page(2, 6)]);
        assert!(suspects.are_settled(), "an overwrite has healed it");
    }

    #[test]
    fn each_extent_is_copied_from_a_replica_that_has_all_of_it_undamaged() {
        let of = |host: &str, extents: &[(u64, u64, u32)]| -> Vec<Extent> {
            let extent = |&(id, size, crc)| Extent {
                id,
                size,
                crc,
                source: host.into(),
                ..Extent::default()
            };
            extents.iter().map(extent).collect()
        };
        let lists = [
            of("a", &[(1, 0, 0), (1025, 9, 0), (1026, 5, 0), (1028, 9, 7), (1029, 9, 0)]),
            of("b", &[(1025, 9, 3), (1026, 9, 0), (1027, 9, 0), (1028, 9, 8), (1029, 9, 0)]),
            of("c", &[(1025, 9, 0), (1026, 9, 0), (1027, 9, 0), (1028, 9, 8), (1029, 9, 0)]),
        ];
        let differing =
            [of("a", &[(1025, 9, 1), (1026, 9, 5)]), of("b", &[(1025, 9, 2), (1026, 9, 5)])];
        let kept: Vec<_> =
            wanted(&differing, "b", |_| false).into_iter().map(|it| it.source).collect();
        assert_eq!(kept, ["b", "a"]);
        assert_eq!(contested(&lists), BTreeSet::from([1028]));
        let wanted = wanted(&lists, "", |it| it.id == 1029 && it.source == "a");
        let sources: Vec<_> = wanted.iter().map(|it| (it.id, it.source.as_str())).collect();
        assert_eq!(sources, [(1025, "a"), (1026, "b"), (1027, "b"), (1028, "b"), (1029, "b")]);
    }
}

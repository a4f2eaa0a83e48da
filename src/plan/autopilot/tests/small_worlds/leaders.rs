//! The duty `leaders`, against counting the leaders after its transfers.

use super::*;

const PARTITIONS: u64 = 15;

fn leader_counts(lab: &Lab) -> [usize; 3] {
    [1, 2, 3].map(|n| lab.elected.values().filter(|it| **it == node(n)).count())
}

/// Returns the number of transfers in so many minutes. Nodes carry them out only if they `obey`.
fn transfer(lab: &mut Lab, minutes: u64, obey: bool) -> usize {
    let mut count = 0;
    for _ in 0..2 * minutes {
        for Proposal { key: (_, id), from, to, .. } in lab.round().transfers {
            assert_eq!(from, lab.elected[&id]);
            lab.elected.insert(id, if obey { to } else { from });
            count += 1;
        }
    }
    count
}

#[test]
fn uneven_leaders_get_their_shares_with_the_fewest_transfers_even_if_the_first_ones_fail() {
    let mut lab = Lab::with(3, PARTITIONS, Duty::Leaders);
    lab.set(|it| it.settings.wait_secs = 40);
    let start = lab.world.clone();
    for_all(|choose| {
        lab.world = start.clone();
        lab.pilot = Pilot::default();
        let first = choose.one(5..=PARTITIONS);
        let second = choose.one(first..=PARTITIONS);
        let leader = |id| node(1 + u64::from(id > first) + u64::from(id > second));
        lab.elected = (1..=PARTITIONS).map(|id| (PartitionId(id), leader(id))).collect();
        let before = leader_counts(&lab);
        if choose.flag() {
            transfer(&mut lab, 1, false);
        }
        let transfers = transfer(&mut lab, 4, true);
        if before.iter().all(|it| it.abs_diff(5) < 2) {
            assert_eq!(transfers, 0, "{before:?}");
        } else if before.iter().any(|it| it.abs_diff(5) > 2) {
            let surplus = before.iter().map(|it| it.saturating_sub(5)).sum();
            assert_eq!((leader_counts(&lab), transfers), ([5; 3], surplus), "{before:?}");
        }
    });
}

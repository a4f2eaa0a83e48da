//! Differences between replicas, against the writes and the damage that caused them.

use crate::integrity::compare::Suspects;
use crate::world::choices::for_all;

const ROTTEN: u8 = 99;

#[test]
fn a_write_in_flight_is_no_difference_and_lasting_damage_is_one() {
    for_all(|choose| {
        let damaged = choose.subset(0..3);
        let mut bytes = [0, 1, 2].map(|it| if damaged.contains(&it) { ROTTEN } else { 0 });
        let mut rounds = Vec::new();
        for version in 1..=3 {
            let mut read = bytes;
            if choose.flag() {
                choose.subset(0..3).into_iter().for_each(|early| read[early] = version);
                bytes = [version; 3];
            }
            rounds.push(read.map(|it| vec![7, it]).to_vec());
        }
        rounds.push(bytes.map(|it| vec![7, it]).to_vec());
        let mut suspects = Suspects::of(rounds[0].clone());
        rounds[1..].iter().for_each(|it| suspects.narrow(it));
        assert_eq!(suspects.are_settled(), bytes == [bytes[0]; 3], "{rounds:?}");
        for (offset, groups) in suspects.by_page() {
            assert!(offset == 1 && groups.len() == 2 && groups.contains(&damaged), "{rounds:?}");
        }
    });
}

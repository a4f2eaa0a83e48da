//! Public paths of 03ce831 that the program itself no longer needs.

#![expect(deprecated, reason = "users still import them")]

use cfs_master::plan::moves::{
    Ask, JOINED_AFTER, JOINS_FIRST_BYTES_MAX, MoveChange, SOURCE_BACK_WITHIN, SOURCE_SILENT_MAX,
};

#[test]
fn the_names_of_moves_from_before_verification_are_there() {
    let times = [JOINED_AFTER, SOURCE_BACK_WITHIN, SOURCE_SILENT_MAX].map(|time| time.as_secs());
    assert_eq!((JOINS_FIRST_BYTES_MAX, times), (1 << 30, [6, 60, 600]));
    let _: [Ask; 2] =
        [Ask::Repair { on: "a".into(), from: "b".into() }, Ask::EndRepair { of: "a".into() }];
    let _: MoveChange = MoveChange::CaughtUp;
}

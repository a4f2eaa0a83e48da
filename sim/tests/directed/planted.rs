//! The planted bugs that only a directed test catches are still caught. That test runs again with the bug.

use cfs_master::mutants::OF_TESTS;
use std::process::Command;

/// The bug, the start of its test's name, and a part of the expected failure.
const CASES: &[(&str, &str, &str)] = &[
    ("a guessed index is trusted", "a_volume_has_one_owner", "at index"),
    ("each extent comes from its source", "an_extent_that_the_old_replicas", "of extent"),
    ("applied indexes prove every copy", "earlier_overwrites", "an overwrite of"),
    ("an unseen snapshot is trusted", "earlier_overwrites", "an overwrite of"),
    ("any CRC proves an extent untouched", "a_normal_extent_is_read", "right: ([], "),
    ("the larger replica of a pair is forced out", "a_pair_is_healed", "forced out"),
    ("a lower count removes the largest replica", "a_lower_count", "the largest replica stays"),
    ("verifiers are trusted", "the_findings_are_the_same", "Blind"),
];

/// No test is known to catch it.
const UNPROVEN: &str = "a silent member stays when a host dies";

#[test]
fn each_bug_fails_its_test() {
    // `scenarios.rs` plants its own.
    for bug in OF_TESTS.iter().filter(|it| it.caught_by != "scenarios" && it.name != UNPROVEN) {
        let (_, test, failure) = CASES.iter().find(|(name, ..)| *name == bug.name).expect(bug.name);
        let mut again = Command::new(std::env::current_exe().unwrap());
        let ran = again.arg(format!("{}::{test}", bug.caught_by)).env("MUTANT", bug.name).output();
        let said = String::from_utf8(ran.unwrap().stdout).unwrap();
        assert!(
            said.contains("0 passed; 1 failed") && said.contains(failure),
            "{}: {said}",
            bug.name
        );
    }
}

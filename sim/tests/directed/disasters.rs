//! The first seeds of each kind of disaster.

use cfs_sim::run::execute;
use cfs_sim::run::report::Verdict;
use cfs_sim::run::setup::options::{Disaster, Options, Profile};

fn survives(kind: Disaster) {
    let all = (1..).map(|seed| Options::draw(seed, Profile::Survivable));
    for options in all.filter(|it| it.disaster == Some(kind)).take(2) {
        let report = execute(&options).report;
        assert_eq!(report.verdict, Verdict::Passed, "{report}");
    }
}

#[test]
fn new_masters_with_an_old_backup_find_what_came_later_and_harm_nothing() {
    survives(Disaster::Restore);
}

#[test]
fn new_masters_without_a_backup_go_on_with_what_the_nodes_hold() {
    survives(Disaster::Rebuild);
}

#[test]
fn what_is_left_of_a_partition_is_replicated_again() {
    survives(Disaster::Recover);
}

#[test]
fn new_masters_finish_what_an_imported_store_had_in_progress() {
    survives(Disaster::Import);
}

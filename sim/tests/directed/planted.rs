//! The planted bugs that only a directed test catches are still caught. That test runs again with the bug.

use cfs_master::mutants::OF_TESTS;
use std::process::Command;

/// The bug, the start of its test's name, and a part of the expected failure.
const CASES: &[(&str, &str, &str)] = &[
    ("a guessed index is trusted", "a_volume_has_one_owner", "at index"),
    ("old nodes refuse appends", "an_added_replica", "appends went on"),
    ("a fence takes effect at once", "an_added_replica", "appends went on"),
    ("no append follows a verification", "an_append_after", "it has left"),
    ("an old follower repeats its leader's refusal", "a_refusal", "is still a member"),
    ("a fence stops an open file", "an_open_file", "the move does not end"),
    ("clients know of a read-only mark at once", "a_local_partition_moves_just", "a write fails"),
    ("all clients choose partitions at random", "the_fastest", "a write fails"),
    ("clients avoid discarded partitions", "a_discarded", "it offers"),
    ("unreported partitions have room", "a_leader_without", "it offers"),
    ("findings without room are forgotten", "damage_beyond", "is acquitted"),
    ("hiding a replica surprises local clients", "a_damaged_replica", "a write fails"),
    ("each extent comes from its source", "an_extent_that_the_old_replicas", "of extent"),
    ("applied indexes prove every copy", "earlier_overwrites", "an overwrite of"),
    ("an unseen snapshot is trusted", "earlier_overwrites", "an overwrite of"),
    ("any CRC proves an extent untouched", "a_normal_extent_is_read", "right: ([], "),
    ("a lower count removes the largest replica", "a_lower_count", "the largest replica stays"),
    ("verifiers are trusted", "the_findings_are_the_same", "Blind"),
    ("log begins behind an unsynced state", "a_bootstrap", "does not start"),
    ("role of a raft that stands still", "a_paused_leader", "two masters lead"),
    ("nodes obey who may lead no more", "a_leader_that_has_just", "without a quorum"),
    ("the version rises during an addition", "the_version", "an older master votes"),
    ("requests go round between masters", "a_request_is", "at most once"),
    ("a follower waits for a frozen leader", "a_follower_serves", "has no view"),
    ("no leader is said at once", "a_starting_node", "was refused"),
    ("a report waits as long as a question", "a_master_without", "was held"),
    ("doubts of the leader before are forgotten", "a_member_that_the", "is no host"),
    ("a node hosts again before its old replica is settled", "a_node_gets", "joined again"),
    ("a move forces a future host out", "a_forced_removal", "no leftover"),
    ("retried additions delay their own repair", "retried_additions", "no leftover"),
    ("a drain succeeds with replicas left", "a_drain", "a replica is left"),
    ("clients refresh from an overloaded leader", "appends_resume", "before clients know"),
    ("a removal trusts outdated reports", "no_replica_leaves", "has left"),
    ("a repeated report is not compared again", "an_unchanged_report", "is outdated"),
    ("a report of ports brings old members back", "outdated_raft_ports", "is no host"),
    ("a split leaves no inodes to spare", "a_split", "the range ends"),
    ("views wait for silent nodes", "clients_learn", "is stale"),
    ("a silent member stays when a host dies", "overwrites_resume_when", "still fail"),
    ("a new member does not count", "overwrites_resume_when", "still fail"),
    ("a dead host stays the source of repairs", "a_first_host", "is dead"),
    ("last healthy replica drained", "no_force", "is gone"),
    ("nodes that fail together are given up", "nodes_that_fail", "were moved"),
    ("adopted ids are given again", "a_second_restore", "no new ID"),
    ("a node that came after the backup gets a new id", "a_node_that", "and later as"),
    ("adoption forgets the replicas of a restarting node", "adoption_waits", "was forgotten"),
    ("the inodes of a missing partition are given again", "the_inodes", "ranges overlap"),
    ("a failed disk is forgotten", "a_failed_disk", "neither"),
    ("an empty mount point is a disk", "an_unmounted_disk_gets", "mount point"),
    ("a restarted node has all its disks", "an_unmounted_disk_gets", "mount point"),
    ("a stray replica is no obstacle", "an_outdated_replica", "is a host"),
    ("backups stay under their path", "a_needed_backup", "the backup is gone"),
    ("data replicas share a machine without need", "data_replicas_avoid", "share a machine"),
    ("a transfer interrupts a snapshot", "a_meta_replica_receives", "partly empty"),
    ("emptied masters count from 1", "emptied_masters", "where it is already"),
    ("files expire", "a_stored_expiration", "deletes files"),
    ("a waiting scan keeps its rule", "a_waiting_scan", "old/"),
    ("a forbidden volume is scanned", "a_forbidden_volume", "panics"),
    ("restored hosts are shown", "no_mount_is_sent", "former host"),
    ("a restored version list is complete", "newer_snapshots", "deletes snapshot"),
    ("only the configuration enables snapshots", "newer_snapshots", "older versions"),
    ("all clients have a new partition in their view", "a_new_partition", "may read from it"),
    ("replicas stay on one machine", "data_replicas_on_one", "share a machine"),
    ("clients drop any number of partitions", "a_local_partition_moves_while", "a write fails"),
    ("one marker resets the applied index", "overwrites_are_applied", "left: Some"),
    ("a comparison precedes the record of restarts", "a_new_leader_records", "ignores the restart"),
    ("a success stays true", "a_success_that_no_client", "is still there"),
    ("the last replica is not tried", "no_replica_leaves_if_every", "a replica has left"),
    ("a stop is approved without a probe", "a_stop_is_refused_just_after", "is approved"),
    ("a snapshot heals a forked log", "a_replica_that_rejoins", "serves old bytes"),
    ("the copy of a stale replica is shown", "no_move_brings", "serves old bytes"),
    ("a stuck replica stays in service", "a_stuck_replica", "is shown"),
    ("doubt keeps a stale replica in service", "a_replica_that", "is shown"),
    ("no file uses differing bytes", "only_bytes", "a version is gone"),
    ("a probe tries no append", "appends_that", "is not reported"),
    ("a closed port is a forked log", "a_replica_behind", "it was replaced"),
    ("a meta log stays behind its snapshot", "a_log_is_filled", "would skip"),
    ("every caller is local", "a_stranger", "is served"),
    ("any caller may become a node", "a_new_node", "it has joined"),
    ("programs are not learned", "an_upgraded_cluster_keeps", "cut off"),
    ("a path opens the volume", "a_permission", "wrong callers"),
    ("an owner lifts limits", "an_owner", "lifts it"),
    ("an old client may mount", "a_client", "it has mounted"),
    ("an approved stop reserves nothing", "two_hosts", "both or neither"),
    ("the only writable partition moves", "the_only", "it has moved"),
];

#[test]
fn each_bug_fails_its_test() {
    // `scenarios.rs` plants its own.
    for bug in OF_TESTS.iter().filter(|it| it.caught_by != "scenarios") {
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

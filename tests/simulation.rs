//! Simulated clusters as ordinary tests: the scenarios of `sim/scenarios` and a few seeds.
//! `SEED=8241 cargo test --test simulation replay -- --nocapture` runs any other seed.

#[cfg(not(madsim))]
compile_error!("the simulation needs --cfg madsim: unset RUSTFLAGS, or add that flag to it");

use cfs_sim::run::report::Verdict;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::setup::{scenario, seed};
use cfs_sim::run::{cpu_limit, execute};
use std::alloc::System;
use std::process::Command;

/// Invariant L2 bounds the memory of each master.
#[global_allocator]
static ALLOCATOR: alloc_metrics::MetricAlloc<System> = alloc_metrics::MetricAlloc::new(System);

/// Set in the process that runs a single test.
const ALONE: &str = "SIM_ALONE";

/// Runs a cluster in a process of its own: libraries draw from counters of their process, which must
/// not depend on other tests.
fn passes(test: &str, options: &Options, rerun: &str) {
    if std::env::var_os(ALONE).is_some() {
        return run(options);
    }
    let ran = Command::new(std::env::current_exe().unwrap())
        .args([test, "--exact", "--nocapture"])
        .env(ALONE, "1")
        .output()
        .unwrap();
    let (out, err) = (String::from_utf8_lossy(&ran.stdout), String::from_utf8_lossy(&ran.stderr));
    let report = out.lines().find(|line| line.ends_with(&format!(": {}", Verdict::Passed)));
    match report.filter(|_| ran.status.success()) {
        Some(report) => println!("{report}"),
        None => panic!("{out}{err}\nrerun: {rerun}"),
    }
}

fn run(options: &Options) {
    cfs_sim::world::memory::count_by(|| alloc_metrics::thread_metrics().allocated_bytes);
    cpu_limit::enforce(|verdict| {
        println!("{verdict}");
        std::process::exit(cpu_limit::EXIT_CODE.into());
    });
    let finished = execute(options);
    println!("{}\n{}", finished.about.join("\n"), finished.report);
    assert_eq!(finished.report.verdict, Verdict::Passed);
}

fn seed_passes(test: &str, seed: u64) {
    let rerun = format!("SEED={seed} cargo test --test simulation replay -- --nocapture");
    passes(test, &Options::draw(seed, seed::profile(seed)), &rerun);
}

macro_rules! seeds {
    ($($test:ident = $seed:literal),* $(,)?) => {$(
        #[test]
        fn $test() {
            seed_passes(stringify!($test), $seed);
        }
    )*};
}

seeds! {
    seed_1 = 1,
    seed_3_a_storm = 3,
    seed_4_a_swarm = 4,
    seed_6_operations = 6,
    seed_7_moves = 7,
    seed_8_raft = 8,
    seed_10049_bytes = 10_049,
}

/// Without SEED, seed 2.
#[test]
fn replay() {
    seed_passes("replay", std::env::var("SEED").map_or(2, |text| seed::parse(&text)));
}

fn file_of(test: &str) -> String {
    format!("{}.txt", test.trim_start_matches("scenario_").replace('_', "-"))
}

macro_rules! scenarios {
    ($($test:ident),* $(,)?) => {
        const SCENARIOS: &[&str] = &[$(stringify!($test)),*];
        $(
            #[test]
            fn $test() {
                let test = stringify!($test);
                let text = std::fs::read_to_string(format!("sim/scenarios/{}", file_of(test)));
                let rerun = format!("cargo test --test simulation {test}");
                passes(test, &scenario::parse(&text.unwrap()).unwrap(), &rerun);
            }
        )*
    };
}

scenarios! {
    scenario_0001_disk_of_another_master,
    scenario_0002_emptied_master,
    scenario_0003_steps_of_a_snapshot,
    scenario_0004_power_lost_with_a_whole_snapshot,
    scenario_0005_replica_added_while_its_volume_goes,
    scenario_0006_taken_off_and_back_at_once,
    scenario_0007_back_after_its_node_has_deleted_it,
    scenario_0008_a_leader_that_slept_goes_on,
    scenario_0009_deleted_before_it_was_created,
    scenario_0010_asked_of_two_hosts,
    scenario_0011_asked_of_two_hosts_and_deleted,
    scenario_0012_the_members_are_lost_from_the_state,
    scenario_0013_a_member_joins_late_after_a_panic,
    scenario_0018_migrated_to_a_node_that_shares_partitions,
    scenario_0019_a_failing_replica_has_left_its_disk,
    scenario_0020_adopted_again_after_its_record_was_dropped,
    scenario_0021_late_meta_nodes_restart_during_adoption,
    scenario_0022_two_hosts_lose_an_overwrite_together,
    scenario_0023_a_deletion_reaches_one_replica,
    scenario_0024_a_meta_snapshot_is_not_stored,
    scenario_0025_clients_read_from_a_damaged_follower,
    scenario_0026_a_drain_is_queued_beside_a_dead_replica,
    scenario_0027_the_leader_goes_silent,
    scenario_0028_a_move_ends_while_the_clock_is_wrong,
    scenario_0029_a_moving_partition_joins_a_dropped_record,
    scenario_0030_an_outage_is_told,
    scenario_0031_two_nodes_are_slow_together,
    scenario_0032_a_leader_pauses_beside_a_go_leader,
    scenario_0033_a_replica_is_added_after_a_failed_drain,
    scenario_0034_a_stale_source_beside_a_replica_without_a_crc,
}

/// Too slow without optimisation; `cargo sim --profile sim` runs all scenarios.
const TOO_SLOW: [&str; 4] = [
    "0014-a-volume-of-100000-partitions.txt",
    "0015-a-deletion-is-under-way-when-a-task-panics.txt",
    "0016-requests-keep-a-thread-busy.txt",
    "0017-a-node-restarts-while-a-discard-is-taken-back.txt",
];

#[test]
fn every_scenario_is_listed() {
    let listed: Vec<String> = SCENARIOS.iter().map(|test| file_of(test)).collect();
    for entry in std::fs::read_dir("sim/scenarios").unwrap() {
        let file = entry.unwrap().file_name().into_string().unwrap();
        assert!(listed.contains(&file) || TOO_SLOW.contains(&&*file), "add a test for {file}");
    }
}

//! The autopilot's benchmarks meet their goals, on a seed that `ci/measure` does not use.

use cfs_sim::scale::SCENARIOS;

#[test]
fn every_scenario_meets_its_goals() {
    for (name, value, goal) in SCENARIOS.iter().flat_map(|(_, scenario)| scenario(1_000)) {
        assert!(value <= goal, "{name} is {value}, and the goal is {goal}");
    }
}

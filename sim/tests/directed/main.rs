//! Directed tests in the simulated world. They are one program, since each further one takes long to build.
#![cfg(madsim)]

mod access;
mod autopilot;
mod contract;
mod data_moves;
mod dead_node;
mod disasters;
mod drains;
mod forwarding;
mod hazards;
mod late_effects;
mod lifecycle;
mod masters;
mod meta_moves;
mod meta_power;
mod mounts;
mod nodes;
mod old_nodes;
mod overload;
mod pairs;
mod planted;
mod power;
mod procedures;
mod removals;
mod reports;
mod restores;
mod scrub;
mod slow_nodes;
mod small_worlds;
mod stale;
mod stops;
mod support;
mod takeovers;
mod tombstones;
mod torn;
mod world;

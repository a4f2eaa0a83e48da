//! Coverage-guided fuzzing. `ci/fuzz` builds and runs it; without `cfg(fuzzing)` the programs are empty.
//!
//! * [`targets`]: packets and admin tasks, which need only the codec.
//! * `parsers`: the rest of what a master reads.
#![forbid(unsafe_code)]

#[cfg(feature = "master")]
pub mod parsers;
pub mod targets;

//! Partitions and their replicas: creation, periodic checks, comparison and deletion.

pub mod checks;
pub mod cleanup;
pub mod compare;
pub mod divergence;
pub mod empty_partitions;
pub mod leaders;
pub mod loading;
pub(super) mod ongoing;
pub mod partitions;
pub(crate) mod probes;
pub(crate) mod replica;

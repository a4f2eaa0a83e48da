//! The records that the Go master stores, with its keys and its JSON.

pub mod balance;
pub mod cluster;
pub mod codes;
pub mod counter;
pub mod data_partition;
pub mod flash;
pub(crate) mod hosts;
pub mod lifecycle;
pub mod limiters;
pub mod meta_partition;
pub mod nodes;
pub mod pools;
pub mod topology;
pub mod users;
pub mod volume;
pub mod volume_parts;

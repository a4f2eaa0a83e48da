//! Volumes: creation, deletion, limits, and the views that their clients get.

pub mod cached;
pub mod clients;
pub mod deletion;
pub mod followed;
pub mod inode_ranges;
pub mod marking;
pub mod mounts;
pub mod usage_limits;
pub mod volume;

//! Drains of disks, data nodes and meta nodes: the executors of `plan::moves::drain`.

pub mod disks;
pub mod meta_nodes;
pub mod nodes;
mod requests;

//! Volumes and their partitions: status, creation, splits, and where clients write.

pub mod cached_findings;
pub mod data_partition;
pub mod empty_partitions;
pub mod local_clients;
pub mod meta_partition;
pub mod partition;
pub mod pieces;
pub mod read_only;
pub mod steering;
pub mod storage_class;
pub mod usage_limits;
pub mod volume;
pub mod writes;

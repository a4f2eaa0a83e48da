//! Volumes and their partitions: status, creation, splits, and where clients write.

pub mod cached_findings;
pub mod client_hosts;
pub mod data_partition;
pub mod empty_partitions;
pub mod fence;
pub mod findings;
pub mod local_clients;
pub mod margin;
pub mod meta_partition;
pub mod read_only;
pub mod statistics;
pub mod steering;
pub mod storage_class;
pub mod usage_limits;
pub mod volume;
pub mod writes;

//! The version of the group of masters: what all of them can read, and so what may be stored.

use crate::record::{is_unset, record};

record! {
    /// `~group#version`: rises when every master supports the new version, and never falls.
    pub struct GroupVersion at Key::GroupVersion {
        version: u32 = "version";
        /// Unix seconds since which moves have been verified.
        since: i64 = "since";
        /// The last data partition at that time. Later ones have known verified moves only.
        last_data_partition: u64 = "last-data-partition";
        /// How many of the migrations are done.
        migrated: usize = "migrated", unless is_unset;
    }
}

impl GroupVersion {
    /// That of release 1.0.0, the oldest master that a group may have. Every store starts at it.
    pub const LOWEST: u32 = 4;
}

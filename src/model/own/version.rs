//! The version of the group of masters: what all of them can read, and so what may be stored.

use crate::record::record;

record! {
    /// `~group#version`: rises when every master supports the new version, and never falls.
    pub struct GroupVersion at Key::GroupVersion {
        version: u32 = "version";
        /// Unix seconds at which it first reached [`GroupVersion::VERIFIED_MOVES`].
        since: i64 = "since";
        /// The last data partition at that time. Later ones have known verified moves only.
        last_data_partition: u64 = "last-data-partition";
    }
}

impl GroupVersion {
    /// That of a group without the record, and of a master that names none.
    pub const FIRST: u32 = 2;
    /// Verified moves, and the scrubber.
    pub const VERIFIED_MOVES: u32 = 3;
    /// Every leader keeps the autopilot's record up to date.
    pub const AUTOPILOT: u32 = 4;
}

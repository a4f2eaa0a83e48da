//! Finds slow nodes and disks, and moves raft leaders away from them. `plan::volumes::steering` steers the writes.

pub(crate) mod rules;
pub(crate) mod run;

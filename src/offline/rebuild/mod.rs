//! Makes the records of a cluster anew from what its storage nodes hold, when all masters and
//! backups are lost.
//!
//! * `census`: asks the nodes, in place of a master.
//! * `groups`: the raft groups that their answers tell of. Pure.
//! * `records`: the records that follow. Pure.

pub mod census;
mod groups;
pub mod records;

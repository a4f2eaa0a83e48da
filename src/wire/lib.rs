//! Bytes and JSON on the network: the packet header, operation and result codes, admin tasks,
//! reports, the reply envelope.
//!
//! Invariant: no I/O, no clock, no state; wrong bytes are values, never panics.

pub mod extent_keys;
pub mod gzip;
pub mod node_error;
pub mod opcode;
pub mod packet;
pub mod peer;
pub mod prometheus;
pub mod qos;
pub mod release;
pub mod reply;
pub mod report;
pub mod request;
pub mod result_code;
pub mod spliced;
pub mod task;
pub mod verdict;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::ids;
use cfs_master_go as go;

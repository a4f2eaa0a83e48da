//! Fills a new replica and verifies it.

pub(crate) mod appends;
pub(super) mod copy;
pub mod extents;
pub(crate) mod log_growth;
mod numbering;
pub(super) mod prime;
pub(super) mod removal;
mod reservation;
pub(crate) mod survivors;
pub(super) mod target;
mod untouched;
pub(super) mod verify;
mod verify_bytes;
pub(super) mod verify_meta;

//! Reconciles the records with what nodes hold, after a restore or a change of address.

pub mod adoption;
pub mod confirmed;
pub mod readdressed;
pub mod strays;
pub mod unrecorded;

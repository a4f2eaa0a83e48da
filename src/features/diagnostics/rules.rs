//! The diagnoses, from what the leader knows.

pub mod fsck;
pub mod health;
pub mod leaders;
pub mod stops;
pub(crate) mod tolerance;
pub mod why;
pub(crate) mod writable;
pub mod zones;

pub use crate::view::units::age;

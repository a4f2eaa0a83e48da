//! Which master responds, and how a request reaches the leader.

pub mod decide;
pub(super) mod deltas;
pub mod follower_views;
pub mod proxy;
pub(crate) mod waiting;

//! Plans that relieve full meta nodes, or empty one, by moving replicas.

pub mod routes;
pub mod rules;
pub mod run;

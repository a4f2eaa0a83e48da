//! The library's public paths where they differ from the source tree. It may name every layer.

#[rustfmt::skip]
pub mod crates;
pub mod limits;
pub mod view;

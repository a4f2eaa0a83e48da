//! The subcommands. They are part of the program, not of the library.

#[macro_use]
pub mod pipes;

pub mod arguments;
mod client;
pub mod config_file;
pub mod consul;
pub mod ctl;
pub mod dev;
pub mod event_file;
pub mod free_space;
pub mod init;
pub mod inspect;
pub mod preflight;
pub mod rehearse;
pub mod stores;
pub mod verifier;
pub mod version;

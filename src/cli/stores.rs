//! Commands on stores and backups.

mod backup;
mod condemned;
mod export;
mod import;
mod owner;
mod rebuild;
mod restore;
mod schedule;
mod source;
mod takeover;
mod target;

pub use backup::{BackUp, check};
pub use export::Export;
pub use import::Import;
pub use rebuild::Rebuild;
pub use restore::Restore;
pub use schedule::{back_up_regularly, write_whole};
pub use source::read_state;
pub use takeover::{Ready, Takeover, close_retired_directories};

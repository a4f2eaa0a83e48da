//! The clients of a run, their requests, and the history of the responses.

#[cfg(madsim)]
pub(super) mod advice;
#[cfg(madsim)]
pub(super) mod backups;
pub mod caller;
#[cfg(madsim)]
pub(super) mod client;
pub(super) mod graphql;
pub mod history;
#[cfg(madsim)]
pub(super) mod hostile;
#[cfg(madsim)]
pub(super) mod intruder;
#[cfg(madsim)]
pub(super) mod modeller;
#[cfg(madsim)]
pub mod mount;
pub mod moving;
#[cfg(madsim)]
pub mod names;
#[cfg(madsim)]
mod open_file;
#[cfg(madsim)]
pub(super) mod operator;
#[cfg(madsim)]
pub(super) mod owner;
#[cfg(madsim)]
pub(super) mod prober;
#[cfg(madsim)]
pub(super) mod reader;
pub(super) mod request;
pub mod routes;
#[cfg(madsim)]
mod selector;
#[cfg(madsim)]
pub(super) mod tenant;
#[cfg(madsim)]
pub(super) mod transactions;
#[cfg(madsim)]
pub(super) mod user;
#[cfg(madsim)]
pub(super) mod writer;

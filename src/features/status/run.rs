//! What masters collect, and exchange beside the raft log.

pub(crate) mod drain_ends;
mod history;
pub mod journal;
pub mod standing;

use crate::env::BoxFuture;
use crate::master::Master;
use bytes::Bytes;
use std::sync::Arc;

/// Runs on every master until it stops.
pub async fn record(master: &Master) {
    futures::future::join(history::record(master), journal::follow_leader(master)).await;
}

/// `None`: the errand asks for something else.
pub fn answer(master: Arc<Master>, errand: &[u8]) -> Option<BoxFuture<'static, Option<Bytes>>> {
    match history::answer(&master, errand).or_else(|| standing::answer(&master, errand)) {
        None => journal::answer(master, errand),
        ready => Some(Box::pin(std::future::ready(ready))),
    }
}

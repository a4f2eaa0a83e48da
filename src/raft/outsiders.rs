//! Masters that run with an empty disk and keep asking to join.

use crate::env::Mono;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// One asks again when all its peers have responded or timed out.
const ASKS_WITHIN: Duration = Duration::from_secs(10);
const OUTSIDERS_MAX: usize = 16;
const ADDR_BYTES_MAX: usize = 260;

/// When each has last asked, by its HTTP address.
#[derive(Default)]
pub struct Outsiders(Mutex<BTreeMap<String, Mono>>);

impl Outsiders {
    pub fn hear(&self, addr: &str, is_outside: bool, now: Mono) {
        let mut all = self.0.lock();
        all.retain(|other, at| other != addr && now.since(*at) < ASKS_WITHIN);
        if is_outside && all.len() < OUTSIDERS_MAX && addr.len() <= ADDR_BYTES_MAX {
            all.insert(addr.to_owned(), now);
        }
    }

    pub fn all(&self, now: Mono) -> Vec<String> {
        self.0
            .lock()
            .iter()
            .filter(|(_, at)| now.since(**at) < ASKS_WITHIN)
            .map(|(addr, _)| addr.clone())
            .collect()
    }
}

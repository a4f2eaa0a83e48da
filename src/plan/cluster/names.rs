//! Names of failure domains. Two that differ only in case must not count as independent.

use crate::limits::ZONE_NAME_BYTES_MAX;
use crate::state::State;
use std::cmp::Ordering;

/// Ignores case.
pub fn compare(a: &str, b: &str) -> Ordering {
    match a == b {
        true => Ordering::Equal,
        false => a.chars().flat_map(char::to_lowercase).cmp(b.chars().flat_map(char::to_lowercase)),
    }
}

/// The existing zone from which a new one of this name would differ only in case.
pub fn twin_zone<'a>(state: &'a State, name: &str) -> Option<&'a str> {
    let twin = state.zone_names().find(|it| compare(it, name).is_eq());
    twin.filter(|_| state.zone_names().all(|it| it != name))
}

pub(crate) fn may_be_zone(state: &State, name: &str) -> bool {
    name.len() <= ZONE_NAME_BYTES_MAX && twin_zone(state, name).is_none()
}

//! The hosts of a partition as records hold them: one text, addresses joined with `_`.

use crate::InternedList;
use serde::{Deserialize, Serialize};

/// The text form of a list of addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Joined(String);

impl From<&InternedList<String>> for Joined {
    fn from(hosts: &InternedList<String>) -> Self {
        Self(hosts.join("_"))
    }
}

impl From<Joined> for InternedList<String> {
    fn from(joined: Joined) -> Self {
        if joined.0.is_empty() {
            InternedList::default()
        } else {
            joined.0.split('_').map(str::to_owned).collect()
        }
    }
}

//! G1: an id means one thing, for ever: no id is issued twice, across failover and restart, also
//! not that of something deleted.

use super::Violation;
use crate::checks::Invariant;
use std::collections::BTreeMap;

/// Which counter an id comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Space {
    /// The counter of volumes, node sets and nodes of all kinds.
    Common,
    DataPartition,
    MetaPartition,
}

/// What each id was first used for.
#[derive(Default)]
pub struct Ids {
    meaning: BTreeMap<(Space, u64), String>,
}

impl Ids {
    /// Notes what an id is used for. `what` is unique among all things.
    pub fn observe(&mut self, space: Space, id: u64, what: &str) -> Result<(), Violation> {
        super::ran("ids");
        match self.meaning.get(&(space, id)) {
            Some(known) if known == what => Ok(()),
            Some(known) => Err(Violation::new(
                Invariant::G1,
                format!("{space:?} id {id} is {what} and was {known}"),
            )),
            None => {
                self.meaning.insert((space, id), what.to_owned());
                Ok(())
            }
        }
    }

    /// Ids seen.
    pub fn count(&self) -> usize {
        self.meaning.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_that_comes_twice_is_seen() {
        let mut ids = Ids::default();
        assert_eq!(ids.observe(Space::Common, 7, "volume a"), Ok(()));
        assert_eq!(ids.observe(Space::Common, 7, "volume a"), Ok(()));
        assert_eq!(ids.observe(Space::DataPartition, 7, "of volume a"), Ok(()));
        assert_eq!(
            ids.observe(Space::Common, 7, "data node 127.0.0.1:1").map_err(|v| v.invariant),
            Err(Invariant::G1)
        );
    }
}

//! The raft peers that a replica says it has. Nearly always they are those of the record, so only a
//! fingerprint is kept then.

use crate::model::InternedList;
use crate::wire::peer::Peer;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// What a replica reported as its peers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalPeers {
    /// Of ids and addresses, 0 when nothing was reported.
    fingerprint: u64,
    /// The list itself, if it is not identical to that of the record.
    other: Option<Box<InternedList<Peer>>>,
}

impl LocalPeers {
    /// Keeps `reported`, given the peers of the record.
    pub fn new(reported: Vec<Peer>, recorded: &InternedList<Peer>) -> Self {
        if reported.is_empty() {
            return Self::default();
        }
        let fingerprint = fingerprint(&reported);
        let other = (*recorded != *reported).then(|| Box::new(reported.into()));
        Self { fingerprint, other }
    }

    /// Whether keeping `reported` would change nothing.
    pub fn is(&self, reported: &[Peer], recorded: &InternedList<Peer>) -> bool {
        match &self.other {
            Some(other) => **other == *reported && recorded != reported,
            None if reported.is_empty() => self.fingerprint == 0,
            None => recorded == reported && self.fingerprint == fingerprint(reported),
        }
    }

    /// A list is kept because it was not that of the record.
    pub fn are_others(&self) -> bool {
        self.other.is_some()
    }

    /// Whether the replica reported other members than the record has: another number, a missing
    /// address or another id. A replica that reported none differs too, as in v3.5.3.
    pub fn differ_from(&self, recorded: &InternedList<Peer>) -> bool {
        self.fingerprint != fingerprint(recorded)
    }

    /// The record is about to get other peers than `recorded`: the report stays as it was.
    pub fn pin(&mut self, recorded: &InternedList<Peer>) {
        if self.other.is_none() && self.fingerprint != 0 && !self.differ_from(recorded) {
            self.other = Some(Box::new(recorded.clone()));
        }
    }

    /// The reported list. `None`: none was reported, or the record has changed since.
    pub fn list<'a>(&'a self, recorded: &'a InternedList<Peer>) -> Option<&'a InternedList<Peer>> {
        match &self.other {
            Some(other) => Some(other),
            None => (self.fingerprint != 0 && !self.differ_from(recorded)).then_some(recorded),
        }
    }
}

/// Hash of the ids and addresses, in any order. Not 0 for a list of 1 to 255 peers.
fn fingerprint<'a>(peers: impl IntoIterator<Item = &'a Peer>) -> u64 {
    peers.into_iter().map(one).fold(0, u64::wrapping_add)
}

fn one(peer: &Peer) -> u64 {
    // The low bytes add up to the number of peers, so up to 255 of them never give 0.
    (xxh3_64_with_seed(peer.addr.as_bytes(), peer.id.0) << 8) | 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;

    fn peer(id: u64, port: &str) -> Peer {
        Peer {
            id: NodeId(id),
            addr: format!("10.0.0.{id}:17310"),
            raft_heartbeat: port.into(),
            raft_replica: String::new(),
            ..Peer::default()
        }
    }

    #[test]
    fn peers_equal_to_the_record_are_shown_from_the_record() {
        let recorded = InternedList::from(vec![peer(1, ""), peer(2, "")]);
        let kept = LocalPeers::new(recorded.to_vec(), &recorded);
        assert!(!kept.differ_from(&recorded));
        assert_eq!(kept.list(&recorded), Some(&recorded));
        assert!(kept.is(&recorded.to_vec(), &recorded));
    }

    #[test]
    fn order_and_ports_do_not_make_a_difference_but_are_shown() {
        let recorded = InternedList::from(vec![peer(1, ""), peer(2, "")]);
        let reported = vec![peer(2, "17330"), peer(1, "17330")];
        let kept = LocalPeers::new(reported.clone(), &recorded);
        assert!(!kept.differ_from(&recorded));
        assert_eq!(kept.list(&recorded), Some(&reported.into()));
    }

    #[test]
    fn nothing_reported_differs_and_is_shown_as_nothing() {
        let recorded = InternedList::from(vec![peer(1, "")]);
        let kept = LocalPeers::new(Vec::new(), &recorded);
        assert!(kept.differ_from(&recorded));
        assert_eq!(kept.list(&recorded), None);
        assert!(kept.is(&[], &recorded));
    }

    #[test]
    fn a_record_that_moved_on_makes_the_report_differ() {
        let old = InternedList::from(vec![peer(1, ""), peer(2, "")]);
        let new = InternedList::from(vec![peer(1, ""), peer(3, "")]);
        let kept = LocalPeers::new(old.to_vec(), &old);
        assert!(kept.differ_from(&new));
        assert_eq!(kept.list(&new), None);
        assert!(!kept.is(&old.to_vec(), &new));
    }

    #[test]
    fn a_pinned_report_outlives_the_record_until_the_next_one() {
        let old = InternedList::from(vec![peer(1, ""), peer(2, "")]);
        let new = InternedList::from(vec![peer(1, "")]);
        let mut kept = LocalPeers::new(old.to_vec(), &old);
        kept.pin(&old);
        assert_eq!(kept.list(&new), Some(&old));
        assert!(kept.differ_from(&new));
        assert!(kept.is(&old.to_vec(), &new), "the same report again changes nothing");
        assert!(!kept.is(&new.to_vec(), &new));
    }

    #[test]
    fn another_id_at_the_same_address_differs() {
        let recorded = InternedList::from(vec![peer(1, "")]);
        let mut wrong = recorded.to_vec();
        wrong[0].id = NodeId(9);
        assert!(LocalPeers::new(wrong, &recorded).differ_from(&recorded));
    }
}

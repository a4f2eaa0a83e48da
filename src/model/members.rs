//! Who votes in a partition's raft group. Nothing else counts its members for a quorum.

use crate::InternedList;
use crate::wire::peer::Peer;
use cfs_master_base::quorum::Quorum;
use smallvec::SmallVec;

/// The members of a raft group that vote, by address. A learner has a replica too, but is neither needed for a
/// quorum nor part of one.
#[derive(Clone, Debug, Default)]
pub struct Members<'a>(SmallVec<&'a str, 5>);

impl<'a> Members<'a> {
    /// Those of a record, which lists learners among its hosts and marks them in its peers.
    pub fn new(hosts: &'a InternedList<String>, peers: &InternedList<Peer>) -> Self {
        let learners = peers.iter().filter(|it| !it.kind.votes());
        let all = Self::of_voters(hosts.iter().map(String::as_str));
        learners.fold(all, |members, learner| members.without(&learner.addr))
    }

    /// Those that a replica reports. A member may have no replica.
    pub fn of_peers(peers: impl IntoIterator<Item = &'a Peer>) -> Self {
        Self::of_voters(peers.into_iter().filter(|it| it.kind.votes()).map(|it| it.addr.as_str()))
    }

    pub fn of_voters(addrs: impl IntoIterator<Item = &'a str>) -> Self {
        Self(addrs.into_iter().collect())
    }

    #[must_use]
    pub fn without(mut self, addr: &str) -> Self {
        self.0.retain(|it| *it != addr);
        self
    }

    pub fn voters(&self) -> usize {
        self.0.len()
    }

    /// The group while these members are up.
    pub fn quorum(&self, is_up: impl Fn(&str) -> bool) -> Quorum {
        self.quorum_among(self.voters(), is_up)
    }

    /// The same for a group of another size: one with members that have no replica, or with as many as it
    /// should have.
    pub fn quorum_among(&self, voters: usize, is_up: impl Fn(&str) -> bool) -> Quorum {
        Quorum::new(self.0.iter().filter(|addr| is_up(addr)).count(), voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::peer::PeerType;

    #[test]
    fn learners_neither_make_a_quorum_nor_cost_one() {
        let peer = |addr: &str| Peer {
            addr: addr.into(),
            kind: if addr > "c" { PeerType::LEARNER } else { PeerType::default() },
            ..Peer::default()
        };
        let peers = InternedList::from_iter(["a", "b", "c", "x", "y"].map(peer));
        let hosts = InternedList::from_iter(peers.iter().map(|it| it.addr.clone()));
        for members in [Members::new(&hosts, &peers), Members::of_peers(&peers)] {
            assert!(!members.quorum(|addr| "axy".contains(addr)).holds());
            assert!(members.quorum(|addr| "ab".contains(addr)).holds());
        }
    }

    #[test]
    fn only_a_learner_has_its_type_in_json() {
        let learner: Peer = serde_json::from_str(r#"{"type":1,"id":7}"#).unwrap();
        assert!(serde_json::to_string(&learner).unwrap().contains(r#""type":1"#));
        assert!(!serde_json::to_string(&Peer::default()).unwrap().contains("type"));
    }
}

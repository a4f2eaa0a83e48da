//! A master whose state is not the group's does not lead, and gets another's by a snapshot.

use super::agreement::{Agreement, Digest, Outvoted};
use super::driver::Driver;
use super::message::Envelope;
use crate::env::Mono;
use crate::ids::MasterId;
use crate::marks::Branch;
use std::collections::BTreeMap;

/// What is known of the masters' states.
#[derive(Default)]
pub struct States {
    pub agreement: Agreement,
    /// On the leader: the masters whose state is not that of the majority, and at which index.
    pub outvoted: BTreeMap<MasterId, u64>,
    /// Why this master's state is not the group's.
    pub distrusted: Option<String>,
    /// Index of the snapshot that replaced it last.
    replaced_at: u64,
    /// What the last look found, and when the next one is due.
    found: Option<Outvoted>,
    next_look: Mono,
}

impl States {
    pub fn new(digest: Option<Digest>, damage: Option<String>) -> Self {
        let mut states = Self { distrusted: damage, ..Self::default() };
        digest.into_iter().for_each(|digest| states.agreement.applied(digest));
        states
    }

    /// This master's state was replaced by that of another master.
    pub fn replaced(&mut self, digest: Option<Digest>) {
        *self = Self {
            replaced_at: digest.map_or(0, |digest| digest.index),
            ..Self::new(digest, None)
        };
    }

    /// Confirms what two looks in a row found, each from digests of its own time. An agreement that
    /// is older than a difference does not tell which master is right.
    fn confirm(&mut self, found: Option<Outvoted>) -> Option<Outvoted> {
        match (std::mem::replace(&mut self.found, found.clone()), found) {
            (Some(Outvoted::Others(before)), Some(Outvoted::Others(mut now))) => {
                now.retain(|id, _| before.contains_key(id));
                Some(Outvoted::Others(now))
            }
            (Some(Outvoted::Own { .. }), now @ Some(Outvoted::Own { .. })) => now,
            _ => None,
        }
    }
}

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    /// Notes what another member tells of its state and, if it leads, of this one's.
    pub(super) fn compare_with(&mut self, from: MasterId, envelope: &Envelope) {
        if let Some(theirs) =
            envelope.digest.filter(|_| self.membership.voters().any(|id| id == from))
        {
            self.states.agreement.told(from, theirs);
        }
        if envelope.outvoted > self.states.replaced_at && self.leader() == Some(from) {
            self.distrust(envelope.outvoted);
        }
    }

    fn distrust(&mut self, index: u64) {
        self.states.distrusted.get_or_insert_with(|| {
            Branch::StateDistrusted.reach();
            format!("this master's state has diverged from the majority at index {index}")
        });
    }

    /// On the leader, finds masters without the majority's state. Replaces its own state when
    /// that is distrusted.
    pub(super) fn look_after_states(&mut self) {
        let now = self.env.now();
        if !self.leads_ready() {
            (self.states.found, self.states.outvoted) = (None, BTreeMap::new());
        } else if now >= self.states.next_look {
            self.states.next_look = now + self.shared.pulse.lasts;
            let found = self.states.agreement.outvoted(self.membership.voters().count());
            self.states.agreement.forget_others();
            let others = match self.states.confirm(found) {
                Some(Outvoted::Others(others)) => others,
                Some(Outvoted::Own { index }) => {
                    self.distrust(index);
                    BTreeMap::new()
                }
                None => BTreeMap::new(),
            };
            for (id, index) in
                others.iter().filter(|(id, _)| !self.states.outvoted.contains_key(id))
            {
                tracing::error!(
                    "master {id} has diverged from the majority at index {index}: it will be sent a snapshot. Check its disk"
                );
            }
            self.states.outvoted = others;
        }
        let Some(why) = self.states.distrusted.clone() else { return };
        self.complain(&format!(
            "{why}. This master will not become leader until it has received a snapshot from another master"
        ));
        if self.leads() {
            self.hand_over();
        } else {
            // It fails while there is no leader, or while a snapshot is under way.
            let _ = self.node.request_snapshot();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_look_is_not_enough() {
        let others =
            |ids: &[u64]| Some(Outvoted::Others(ids.iter().map(|id| (MasterId(*id), 9)).collect()));
        let own = || Some(Outvoted::Own { index: 9 });
        let mut states = States::default();
        assert_eq!(states.confirm(others(&[3])), None);
        assert_eq!(states.confirm(own()), None, "the third was only heard later");
        assert_eq!(states.confirm(own()), own());
        assert_eq!(states.confirm(others(&[3])), None);
        assert_eq!(states.confirm(others(&[2, 3])), others(&[3]));
        assert_eq!(states.confirm(None), None);
    }
}

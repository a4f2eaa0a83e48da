//! The leader's views of partitions as a follower keeps them: to answer clients, and to go on from
//! when it becomes leader.
//!
//! Invariant: a view older than [`FOLLOWER_VIEW_AGE_MAX`] is never used.

use crate::env::Mono;
use crate::ids::VolumeId;
use crate::model::PartitionKind;
use crate::wire::gzip::Ready;
use crate::wire::spliced::{Prepared, SPLICED_BYTES_MIN};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// A follower's view of a volume is kept no longer than this after the leader gave it.
pub const FOLLOWER_VIEW_AGE_MAX: Duration = Duration::from_mins(5);

/// The data partitions or the meta partitions of a volume.
pub type Of = (PartitionKind, VolumeId);

#[derive(Default)]
pub struct Followed(Mutex<BTreeMap<Of, View>>);

struct View {
    reply: Prepared,
    refreshed: Mono,
    /// That of the leader that gave it.
    term: u64,
}

impl View {
    fn is_usable(&self, now: Mono) -> bool {
        now.since(self.refreshed) <= FOLLOWER_VIEW_AGE_MAX
    }
}

impl Followed {
    /// A whole reply, and when the leader gave it.
    pub fn get(&self, of: Of, now: Mono) -> Option<(Ready, Mono)> {
        self.prepared(of, now).map(|(reply, given)| (reply.whole(), given))
    }

    pub(crate) fn prepared(&self, of: Of, now: Mono) -> Option<(Prepared, Mono)> {
        let views = self.0.lock();
        let view = views.get(&of).filter(|view| view.is_usable(now))?;
        Some((view.reply.clone(), view.refreshed))
    }

    /// Those that the leader may keep in pieces.
    pub(crate) fn large(&self) -> Vec<Prepared> {
        let views = self.0.lock();
        views
            .values()
            .map(|it| &it.reply)
            .filter(|it| it.size() >= SPLICED_BYTES_MIN)
            .cloned()
            .collect()
    }

    /// Takes in a reply that the leader of this term was asked for at this time.
    pub fn put(&self, of: Of, reply: Ready, term: u64, asked: Mono) {
        self.put_prepared(of, Prepared::Whole(reply), term, asked);
    }

    pub(crate) fn put_prepared(&self, of: Of, reply: Prepared, term: u64, asked: Mono) {
        self.0.lock().insert(of, View { reply, refreshed: asked, term });
    }

    /// That leader has no further changes: all its views are as new.
    pub fn confirm(&self, term: u64, asked: Mono) {
        let mut views = self.0.lock();
        views.values_mut().filter(|view| view.term == term).for_each(|view| view.refreshed = asked);
    }

    /// Forgets what is too old, and the views of volumes that do not stay.
    pub fn retain(&self, now: Mono, stays: impl Fn(VolumeId) -> bool) {
        self.0.lock().retain(|(_, volume), view| view.is_usable(now) && stays(*volume));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_is_used_until_it_is_too_old() {
        let (views, of) = (Followed::default(), (PartitionKind::Data, VolumeId(7)));
        let at = |secs| Mono(Duration::from_secs(secs));
        let given = |now| views.get(of, at(now)).map(|(_, given)| given);
        assert_eq!(given(0), None);
        views.put(of, Ready::new("{}".into()), 5, at(1));
        assert_eq!((given(301), given(302)), (Some(at(1)), None));
        views.confirm(6, at(302));
        assert_eq!(given(304), None, "another leader knows nothing of it");
        views.confirm(5, at(302));
        assert_eq!(given(304), Some(at(302)));
    }
}

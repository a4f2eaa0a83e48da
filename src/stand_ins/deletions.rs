//! Deletions of extents. They go to each host that the sender knows, and can stop halfway.

use super::data::{NO_PARTITION, Refusal};
use super::extent::is_tiny;
use super::fleet::State;
use super::replica::{Extents, SECOND};
use crate::wire::result_code::ResultCode;

/// A meta node retries a failed deletion this often, without a limit.
const RETRY_EVERY: i64 = 91 * SECOND;

/// A normal extent, or the offset and length of a range in a tiny one.
type Place = (u64, u64, u64);

/// A host that lacks the range of a tiny extent refuses. That does not stop the others.
pub(super) const BEYOND_END: Refusal = (ResultCode::TINY_RECOVER_ERR, "tiny extent is recovering");

pub(super) fn is_beyond_end(extents: &Extents, (id, offset, len): Place) -> bool {
    is_tiny(id) && offset.saturating_add(len) > extents.get(&id).map_or(0, |it| it.size)
}

fn delete(extents: &mut Extents, (id, offset, len): Place) {
    match extents.get_mut(&id) {
        Some(extent) if is_tiny(id) => extent.punch(offset, len),
        _ => drop(extents.remove(&id)),
    }
}

impl State {
    /// The first host forwards the deletion to each follower in turn, and stops at the first failure. It deletes
    /// its own copy last. `is_batch`: a meta node sends it, so no file uses these bytes any more.
    pub fn delete(
        &mut self,
        hosts: &[String],
        pid: u64,
        place: Place,
        is_batch: bool,
    ) -> Result<(), Refusal> {
        let (first, followers) = hosts.split_at(hosts.len().min(1));
        self.takes_appends(first, pid, is_batch)?;
        let (mut outcome, mut reached) = (Ok(()), 0);
        let mut refusal = Ok(());
        for host in followers.iter().chain(first) {
            outcome = self.takes_appends(std::slice::from_ref(host), pid, is_batch);
            if outcome.is_err() {
                break;
            }
            let (replica, _) = self.replica(host, pid).ok_or(NO_PARTITION)?;
            if is_beyond_end(&replica.extents, place) {
                refusal = Err(BEYOND_END);
                continue;
            }
            delete(&mut replica.extents, place);
            replica.deleted.extend((!is_tiny(place.0)).then_some(place.0));
            replica.last_deleted = replica.last_deleted.max(place.0);
            reached += 1;
        }
        let outcome = outcome.and(refusal);
        if is_batch && reached > 0 {
            let retry_at = self.now + RETRY_EVERY;
            let group = self.group(pid);
            group.numbers.insert(place.0);
            delete(&mut group.acknowledged, place);
            group.unfinished.retain(|(other, _)| *other != place);
            group.unfinished.extend(outcome.is_err().then_some((place, retry_at)));
        }
        outcome
    }

    /// Meta nodes send the deletions that are due to the members that the raft leader knows.
    pub(super) fn retry_deletions(&mut self, pid: u64, up: &[String]) {
        let now = self.now;
        let unfinished = self.groups.get(&pid).into_iter().flat_map(|group| &group.unfinished);
        let due: Vec<Place> = unfinished.filter(|it| it.1 <= now).map(|it| it.0).collect();
        for place in due {
            let leader = up.iter().find(|addr| self.leads(addr, pid));
            let Some((_, part)) = leader.and_then(|addr| self.replica(addr, pid)) else { return };
            let hosts: Vec<String> = part.peers.iter().map(|peer| peer.addr.clone()).collect();
            // A failure leaves it unfinished.
            let _ = self.delete(&hosts, pid, place, true);
        }
    }
}

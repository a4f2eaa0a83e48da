//! Replies of reads that many clients repeat. One is kept as long as nothing changes that it shows:
//! the replicated state and the leader's memory. Nodes report all the time, so a reply that took long
//! to make outlasts their reports for a moment. It never outlasts a change that somebody asked for.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::env::Mono;
use crate::ids::Index;
use crate::limits;
use crate::wire::reply::ApiError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A reply of a read is kept for so long while nothing changes that it shows.
pub const REPLY_KEPT_FOR: Duration = Duration::from_millis(200);
/// All kept replies together, bytes.
pub const REPLIES_KEPT_BYTES_MAX: usize = 64 << 20;

/// The kept replies, by path and query.
#[derive(Default)]
pub struct ResponseCache {
    replies: Mutex<Replies>,
    /// Requests for a change that have ended.
    asked: AtomicU64,
}

#[derive(Default)]
struct Replies {
    of: Basis,
    since: Mono,
    bytes: usize,
    by_target: BTreeMap<Target, Made>,
}

type Target = (&'static str, String);

struct Made {
    reply: Reply,
    /// It shows the leader's memory after so many changes.
    changes: u64,
    /// Until then later ones need not show.
    lasts: Mono,
}

/// What all kept replies show: a state, and so many requests for a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Basis {
    applied: Index,
    asked: u64,
}

impl Basis {
    /// Requests that run side by side may have looked in either order.
    fn is_before(self, other: Self) -> bool {
        self != other && self.applied <= other.applied && self.asked <= other.asked
    }
}

/// The reply to a read. `make` must read all that it shows by itself: parameters, the state and the
/// leader's memory. What follows from time and reports may be [`REPLY_KEPT_FOR`] old.
///
/// # Errors
/// Those of `make`, which are not kept.
pub fn cached(
    ctx: &Ctx,
    make: impl FnOnce() -> Result<Reply, ApiError>,
) -> Result<Reply, ApiError> {
    if !ctx.body.is_empty() {
        return make();
    }
    let (master, cache) = (&ctx.master, &ctx.service.cache);
    let target = (ctx.route.path, ctx.head.uri.query().unwrap_or_default().to_owned());
    let basis =
        Basis { applied: master.state().applied, asked: cache.asked.load(Ordering::Acquire) };
    let (changes, now) = (master.live_changes(), master.env.now());
    if let Some(reply) = cache.get(basis, changes, now, &target) {
        return Ok(reply);
    }
    let reply = make()?;
    let lasts = now + master.env.now().since(now) * limits::BUILDS_APART;
    cache.put(basis, target, Made { reply: reply.clone(), changes, lasts });
    Ok(reply)
}

impl ResponseCache {
    /// A request for a change has ended, and is about to be answered.
    pub fn outdate(&self) {
        self.asked.fetch_add(1, Ordering::Release);
    }

    fn get(&self, basis: Basis, changes: u64, now: Mono, target: &Target) -> Option<Reply> {
        let mut replies = self.replies.lock();
        if replies.of.is_before(basis) || now.since(replies.since) > REPLY_KEPT_FOR {
            *replies = Replies { of: basis, since: now, ..Replies::default() };
        }
        let made = replies.by_target.get(target).filter(|_| replies.of == basis)?;
        (made.changes == changes || now < made.lasts).then(|| made.reply.clone())
    }

    fn put(&self, basis: Basis, target: Target, made: Made) {
        let mut replies = self.replies.lock();
        let bytes = replies.bytes + target.1.len() + made.reply.size();
        if replies.of == basis && bytes <= REPLIES_KEPT_BYTES_MAX {
            replies.bytes = bytes;
            replies.by_target.insert(target, made);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_kept_until_something_changes_or_time_has_passed() {
        let cache = ResponseCache::default();
        let basis = |applied, asked| Basis { applied: Index(applied), asked };
        let at = |millis| Mono(Duration::from_millis(millis));
        let target = || ("/admin/getVol", "name=a".to_owned());
        let get =
            |basis, changes, millis| cache.get(basis, changes, at(millis), &target()).is_some();
        let made = || Made { reply: Reply::text("a"), changes: 1, lasts: at(1_150) };
        let put = |basis| cache.put(basis, target(), made());
        assert!(!get(basis(1, 1), 1, 1_000));
        put(basis(1, 1));
        assert!(get(basis(1, 1), 1, 1_100));
        assert!(!get(basis(2, 1), 1, 1_100), "a change was applied");
        put(basis(1, 1));
        assert!(!get(basis(2, 1), 1, 1_100), "it was made before that");
        put(basis(2, 1));
        assert!(!get(basis(1, 1), 1, 1_100), "it looked before the change");
        assert!(get(basis(2, 1), 1, 1_100));
        assert!(!get(basis(2, 2), 1, 1_100), "somebody changed the leader's memory");
        put(basis(2, 2));
        assert!(get(basis(2, 2), 2, 1_149), "a node reported, and it took long to make");
        assert!(!get(basis(2, 2), 2, 1_150));
        assert!(get(basis(2, 2), 1, 1_300));
        assert!(!get(basis(2, 2), 1, 1_400), "a node may be silent for too long by now");
    }
}

//! Changes the members of a partition's raft group: which hosts are asked in which order, and what their
//! answers mean together. The daemon and the simulation of moves each supply a [`Group`].

use crate::marks::Branch;
use crate::plan::moves::Answer;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use futures::future::join_all;
use std::future::Future;
use std::time::Duration;

/// Pause between the hosts of a raft group without a leader that are asked to change its members.
pub const MEMBER_ASK_PAUSE: Duration = Duration::from_secs(3);
/// After this the next host is not asked: what allowed the change may no longer hold.
pub const MEMBER_ASK_WITHIN: Duration = Duration::from_secs(8);

/// The connection to the hosts of one partition.
pub trait Group: Sync {
    /// Monotonic time.
    fn now(&self) -> Duration;
    fn sleep(&self, time: Duration) -> impl Future<Output = ()> + Send;
    /// Notes that the outcome of a request is unknown.
    fn doubt(&self);
    fn add(&self, host: &str, peer: &Peer) -> impl Future<Output = Answer> + Send;
    /// With `force`, the host drops the member by itself, without a quorum.
    fn remove(&self, host: &str, peer: &Peer, force: bool) -> impl Future<Output = Answer> + Send;
}

/// Adds a member through the first of `via` that agrees.
pub async fn add(group: &impl Group, via: &[String], peer: &Peer) -> Answer {
    ask_each(group, via, |host| group.add(host, peer)).await
}

/// Removes a member through the first of `via`. With `force`, all of them drop it if that fails.
pub async fn remove(group: &impl Group, via: &[String], peer: &Peer, force: bool) -> Answer {
    match expel(group, via.get(..1).unwrap_or_default(), peer, false).await {
        Answer::No(_) | Answer::Unknown(_) if force => expel(group, via, peer, true).await,
        answer => answer,
    }
}

/// Removes a member through any of `via`. With `force`, all are asked; it is done when one has agreed.
pub async fn expel(group: &impl Group, via: &[String], peer: &Peer, force: bool) -> Answer {
    if !force {
        return ask_each(group, via, |host| group.remove(host, peer, false)).await;
    }
    let rank = |it: &Answer| (matches!(it, Answer::Done(_)), matches!(it, Answer::Unknown(_)));
    force_each(group, via, peer).await.into_iter().max_by_key(rank).unwrap_or_else(no_host)
}

/// Removes a member by force. It is done when all of `via` have agreed.
pub async fn forget(group: &impl Group, via: &[String], peer: &Peer) -> Answer {
    let failed = force_each(group, via, peer).await.into_iter().find_map(|answer| match answer {
        Answer::No(why) | Answer::Unknown(why) => Some(why),
        _ => None,
    });
    // The others may have done it.
    failed.map_or(Answer::Done(String::new()), Answer::Unknown)
}

async fn force_each(group: &impl Group, via: &[String], peer: &Peer) -> Vec<Answer> {
    Branch::ForcedRemoval.reach();
    let alone = |host| ask_each(group, host, |host| group.remove(host, peer, true));
    join_all(via.chunks(1).map(alone)).await
}

/// Asks one host after the other until one agrees. An unknown outcome stays unknown when the others
/// refuse. A host that is slow to answer is the last one asked.
pub(crate) async fn ask_each<'a, F: Future<Output = Answer>>(
    group: &impl Group,
    via: &'a [String],
    mut one: impl FnMut(&'a str) -> F,
) -> Answer {
    let (until, mut last) = (group.now() + MEMBER_ASK_WITHIN, no_host());
    for (i, host) in via.iter().enumerate() {
        if i > 0 {
            group.sleep(MEMBER_ASK_PAUSE).await;
            if group.now() > until {
                break;
            }
        }
        let answer = one(host).await;
        if matches!(answer, Answer::Unknown(_)) {
            group.doubt();
        }
        last = match (last, answer) {
            (_, Answer::Done(text)) => return Answer::Done(text),
            (Answer::Unknown(why), _) => Answer::Unknown(why),
            (_, answer) => answer,
        };
    }
    last
}

fn no_host() -> Answer {
    Answer::No(ApiError::internal("no host is available for the request"))
}

//! Confirms reads without the driver, whose thread would have to be woken twice for each round.
//!
//! This is raft's ReadIndex over connections of its own. If, after a read has begun, a quorum is still
//! in the leader's term, no later leader was elected before the read. No clock takes part in that.
//! Whatever goes wrong here only leaves the read to the driver.

use super::connection::{dial, read_frame, write_frame};
use super::frame::Frame;
use super::handle::Shared;
use super::message::{Claim, Hello};
use super::{Member, Membership, Raft, Refusal};
use crate::env::{Env, Mono, Stream};
use crate::ids::{Index, MasterId};
use crate::marks::Branch;
use crate::mutants::mutant;
use crate::{batch_channel, limits};
use futures::stream::{FuturesUnordered, StreamExt};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::BufReader;
use tokio::sync::oneshot;

/// A slower follower is given up, and the driver asks all.
const ANSWER_WITHIN: Duration = Duration::from_millis(50);
/// The pause after that, or after any other failure.
const RECONNECT_AFTER: Duration = Duration::from_secs(1);

/// The followers are selected again after this: a nearer one may have returned.
const CHOSEN_FOR: Duration = Duration::from_secs(5);

/// What a leader knows that has applied an entry of its own term.
#[derive(Clone)]
pub(super) struct Leading {
    pub term: u64,
    pub commit: u64,
    pub membership: Arc<Membership>,
}

/// A confirmed read includes every entry that was committed when it began.
pub(super) struct Promise(Option<u64>);

impl Promise {
    pub fn new<O>(shared: &Shared<O>) -> Self {
        let commit = || shared.leading.lock().as_ref().map(|it| it.commit);
        Self(limits::ASSERTS.then(commit).flatten())
    }

    pub fn kept_by(self, applied: Index) -> Index {
        assert!(self.0 <= Some(applied.0), "a read at {applied} misses entry {:?}", self.0);
        applied
    }
}

/// A read that waits for its commit index. Dropping it leaves the read to the driver.
type Read = oneshot::Sender<u64>;

/// Confirms reads on the threads that it was started on.
pub struct Reader<O> {
    raft: Raft<O>,
    /// Unbounded, because each read holds a permit.
    reads: batch_channel::Sender<Read>,
}

impl<O: Clone + Send + Sync + 'static> Reader<O> {
    /// Its task ends with raft.
    pub fn start(raft: Raft<O>) -> Self {
        let ((reads, waiting), same) = (batch_channel::channel(), raft.clone());
        let env = raft.shared.env.clone();
        env.spawn("raft reader", async move {
            tokio::select! {
                biased;
                () = run(&same.shared, waiting) => {}
                _ = same.stopped() => {}
            }
        });
        Self { raft, reads }
    }

    /// As [`Raft::read_index`], but it may take 0.1 s even if the deadline is nearer.
    pub async fn read_index(&self, deadline: Mono) -> Result<Index, Refusal> {
        if let Some(index) = self.raft.read_index_alone()? {
            return Ok(index);
        }
        let room = self.raft.shared.permits.reads.try_acquire().map_err(|_| Refusal::Busy)?;
        let promise = Promise::new(&self.raft.shared);
        let (read, confirmed) = oneshot::channel();
        let commit = if self.reads.send(read) { confirmed.await.ok() } else { None };
        let applied = self.raft.shared.applied.load(Ordering::Acquire);
        if commit.is_some_and(|commit| commit <= applied) {
            return Ok(promise.kept_by(Index(applied)));
        }
        drop(room);
        // Boxed: it is rare, and each request would carry its size.
        Box::pin(self.raft.read_by_driver(commit, deadline)).await.map(|it| promise.kept_by(it))
    }
}

async fn run<O>(shared: &Shared<O>, mut reads: batch_channel::Receiver<Read>) {
    reads.wait_for(1).await;
    loop {
        if let Some(quorum) = declining(&mut reads, Quorum::connect(shared)).await {
            if quorum.serve(shared, &mut reads).await.is_some() {
                continue;
            }
            Branch::ReadRoundFailed.reach();
        }
        declining(&mut reads, shared.env.sleep(RECONNECT_AFTER)).await;
        reads.wait_for(1).await;
    }
}

/// Leaves all reads to the driver during `work`.
async fn declining<T>(
    reads: &mut batch_channel::Receiver<Read>,
    work: impl Future<Output = T>,
) -> T {
    let mut work = pin!(work);
    loop {
        while reads.take().is_some() {}
        tokio::select! {
            biased;
            done = &mut work => return done,
            () = reads.wait_for(1) => {}
        }
    }
}

/// A round costs as much as several reads, so the next waits a moment for as many as the last had.
async fn gather(env: &Env, reads: &mut batch_channel::Receiver<Read>, count: usize, began: Mono) {
    if count > 1 {
        let enough = reads.wait_for(count.min(limits::READS_GATHERED_MAX));
        // Fewer reads make a round too.
        let _ = env.until(began + limits::READS_GATHERED_FOR, enough).await;
    }
}

/// Connections to followers that make a quorum with this leader, in one membership.
struct Quorum {
    membership: Arc<Membership>,
    links: Vec<Link>,
}

impl Quorum {
    /// Keeps the voters that are first to confirm the term.
    async fn connect<O>(shared: &Shared<O>) -> Option<Self> {
        let Leading { term, membership, .. } = shared.leading.lock().clone()?;
        let needed = membership.voters().count() / 2;
        let mut opening = FuturesUnordered::new();
        for id in membership.voters().filter(|id| *id != shared.identity.id) {
            opening.push(Link::open(shared, id, membership.members[&id].clone(), term));
        }
        let mut links = Vec::new();
        while links.len() < needed {
            links.extend(opening.next().await?);
        }
        Some(Self { membership, links })
    }

    /// Makes rounds for [`CHOSEN_FOR`], each for the reads that wait when it begins. `None`: one failed.
    async fn serve<O>(
        mut self,
        shared: &Shared<O>,
        reads: &mut batch_channel::Receiver<Read>,
    ) -> Option<()> {
        let env = &shared.env;
        // One timer for many rounds: to set one that is due so soon costs a system call.
        let mut alarm = env.clock.sleep_until(env.now());
        let (mut batch, until) = (Vec::new(), env.now() + CHOSEN_FOR);
        loop {
            reads.wait_for(1).await;
            batch.extend(std::iter::from_fn(|| reads.take()));
            if batch.is_empty() {
                continue;
            }
            let (began, count) = (env.now(), batch.len());
            if began > until {
                return Some(());
            }
            let mut round = pin!(self.confirm(shared));
            let commit = loop {
                tokio::select! {
                    biased;
                    commit = &mut round => break commit?,
                    () = &mut alarm => match env.now() < began + ANSWER_WITHIN {
                        true => alarm = env.clock.sleep_until(began + ANSWER_WITHIN),
                        false => return None,
                    }
                }
            };
            for read in batch.drain(..) {
                // The caller may have stopped waiting.
                let _ = read.send(commit);
            }
            gather(env, reads, count, began).await;
        }
    }

    /// The commit index as of the call, if no other master was elected before.
    async fn confirm<O>(&mut self, shared: &Shared<O>) -> Option<u64> {
        let leading = shared.leading.lock().clone();
        let leading = leading.filter(|it| Arc::ptr_eq(&it.membership, &self.membership))?;
        for link in &mut self.links {
            link.ask(&shared.env).await?;
        }
        for link in &mut self.links {
            link.confirms(&shared.env, leading.term).await?;
        }
        assert!(!limits::ASSERTS || self.is_majority(&leading), "a minority confirms a read");
        Some(leading.commit)
    }

    fn is_majority(&self, leading: &Leading) -> bool {
        let has_confirmed = |id: &MasterId| {
            self.links.iter().any(|it| it.id == *id && it.confirmed == (it.round, leading.term))
        };
        let voters = || leading.membership.voters();
        2 * (1 + voters().filter(has_confirmed).count()) > voters().count()
    }
}

/// A connection to one follower.
struct Link {
    stream: BufReader<Stream>,
    id: MasterId,
    incarnation: u64,
    round: u64,
    /// The round and the term in its last response.
    confirmed: (u64, u64),
}

impl Link {
    async fn open<O>(shared: &Shared<O>, id: MasterId, member: Member, term: u64) -> Option<Self> {
        let env = &shared.env;
        let stream = BufReader::new(dial(env, &member.addr, shared.replica_port).await.ok()?);
        let mut link =
            Self { stream, id, incarnation: member.incarnation?, round: 0, confirmed: (0, 0) };
        link.ask(env).await?;
        env.until(env.now() + ANSWER_WITHIN, link.confirms(env, term)).await.ok()??;
        Some(link)
    }

    async fn ask(&mut self, env: &Env) -> Option<()> {
        self.round += 1;
        let hello = Hello { about: Some(Claim::default()), round: self.round, ..Hello::default() };
        write_frame(env, &mut self.stream, &Frame::Hello(hello)).await.ok()
    }

    async fn confirms(&mut self, env: &Env, term: u64) -> Option<()> {
        let deadline = env.now() + limits::RAFT_IDLE_TIMEOUT;
        let Frame::HelloReply(reply) = read_frame(env, &mut self.stream, deadline).await.ok()?
        else {
            return None;
        };
        self.confirmed = (reply.round, reply.term);
        let is_its_answer =
            (reply.id, reply.incarnation, reply.round) == (self.id.0, self.incarnation, self.round);
        let is_in_term = reply.term == term || mutant!("a follower confirms reads of any term");
        (is_its_answer && is_in_term).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bootstrap::tests::options;
    use crate::env::tokio::production;
    use crate::hello::{Identity, Own};
    use crate::message::HelloReply;
    use futures::FutureExt;

    #[tokio::test]
    async fn a_round_waits_a_moment_for_as_many_reads_as_the_last_one_had() {
        let (env, most) = (production(), limits::READS_GATHERED_MAX);
        let waits = |last_had, waiting| {
            let (sender, mut reads) = batch_channel::channel();
            (0..waiting).for_each(|_| assert!(sender.send(oneshot::channel().0)));
            let never = env.now() + Duration::from_secs(3600);
            gather(&env, &mut reads, last_had, never).now_or_never().is_none()
        };
        assert!(!waits(1, 0), "a single caller");
        assert!(waits(3, 2) && !waits(3, 3));
        assert!(waits(2 * most, most - 1) && !waits(2 * most, most));

        let ((_sender, mut reads), began) = (batch_channel::channel(), env.now());
        let gathered = gather(&env, &mut reads, 3, began);
        assert!(env.until(began + Duration::from_secs(60), gathered).await.is_ok());
        assert!(env.now() >= began + limits::READS_GATHERED_FOR);
    }

    /// Whether a follower in term 5 confirms that term, if its reply is changed so.
    async fn confirms(change: fn(&mut HelloReply)) -> bool {
        let (env, id, tick) = (production(), MasterId(2), Duration::from_secs(60));
        let follower =
            Identity { term: 5.into(), ..Identity::new(&options(id.0), 7, Own::Waiting) };
        let mut listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let near = env.network.connect(listener.local_addr(), env.now() + tick).await.unwrap();
        let mut far = listener.accept().await.unwrap().0;
        let mut link =
            Link { stream: BufReader::new(near), id, incarnation: 7, round: 3, confirmed: (0, 0) };
        link.ask(&env).await.unwrap();
        let Ok(Frame::Hello(hello)) = read_frame(&env, &mut far, env.now() + tick).await else {
            panic!("no question")
        };
        let mut reply = follower.answer(&hello);
        change(&mut reply);
        write_frame(&env, &mut far, &Frame::HelloReply(reply)).await.unwrap();
        link.confirms(&env, 5).await.is_some()
    }

    #[tokio::test]
    async fn only_this_rounds_reply_from_the_right_disk_in_the_same_term_confirms() {
        assert!(confirms(|_| ()).await);
        assert!(!confirms(|reply| reply.term += 1).await, "it may have voted for another");
        assert!(!confirms(|reply| reply.term = 0).await, "it is starting");
        assert!(!confirms(|reply| reply.round -= 1).await, "a repeated frame");
        assert!(!confirms(|reply| reply.incarnation += 1).await, "a wiped disk");
        assert!(!confirms(|reply| reply.id += 1).await, "another master at its address");
    }
}

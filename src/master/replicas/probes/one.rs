//! Tries an overwrite in one data partition, as a client would, and sees which replicas apply it.
//!
//! The overwrite has no bytes and names no extent, so it changes only the applied index.
//!
//! A data node syncs that index, but not its raft log. After a power cut the log can use its indexes again, and a
//! replica acknowledges and skips every overwrite up to its stored index. A marker is never skipped: the first one
//! lowers the applied index, and the second one stores that.

use super::data::is_before_copy;
use super::{FIRST_PAUSE, in_time};
use crate::ids::Term;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::replica::{Replicas, STALLED_AFTER};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::stuck::{Response, Seen, Sign};
use crate::plan::moves::Answer;
use crate::wire::node_error::NodeError;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::task::Subject;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

/// A follower that needs longer may be skipping overwrites, so it gets the markers.
const APPLIES_WITHIN: Duration = Duration::from_millis(500);

type Applied<'a> = BTreeMap<&'a str, u64>;

pub(super) struct Probe<'a> {
    pub replicas: Replicas<'a>,
    pub term: Term,
    /// The reported leader first.
    pub hosts: Vec<String>,
    /// These have not applied the markers of an earlier probe.
    pub marked: Vec<String>,
    /// These are asked whether their raft has stopped, if they lag or nothing is committed. That starts an election.
    pub to_ask: Vec<String>,
    /// The volume is forbidden on purpose.
    pub is_forbidden: bool,
}

#[derive(Default)]
pub(super) struct Outcome {
    pub seen: Seen,
    /// The raft log had lost its end.
    pub had_gap: bool,
    /// The applied indexes before the probe.
    pub before: BTreeMap<String, u64>,
    /// Those afterwards, of the replicas that apply entries.
    pub after: BTreeMap<String, u64>,
}

impl Outcome {
    /// The highest index before and after the probe, of the replicas that apply entries.
    pub fn group(&self) -> Option<(u64, u64)> {
        let before = self.after.keys().filter_map(|it| self.before.get(it)).max();
        before.copied().zip(self.after.values().copied().max())
    }

    /// The replicas that apply entries, and have no backlog from before the probe.
    pub fn in_step(&self) -> Vec<String> {
        let goal = self.group().map(|(before, after)| before.min(after));
        self.after.iter().filter(|it| Some(*it.1) >= goal).map(|it| it.0.clone()).collect()
    }
}

impl Probe<'_> {
    pub async fn run(&self) -> Outcome {
        let before = self.applied(self.hosts.iter().map(String::as_str)).await;
        let outcome = match self.overwrite(&before).await {
            Ok(leader) => self.after_overwrite(leader, &before).await,
            Err(Some((host, CallError::Refused { message, .. }))) => {
                self.after_refusal(host, &message, &before).await
            }
            Err(Some((host, why))) => Ok(self.after_silence(host, &why, &before)),
            Err(None) => Err(ApiError::internal("it has no raft leader")),
        };
        let mut outcome = outcome.unwrap_or_else(|why| failed(why.text().into()));
        for host in self.to_ask.iter().filter(|it| before.contains_key(it.as_str())) {
            if !outcome.seen.hosts.contains(&(host.clone(), Response::Applies)) {
                let response = self.ask_to_lead(host).await;
                outcome.seen.hosts.extend(response.map(|it| (host.clone(), it)));
            }
        }
        outcome.before = before.into_iter().map(|(host, it)| (host.to_owned(), it)).collect();
        outcome
    }

    async fn after_overwrite(
        &self,
        leader: &str,
        before: &Applied<'_>,
    ) -> Result<Outcome, ApiError> {
        if self.replicas.applied(leader).await? == before[leader] {
            self.mark(leader).await?;
            let had_gap = self.replicas.applied(leader).await? < before[leader];
            self.mark_again(leader).await?;
            return Ok(Outcome { had_gap, ..self.follow(before, STALLED_AFTER).await });
        }
        let outcome = self.follow(before, APPLIES_WITHIN).await;
        let mut lagging = outcome.seen.hosts.iter().filter(|it| it.1 != Response::Applies);
        if lagging.all(|it| self.marked.contains(&it.0)) {
            return Ok(outcome);
        }
        self.mark(leader).await?;
        self.mark_again(leader).await?;
        Ok(self.follow(before, STALLED_AFTER).await)
    }

    /// Followers refuse so too, but forward the markers. A partition with snapshots refuses only this sender, which
    /// names no version.
    async fn after_refusal(
        &self,
        host: &str,
        why: &str,
        before: &Applied<'_>,
    ) -> Result<Outcome, ApiError> {
        self.mark(host).await?;
        self.mark_again(host).await?;
        let mut outcome = self.follow(before, STALLED_AFTER).await;
        if NodeError::Forbidden.is_in(why) && !self.is_forbidden {
            outcome.seen.failure = Some(format!("{host} still forbids reads and writes"));
        }
        Ok(outcome)
    }

    /// A node responds to heartbeats even for a raft that has stopped or forked. So a leader stays in office without
    /// any follower, and its overwrites hang.
    fn after_silence(&self, leader: &str, why: &CallError, before: &Applied<'_>) -> Outcome {
        let mut outcome = failed(format!("{leader}: {why}"));
        let followers = self.to_ask.iter().filter(|it| *it != leader);
        let followers = followers.filter(|it| before.contains_key(it.as_str()));
        outcome.seen.hosts.extend(followers.map(|it| (it.clone(), Response::Lags(Sign::Behind))));
        outcome
    }

    async fn in_time<T>(&self, call: impl Future<Output = T>) -> Option<T> {
        in_time(self.replicas.master, call).await
    }

    /// Of those that respond.
    async fn applied<'h>(&self, hosts: impl Iterator<Item = &'h str>) -> Applied<'h> {
        let read =
            async |host| Some((host, self.in_time(self.replicas.applied(host)).await?.ok()?));
        join_all(hosts.map(read)).await.into_iter().flatten().collect()
    }

    /// Returns the host that took it, or the first one that failed otherwise than a follower does.
    async fn overwrite(&self, up: &Applied<'_>) -> Result<&str, Option<(&str, CallError)>> {
        for host in self.hosts.iter().filter(|it| up.contains_key(it.as_str())) {
            let hangs = || Err(CallError::Unknown { reason: "an overwrite hangs".into() });
            match self.in_time(self.replicas.overwrite_nothing(host)).await.unwrap_or_else(hangs) {
                Ok(()) => return Ok(host),
                Err(CallError::Refused { message, .. }) if NodeError::NotLeader.is_in(&message) => {
                }
                Err(why) => return Err(Some((host, why))),
            }
        }
        Err(None)
    }

    /// Gives the hosts this time to change their applied index. It can also fall.
    async fn follow(&self, before: &Applied<'_>, within: Duration) -> Outcome {
        let env = &self.replicas.master.env;
        let (until, mut pause) = (env.now() + within, FIRST_PAUSE);
        let (mut waiting, mut outcome) =
            (Vec::from_iter(before.keys().copied()), Outcome::default());
        while !waiting.is_empty() {
            let is_last = env.now() >= until;
            for (host, applied) in self.applied(std::mem::take(&mut waiting).into_iter()).await {
                match applied == before[host] {
                    true if !is_last => waiting.push(host),
                    true => outcome.seen.hosts.push((host.into(), Response::Lags(Sign::Behind))),
                    false => {
                        outcome.seen.hosts.push((host.into(), Response::Applies));
                        outcome.after.insert(host.into(), applied);
                    }
                }
            }
            if !waiting.is_empty() {
                env.clock.sleep_until(until.min(env.now() + pause)).await;
                pause *= 2;
            }
        }
        outcome
    }

    async fn mark(&self, host: &str) -> Result<(), ApiError> {
        let Replicas { master, id } = self.replicas;
        if !still_leads(master, self.term).await || is_before_copy(&master.state(), id) {
            return Err(ApiError::internal("the probe was interrupted"));
        }
        match self.in_time(self.replicas.remove_nobody(host, false)).await {
            Some(Answer::No(why) | Answer::Unknown(why)) => Err(why.more(format!("on {host}"))),
            Some(_) => Ok(()),
            None => Err(ApiError::internal(format!("raft commits nothing on {host}"))),
        }
    }

    async fn mark_again(&self, host: &str) -> Result<(), ApiError> {
        if mutant!("one marker resets the applied index") { Ok(()) } else { self.mark(host).await }
    }

    /// Only that shows whether its raft has stopped. A stopped raft still queues one of them.
    async fn ask_to_lead(&self, host: &str) -> Option<Response> {
        let Replicas { master, id } = self.replicas;
        for _ in 0..2 {
            let subject = Subject::DataPartition(id);
            let asked = master.call(host, Opcode::DATA_PARTITION_TRY_TO_LEADER, subject, ());
            match self.in_time(asked).await? {
                Ok(_) => {}
                Err(why) => {
                    return NodeError::RaftStopped
                        .is_in(&why.to_string())
                        .then_some(Response::Stopped);
                }
            }
        }
        Some(Response::Inconclusive)
    }
}

fn failed(why: String) -> Outcome {
    Outcome { seen: Seen { failure: Some(why), ..Seen::default() }, ..Outcome::default() }
}

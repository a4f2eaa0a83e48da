//! Requests that wait for storage nodes. Clients of v3.5.3 give up after 30 s and ask the next
//! master. So the reply comes earlier, and a repeated request joins the one under way.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::env::Mono;
use crate::limits;
use crate::model::PartitionKind;
use crate::mutants::mutant;
use crate::wire::reply::ApiError;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use tokio::sync::watch;

pub type Outcome = Result<Reply, ApiError>;

/// What makes two requests the same: content and client.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Words {
    path: &'static str,
    query: String,
    body: Bytes,
    caller: String,
}

/// Requests under way, and finished ones whose outcome no client has received yet.
#[derive(Default)]
pub struct Joined(Mutex<BTreeMap<Words, UnderWay>>);

struct UnderWay {
    began: Mono,
    outcome: watch::Receiver<Option<Outcome>>,
}

/// What identifies a request; `None` for a route whose requests are never joined.
pub fn words(ctx: &Ctx) -> Option<Words> {
    ctx.route.waits_for_nodes.then(|| Words {
        path: ctx.route.path,
        query: ctx.head.uri.query().unwrap_or_default().to_owned(),
        body: ctx.body.clone(),
        caller: ctx.said_addr(),
    })
}

/// The records no longer show the effect of this request.
pub async fn is_undone(ctx: &Ctx) -> bool {
    match ctx.route.path {
        "/admin/createVol" => ctx
            .master
            .state()
            .volume_by_name(ctx.params().get("name"))
            .is_none_or(|it| it.is_deleted()),
        "/dataReplica/add" => is_host(ctx, PartitionKind::Data).await != Some(true),
        "/metaReplica/add" => is_host(ctx, PartitionKind::Meta).await != Some(true),
        "/dataReplica/delete" => is_host(ctx, PartitionKind::Data).await == Some(true),
        "/metaReplica/delete" | "/metaPartition/decommission" => {
            is_host(ctx, PartitionKind::Meta).await == Some(true)
        }
        _ => false,
    }
}

/// Whether the request's node is a host of its partition. `None`: there is no such partition.
async fn is_host(ctx: &Ctx, kind: PartitionKind) -> Option<bool> {
    let params = ctx.params();
    let (id, addr) = (params.partition_id().ok()?, ctx.addr(&params).await.ok()?);
    let state = ctx.master.state();
    Some(match kind {
        PartitionKind::Data => state.data_partitions.get(&id)?.has_host(&addr),
        PartitionKind::Meta => state.meta_partitions.get(&id)?.has_host(&addr),
    })
}

impl Joined {
    /// The receiver of the outcome; the first caller also gets the sender and runs the request.
    pub fn join(
        &self,
        words: &Words,
        now: Mono,
    ) -> (watch::Receiver<Option<Outcome>>, Option<watch::Sender<Option<Outcome>>>) {
        let mut all = self.0.lock();
        all.retain(|_, request| {
            request.outcome.borrow().is_none()
                || now.since(request.began) < limits::outcome_kept_for()
        });
        if let Some(request) = all.get(words).filter(|_| !mutant!("a repeated request begins anew"))
        {
            return (request.outcome.clone(), None);
        }
        let (sender, outcome) = watch::channel(None);
        all.insert(words.clone(), UnderWay { began: now, outcome: outcome.clone() });
        (outcome, Some(sender))
    }

    /// The request has succeeded, and no client has received that outcome yet.
    pub fn has_succeeded(&self, words: &Words) -> bool {
        self.0.lock().get(words).is_some_and(|it| matches!(*it.outcome.borrow(), Some(Ok(_))))
            && !mutant!("a success stays true")
    }

    /// A client has received the outcome, or it is outdated: the same words are a new request from now on.
    pub fn answered(&self, words: &Words) {
        let mut all = self.0.lock();
        if all.get(words).is_some_and(|request| request.outcome.borrow().is_some()) {
            all.remove(words);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_repeated_request_gets_the_outcome_and_a_new_one_gets_another() {
        let words = Words {
            path: "/dataPartition/create",
            query: "count=200".into(),
            body: Bytes::new(),
            caller: "a".into(),
        };
        let others = Words { caller: "b".into(), ..words.clone() };
        let (joined, now) = (Joined::default(), Mono::default());
        let (outcome, begins) = joined.join(&words, now);
        let begins = begins.expect("it is the first");
        assert!(joined.join(&words, now).1.is_none());
        assert!(joined.join(&others, now).1.is_some());
        joined.answered(&words);
        begins.send_replace(Some(Ok(Reply::text("done"))));
        // The first client has given up; the second gets the outcome.
        assert!(joined.join(&words, now).1.is_none());
        assert!(outcome.borrow().is_some());
        joined.answered(&words);
        assert!(joined.join(&words, now).1.is_some());
        // A request without an outcome is still under way a second later.
        let (_, begins) = joined.join(&others, now + Duration::from_secs(1));
        assert!(begins.is_none());
    }
}

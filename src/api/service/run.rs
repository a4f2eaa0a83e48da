//! Runs a handler, and responds before the client times out.

use super::{Service, dropped_report};
use crate::api::forwarding::proxy;
use crate::api::load::joined::{self, Outcome};
use crate::api::load::long_reads::Read;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::{Effect, Route, Served};
use crate::env::Mono;
use crate::ids::Term;
use crate::limits;
use crate::master::access::caller::work_for;
use crate::master::nodes::heartbeat::waiting::Waiting;
use crate::master::replicas::cleanup::still_leads;
use crate::master::{self, Master};
use crate::mutants::mutant;
use crate::wire::reply::{ApiError, errors};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use std::any::Any;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use tokio::sync::oneshot;

/// A change is answered within this, even if it is not done. Its wait for a leader counts.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(25);

impl Service {
    /// Runs the request, or joins the same one under way, and returns the outcome.
    pub(super) async fn run(&self, ctx: Ctx, since: Mono) -> Outcome {
        let stops = || Err(ApiError::internal("the master is shutting down"));
        let route = ctx.route;
        let due = since + ANSWER_WITHIN.saturating_sub(proxy::waited(&ctx.head.headers));
        let Some(words) = joined::words(&ctx) else {
            // A read may end with its client.
            if route.effect == Effect::Read {
                let outcome = self.long_reads.run(Read::of(&ctx), || compressed_outcome(ctx));
                return outcome.await.unwrap_or_else(stops);
            }
            let (done, outcome) = oneshot::channel();
            // The client may have gone away.
            self.begin(ctx, move |outcome| drop(done.send(outcome)));
            let outcome =
                self.in_time(route, due, outcome, "so check the outcome before retrying").await?;
            return outcome.unwrap_or_else(|_| stops());
        };
        if self.joined.has_succeeded(&words) && joined::is_undone(&ctx).await {
            self.joined.answered(&words);
        }
        let (mut outcome, begins) = self.joined.join(&words, self.master.env.now());
        if let Some(begins) = begins {
            self.begin(ctx, move |outcome| drop(begins.send_replace(Some(outcome))));
        }
        let outcome = async { outcome.wait_for(Option::is_some).await.ok()?.clone() };
        let outcome = self
            .in_time(route, due, outcome, "so repeat the same request to get the outcome")
            .await?;
        self.joined.answered(&words);
        outcome.unwrap_or_else(stops)
    }

    /// Waits for an outcome, but not until the client asks the next master for the same.
    async fn in_time<T>(
        &self,
        route: &Route,
        due: Mono,
        outcome: impl Future<Output = T>,
        advice: &str,
    ) -> Result<T, ApiError> {
        if route.is_awaited || mutant!("a reply waits as long as the nodes take") {
            return Ok(outcome.await);
        }
        let (env, secs) = (&self.master.env, ANSWER_WITHIN.as_secs());
        let outcome = env.until(due, outcome).await;
        outcome.map_err(|_| {
            ApiError::internal(format!(
                "timed out after {secs} s; the operation is still running, {advice}"
            ))
        })
    }

    /// Runs the handler as its own task: a change goes on when its client disconnects.
    fn begin(&self, ctx: Ctx, done: impl FnOnce(Outcome) + Send + 'static) {
        let (effect, service) = (ctx.route.effect, ctx.service.clone());
        let is_long = effect == Effect::Report && ctx.body.len() > limits::http_body_bytes_free();
        let Ok(place) = is_long.then(|| Waiting::of(&self.master, &ctx.body)).transpose() else {
            return done(Ok(dropped_report()));
        };
        let work = Box::pin(async move {
            if let Some(place) = place.flatten() {
                place.end().await;
            }
            let outcome = outcome(ctx).await;
            if effect == Effect::Change {
                service.cache.outdate();
            }
            done(outcome);
        });
        match is_long {
            true => self.long_reports.run(work),
            false => drop(self.master.env.tasks.spawn("handler", work)),
        }
    }
}

/// Compression is part of a read, and belongs on its thread.
fn compressed_outcome(ctx: Ctx) -> impl Future<Output = Outcome> {
    let head = ctx.head.clone();
    outcome(ctx).inspect_ok(move |reply| drop(reply.gzip_for(&head.headers)))
}

/// Runs the handler. A panic ends only its request.
async fn outcome(ctx: Ctx) -> Outcome {
    let handler = ctx.route.handler.expect("every route has a handler");
    let (path, is_audited) = (ctx.route.path, ctx.caller.request.is_some());
    let (caller, master) = (ctx.caller.clone(), ctx.master.clone());
    let work = std::pin::pin!(async move {
        let (term, route) = (master.ready_term(), ctx.route);
        let is_change =
            route.effect == Effect::Change && route.served != Served::Any && !route.may_only_read;
        // A change of the masters may end this one's leadership, so it is confirmed first.
        let is_of_masters = route.path.starts_with("/raftNode/");
        if is_change && is_of_masters && !leads_in(&master, term).await {
            return Err(errors::NO_LEADER);
        }
        let reply = handler.call(ctx).await?;
        if is_audited && reply.refusal.is_none() {
            // Boxed: reads would carry its size.
            Box::pin(master::access::audit::succeeded(&master)).await;
        }
        // A deposed leader may have found the change unnecessary by outdated records.
        let is_unproven = is_change && !is_of_masters && !master::access::audit::has_committed();
        if is_unproven && reply.refusal.is_none() && !leads_in(&master, term).await {
            // The request's audit record may have been committed.
            return Err(errors::PERSISTENCE_BY_RAFT.more(
                "this master is no longer the leader, and the change may have been applied: \
                 check the outcome before retrying",
            ));
        }
        Ok(reply)
    });
    let answer = work_for(caller.clone(), work);
    let outcome = AssertUnwindSafe(answer).catch_unwind().await;
    if caller.dry_run.as_ref().is_some_and(|passed| passed.get().is_some()) {
        return Ok(Reply::text("dry run: the request is valid, and nothing was changed"));
    }
    outcome.unwrap_or_else(|panic| {
        let reason = panic_text(panic.as_ref());
        tracing::error!(path, reason, "request handler panicked, which is a bug");
        Err(ApiError::internal(format!(
            "{}: the handler of {path} failed: {reason}",
            errors::INTERNAL_ERROR
        )))
    })
}

/// A quorum confirms that this master still leads in the term. Boxed: reads would carry its size.
fn leads_in(master: &Master, term: Option<Term>) -> BoxFuture<'_, bool> {
    Box::pin(async move {
        match term {
            Some(term) => still_leads(master, term).await,
            None => false,
        }
    })
}

fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("unknown reason")
}

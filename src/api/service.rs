//! What happens to a request between the router and its handler: rate limiter, choice of the
//! answering master, authentication.

use super::audit;
use super::auth::AuthNodes;
use super::bodies::{Bodies, Missing};
use super::body::BodyError;
use super::client::Client;
use super::decide::{decide, is_limited, Decision};
use super::follower_views;
use super::guard::{self, Asker, Guard};
use super::joined::{self, Joined, Outcome};
use super::kept::Kept;
use super::limiter::{Limiter, Verdict};
use super::long_reads::LongReads;
use super::params::Params;
use super::proxy::{self, Unanswered};
use super::reply::{refusal, Reply, ACCEPT_ENCODING};
use super::request::Ctx;
use super::route::{Effect, Route, Served, TICKET};
use super::scrutiny;
use super::share::{Place, Shares};
use super::timings::{self, Timings};
use super::waiting::Waiting;
use super::workers::Workers;
use crate::env::{Mono, Wall, Whom};
use crate::go::form::{self, Source};
use crate::limits;
use crate::master::caller::work_for;
use crate::master::leadership::Leadership;
use crate::master::{self, Master};
use crate::model::{Mode, Role};
use crate::mutants::mutant;
use crate::state::State;
use crate::wire::reply::{code, fault, Fault};
use axum::body::{Body, HttpBody};
use axum::response::Response;
use bytes::Bytes;
use futures::FutureExt;
use http::request::Parts;
use http::{Request, StatusCode};
use std::any::Any;
use std::future::Future;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The state of the HTTP layer of one master.
pub struct Service {
    pub master: Arc<Master>,
    pub limiter: Limiter,
    pub timings: Timings,
    pub waiting: Waiting,
    pub guard: Guard,
    shares: Shares,
    pub(super) kept: Kept,
    joined: Joined,
    bodies: Bodies,
    long_reports: Workers,
    long_reads: LongReads,
    /// When this service began.
    pub started: Wall,
    client: Arc<Client>,
    auth_nodes: Client,
}

impl Service {
    pub fn new(master: Arc<Master>) -> Arc<Self> {
        let client = Arc::new(Client::new(
            master.env.toward(Whom::Masters),
            master.config.http_reverse_pool_size / 2,
        ));
        let auth_nodes = Client::new(master.env.toward(Whom::AuthNodes), 0);
        let started = master.env.wall();
        Arc::new(Self {
            long_reports: Workers::start(&master.env, "reports"),
            long_reads: LongReads::start(&master.env),
            master,
            limiter: Limiter::default(),
            timings: Timings::default(),
            waiting: Waiting::default(),
            guard: Guard::default(),
            shares: Shares::default(),
            kept: Kept::default(),
            joined: Joined::default(),
            bodies: Bodies::default(),
            started,
            client,
            auth_nodes,
        })
    }

    /// The background task of the service. Runs until it is aborted.
    pub fn background(&self) -> impl Future<Output = ()> + Send + 'static {
        let (master, client) = (self.master.clone(), self.client.clone());
        async move {
            if master.config.enable_follower_cache {
                follower_views::keep_fresh(master, client).await;
            }
        }
    }

    /// Answers a request to `route`. Without a leader the request waits, and is tried again as long
    /// as nothing was done.
    pub async fn answer(
        self: &Arc<Self>,
        route: &'static Route,
        peer: SocketAddr,
        request: Request<Body>,
    ) -> Response {
        if !route.methods.contains(request.method()) {
            return status_only(StatusCode::METHOD_NOT_ALLOWED);
        }
        let (since, passed_on) = (self.master.env.now(), proxy::was_passed_on(request.headers()));
        let mut patience = self.waiting.patience(&self.master, route, request.uri(), passed_on);
        if is_limited(route, &self.master.leadership()) {
            if let Err(refused) = self.pass_limiter(route).await {
                return refused.into_response(None);
            }
        }
        let (head, body) = request.into_parts();
        let mut asked = Asked { head: Arc::new(head), body: Held::Stream(body), since };
        if asked.is_small() {
            if let Err(response) = self.hold_body(route, &mut asked).await {
                return response;
            }
        }
        loop {
            let (decision, view) = match self.who_answers(route, peer, &mut asked).await {
                Ok(answering) => answering,
                Err(response) => return response,
            };
            let tried = match decision {
                Decision::Elsewhere(text) => {
                    Ok(Reply::plain(StatusCode::BAD_REQUEST, text).into_response(None))
                }
                Decision::Wait(text) => Err(NotServed(text)),
                Decision::Proxy(_)
                    if passed_on && !mutant!("requests go round between masters") =>
                {
                    Err(NotServed::no_leader())
                }
                // What is rare is boxed: each request would carry its size.
                Decision::Proxy(leader) => {
                    Box::pin(self.pass_on(route, &leader, peer, &mut asked)).await
                }
                Decision::Handle => match view {
                    Some((volume, view)) => {
                        self.timings.count(
                            route.path,
                            &volume,
                            &self.master.state(),
                            Duration::ZERO,
                            true,
                        );
                        Ok(view.into_response(None))
                    }
                    None => {
                        Ok(self.handle(route, peer, asked.head.clone(), asked.held(), since).await)
                    }
                },
            };
            match tried {
                Ok(response) => return response,
                Err(NotServed(_)) if asked.can_be_repeated() && Box::pin(patience.wait()).await => {
                }
                Err(_) if *self.waiting.stopping().borrow() => {
                    return proxy::not_served(proxy::STOPPING.to_owned())
                }
                Err(NotServed(text)) => return proxy::not_served(text),
            }
        }
    }

    /// Decides which master answers, and returns the view that a follower answers with. This asks
    /// up to three times who leads:
    /// * for each try, as the leader may have changed during the limiter's pause or the last try;
    /// * after the body is read, as this master may have lost leadership meanwhile;
    /// * a quorum before a read, as a deposed leader must not answer from an old state. A change
    ///   would fail by itself.
    ///
    /// # Errors
    /// The response to a request without its body.
    async fn who_answers(
        &self,
        route: &'static Route,
        peer: SocketAddr,
        asked: &mut Asked,
    ) -> Result<(Decision, Option<(String, Reply)>), Response> {
        let (leadership, own) = (self.master.leadership(), self.master.own_addr());
        let view = self.view_for(route, &leadership, &asked.head);
        let view = view.filter(|_| self.allows(&asked.head, peer, Role::Reader));
        let follower_cache = self.master.config.enable_follower_cache;
        let decision = decide(route, &leadership, &own, follower_cache, view.is_some());
        if decision != Decision::Handle || view.is_some() {
            return Ok((decision, view));
        }
        self.hold_body(route, asked).await?;
        if route.served != Served::Any && matches!(leadership, Leadership::Leader { .. }) {
            let deadline = self.master.env.now() + limits::CONFIRM_LEADERSHIP_TIMEOUT;
            let leads = self.master.raft().role().leads()
                && (!route.may_only_read || self.master.confirm_leadership(deadline).await.is_ok());
            if !leads {
                return Ok((Decision::Wait("no leader".into()), None));
            }
        }
        Ok((decision, None))
    }

    /// Passes the request on to `leader`. Fails when it may be tried again.
    async fn pass_on(
        &self,
        route: &Route,
        leader: &str,
        peer: SocketAddr,
        asked: &mut Asked,
    ) -> Result<Response, NotServed> {
        let mut request = asked.take();
        if let Some(vouched) = guard::vouch(&self.master.state(), &asked.head, peer) {
            request.headers_mut().insert(guard::VOUCHED, vouched);
        }
        proxy::say_waited(request.headers_mut(), self.master.env.now().since(asked.since));
        let given_up = self.has_a_successor(leader);
        match proxy::pass_on(&self.master.env, &self.client, &self.master.own_addr(), leader, peer.ip(), request, given_up).await {
            Ok(response) => Ok(response),
            Err(Unanswered::NothingDone) => Err(NotServed::no_leader()),
            // Reads, reports and registrations can be repeated without harm.
            Err(Unanswered::InDoubt(_)) if route.effect != Effect::Change || route.asked_at_start => Err(NotServed::no_leader()),
            // With any other status a client would repeat the change at the next master.
            Err(Unanswered::InDoubt(why)) => Ok(refusal(&Fault::internal(format!(
                "the leader {leader} did not respond ({why}): the change may have been applied; check the outcome before retrying"
            )))),
        }
    }

    /// Ends shortly after another master became leader. `former` may still answer until then.
    async fn has_a_successor(&self, former: &str) {
        let succeeded = |now: &Leadership| match now {
            Leadership::Leader { .. } => true,
            Leadership::Follower { leader } => {
                leader.as_ref().is_some_and(|leader| leader != former)
            }
        };
        // It fails only when this master ends.
        let _ = self.master.watch_leadership().wait_for(succeeded).await.is_ok();
        self.master.env.sleep(limits::FORMER_LEADER_ANSWERS_WITHIN).await;
    }

    /// The volume that is asked for, and a follower's ready view of it.
    fn view_for(
        &self,
        route: &'static Route,
        leadership: &Leadership,
        request: &Parts,
    ) -> Option<(String, Reply)> {
        if route.served != Served::LeaderOrView || matches!(leadership, Leadership::Leader { .. }) {
            return None;
        }
        let params = Params::of(form::read(Source::of(request, b"")).implicit, route);
        let as_gzip = request.headers.get(ACCEPT_ENCODING).is_some_and(|value| value == "gzip");
        let volume = params.name().ok()?;
        let id = self.master.state().volume_by_name(volume)?.id;
        Some((volume.to_owned(), follower_views::reply(&self.master, id, as_gzip)?))
    }

    async fn pass_limiter(&self, route: &Route) -> Result<(), Reply> {
        let state = self.master.state();
        let table = state.api_limits.get(&self.master.config.cluster_name);
        match self.limiter.ask(table, route.path, self.master.env.now()) {
            Verdict::Pass => Ok(()),
            Verdict::Wait(time) => {
                self.master.env.sleep(time).await;
                Ok(())
            }
            Verdict::Refuse => {
                let text = format!("too many requests for api: {}", route.path);
                Err(Reply::plain(StatusCode::TOO_MANY_REQUESTS, text))
            }
        }
    }

    async fn handle(
        self: &Arc<Self>,
        route: &'static Route,
        peer: SocketAddr,
        head: Arc<Parts>,
        body: Bytes,
        since: Mono,
    ) -> Response {
        let accept_encoding = head.headers.get(ACCEPT_ENCODING).cloned();
        let (state, now) = (self.master.state(), self.master.env.wall().secs());
        let asker = Arc::new(Asker::of(&state, now, &head, peer));
        let is_known = asker.is_vouched || !proxy::was_passed_on(&head.headers);
        if self.mode(&state) == Mode::Enforce && !is_known {
            return proxy::not_served("cannot verify the caller of a forwarded request".to_owned());
        }
        let mut ctx = Ctx {
            master: self.master.clone(),
            service: self.clone(),
            route,
            peer,
            asker,
            caller: Arc::default(),
            form: form::read(Source::of(&head, &body)),
            head,
            body,
        };
        let Ok(_place) = self.place(&ctx).await else {
            let text = format!("too many requests in flight from {}", ctx.asker.text());
            return Reply::plain(StatusCode::TOO_MANY_REQUESTS, text).into_response(None);
        };
        let allowed = self.authorize(&ctx, &state).await;
        let ticket = allowed.as_ref().ok().and_then(Option::as_deref);
        let by = Arc::new(audit::caller(&ctx, &state, ticket));
        ctx.caller = by.clone();
        let warning = match allowed.and_then(|_| scrutiny::examine(&ctx)) {
            Ok(warning) => warning,
            Err(fault) => {
                audit::write_line(&by, Some(&fault));
                return refused(route, &fault);
            }
        };
        let (subject, began) = (timings::subject(&ctx), self.master.env.now());
        let answer = self.run(ctx, since).await;
        audit::write_line(&by, answer.as_ref().err());
        let took = self.master.env.now().since(began);
        self.timings.count(route.path, &subject, &self.master.state(), took, answer.is_ok());
        match answer {
            Ok(reply) => reply.with_warning(warning).into_response(accept_encoding.as_ref()),
            Err(fault) => refused(route, &fault),
        }
    }

    /// A place among the caller's requests under way. What nodes need to live always has one.
    async fn place(&self, ctx: &Ctx) -> Result<Option<Place>, ()> {
        let Route { asked_at_start, role, effect, .. } = *ctx.route;
        if asked_at_start || (role == Role::Node && effect != Effect::Read) {
            return Ok(None);
        }
        let who = if ctx.asker.name.is_empty() { &ctx.asker.addr } else { &ctx.asker.name };
        self.shares.place(&self.master.env, who.clone()).await.map(Some).ok_or(())
    }

    /// Whether the caller is authorized for this role, for requests that have no route handler.
    pub(super) fn allows(&self, head: &Parts, peer: SocketAddr, needed: Role) -> bool {
        let state = self.master.state();
        self.mode(&state) != Mode::Enforce
            || Asker::of(&state, self.master.env.wall().secs(), head, peer).may(&state, needed, "")
    }

    pub(super) fn mode(&self, state: &State) -> Mode {
        match &state.protection {
            Some(protection) if !self.master.config.protection_off => protection.mode(),
            _ => Mode::Off,
        }
    }

    /// Checks the caller's role, or its ticket where the configuration and the route require one.
    /// Returns the client of the ticket.
    async fn authorize(&self, ctx: &Ctx, state: &State) -> Result<Option<String>, Fault> {
        let config = &self.master.config;
        let (mode, role) = (self.mode(state), guard::needed(ctx));
        let volume = (role == Role::Owner).then(|| ctx.volume()).flatten().unwrap_or_default();
        // A token or a certificate stands in for a ticket in every mode.
        let counts = mode != Mode::Off || !ctx.asker.name.is_empty();
        if counts && ctx.asker.may(state, role, &volume) {
            return Ok(None);
        }
        if mode != Mode::Off {
            let has_ticket = !ctx.glimpse(TICKET).is_empty() && !config.auth_node_hosts.is_empty();
            if ctx.route.ticket.is_some() && has_ticket {
                return self.check_ticket(ctx).await.map(Some);
            }
            let refused = self.guard.count(ctx, (role, &volume), mode);
            if mode == Mode::Enforce && !mutant!("rights are not asked for") {
                return Err(refused);
            }
        }
        match config.authenticate && !ctx.route.open {
            true => self.check_ticket(ctx).await.map(Some),
            false => Ok(None),
        }
    }

    async fn check_ticket(&self, ctx: &Ctx) -> Result<String, Fault> {
        let config = &self.master.config;
        let needed = ctx.route.ticket.ok_or(fault::INVALID_TICKET)?;
        let service_key = config.service_key.bytes();
        let nodes = AuthNodes {
            env: &self.master.env,
            client: &self.auth_nodes,
            hosts: &config.auth_node_hosts,
            service_key,
        };
        Box::pin(nodes.check(ctx.form(), needed)).await
    }

    /// Reads the whole body, and keeps it with the request.
    async fn hold_body(&self, route: &Route, asked: &mut Asked) -> Result<(), Response> {
        asked.body = match std::mem::replace(&mut asked.body, Held::Gone) {
            Held::Stream(body) if body.is_end_stream() => Held::Whole(Bytes::new()),
            Held::Stream(body) => Held::Whole(Box::pin(self.read_body(route, body)).await?),
            held => held,
        };
        Ok(())
    }

    async fn read_body(&self, route: &Route, body: Body) -> Result<Bytes, Response> {
        let bytes_max = if route.effect == Effect::Report {
            limits::HTTP_REPORT_BYTES_MAX
        } else {
            limits::HTTP_BODY_BYTES_MAX
        };
        if body.size_hint().lower() > bytes_max as u64 {
            return Err(status_only(StatusCode::PAYLOAD_TOO_LARGE));
        }
        self.bodies.read(&self.master.env, body, bytes_max).await.map_err(|missing| {
            tracing::debug!(%missing, "request refused: its body was not fully received");
            status_only(match missing {
                Missing::Bad(BodyError::TooLarge(_)) => StatusCode::PAYLOAD_TOO_LARGE,
                Missing::Bad(BodyError::Broken(_)) => StatusCode::BAD_REQUEST,
                Missing::TooSlow => StatusCode::REQUEST_TIMEOUT,
            })
        })
    }

    /// Runs the request, or joins the same one under way, and returns the outcome.
    async fn run(&self, ctx: Ctx, since: Mono) -> Outcome {
        let stops = || Err(Fault::internal("the master is shutting down"));
        let route = ctx.route;
        let due = since + limits::ANSWER_WITHIN.saturating_sub(proxy::waited(&ctx.head.headers));
        let Some(words) = joined::words(&ctx) else {
            // A read may end with its client.
            if route.effect == Effect::Read {
                return self
                    .long_reads
                    .run(route.path, || outcome(ctx))
                    .await
                    .unwrap_or_else(stops);
            }
            let (done, outcome) = oneshot::channel();
            // The client may have gone away.
            self.begin(ctx, move |outcome| drop(done.send(outcome)));
            let outcome =
                self.in_time(route, due, outcome, "so check the outcome before retrying").await?;
            return outcome.unwrap_or_else(|_| stops());
        };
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
    ) -> Result<T, Fault> {
        if route.is_awaited || mutant!("a reply waits as long as the nodes take") {
            return Ok(outcome.await);
        }
        let (env, secs) = (&self.master.env, limits::ANSWER_WITHIN.as_secs());
        let outcome = env.until(due, outcome).await;
        outcome.map_err(|_| {
            Fault::internal(format!(
                "timed out after {secs} s; the operation is still running, {advice}"
            ))
        })
    }

    /// Runs the handler as its own task: a change goes on when its client disconnects.
    fn begin(&self, ctx: Ctx, done: impl FnOnce(Outcome) + Send + 'static) {
        let (effect, service) = (ctx.route.effect, ctx.service.clone());
        let is_long = effect == Effect::Report && ctx.body.len() > limits::http_body_bytes_free();
        let work = Box::pin(async move {
            let outcome = outcome(ctx).await;
            if effect == Effect::Change {
                service.kept.outdate();
            }
            done(outcome);
        });
        match is_long {
            true => self.long_reports.run(work),
            false => drop(self.master.env.tasks.spawn("handler", work)),
        }
    }
}

/// Runs the handler. A panic ends only its request.
async fn outcome(ctx: Ctx) -> Outcome {
    let handler = ctx.route.handler.expect("every route has a handler");
    let (path, is_audited) = (ctx.route.path, ctx.caller.request.is_some());
    let (caller, master) = (ctx.caller.clone(), ctx.master.clone());
    let work = std::pin::pin!(async move {
        let reply = handler.call(ctx).await?;
        if is_audited {
            // Boxed: reads would carry its size.
            Box::pin(master::audit::succeeded(&master)).await;
        }
        Ok(reply)
    });
    let answer = work_for(caller, work);
    let outcome = AssertUnwindSafe(answer).catch_unwind().await;
    outcome.unwrap_or_else(|panic| {
        let reason = panic_text(panic.as_ref());
        tracing::error!(path, reason, "request handler panicked, which is a bug");
        Err(Fault::internal(format!(
            "{}: the handler of {path} failed: {reason}",
            fault::INTERNAL_ERROR
        )))
    })
}

/// The reply to a refusal. Its status is 200, as in v3.5.3, unless the reply would be saved as a file.
fn refused(route: &Route, fault: &Fault) -> Response {
    let mut response = refusal(fault);
    if route.is_download {
        *response.status_mut() = match fault.code {
            code::NO_LEADER => StatusCode::SERVICE_UNAVAILABLE,
            code::INTERNAL_ERROR => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::FORBIDDEN,
        };
    }
    response
}

fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("unknown reason")
}

/// A request, kept for another try.
struct Asked {
    head: Arc<Parts>,
    body: Held,
    since: Mono,
}

enum Held {
    Stream(Body),
    Whole(Bytes),
    /// It was streamed to a leader.
    Gone,
}

impl Asked {
    /// Whether the body is small enough to be kept for another try.
    fn is_small(&self) -> bool {
        match &self.body {
            Held::Stream(body) => body
                .size_hint()
                .upper()
                .is_some_and(|bytes| bytes <= limits::WAITING_BODY_BYTES_MAX),
            Held::Whole(_) | Held::Gone => false,
        }
    }

    /// The body once it is read.
    fn held(&self) -> Bytes {
        match &self.body {
            Held::Whole(body) => body.clone(),
            Held::Stream(_) | Held::Gone => unreachable!("the body is read before it is answered"),
        }
    }

    fn can_be_repeated(&self) -> bool {
        !matches!(self.body, Held::Gone)
    }

    /// The request to send. A body that is not held goes with it.
    fn take(&mut self) -> Request<Body> {
        let body = match std::mem::replace(&mut self.body, Held::Gone) {
            Held::Whole(body) => {
                self.body = Held::Whole(body.clone());
                Body::from(body)
            }
            Held::Stream(body) => body,
            Held::Gone => unreachable!("a request without its body is not asked again"),
        };
        Request::from_parts(Parts::clone(&self.head), body)
    }
}

/// No leader has begun with the request. The client gets this text if no further try succeeds.
struct NotServed(String);

impl NotServed {
    fn no_leader() -> Self {
        Self("no leader".to_owned())
    }
}

fn status_only(status: StatusCode) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    response
}

//! What happens to a request between the router and its handler: rate limiter, choice of the
//! answering master, authentication.

mod access;
pub(crate) mod forward;
mod mirror;
pub(crate) mod pending;
pub(crate) mod run;

use super::access::audit;
use super::access::guard::{Guard, Principal};
use super::connection::bodies::Bodies;
use super::connection::client::Client;
use super::forwarding::decide::{Decision, decide, is_limited, suits_outsider};
use super::forwarding::waiting::Waiting;
use super::forwarding::{follower_views, proxy};
use super::load::cache::ResponseCache;
use super::load::joined::Joined;
use super::load::limiter::{Limiter, Verdict};
use super::load::lists::Lists;
use super::load::long_reads::LongReads;
use super::load::share::{Place, Shares};
use super::load::timings::{self, Timings};
use super::load::workers::Workers;
use super::routing::extra_params;
use super::routing::params::Params;
use super::routing::reply::{ACCEPT_ENCODING, Reply, refusal};
use super::routing::request::Ctx;
use super::routing::route::{Effect, Route, Served};
use crate::api::access::programs::Habits;
use crate::api::routing::v3_6;
use crate::env::{Mono, Wall, Whom};
use crate::features::hooks;
use crate::go::form::{self, Source};
use crate::limits;
use crate::master::Master;
use crate::master::leadership::Leadership;
use crate::model::Role;
use crate::mutants::mutant;
use crate::wire::reply::{ApiError, code};
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::request::Parts;
use http::{Request, StatusCode};
use pending::Pending;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The state of the HTTP layer of one master.
pub struct Service {
    pub master: Arc<Master>,
    pub limiter: Limiter,
    pub timings: Timings,
    pub waiting: Waiting,
    pub guard: Guard,
    pub habits: Habits,
    shares: Shares,
    pub(super) cache: ResponseCache,
    pub(super) lists: Lists,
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
            habits: Habits::default(),
            shares: Shares::default(),
            cache: ResponseCache::default(),
            lists: Lists::default(),
            joined: Joined::default(),
            bodies: Bodies::default(),
            started,
            client,
            auth_nodes,
        })
    }

    /// The background task of the service. Runs until it is aborted.
    pub fn background(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        let (master, client) = (self.master.clone(), self.client.clone());
        async move {
            let views = async {
                if master.config.enable_follower_cache {
                    follower_views::keep_fresh(master.clone(), client).await;
                }
            };
            futures::future::join(views, hooks::on_every_master(&master)).await;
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
        if is_limited(route, &self.master.leadership())
            && let Err(refused) = self.pass_limiter(route).await
        {
            return refused.into_response(None);
        }
        let mut pending = Pending::new(request, since);
        if pending.is_small()
            && let Err(response) = self.hold_body(route, peer, &mut pending).await
        {
            return response;
        }
        loop {
            let (decision, view) = match self.who_answers(route, peer, &mut pending).await {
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
                    Box::pin(self.pass_on(route, &leader, peer, &mut pending)).await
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
                        Ok(view.respond_to(&pending.head.headers))
                    }
                    None => Ok(self
                        .handle(route, peer, pending.head.clone(), pending.held(), since)
                        .await),
                },
            };
            match tried {
                Ok(response) => return response,
                Err(NotServed(_))
                    if pending.can_be_repeated() && Box::pin(patience.wait()).await => {}
                Err(_) if *self.waiting.stopping().borrow() => {
                    return proxy::not_served(proxy::STOPPING.to_owned());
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
    ///   asks afterwards, unless it has committed.
    ///
    /// # Errors
    /// The response to a request without its body.
    async fn who_answers(
        &self,
        route: &'static Route,
        peer: SocketAddr,
        pending: &mut Pending,
    ) -> Result<(Decision, Option<(String, Reply)>), Response> {
        let (leadership, own) = (self.master.leadership(), self.master.own_addr());
        let view = self.view_for(route, &leadership, &pending.head);
        let view = view.filter(|_| self.allows(&pending.head, peer, Role::Reader));
        let follower_cache = self.master.config.enable_follower_cache;
        let decision = decide(route, &leadership, &own, follower_cache, view.is_some());
        if self.master.raft().is_outside() && !suits_outsider(route, &decision) {
            return Ok((Decision::Elsewhere("no leader".into()), None));
        }
        if decision != Decision::Handle || view.is_some() {
            return Ok((decision, view));
        }
        if self.master.standby.reason().is_some()
            && matches!(leadership, Leadership::Leader { .. })
            && let Some(why) = Box::pin(self.rival_for(route)).await
        {
            // It may have waited for a check that ended with this master's term.
            return Ok(match self.master.raft().role().leads() {
                true => (Decision::Elsewhere(why), None),
                false => (Decision::Wait("no leader".into()), None),
            });
        }
        self.hold_body(route, peer, pending).await?;
        if route.served != Served::Any && matches!(leadership, Leadership::Leader { .. }) {
            let deadline = self.master.env.now() + limits::CONFIRM_LEADERSHIP_TIMEOUT;
            let leads = match route.may_only_read {
                true => self.master.confirm_read(deadline).await.is_ok(),
                false => self.master.raft().role().leads(),
            };
            if !leads {
                return Ok((Decision::Wait("no leader".into()), None));
            }
        }
        Ok((decision, None))
    }

    /// Beside Go masters, a leader in standby serves only an operator's reads.
    async fn rival_for(&self, route: &Route) -> Option<String> {
        let acts = route.asked_at_start
            || route.effect == Effect::Change
            || route.path.starts_with("/client/");
        let rival = self.master.standby.rival(&self.master.env, acts).await;
        rival.filter(|_| acts || route.effect == Effect::Report)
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
        let (state, now) = (self.master.state(), self.master.env.wall().secs());
        let asker = Arc::new(Principal::of(&state, now, &head, peer));
        let is_known = asker.is_vouched || !proxy::was_passed_on(&head.headers);
        if self.mode(&state).refuses() && !is_known {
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
            head: head.clone(),
            body,
        };
        let Ok(_place) = self.place(&ctx).await else {
            let text = format!("too many requests in flight from {}", ctx.asker.text());
            return Reply::plain(StatusCode::TOO_MANY_REQUESTS, text).into_response(None);
        };
        let allowed = self.authorize(&ctx, &state).await;
        let by = Arc::new(audit::caller(&ctx, &state, &allowed));
        ctx.caller = by.clone();
        let allowed = allowed.and_then(|_| v3_6::translate(&mut ctx));
        let warning = match allowed.and_then(|()| extra_params::examine(&ctx)) {
            Ok(warning) => warning,
            Err(fault) => {
                audit::write_line(&by, Some(&fault));
                return refused(route, &fault);
            }
        };
        let (subject, began) = (timings::subject(&ctx), self.master.env.now());
        let answer = self.run(ctx, since).await;
        audit::write_line(&by, answer.as_ref().map_or_else(Some, |it| it.refusal.as_deref()));
        let ended = self.master.env.now();
        let took = ended.since(began);
        self.timings.count(route.path, &subject, &self.master.state(), took, answer.is_ok());
        self.master.recorded.requests.count(ended.since(since));
        match answer {
            Ok(reply) => reply.with_warning(warning).respond_to(&head.headers),
            Err(fault) => refused(route, &fault),
        }
    }

    /// A place among the caller's requests under way. What nodes need to live always has one.
    async fn place(&self, ctx: &Ctx) -> Result<Option<Place>, ()> {
        let Route { asked_at_start, role, effect, .. } = *ctx.route;
        if asked_at_start || (role == Role::Node && effect != Effect::Read) {
            return Ok(None);
        }
        self.shares
            .place(&self.master.env, ctx.asker.identity().to_owned())
            .await
            .map(Some)
            .ok_or(())
    }
}

/// The reply to a refusal. Its status is 200, as in v3.5.3, unless the reply would be saved as a file
/// or parsed as metrics.
fn refused(route: &Route, fault: &ApiError) -> Response {
    let mut response = refusal(fault);
    if route.is_download || route.path == "/metrics" {
        *response.status_mut() = match fault.code {
            code::NO_LEADER => StatusCode::SERVICE_UNAVAILABLE,
            code::INTERNAL_ERROR => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::FORBIDDEN,
        };
    }
    response
}

/// No leader has begun with the request. The client gets this text if no further try succeeds.
struct NotServed(String);

impl NotServed {
    fn no_leader() -> Self {
        Self("no leader".to_owned())
    }
}

/// The response to a report that the leader has no room for. After an error the node would post it again.
fn dropped_report() -> Reply {
    Reply::text("200")
}

fn status_only(status: StatusCode) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    response
}

//! Serving HTTP/1.1: connections, their bounds, the router, stopping.
//!
//! The router is axum's, built from the route table. As in v3.5.3, a path must equal that of a
//! route after percent-decoding; nothing is cleaned or redirected.

use super::presence::Presence;
use crate::api::connection::idle::{Connection, IdleConnections};
use crate::api::connection::io::{Expected, HyperIo};
use crate::api::connection::side_ports;
use crate::api::routing::reply::Reply;
use crate::api::routing::table::{find, routes};
use crate::api::routing::v3_6;
use crate::api::service::Service;
use crate::env::{Env, Listener, Stream, TaskHandle};
use crate::limits;
use crate::master::Master;
use crate::mutants::mutant;
use axum::body::Body;
use axum::response::Response;
use axum::routing::any;
use axum::{Extension, Router};
use http::uri::PathAndQuery;
use http::{Request, StatusCode, Uri};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, watch};
use tower::ServiceExt;

/// Headers of one request.
pub const HTTP_HEADERS_MAX: usize = 100;
/// Connections served at a time, unless the process may have fewer; above it idle ones are closed.
pub const HTTP_CONNECTIONS_MAX: usize = 16_384;
/// How long requests may go on while the service stops.
pub const HTTP_STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A running HTTP service. Dropping it leaves it running.
pub struct Server {
    addr: SocketAddr,
    env: Env,
    service: Arc<Service>,
    accepting: Vec<TaskHandle>,
    background: TaskHandle,
    /// Closed when the last connection has ended.
    alive: mpsc::Receiver<Infallible>,
}

/// Where a master serves HTTP.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    pub api: SocketAddr,
    /// `prof`: health, log level and metrics.
    pub prof: Option<SocketAddr>,
    /// `exporterPort`: the same.
    pub exporter: Option<SocketAddr>,
}

/// Serves the API and the other ports. The master also runs without the other ports.
///
/// # Errors
/// An address of the API cannot be bound.
pub async fn serve(env: &Env, master: Arc<Master>, ports: Ports) -> io::Result<Server> {
    let listener = env.network.listen(ports.api).await?;
    let service = Service::new(master);
    let background = env.spawn("follower views", service.background());
    let stopping = service.waiting.stopping();
    let (alive_here, alive) = mpsc::channel(1);
    let addr = listener.local_addr();
    let accept = |router: Router, listener| {
        let acceptor = Acceptor {
            env: env.clone(),
            router,
            stopping: stopping.clone(),
            alive: alive_here.clone(),
        };
        env.spawn("http accept", acceptor.run(listener))
    };
    let mut accepting = vec![accept(router(service.clone()), listener)];
    if let Some(port) = service.master.config.tls.as_ref().and_then(|tls| tls.listen) {
        let listener = env.network.listen(SocketAddr::new(ports.api.ip(), port)).await?;
        accepting.push(accept(router(service.clone()), listener));
    }
    for (key, addr) in [("prof", ports.prof), ("exporterPort", ports.exporter)] {
        let Some(addr) = addr else { continue };
        match env.network.listen(addr).await {
            Ok(listener) => accepting.push(accept(side_ports::router(service.clone()), listener)),
            Err(why) => {
                tracing::error!(key, %addr, %why, "cannot listen on this port: free it and restart the master")
            }
        }
    }
    Ok(Server { addr, env: env.clone(), service, accepting, background, alive })
}

impl Server {
    /// The bound address.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Accepts nothing new, waits up to [`HTTP_STOP_TIMEOUT`] for replies, closes all.
    pub async fn stop(self) {
        let Self { env, service, accepting, background, mut alive, .. } = self;
        background.abort();
        service.waiting.stop();
        for accepting in accepting {
            accepting.join().await;
        }
        let deadline = env.now() + HTTP_STOP_TIMEOUT;
        if env.until(deadline, alive.recv()).await.is_err() {
            tracing::warn!("shutting down with requests still in flight");
        }
    }
}

/// The address that opened the connection of a request.
#[derive(Clone, Copy)]
pub(crate) struct Peer(pub(crate) SocketAddr);

/// The caller runs on this machine, as root or as the master's user. It could read the store anyway.
#[derive(Clone, Copy)]
pub struct Privileged;

/// The route table as a router.
fn router(service: Arc<Service>) -> Router {
    let mut router = Router::new();
    for route in routes() {
        let service = service.clone();
        let answer = any(move |Extension(Peer(peer)): Extension<Peer>, request: Request<Body>| {
            let service = service.clone();
            async move {
                match service.master.mirror.get() {
                    None => service.answer(route, peer, request).await,
                    Some(mirror) => {
                        Box::pin(service.answer_from(mirror, route, peer, request)).await
                    }
                }
            }
        });
        router = router.route(route.path, answer);
    }
    let not_found = |uri: http::Uri| async move {
        match v3_6::refusal_of(uri.path()) {
            Some(why) => Reply::refused(&why, &()),
            None => Reply::plain(StatusCode::NOT_FOUND, "404 page not found"),
        }
        .into_response(None)
    };
    // Without a state, each request would make a service of its handler.
    router.fallback(not_found).with_state(())
}

struct Acceptor {
    env: Env,
    router: Router,
    stopping: watch::Receiver<bool>,
    alive: mpsc::Sender<Infallible>,
}

impl Acceptor {
    async fn run(mut self, mut listener: Box<dyn Listener>) {
        // The other half is for connections that this master opens.
        let most = (self.env.network.connections_max() / 2).min(HTTP_CONNECTIONS_MAX);
        let (free, idle) = (Arc::new(Semaphore::new(most)), IdleConnections::default());
        for number in 0.. {
            let accepted = tokio::select! {
                biased;
                _ = self.stopping.wait_for(|stopping| *stopping) => return,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => {
                    if free.available_permits() == 0 {
                        self.env.sleep(FREED_WITHIN).await;
                    }
                    let keeps = mutant!("idle connections keep their places");
                    if free.available_permits() == 0 && !keeps {
                        idle.close_one();
                    }
                    let place = self
                        .env
                        .until(self.env.now() + ACCEPT_PAUSE, free.clone().acquire_owned())
                        .await;
                    let Ok(Ok(place)) = place else {
                        tracing::warn!(%peer, "HTTP connection refused: all {most} connections have a request in flight");
                        continue;
                    };
                    let connection =
                        self.connection(stream, peer, idle.connection(number, self.env.now()));
                    self.env.spawn("http connection", async move {
                        connection.await;
                        drop(place);
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to accept an HTTP connection: will retry");
                    self.env.sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Serves one connection until either side closes it or the service stops.
    fn connection(
        &self,
        stream: Stream,
        peer: SocketAddr,
        place: Connection,
    ) -> impl std::future::Future<Output = ()> + Send + 'static + use<> {
        let (env, router, mut stopping, alive) =
            (self.env.clone(), self.router.clone(), self.stopping.clone(), self.alive.clone());
        let place = Arc::new(place);
        async move {
            let expected = Expected::default();
            expected.set(Some(env.now() + limits::HTTP_TIMEOUT));
            let (certified, is_privileged) = (stream.certified(), stream.is_privileged());
            let presence = Presence::of(stream);
            let io = HyperIo::server(
                Box::new(presence.clone()),
                env.clone(),
                expected.clone(),
                limits::HTTP_TIMEOUT,
            );
            let service = service_fn(|request: Request<Incoming>| {
                expected.set(None);
                place.works();
                let (env, router, expected, place) =
                    (env.clone(), router.clone(), expected.clone(), place.clone());
                let mut request = request.map(Body::new);
                request.extensions_mut().insert(presence.watch());
                if let Some(names) = &certified {
                    request.extensions_mut().insert(names.clone());
                }
                if is_privileged {
                    request.extensions_mut().insert(Privileged);
                }
                async move {
                    let response = route(router, peer, request).await;
                    expected.set(Some(env.now() + limits::HTTP_TIMEOUT));
                    place.rests(env.now());
                    Ok::<_, Infallible>(response)
                }
            });
            let mut connection = std::pin::pin!(
                http1::Builder::new()
                    .max_headers(HTTP_HEADERS_MAX)
                    // A client that has sent all it wants to still gets its reply.
                    .half_close(true)
                    .title_case_headers(true)
                    .serve_connection(io, service)
            );
            let stop = async move {
                let _ = stopping.wait_for(|stopping| *stopping).await;
            };
            let ended = tokio::select! {
                biased;
                ended = connection.as_mut() => ended,
                // A request that has come meanwhile is answered.
                () = place.must_close() => if place.has_request() {
                    connection.as_mut().graceful_shutdown();
                    connection.await
                } else {
                    Ok(())
                },
                () = stop => {
                    connection.as_mut().graceful_shutdown();
                    connection.await
                }
            };
            if let Err(error) = ended {
                tracing::debug!(%peer, %error, "HTTP connection ended with an error");
            }
            drop(alive);
        }
    }
}

const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Under a flood of requests places become free by themselves. A connection that looks idle then is only not read yet.
const FREED_WITHIN: Duration = Duration::from_millis(1);

/// Decodes an encoded path of a route, then lets the router find it.
async fn route(router: Router, peer: SocketAddr, mut request: Request<Body>) -> Response {
    if let Some(uri) = decoded(request.uri()) {
        *request.uri_mut() = uri;
    }
    request.extensions_mut().insert(Peer(peer));
    match router.oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// The target with its path decoded, if its path is an encoded form of a route's.
fn decoded(uri: &Uri) -> Option<Uri> {
    if !uri.path().contains('%') {
        return None;
    }
    let path = percent_encoding::percent_decode_str(uri.path()).decode_utf8().ok()?;
    let route = find(&path)?;
    let target = match uri.query() {
        Some(query) => PathAndQuery::try_from(format!("{}?{query}", route.path)).ok()?,
        None => PathAndQuery::from_static(route.path),
    };
    Some(Uri::from(target))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoded_path_is_that_of_its_route() {
        let path = |target: &str| decoded(&target.parse().unwrap()).map(|uri| uri.to_string());
        assert_eq!(path("/admin/getI%70"), Some("/admin/getIp".into()));
        assert_eq!(path("/admin%2FgetIp?a=%zz"), Some("/admin/getIp?a=%zz".into()));
        assert_eq!(path("/admin/getIp?a=%20"), None);
        assert_eq!(path("/admin/get%20Ip"), None);
        assert_eq!(path("/%ff"), None);
    }
}

//! What a mirror serves: the routes that its evidence can answer, each with the age of that evidence.

use super::Service;
use crate::api::routing::reply::refusal;
use crate::api::routing::route::Route;
use crate::master::mirror::Mirror;
use crate::wire::reply::ApiError;
use crate::wire::verdict::AGE_HEADER;
use axum::body::Body;
use axum::response::Response;
use http::Request;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Evidence of this age is not served while it cannot be refreshed.
const STALE_AFTER: Duration = Duration::from_mins(2);

/// Besides `/status`. Other reads would pass off incomplete records as whole, in a backup or to a node.
const SERVED: &[&str] = &[
    "/",
    "/autopilot",
    "/autopilot/plan",
    "/autopilot/snapshot",
    "/fsck",
    "/health",
    "/moves",
    "/okToStop",
    "/overview",
    "/scrub/status",
    "/settings",
    "/why",
];

impl Service {
    pub(crate) async fn answer_from(
        self: &Arc<Self>,
        mirror: &Mirror,
        route: &'static Route,
        peer: SocketAddr,
        request: Request<Body>,
    ) -> Response {
        if !SERVED.contains(&route.path) && !route.path.starts_with("/status") {
            let why = format!(
                "cfs-master inspect is a read-only view, and does not serve {}",
                route.path
            );
            return refusal(&ApiError::param(why));
        }
        let freshness = mirror.freshness.read().await;
        let age = self.master.env.now().since(freshness.as_of);
        let needs_refresh = route.path == "/okToStop" || (age > STALE_AFTER && route.path != "/");
        let mut response = match freshness.failure.as_ref().filter(|_| needs_refresh) {
            Some(why) => {
                refusal(&ApiError::internal(format!("the evidence is out of date: {why}")))
            }
            // A client that is slow with a body would hold up the next update.
            None => self.answer(route, peer, request.map(|_| Body::empty())).await,
        };
        response.headers_mut().insert(AGE_HEADER, age.as_secs().into());
        response
    }
}

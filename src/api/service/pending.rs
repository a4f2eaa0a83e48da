//! A request and its body, kept for a retry.

use super::{Service, dropped_report, status_only};
use crate::api::connection::bodies::Missing;
use crate::api::connection::body::BodyError;
use crate::api::routing::route::{Effect, Route};
use crate::env::Mono;
use crate::limits;
use axum::body::{Body, HttpBody};
use axum::response::Response;
use bytes::Bytes;
use http::request::Parts;
use http::{Request, StatusCode};
use std::net::SocketAddr;
use std::sync::Arc;

/// The body of any other request, bytes.
pub const HTTP_BODY_BYTES_MAX: usize = 10 << 20;
/// The largest body that is kept so that its request can be sent again, bytes.
pub const WAITING_BODY_BYTES_MAX: u64 = 16 << 10;

impl Service {
    /// Reads the whole body, and keeps it with the request.
    pub(super) async fn hold_body(
        &self,
        route: &Route,
        peer: SocketAddr,
        pending: &mut Pending,
    ) -> Result<(), Response> {
        pending.body = match std::mem::replace(&mut pending.body, Held::Gone) {
            Held::Stream(body) if body.is_end_stream() => Held::Whole(Bytes::new()),
            Held::Stream(body) => {
                let is_free = body
                    .size_hint()
                    .upper()
                    .is_some_and(|it| it <= limits::http_body_bytes_free() as u64);
                let is_trusted = is_free || self.may_use_room(route, &pending.head, peer);
                Held::Whole(Box::pin(self.read_body(route, body, is_trusted)).await?)
            }
            held => held,
        };
        Ok(())
    }

    /// A caller that is not trusted takes nothing of the memory budget, which the reports of nodes need.
    async fn read_body(
        &self,
        route: &Route,
        body: Body,
        is_trusted: bool,
    ) -> Result<Bytes, Response> {
        let too_large =
            if is_trusted { StatusCode::PAYLOAD_TOO_LARGE } else { StatusCode::FORBIDDEN };
        let bytes_max = if !is_trusted {
            limits::http_body_bytes_free()
        } else if route.effect == Effect::Report {
            limits::HTTP_REPORT_BYTES_MAX
        } else {
            HTTP_BODY_BYTES_MAX
        };
        if body.size_hint().lower() > bytes_max as u64 {
            return Err(status_only(too_large));
        }
        self.bodies.read(&self.master.env, body, bytes_max).await.map_err(|missing| {
            tracing::debug!(%missing, "request refused: its body was not fully received");
            status_only(match missing {
                Missing::Bad(BodyError::TooLarge(_)) => too_large,
                Missing::Bad(BodyError::Broken(_)) => StatusCode::BAD_REQUEST,
                Missing::TooSlow => StatusCode::REQUEST_TIMEOUT,
                Missing::NoRoom if route.effect == Effect::Report => {
                    tracing::warn!("report dropped: too many request bodies are unprocessed");
                    return dropped_report().into_response(None);
                }
                Missing::NoRoom => {
                    tracing::warn!("request refused: too many request bodies are unprocessed");
                    StatusCode::TOO_MANY_REQUESTS
                }
            })
        })
    }
}

/// A request, kept for another try.
pub(super) struct Pending {
    pub(super) head: Arc<Parts>,
    body: Held,
    pub(super) since: Mono,
}

enum Held {
    Stream(Body),
    Whole(Bytes),
    /// It was streamed to a leader.
    Gone,
}

impl Pending {
    pub(super) fn new(request: Request<Body>, since: Mono) -> Self {
        let (head, body) = request.into_parts();
        Self { head: Arc::new(head), body: Held::Stream(body), since }
    }

    /// Whether the body is small enough to be kept for another try.
    pub(super) fn is_small(&self) -> bool {
        match &self.body {
            Held::Stream(body) => {
                body.size_hint().upper().is_some_and(|bytes| bytes <= WAITING_BODY_BYTES_MAX)
            }
            Held::Whole(_) | Held::Gone => false,
        }
    }

    /// The body once it is read.
    pub(super) fn held(&self) -> Bytes {
        match &self.body {
            Held::Whole(body) => body.clone(),
            Held::Stream(_) | Held::Gone => unreachable!("the body is read before it is answered"),
        }
    }

    pub(super) fn can_be_repeated(&self) -> bool {
        !matches!(self.body, Held::Gone)
    }

    /// The request to send. A body that is not held goes with it.
    pub(super) fn take(&mut self) -> Request<Body> {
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

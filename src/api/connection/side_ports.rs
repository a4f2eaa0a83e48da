//! The ports `prof` and `exporterPort`, open if they are configured. Both serve the same, as in
//! v3.5.3: health, log level and metrics.
//!
//! `/readyz` of v3.5.3 succeeds as soon as the process runs; ours when this master can answer.

use crate::api::connection::server::Peer;
use crate::api::routing::reply::Reply;
use crate::api::routing::table::find;
use crate::api::service::Service;
use crate::config::LogLevel;
use crate::env::Wall;
use crate::go::{self, GoTime};
use crate::model::Role;
use crate::observe::level;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::any;
use axum::{Extension, Router};
use http::StatusCode;
use http::request::Parts;
use serde::Serialize;
use std::sync::Arc;

/// The path of the metrics, on the API's port too.
const METRICS: &str = "/metrics";

/// What either port serves.
pub fn router(service: Arc<Service>) -> Router {
    Router::new()
        .route("/healthyz", any(live))
        .route("/livez", any(live))
        .route("/readyz", any(ready))
        .route("/loglevel/set", any(log_level))
        .route(METRICS, any(metrics))
        .fallback(not_found)
        .with_state(service)
}

async fn live(State(service): State<Arc<Service>>) -> Response {
    health(StatusCode::OK, "livez", "service is running", service.master.env.wall())
}

async fn ready(State(service): State<Arc<Service>>) -> Response {
    let now = service.master.env.wall();
    let why_not = service
        .master
        .standstill()
        .or_else(|| service.master.leadership().why_not_ready().map(str::to_owned));
    match why_not {
        None => health(StatusCode::OK, "ready", "service is ready", now),
        Some(why) => health(StatusCode::SERVICE_UNAVAILABLE, "not ready", &why, now),
    }
}

async fn metrics(
    State(service): State<Arc<Service>>,
    Extension(Peer(peer)): Extension<Peer>,
    request: Request<Body>,
) -> Response {
    match find(METRICS) {
        Some(route) => service.answer(route, peer, request).await,
        None => not_found().await,
    }
}

async fn log_level(
    State(service): State<Arc<Service>>,
    Extension(Peer(peer)): Extension<Peer>,
    head: Parts,
) -> Response {
    if !service.allows(&head, peer, Role::Operator) {
        let text = "/loglevel/set requires the operator role";
        return Reply::plain(StatusCode::FORBIDDEN, text).into_response(None);
    }
    set_level(head.uri.query().unwrap_or_default())
}

async fn not_found() -> Response {
    Reply::plain(StatusCode::NOT_FOUND, "404 page not found").into_response(None)
}

/// The reply of v3.5.3 to a health check.
#[derive(Serialize)]
struct Health<'a> {
    message: &'a str,
    status: &'static str,
    time: String,
}

fn health(code: StatusCode, status: &'static str, message: &str, now: Wall) -> Response {
    let time = GoTime::from_unix_nanos(now.secs().saturating_mul(1_000_000_000)).to_string();
    // Go's encoder ends the line; `/loglevel/set` uses its marshaller, which does not.
    json(code, &Health { message, status, time }, "\n")
}

/// JSON with the content type of plain text, as in v3.5.3.
fn json(status: StatusCode, reply: &impl Serialize, end: &str) -> Response {
    let mut body = go::json::to_vec(reply).unwrap_or_default();
    body.extend_from_slice(end.as_bytes());
    let mut response = Reply::raw("text/plain; charset=utf-8", body).into_response(None);
    *response.status_mut() = status;
    response
}

/// The reply of v3.5.3 to `/loglevel/set`. Its code is the status.
#[derive(Serialize)]
struct LevelReply {
    code: u16,
    data: Option<&'static str>,
    msg: &'static str,
}

fn set_level(query: &str) -> Response {
    let word = form_urlencoded::parse(query.as_bytes())
        .find_map(|(key, value)| (key == "level").then_some(value))
        .unwrap_or_default();
    let chosen = match word.to_ascii_lowercase().as_str() {
        "debug" => Some(LogLevel::Debug),
        "info" | "read" | "write" => Some(LogLevel::Info),
        "warn" => Some(LogLevel::Warn),
        "error" => Some(LogLevel::Error),
        "critical" | "fatal" => Some(LogLevel::Critical),
        _ => None,
    };
    let (status, reply) = match chosen {
        Some(chosen) => {
            level::set(chosen);
            (StatusCode::OK, LevelReply { code: 200, data: Some("set log level success"), msg: "" })
        }
        None => {
            let msg = "level only can be set :debug,info,warn,error,critical,read,write,fatal";
            (StatusCode::BAD_REQUEST, LevelReply { code: 400, data: None, msg })
        }
    };
    json(status, &reply, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_is_set_by_its_name_and_by_nothing_else() {
        for (query, status) in
            [("level=WARN", 200), ("x=1&level=read", 200), ("level=loud", 400), ("", 400)]
        {
            assert_eq!(set_level(query).status(), status, "{query}");
        }
        set_level("level=warn");
        assert!(level::writes(LogLevel::Error) && !level::writes(LogLevel::Info));
        set_level("level=error");
    }
}

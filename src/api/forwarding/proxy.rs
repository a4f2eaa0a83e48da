//! Passes a request on to the leader unchanged, and streams the reply back. Unlike v3.5.3 it
//! ignores `HTTP_PROXY`: masters reach each other directly.
//!
//! Invariant: a request is forwarded by one master only, which marks it with a header. A master
//! that is not leader refuses a marked one, so that it never goes round. The refusal is marked too:
//! nothing was done, and the first master may ask the next leader.

use crate::api::connection::client::{Client, ClientError};
use crate::api::routing::reply::Reply;
use crate::env::Env;
use crate::limits;
use crate::marks::Branch;
use axum::body::Body;
use axum::response::Response;
use http::header::{CONNECTION, TE, TRAILER, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, Request, StatusCode, Version};
use std::future::Future;
use std::net::IpAddr;
use std::time::Duration;

/// Marks a request that a master has forwarded; its value is the master's address.
pub const PASSED_ON_BY: HeaderName = HeaderName::from_static("x-cfs-passed-on-by");
/// Marks the reply of a master that is not leader and has done nothing.
const NOT_SERVED: HeaderName = HeaderName::from_static("x-cfs-not-served");
/// Seconds that a request has waited at the master that forwards it.
const WAITED: HeaderName = HeaderName::from_static("x-cfs-waited");
const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Headers that concern one connection only.
const HOP_BY_HOP: [HeaderName; 8] = [
    CONNECTION,
    HeaderName::from_static("proxy-connection"),
    HeaderName::from_static("keep-alive"),
    http::header::PROXY_AUTHENTICATE,
    http::header::PROXY_AUTHORIZATION,
    TRAILER,
    TRANSFER_ENCODING,
    UPGRADE,
];

/// True when a master has already forwarded the request.
pub fn was_passed_on(headers: &HeaderMap) -> bool {
    headers.contains_key(PASSED_ON_BY)
}

/// The caller of the master that forwarded the request.
pub fn passed_on_for(headers: &HeaderMap) -> Option<IpAddr> {
    let callers = headers.get(FORWARDED_FOR).filter(|_| was_passed_on(headers))?.to_str().ok()?;
    callers.rsplit(',').next()?.trim().parse().ok()
}

/// Tells the leader how long the client has waited already.
pub fn say_waited(headers: &mut HeaderMap, time: Duration) {
    if time.as_secs() > 0 {
        headers.insert(WAITED, time.as_secs().into());
    }
}

/// How long the client has waited at another master.
pub fn waited(headers: &HeaderMap) -> Duration {
    let secs = headers.get(WAITED).and_then(|secs| secs.to_str().ok()?.parse().ok());
    Duration::from_secs(secs.unwrap_or_default())
}

/// Why a leader gave no answer.
#[derive(Debug)]
pub enum Unanswered {
    /// It was not reached, or is not leader.
    NothingDone,
    /// The request was sent, and may have had its effect.
    InDoubt(String),
}

/// What a master that stops answers to requests that wait for a leader.
pub const STOPPING: &str = "this master is stopping";

/// Status 400: no leader has begun with the request, or it is idempotent.
pub fn not_served(text: String) -> Response {
    Reply::plain(StatusCode::BAD_REQUEST, text)
        .with_header(NOT_SERVED, HeaderValue::from_static("1"))
        .into_response(None)
}

/// Sends the request to `leader` and returns the reply. Fails if `given_up` ends first.
pub async fn pass_on(
    env: &Env,
    client: &Client,
    own: &str,
    leader: &str,
    caller: IpAddr,
    request: Request<Body>,
    given_up: impl Future<Output = ()>,
) -> Result<Response, Unanswered> {
    assert!(!was_passed_on(request.headers()), "a request is passed on at most once");
    let (mut head, body) = request.into_parts();
    remove_hop_by_hop(&mut head.headers);
    append_forwarded_for(&mut head.headers, caller);
    if let Ok(own) = HeaderValue::from_str(own) {
        head.headers.insert(PASSED_ON_BY, own);
    }
    head.version = Version::HTTP_11;
    head.extensions.clear();
    let deadline = env.now() + limits::HTTP_TIMEOUT;
    let answer = tokio::select! {
        biased;
        answer = client.send(leader, Request::from_parts(head, body), deadline) => answer,
        () = given_up => return Err(Unanswered::InDoubt("it is no longer the leader".to_owned())),
    };
    match answer {
        Ok(response) if response.headers().contains_key(NOT_SERVED) => Err(Unanswered::NothingDone),
        Ok(response) => {
            let mut response = response.map(Body::new);
            remove_hop_by_hop(response.headers_mut());
            *response.version_mut() = Version::HTTP_11;
            Ok(response)
        }
        Err(error) => {
            Branch::ForwardFailed.reach();
            tracing::warn!(leader, %error, "failed to forward a request to the leader");
            Err(match error {
                ClientError::Connect { .. } => Unanswered::NothingDone,
                ClientError::Exchange { reason, .. } => Unanswered::InDoubt(reason),
            })
        }
    }
}

/// Removes the headers named in `Connection`, and those that are always of one hop.
fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = headers
        .get_all(CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();
    for name in named.iter().chain(&HOP_BY_HOP) {
        headers.remove(name);
    }
    if headers.get(TE).is_some_and(|te| te != "trailers") {
        headers.remove(TE);
    }
}

/// Appends the caller to `X-Forwarded-For`.
fn append_forwarded_for(headers: &mut HeaderMap, caller: IpAddr) {
    let before: Vec<&str> =
        headers.get_all(FORWARDED_FOR).iter().filter_map(|value| value.to_str().ok()).collect();
    let list = if before.is_empty() {
        caller.to_string()
    } else {
        format!("{}, {caller}", before.join(", "))
    };
    if let Ok(list) = HeaderValue::from_str(&list) {
        headers.insert(FORWARDED_FOR, list);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pair = |(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn headers_of_one_hop_are_removed() {
        let mut map = headers(&[
            ("connection", "close, X-Mine"),
            ("x-mine", "1"),
            ("keep-alive", "timeout=5"),
            ("transfer-encoding", "chunked"),
            ("te", "gzip"),
            ("x-cfs-accept-encoding", "gzip"),
            ("host", "a:80"),
        ]);
        remove_hop_by_hop(&mut map);
        assert_eq!(map, headers(&[("x-cfs-accept-encoding", "gzip"), ("host", "a:80")]));
    }

    #[test]
    fn the_caller_is_appended_to_those_before_it() {
        let mut map = HeaderMap::new();
        append_forwarded_for(&mut map, "10.0.0.1".parse().unwrap());
        assert_eq!(map[FORWARDED_FOR], "10.0.0.1");
        append_forwarded_for(&mut map, "::1".parse().unwrap());
        assert_eq!(map[FORWARDED_FOR], "10.0.0.1, ::1");
        assert_eq!(passed_on_for(&map), None);
        map.insert(PASSED_ON_BY, HeaderValue::from_static("10.0.0.2:17010"));
        assert_eq!(passed_on_for(&map), Some("::1".parse().unwrap()));
    }
}

//! A small HTTP client over the Network seam, for stand-in nodes and simulated clients.

use crate::api::forwarding::follower_views::VIEW_AGE_MS;
use crate::env::{Elapsed, Env, Mono};
use crate::nodes::one_shot;
use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::Full;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

pub use crate::nodes::one_shot::HyperIo;

/// The error of a call, and whether the server can have acted on it.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// No connection: the request never left.
    #[error("not sent: {0}")]
    NotSent(io::Error),
    /// The request left, and no whole answer came back.
    #[error("no answer: {0}")]
    NoAnswer(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub status: StatusCode,
    pub body: Bytes,
    /// How old a follower says that its view is.
    pub view_age: Duration,
}

/// One request on a connection of its own. `target` is path and query.
pub async fn call(
    env: &Env,
    server: &str,
    method: Method,
    target: &str,
    body: Bytes,
    connect_by: Mono,
    answer_by: Mono,
) -> Result<Answer, CallError> {
    call_with(env, server, (method, &[]), target, body, connect_by, answer_by).await
}

/// The same with further headers.
pub async fn call_with(
    env: &Env,
    server: &str,
    (method, headers): (Method, &[(&str, &str)]),
    target: &str,
    body: Bytes,
    connect_by: Mono,
    answer_by: Mono,
) -> Result<Answer, CallError> {
    let not_sent = |error| CallError::NotSent(error);
    let addr: SocketAddr =
        server.parse().map_err(|_| not_sent(io::ErrorKind::InvalidInput.into()))?;
    let stream = env.network.connect(addr, connect_by).await.map_err(not_sent)?;
    let request = headers
        .iter()
        .fold(Request::builder(), |it, (name, value)| it.header(*name, *value))
        .method(method)
        .uri(target)
        .header("Host", server)
        .header("Connection", "close")
        .header("Content-Type", "application/json")
        // The GraphQL endpoints read the caller from this header.
        .header("_user_key", "root")
        .body(Full::new(body))
        .map_err(|error| not_sent(io::Error::new(io::ErrorKind::InvalidInput, error)))?;
    let reply = env
        .until(answer_by, one_shot::exchange(stream, request, usize::MAX))
        .await
        .map_err(|Elapsed| CallError::NoAnswer("i/o timeout".into()))?
        .map_err(|error| CallError::NoAnswer(error.to_string()))?;
    let view_age = reply.headers().get(VIEW_AGE_MS).and_then(|age| age.to_str().ok()?.parse().ok());
    let view_age = Duration::from_millis(view_age.unwrap_or_default());
    Ok(Answer { status: reply.status(), body: reply.into_body(), view_age })
}

/// `key=value` pairs as a query string with everything but unreserved characters escaped.
pub fn query(pairs: &[(&str, &str)]) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    let pairs = pairs.iter().map(|(key, value)| {
        format!("{}={}", utf8_percent_encode(key, ESCAPED), utf8_percent_encode(value, ESCAPED))
    });
    pairs.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_is_not_unreserved_is_escaped() {
        assert_eq!(
            super::query(&[("addr", "1.2.3.4:5"), ("n", "a b&c=ü-_.~")]),
            "addr=1.2.3.4%3A5&n=a%20b%26c%3D%C3%BC-_.~"
        );
    }
}

//! A small HTTP client over the Network seam, for stand-in nodes and simulated clients.

use crate::api::follower_views::VIEW_AGE_MS;
use crate::env::{Elapsed, Env, Mono, Stream};
use bytes::Bytes;
use futures::future::select;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use percent_encoding::{utf8_percent_encode, AsciiSet, NON_ALPHANUMERIC};
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::pin::{pin, Pin};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes read from a stream at a time.
const READ_BYTES: usize = 16 << 10;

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
    let no_answer = |error: hyper::Error| CallError::NoAnswer(error.to_string());
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(HyperIo(stream)).await.map_err(no_answer)?;
    let drives = async move {
        // The exchange learns of its end.
        let _ = connection.await;
        std::future::pending().await
    };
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
    let exchange = async {
        let reply = sender.send_request(request).await.map_err(no_answer)?;
        let status = reply.status();
        let view_age =
            reply.headers().get(VIEW_AGE_MS).and_then(|age| age.to_str().ok()?.parse().ok());
        let view_age = Duration::from_millis(view_age.unwrap_or_default());
        let body = reply.into_body().collect().await.map_err(no_answer)?.to_bytes();
        Ok(Answer { status, body, view_age })
    };
    let (exchange, drives) = (pin!(exchange), pin!(drives));
    let answer = env.until(answer_by, select(exchange, drives)).await;
    let answer = answer.map(|first| first.factor_first().0);
    answer.unwrap_or_else(|Elapsed| Err(CallError::NoAnswer("i/o timeout".into())))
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

/// A stream of ours as hyper wants it.
pub struct HyperIo(pub Stream);

impl hyper::rt::Read for HyperIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut buf: hyper::rt::ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let mut bytes = [const { MaybeUninit::uninit() }; READ_BYTES];
        let mut read = ReadBuf::uninit(&mut bytes[..READ_BYTES.min(buf.remaining())]);
        match Pin::new(&mut self.0).poll_read(cx, &mut read) {
            Poll::Ready(Ok(())) => {
                buf.put_slice(read.filled());
                Poll::Ready(Ok(()))
            }
            other => other,
        }
    }
}

impl hyper::rt::Write for HyperIo {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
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

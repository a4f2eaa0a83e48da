//! The few requests that lc nodes and flash nodes take by HTTP, on the port after that of their
//! packets: to stop a scan, or to empty a cache. They have no body, and a short text comes back.

use super::one_shot;
use crate::env::Env;
use http::Request;
use http_body_util::Full;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// One request by HTTP to an lc node or a flash node.
pub const NODE_HTTP_TIMEOUT: Duration = Duration::from_secs(5);
/// The head, and the body, of a reply by HTTP of an lc node or a flash node, bytes.
pub const NODE_HTTP_BYTES_MAX: usize = 64 << 10;

/// What a node answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    pub body: String,
}

/// Sends `method target` to the HTTP port of the node whose packets go to `addr`, within
/// [`NODE_HTTP_TIMEOUT`].
///
/// # Errors
/// The node cannot be reached, is too slow, or does not speak HTTP.
pub async fn ask(env: &Env, addr: &str, method: &str, target: &str) -> io::Result<Answer> {
    let deadline = env.now() + NODE_HTTP_TIMEOUT;
    let to = http_addr(addr).ok_or_else(|| invalid(format!("{addr} has no HTTP port")))?;
    let request = Request::builder()
        .method(method)
        .uri(target)
        .header("Host", to.to_string())
        .header("Connection", "close")
        .header("Content-Length", "0")
        .body(Full::default())
        .map_err(|error| invalid(error.to_string()))?;
    let stream = env.network.connect(to, deadline).await?;
    let exchange = one_shot::exchange(stream, request, NODE_HTTP_BYTES_MAX);
    let reply = env.until(deadline, exchange).await?.map_err(cause)?;
    Ok(Answer {
        status: reply.status().as_u16(),
        body: String::from_utf8_lossy(reply.body()).into(),
    })
}

/// hyper's own text would hide the error of the connection.
fn cause(error: hyper::Error) -> io::Error {
    match error.source().and_then(|it| it.downcast_ref::<io::Error>()) {
        Some(broken) => io::Error::new(broken.kind(), broken.to_string()),
        None => invalid("the response is not valid HTTP".into()),
    }
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// The port after the one in `addr`.
fn http_addr(addr: &str) -> Option<SocketAddr> {
    let addr: SocketAddr = addr.parse().ok()?;
    Some(SocketAddr::new(addr.ip(), addr.port().checked_add(1)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Asks a node that sends this reply.
    async fn answer_of(reply: &str) -> io::Result<Answer> {
        let env = production();
        let mut listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let addr = format!("127.0.0.1:{}", listener.local_addr().port() - 1);
        let node = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = [0_u8; 1_024];
            let length = stream.read(&mut head).await.unwrap();
            assert!(head[..length].starts_with(b"POST /evictAll HTTP/1.1\r\n"));
            // The master may stop reading.
            let _ = stream.write_all(reply.as_bytes()).await;
        };
        futures::future::join(ask(&env, &addr, "POST", "/evictAll"), node).await.0
    }

    #[tokio::test]
    async fn status_and_body_are_found_and_anything_else_is_refused() {
        for reply in [
            "HTTP/1.0 404 Not Found\r\nContent-Type: text/plain\r\n\r\nnot exist",
            "HTTP/1.1 404\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nnot exist\r\n0\r\n\r\n",
        ] {
            let answer = answer_of(reply).await.unwrap();
            assert_eq!(answer, Answer { status: 404, body: "not exist".into() });
        }
        let long = format!("HTTP/1.0 200 OK\r\n\r\n{}", "x".repeat(NODE_HTTP_BYTES_MAX + 1));
        assert_eq!(answer_of(&long).await.unwrap().body.len(), NODE_HTTP_BYTES_MAX);
        for bad in [
            "",
            "HTTP/1.0 200 OK\r\n",
            "SSH-2.0\r\n\r\n",
            "HTTP/1.0 x\r\n\r\n",
            "HTTP/1.0 2\u{e9}0\r\n\r\n",
        ] {
            let error = answer_of(bad).await.unwrap_err();
            assert_eq!(error.to_string(), "the response is not valid HTTP", "{bad}");
        }
    }

    #[test]
    fn the_http_port_is_the_one_after_that_of_packets() {
        assert_eq!(http_addr("10.0.0.1:17410"), Some("10.0.0.1:17411".parse().unwrap()));
        assert_eq!(http_addr("10.0.0.1:65535"), None);
        assert_eq!(http_addr("10.0.0.1"), None);
    }
}

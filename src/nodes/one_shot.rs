//! One HTTP request on a connection of its own, without a task in the background.

use crate::env::{BoxFuture, Stream};
use bytes::Bytes;
use futures::future::{Either, select};
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use std::convert::Infallible;
use std::io;
use std::mem::MaybeUninit;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes read from a stream at a time.
const READ_BYTES: usize = 16 << 10;

/// Sends `request` and reads the response. A head of more than `bytes_max` is an error, and a
/// longer body is cut there. The caller sets the deadline.
pub(crate) async fn exchange(
    stream: Stream,
    request: Request<Full<Bytes>>,
    bytes_max: usize,
) -> hyper::Result<Response<Bytes>> {
    let (head, mut rest) = open(stream, request, bytes_max).await?.into_parts();
    // Each piece is copied at once, because it keeps a whole read buffer.
    let mut body: Vec<u8> = Vec::new();
    while body.len() < bytes_max {
        let Some(piece) = rest.next().await? else { break };
        body.extend_from_slice(&piece);
    }
    body.truncate(bytes_max);
    Ok(Response::from_parts(head, Bytes::from(body)))
}

/// A body that is read piece by piece.
pub(crate) struct Pieces {
    body: Incoming,
    connection: BoxFuture<'static, Infallible>,
}

impl Pieces {
    pub async fn next(&mut self) -> hyper::Result<Option<Bytes>> {
        let Either::Left((frame, _)) = select(self.body.frame(), &mut self.connection).await;
        Ok(frame.transpose()?.map(|it| it.into_data().unwrap_or_default()))
    }
}

/// Sends `request` and reads the head of the response.
pub(crate) async fn open(
    stream: Stream,
    request: Request<Full<Bytes>>,
    head_bytes_max: usize,
) -> hyper::Result<Response<Pieces>> {
    let (mut sender, connection) =
        http1::Builder::new().max_header_size(head_bytes_max).handshake(HyperIo(stream)).await?;
    let response = pin!(sender.send_request(request));
    let connection: BoxFuture<'static, Infallible> = Box::pin(async move {
        let _sender = sender;
        // The response learns of its end.
        let _ = connection.await;
        std::future::pending().await
    });
    let Either::Left((response, connection)) = select(response, connection).await;
    Ok(response?.map(|body| Pieces { body, connection }))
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

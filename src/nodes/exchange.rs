//! One request and its reply on one connection. Any error means that the connection must not be
//! used again.

use crate::env::{Env, Io, Mono};
use crate::limits;
use crate::mutants::mutant;
use crate::wire::packet::{HEADER_LEN, Header, Packet, PacketError, decode_versions, versions_len};
use bytes::Bytes;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Writing a packet to a node.
pub const NODE_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The body of a node's reply. The longest real one lists 60,000 extents, in 12 MB.
pub const NODE_REPLY_BYTES_MAX: usize = 32 << 20;

/// What went wrong with an exchange, and whether the node can have seen the request.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    /// The connection did not take the whole request: the node cannot have executed it.
    #[error("write: {0}")]
    Unsent(io::Error),
    /// The connection took all of the request; the node may have executed it.
    #[error("read: {0}")]
    NoReply(io::Error),
    /// The node wrote something that is no packet.
    #[error("reply: {0}")]
    BadReply(#[from] PacketError),
    /// The reply belongs to another request.
    #[error("reply to request {got_id} {got_op:#04x}, sent {want_id} {want_op:#04x}")]
    Mismatch { want_id: i64, got_id: i64, want_op: u8, got_op: u8 },
}

impl ExchangeError {
    /// The node cannot have executed the request.
    pub fn is_unsent(&self) -> bool {
        matches!(self, Self::Unsent(_))
    }

    /// The connection has ended, for example because the node was restarted. A time-out is no end.
    pub fn is_end_of_connection(&self) -> bool {
        matches!(self, Self::Unsent(e) | Self::NoReply(e) if e.kind() != io::ErrorKind::TimedOut)
    }
}

/// Writes `request` within [`NODE_WRITE_TIMEOUT`] and reads the reply within
/// `reply_timeout`. Nothing is written when this master no longer `leads`.
pub async fn exchange(
    env: &Env,
    stream: &mut dyn Io,
    request: &Packet,
    reply_timeout: Duration,
    leads: &(dyn Fn() -> bool + Send + Sync),
) -> Result<Packet, ExchangeError> {
    let mut taken = false;
    let written = env
        .until(env.now() + NODE_WRITE_TIMEOUT, write_packet(stream, request, leads, &mut taken))
        .await;
    if let Err(why) = written.map_err(io::Error::from).and_then(|r| r) {
        return Err(if taken { ExchangeError::NoReply(why) } else { ExchangeError::Unsent(why) });
    }
    let deadline: Mono = env.now() + reply_timeout;
    let reply = match env.until(deadline, read_packet(stream)).await {
        Ok(reply) => reply?,
        Err(elapsed) => return Err(ExchangeError::NoReply(elapsed.into())),
    };
    let answers = (reply.header.req_id, reply.header.opcode)
        == (request.header.req_id, request.header.opcode);
    if !answers && !mutant!("answer of another request") {
        return Err(ExchangeError::Mismatch {
            want_id: request.header.req_id,
            got_id: reply.header.req_id,
            want_op: request.header.opcode.0,
            got_op: reply.header.opcode.0,
        });
    }
    Ok(reply)
}

/// Sets `taken` when the last byte is written: the packet may arrive even if the flush fails.
async fn write_packet(
    stream: &mut dyn Io,
    packet: &Packet,
    leads: &(dyn Fn() -> bool + Send + Sync),
    taken: &mut bool,
) -> io::Result<()> {
    // A heartbeat may name each of 10,000 volumes, so the body is not copied.
    let front = packet.encode_before_data();
    let mut left = &mut [IoSlice::new(&front), IoSlice::new(&packet.data)][..];
    while !left.is_empty() {
        let write = |cx: &mut Context<'_>| {
            if !leads() && !mutant!("a former leader goes on sending") {
                return Poll::Ready(Err(io::Error::other("this master is no longer the leader")));
            }
            Pin::new(&mut *stream).poll_write_vectored(cx, left)
        };
        match poll_fn(write).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => IoSlice::advance_slices(&mut left, written),
        }
    }
    *taken = true;
    stream.flush().await
}

/// Reads one packet, however its bytes are cut.
pub(crate) async fn read_packet(stream: &mut dyn Io) -> Result<Packet, ExchangeError> {
    let mut fixed = [0; HEADER_LEN];
    read(stream, &mut fixed).await?;
    let mut header = Header::decode(&fixed)?;
    let mut extra = vec![0; header.extra_len()];
    read(stream, &mut extra).await?;
    header.decode_extra(&extra);
    let mut versions = Vec::new();
    if header.has_versions() {
        let mut count = [0; 2];
        read(stream, &mut count).await?;
        let mut items = vec![0; versions_len(count)?];
        read(stream, &mut items).await?;
        versions = decode_versions(&items);
    }
    let (arg_len, data_len) = header.body_lens()?;
    if data_len > NODE_REPLY_BYTES_MAX {
        return Err(PacketError::DataTooLong { got: data_len, limit: NODE_REPLY_BYTES_MAX }.into());
    }
    Ok(Packet {
        header,
        versions,
        arg: read_body(stream, arg_len).await?,
        data: read_body(stream, data_len).await?,
    })
}

async fn read(stream: &mut dyn Io, into: &mut [u8]) -> Result<(), ExchangeError> {
    stream.read_exact(into).await.map(drop).map_err(ExchangeError::NoReply)
}

/// Reads a body piece by piece, so that a wrong length in a header takes little memory.
async fn read_body(stream: &mut dyn Io, len: usize) -> Result<Bytes, ExchangeError> {
    let mut body = Vec::with_capacity(len.min(limits::BODY_BYTES_TRUSTED));
    let got =
        stream.take(len as u64).read_to_end(&mut body).await.map_err(ExchangeError::NoReply)?;
    if got < len {
        return Err(ExchangeError::NoReply(io::ErrorKind::UnexpectedEof.into()));
    }
    Ok(body.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use crate::wire::opcode::Opcode;
    use std::pin::Pin;
    use std::task::{Context, Poll};
    use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

    /// Accepts this many bytes; the next write, or the flush, fails.
    struct Takes(usize);

    impl AsyncRead for Takes {
        fn poll_read(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            Poll::Pending
        }
    }

    impl AsyncWrite for Takes {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            let taken = bytes.len().min(self.0);
            self.0 -= taken;
            Poll::Ready(if taken == 0 { Err(io::ErrorKind::BrokenPipe.into()) } else { Ok(taken) })
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    impl Io for Takes {
        fn abort(&mut self) {}
    }

    #[tokio::test]
    async fn a_request_counts_as_unsent_only_while_the_connection_lacks_a_byte_of_it() {
        let request = Packet {
            header: Header { opcode: Opcode::CREATE_DATA_PARTITION, ..Header::default() },
            ..Packet::default()
        };
        let len = request.encode().len();
        for (takes, unsent) in [(0, true), (len - 1, true), (len, false)] {
            let failed = exchange(
                &production(),
                &mut Takes(takes),
                &request,
                Duration::from_secs(1),
                &|| true,
            )
            .await
            .expect_err("the connection ends");
            assert_eq!(
                (failed.is_unsent(), failed.is_end_of_connection()),
                (unsent, true),
                "{takes} of {len} bytes: {failed}"
            );
        }
    }
}

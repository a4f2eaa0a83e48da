//! Connections that may turn out to be TLS.

use super::{Accepts, pem};
use crate::{Io, Names, Stream};
use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use std::future::Future;
use std::io::{self, IoSlice};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsStream};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// The first byte of each TLS connection: a handshake follows.
const HANDSHAKE: u8 = 0x16;
/// For people whose browser or `curl` came to the wrong port.
const TLS_ONLY: &[u8] =
    b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 46\r\n\r\n\
this port requires TLS: connect with https://\n";

/// A stream whose first byte may have been read.
pub struct Begun {
    first: Option<u8>,
    stream: Stream,
}

impl Begun {
    pub fn new(stream: Stream) -> Self {
        Self { first: None, stream }
    }
}

impl AsyncRead for Begun {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if buf.remaining() > 0
            && let Some(first) = self.first.take()
        {
            buf.put_slice(&[first]);
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Begun {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// An open TLS connection.
impl Io for TlsStream<Begun> {
    fn abort(&mut self) {
        self.get_mut().0.stream.abort();
    }
}

type Shaking =
    Pin<Box<dyn Future<Output = io::Result<tokio_rustls::server::TlsStream<Begun>>> + Send>>;

enum State {
    /// Nothing has come yet.
    Silent(Option<Stream>),
    Shaking(Shaking),
    Secret(Box<TlsStream<Begun>>),
    Plain(Begun),
}

/// A connection that was accepted. Its first byte says what it is.
pub struct Arriving {
    state: State,
    accepts: Accepts,
    config: Arc<ServerConfig>,
    names: Names,
    /// When the certificate that gives the caller its roles expires, unix seconds.
    ends: Option<i64>,
}

impl Arriving {
    pub fn new(stream: Stream, accepts: Accepts, config: Arc<ServerConfig>) -> Self {
        Self {
            state: State::Silent(Some(stream)),
            accepts,
            config,
            names: Names::default(),
            ends: None,
        }
    }

    /// Goes on until it is known what the connection is.
    fn poll_known(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut dyn Io>>> {
        loop {
            match &mut self.state {
                State::Silent(stream) => {
                    let mut first = [0];
                    let mut buf = ReadBuf::new(&mut first);
                    let waiting = stream.as_mut().expect("it is taken once");
                    ready!(Pin::new(waiting).poll_read(cx, &mut buf))?;
                    let first = buf.filled().first().copied();
                    let mut stream = stream.take().expect("it is taken once");
                    self.state = match first {
                        Some(HANDSHAKE) => {
                            let begun = Begun { first, stream };
                            let acceptor = TlsAcceptor::from(self.config.clone());
                            State::Shaking(Box::pin(acceptor.accept(begun)))
                        }
                        _ if self.accepts == Accepts::Both => State::Plain(Begun { first, stream }),
                        _ => {
                            // What does not fit into the buffers of the system is lost with the rest.
                            let _ = Pin::new(&mut stream).poll_write(cx, TLS_ONLY);
                            let _ = Pin::new(&mut stream).poll_shutdown(cx);
                            return Poll::Ready(Err(io::Error::other(
                                "the client does not use TLS",
                            )));
                        }
                    };
                }
                State::Shaking(shaking) => {
                    let stream = ready!(shaking.as_mut().poll(cx))?;
                    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
                    let names = chain.first().map(|shown| names(shown)).unwrap_or_default();
                    let has_roles = !matches!(self.accepts, Accepts::Named(_));
                    self.ends = chain.first().and_then(pem::end_of).filter(|_| has_roles);
                    if let Accepts::Named(wanted) = &self.accepts
                        && !chain
                            .first()
                            .is_some_and(|shown| wanted.iter().any(|it| pem::is_for(shown, it)))
                    {
                        let why = format!("the client certificate is for {names:?}");
                        tracing::warn!("connection rejected: {why}, expected one of {wanted:?}");
                        return Poll::Ready(Err(io::Error::other(why)));
                    }
                    // They are known before the first request is read.
                    let _ = self.names.set(names);
                    self.state = State::Secret(Box::new(TlsStream::from(stream)));
                }
                State::Secret(_) | State::Plain(_) => break,
            }
        }
        Poll::Ready(Ok(match &mut self.state {
            State::Secret(stream) => Pin::new(&mut **stream),
            State::Plain(stream) => Pin::new(stream),
            State::Silent(_) | State::Shaking(_) => unreachable!("the loop has ended"),
        }))
    }
}

impl Io for Begun {
    fn abort(&mut self) {
        self.stream.abort();
    }
}

impl Io for Arriving {
    fn abort(&mut self) {
        match &mut self.state {
            State::Silent(stream) => stream.iter_mut().for_each(|stream| stream.abort()),
            // It goes with the handshake.
            State::Shaking(_) => self.state = State::Silent(None),
            State::Secret(stream) => stream.abort(),
            State::Plain(stream) => stream.abort(),
        }
    }

    fn certified(&self) -> Option<Names> {
        Some(self.names.clone())
    }

    fn is_privileged(&self) -> bool {
        matches!(&self.state, State::Silent(Some(stream)) if stream.is_privileged())
    }
}

impl AsyncRead for Arriving {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.ends.is_some_and(|ends| UnixTime::now().as_secs() > ends.unsigned_abs()) {
            return Poll::Ready(Err(io::Error::other("the client certificate has expired")));
        }
        ready!(self.poll_known(cx))?.poll_read(cx, buf)
    }
}

impl AsyncWrite for Arriving {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_known(cx))?.poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_known(cx))?.poll_write_vectored(cx, parts)
    }

    /// Asked before the first byte. Otherwise hyper would copy every body into a buffer of its own.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.state {
            State::Silent(_) | State::Shaking(_) => Poll::Ready(Ok(())),
            State::Secret(_) | State::Plain(_) => ready!(self.poll_known(cx))?.poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.state {
            State::Silent(Some(stream)) => Pin::new(stream).poll_shutdown(cx),
            State::Silent(None) | State::Shaking(_) => Poll::Ready(Ok(())),
            State::Secret(_) | State::Plain(_) => ready!(self.poll_known(cx))?.poll_shutdown(cx),
        }
    }
}

/// The names in a certificate: that of its subject, and those of hosts, addresses and mailboxes.
fn names(certificate: &[u8]) -> Vec<String> {
    let Ok(certificate) = Certificate::from_der(certificate) else { return Vec::new() };
    let certificate = certificate.tbs_certificate();
    let subject = certificate.subject().common_name().ok().flatten();
    let others = certificate.get_extension::<SubjectAltName>().ok().flatten();
    let other = |name: GeneralName| match name {
        GeneralName::DnsName(name) | GeneralName::Rfc822Name(name) => Some(name.to_string()),
        GeneralName::UniformResourceIdentifier(name) => Some(name.to_string()),
        GeneralName::IpAddress(bytes) => {
            let bytes = bytes.as_bytes();
            let v4 = <[u8; 4]>::try_from(bytes).map(|ip| Ipv4Addr::from(ip).to_string());
            let v6 = <[u8; 16]>::try_from(bytes).map(|ip| Ipv6Addr::from(ip).to_string());
            v4.or(v6).ok()
        }
        _ => None,
    };
    let others = others.into_iter().flat_map(|(_, SubjectAltName(names))| names).filter_map(other);
    let mut all: Vec<String> = subject.map(|name| name.value().to_string()).into_iter().collect();
    all.extend(others);
    all.dedup();
    all
}

//! What comes in on the replica port: messages and snapshots for the driver, and questions that are
//! answered at once.
//!
//! Malformed input closes its connection and gets no further. So does a sender that is not trusted.

use super::connection::{read_frame, write_frame};
use super::frame::Frame;
use super::hello::Identity;
use super::message::{Claim, Envelope, Hello, Standing, is_sound};
use super::snapshot::{self, Received};
use super::trust::Trust;
use crate::env::{Env, Listener, Stream};
use crate::limits;
use crate::side_requests::Errands;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::BufReader;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

/// Input for the driver from other masters.
pub enum Incoming {
    Message(Box<Envelope>),
    Snapshot(Received),
    /// A master that asked for this one's identity.
    Hello(Hello),
}

/// Serves the replica port until `closing` changes.
pub struct Server {
    pub env: Env,
    pub identity: Arc<Identity>,
    pub errands: Errands,
    pub trust: Trust,
    pub inbox: mpsc::Sender<Incoming>,
    pub closing: watch::Receiver<bool>,
}

impl Server {
    pub async fn run(self, mut listener: Box<dyn Listener>) {
        let server = Arc::new(self);
        let slots = Arc::new(Semaphore::new(limits::RAFT_CONNECTIONS_MAX));
        let mut closing = server.closing.clone();
        loop {
            let accepted = tokio::select! {
                biased;
                _ = closing.wait_for(|closing| *closing) => return,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => {
                    if let Ok(slot) = slots.clone().try_acquire_owned() {
                        let server = server.clone();
                        server.env.clone().spawn("raft connection", async move {
                            server.serve(stream, peer, slot).await
                        });
                    }
                }
                Err(e) => {
                    tracing::warn!("failed to accept a connection on replicaPort, will retry: {e}");
                    server.env.sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }

    async fn serve(&self, stream: Stream, peer: SocketAddr, _slot: OwnedSemaphorePermit) {
        let mut closing = self.closing.clone();
        tokio::select! {
            biased;
            _ = closing.wait_for(|closing| *closing) => {}
            ended = self.exchange(BufReader::new(stream)) => match ended {
                Err(e) if e.kind() == io::ErrorKind::InvalidData => tracing::warn!("connection to replicaPort closed: {e}"),
                Err(e) if e.kind() == io::ErrorKind::PermissionDenied => tracing::warn!(%peer, "connection to replicaPort refused: {e}"),
                _ => {}
            }
        }
    }

    /// Returns only with an error; an orderly end is one too.
    async fn exchange(&self, mut stream: BufReader<Stream>) -> io::Result<()> {
        let mut greeted = Claim::default();
        let claim_of = |envelope: &Envelope| Claim { id: envelope.from, token: envelope.token };
        loop {
            let frame =
                read_frame(&self.env, &mut stream, self.env.now() + limits::RAFT_IDLE_TIMEOUT)
                    .await?;
            match frame {
                Frame::Message(envelope) if is_sound(&envelope) => {
                    self.admit(claim_of(&envelope)).await?;
                    self.deliver(Incoming::Message(Box::new(envelope))).await?
                }
                Frame::Ping(number) => {
                    write_frame(&self.env, &mut stream, &Frame::Pong(number)).await?
                }
                Frame::Hello(hello) => {
                    let reply = self.identity.answer(&hello);
                    let is_outside = hello.group.is_none()
                        && matches!(reply.standing(), Standing::Stranger | Standing::OtherDisk);
                    write_frame(&self.env, &mut stream, &Frame::HelloReply(reply)).await?;
                    greeted = Claim { id: hello.from, token: hello.token };
                    if hello.about.is_none() && self.trust.admits(greeted).await {
                        self.identity.outsiders.hear(&hello.addr, is_outside, self.env.now());
                        self.deliver(Incoming::Hello(hello)).await?;
                    }
                }
                Frame::Errand(errand) => {
                    self.admit(greeted).await?;
                    let run = self.errands.get().ok_or(io::ErrorKind::Unsupported)?;
                    let answer = run(errand).await.ok_or(io::ErrorKind::ResourceBusy)?;
                    write_frame(&self.env, &mut stream, &Frame::Errand(answer)).await?;
                }
                Frame::SnapshotBegin(begin) => {
                    self.admit(begin.envelope.as_ref().map(claim_of).unwrap_or_default()).await?;
                    let received =
                        snapshot::receive(&self.env, &mut stream, begin, &self.identity).await?;
                    self.deliver(Incoming::Snapshot(received)).await?;
                    write_frame(&self.env, &mut stream, &Frame::SnapshotReceived).await?;
                }
                _ => return Err(io::Error::new(io::ErrorKind::InvalidData, "unexpected frame")),
            }
        }
    }

    async fn admit(&self, claim: Claim) -> io::Result<()> {
        if self.trust.admits(claim).await {
            return Ok(());
        }
        let why = format!(
            "access control is enforced, and master {} did not confirm that it is the sender",
            claim.id
        );
        Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
    }

    /// Waits for room in the inbox. Nothing more is read meanwhile, so the sender waits too.
    async fn deliver(&self, incoming: Incoming) -> io::Result<()> {
        self.inbox.send(incoming).await.map_err(|_| io::ErrorKind::ConnectionAborted.into())
    }
}

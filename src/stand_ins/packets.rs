//! Reads and writes packets on a stream, as a node does.

use crate::env::Stream;
use crate::nodes::exchange::{ExchangeError, read_packet};
use crate::wire::packet::Packet;
use std::io;
use tokio::io::AsyncWriteExt;

/// The next packet. Errors: the stream ends or breaks, or what comes is no packet.
pub async fn read(stream: &mut Stream) -> io::Result<Packet> {
    read_packet(&mut **stream).await.map_err(|error| match error {
        ExchangeError::NoReply(why) => why,
        ExchangeError::BadReply(why) => io::Error::new(io::ErrorKind::InvalidData, why.to_string()),
        other => io::Error::other(other),
    })
}

/// Writes a packet.
pub async fn write(stream: &mut Stream, packet: &Packet) -> io::Result<()> {
    stream.write_all(&packet.encode()).await?;
    stream.flush().await
}

//! Snapshots between masters: all pairs of the state, in frames on a connection of their own.
//! Nothing of a snapshot is used before its last pair is there and its checksum is right.

use super::connection::{dial, read_frame, write_frame};
use super::frame::Frame;
use super::hello::Identity;
use super::message::{Envelope, PairRecord, SnapshotBegin, SnapshotEnd, SnapshotPairs, is_sound};
use crate::env::Env;
use crate::env::storage::Pair;
use crate::limits;
use crate::mutants::mutant;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};

/// A whole snapshot.
pub struct Received {
    /// The library's message; its snapshot holds the metadata.
    pub envelope: Box<Envelope>,
    pub pairs: Vec<Pair>,
}

/// Sends a snapshot to the master at this HTTP address; returns when that one has confirmed it.
///
/// # Errors
/// The connection failed, the answer took longer than [`limits::SNAPSHOT_ANSWER_TIMEOUT`], or the
/// whole longer than [`limits::SNAPSHOT_TIMEOUT`].
pub async fn send(
    env: &Env,
    addr: &str,
    replica_port: u16,
    envelope: Envelope,
    pairs: &[Pair],
) -> io::Result<()> {
    let deadline = env.now() + limits::SNAPSHOT_TIMEOUT;
    let sending = async {
        let mut stream = dial(env, addr, replica_port).await?;
        write_all(env, &mut stream, envelope, pairs).await?;
        // After a power failure there, neither an answer nor the end of the connection comes.
        let answer_by = if mutant!("answer to a snapshot awaited for minutes") {
            deadline
        } else {
            env.now() + limits::SNAPSHOT_ANSWER_TIMEOUT
        };
        match read_frame(env, &mut stream, answer_by).await? {
            Frame::SnapshotReceived => Ok(()),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    };
    env.until(deadline, sending).await?
}

async fn write_all(
    env: &Env,
    stream: &mut (impl AsyncWrite + Unpin),
    envelope: Envelope,
    pairs: &[Pair],
) -> io::Result<()> {
    let begin = SnapshotBegin { envelope: Some(envelope), pairs: pairs.len() as u64 };
    write_frame(env, stream, &Frame::SnapshotBegin(begin)).await?;
    let mut checksum = crc32fast::Hasher::new();
    let (mut part, mut part_bytes) = (Vec::new(), 0);
    for (key, value) in pairs {
        checksum.update(key);
        checksum.update(value);
        part_bytes += key.len() + value.len();
        part.push(PairRecord { key: key.clone(), value: value.clone() });
        if part_bytes >= limits::snapshot_frame_bytes() {
            write_frame(
                env,
                stream,
                &Frame::SnapshotPairs(SnapshotPairs { pairs: std::mem::take(&mut part) }),
            )
            .await?;
            part_bytes = 0;
        }
    }
    if !part.is_empty() {
        write_frame(env, stream, &Frame::SnapshotPairs(SnapshotPairs { pairs: part })).await?;
    }
    write_frame(env, stream, &Frame::SnapshotEnd(SnapshotEnd { checksum: checksum.finalize() }))
        .await
}

/// Receives what follows a `SnapshotBegin`.
///
/// # Errors
/// It is not for this disk, is cut short, or does not fit its checksum: nothing of it is left.
pub async fn receive(
    env: &Env,
    stream: &mut (impl AsyncRead + Unpin),
    begin: SnapshotBegin,
    identity: &Identity,
) -> io::Result<Received> {
    let bad = |what: &'static str| io::Error::new(io::ErrorKind::InvalidData, what);
    let envelope =
        begin.envelope.filter(is_sound).ok_or_else(|| bad("snapshot has no raft message"))?;
    if !envelope.is_snapshot()
        || (envelope.to, envelope.to_incarnation) != (identity.id.0, identity.incarnation)
    {
        return Err(bad("snapshot is not addressed to this master's disk"));
    }
    let mut checksum = crc32fast::Hasher::new();
    let (mut pairs, mut bytes) = (Vec::new(), 0);
    loop {
        match read_frame(env, stream, env.now() + limits::RAFT_FRAME_TIMEOUT).await? {
            Frame::SnapshotPairs(part) => {
                for PairRecord { key, value } in part.pairs {
                    checksum.update(&key);
                    checksum.update(&value);
                    bytes += key.len() + value.len();
                    pairs.push((key, value));
                }
                if pairs.len() as u64 > begin.pairs || bytes > limits::SNAPSHOT_BYTES_MAX {
                    return Err(bad("snapshot is too large"));
                }
            }
            Frame::SnapshotEnd(end)
                if pairs.len() as u64 == begin.pairs
                    && checksum.clone().finalize() == end.checksum =>
            {
                return Ok(Received { envelope: Box::new(envelope), pairs });
            }
            _ => return Err(bad("snapshot is incomplete or corrupt")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use crate::frame::decode;

    /// A receiver refuses a frame beyond its limit, so one that grows with the state fails only in a large cluster.
    #[tokio::test]
    async fn frames_carry_every_pair_and_do_not_grow_with_the_state() {
        let limit = limits::snapshot_frame_bytes();
        for bytes in [0, 1, limit / 3, limit - 1, limit] {
            for count in 0..8 {
                let pairs = Vec::from_iter((0..count).map(|n| (vec![n], vec![n; bytes])));
                let mut written = Vec::new();
                write_all(&production(), &mut written, Envelope::default(), &pairs).await.unwrap();
                let (mut rest, mut read) = (&written[..], Vec::new());
                while let Some((frame, taken)) = decode(rest).unwrap() {
                    assert!(taken < 2 * limit, "{taken} bytes for {count} values of {bytes}");
                    if let Frame::SnapshotPairs(part) = frame {
                        read.extend(part.pairs.into_iter().map(|it| (it.key, it.value)));
                    }
                    rest = &rest[taken..];
                }
                assert!(read == pairs, "{count} values of {bytes}");
            }
        }
    }
}

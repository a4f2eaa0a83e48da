//! Reads the bytes of a data replica, as another replica does for its repair. Such reads work while
//! raft is stopped or the volume is forbidden, and count against the node's limit for background I/O.

use super::exchange::read_packet;
use super::pool::Pool;
use crate::env::{Env, Stream};
use crate::ids::PartitionId;
use crate::limits;
use crate::wire::node_error::NodeError;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{Header, Packet};
use crate::wire::request::Extent;
use crate::wire::result_code::ResultCode;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::sync::Semaphore;

/// A node that serves too many repairs refuses one more. It is asked again after this pause.
const BUSY_PAUSE: Duration = Duration::from_secs(1);
const BUSY_TRIES: u32 = 10;
/// The first byte of the argument of a reply that stands for a hole.
const HOLE: u8 = b'E';

/// A range of an extent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// Holes are zeros. So is the rest of the last page of a tiny extent.
    pub bytes: Vec<u8>,
    /// Offsets in the extent. The last hole may reach beyond the range.
    pub holes: Vec<Range<u64>>,
    /// Bytes that came over the network.
    pub received: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The node has the partition, but not these bytes of the extent.
    #[error("the extent is missing or too short")]
    Missing,
    #[error("{0}")]
    Failed(String),
}

/// Reads one replica over a connection of its own.
pub struct Reader {
    env: Env,
    pool: Pool,
    stream: Option<Stream>,
    partition: PartitionId,
    requests: i64,
    has_vanished: bool,
}

impl Reader {
    pub fn new(env: &Env, addr: &str, partition: PartitionId) -> Self {
        let pool = Pool::new(addr.to_owned(), Arc::new(Semaphore::new(0)));
        Self { env: env.clone(), pool, stream: None, partition, requests: 0, has_vanished: false }
    }

    /// The last read has found an extent whose file is gone, although the node has not deleted it. The
    /// node says so only once: then it forgets the extent.
    pub(crate) fn has_vanished(&self) -> bool {
        self.has_vanished
    }

    /// Reads a range that begins at a page and lies within the listed size of the extent.
    pub async fn read(&mut self, extent: u64, range: Range<u64>) -> Result<Contents, ReadError> {
        let mut tries = 0;
        self.has_vanished = false;
        loop {
            let (env, by) = (self.env.clone(), self.env.now() + limits::NODE_REPLY_TIMEOUT);
            let outcome = env.until(by, self.read_once(extent, &range)).await;
            let (code, text) = match outcome.unwrap_or_else(|_| Err("i/o timeout".to_owned())) {
                Ok(Ok(contents)) => return Ok(contents),
                Ok(Err(refusal)) => refusal,
                Err(why) => return Err(ReadError::Failed(why)),
            };
            tries += 1;
            match code {
                ResultCode::NOT_EXIST_ERR | ResultCode::ARG_MISMATCH_ERR => {
                    self.has_vanished = NodeError::ExtentVanished.is_in(&text);
                    return Err(ReadError::Missing);
                }
                _ if NodeError::EndOfFile.is_in(&text) => return Err(ReadError::Missing),
                _ if is_busy(code, &text) && tries < BUSY_TRIES => env.sleep(BUSY_PAUSE).await,
                _ => return Err(ReadError::Failed(code.refusal_text(text.as_bytes()).to_string())),
            }
        }
    }

    /// The outer error is one of the connection, the inner one the node's refusal. The connection is
    /// kept only after a whole answer.
    async fn read_once(
        &mut self,
        extent: u64,
        range: &Range<u64>,
    ) -> Result<Result<Contents, (ResultCode, String)>, String> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.pool.connect(&self.env).await.map_err(|why| format!("connect: {why}"))?,
        };
        self.requests += 1;
        let request = request(self.partition, self.requests, extent, range);
        let sent = async { stream.write_all(&request.encode()).await.and(stream.flush().await) };
        sent.await.map_err(|why| format!("write: {why}"))?;
        let bytes = vec![0; request.header.size as usize];
        let mut contents = Contents { bytes, ..Contents::default() };
        let (mut at, mut end) = (range.start, range.end);
        while at < end {
            let reply = read_packet(&mut *stream).await.map_err(|why| why.to_string())?;
            let header = &reply.header;
            if header.result_code != ResultCode::OK {
                let text = String::from_utf8_lossy(&reply.data).into_owned();
                return Ok(Err((header.result_code, text)));
            }
            let number =
                |at: usize| reply.arg.get(at..)?.first_chunk().map(|it| u64::from_be_bytes(*it));
            let hole = number(1).filter(|_| reply.arg[0] == HOLE);
            let len = hole.unwrap_or(reply.data.len() as u64);
            let belongs = (header.req_id, header.extent_offset) == (self.requests, at as i64);
            let is_intact = match hole {
                Some(_) => reply.data.is_empty(),
                None => header.crc == crc32fast::hash(&reply.data),
            };
            if !belongs || len == 0 || !is_intact {
                return Err(format!("the reply for offset {at} of extent {extent} is damaged"));
            }
            // The node says how much its file has of the range.
            end = number(9).map_or(end, |has| end.min(range.start.saturating_add(has)));
            let into = &mut contents.bytes[(at - range.start) as usize..];
            let fits = into.len().min(reply.data.len());
            into[..fits].copy_from_slice(&reply.data[..fits]);
            contents.received += reply.data.len() as u64;
            contents.holes.extend(hole.map(|len| at..at.saturating_add(len)));
            at = at.saturating_add(len);
        }
        self.stream = Some(stream);
        Ok(Ok(contents))
    }
}

/// A node at its `autoRepairRate` answers with a general code.
fn is_busy(code: ResultCode, text: &str) -> bool {
    [ResultCode::READ_REPAIR_EXTENT_AGAIN, ResultCode::LIMITED_IO_ERR, ResultCode::AGAIN]
        .contains(&code)
        || NodeError::RepairLimit.is_in(text)
}

fn request(partition_id: PartitionId, req_id: i64, extent_id: u64, range: &Range<u64>) -> Packet {
    let is_tiny = Extent::SHARED.contains(&extent_id);
    let opcode = match range.start {
        _ if is_tiny => Opcode::TINY_EXTENT_REPAIR_READ,
        Extent::SIZE_MAX.. => Opcode::SNAPSHOT_EXTENT_REPAIR_READ,
        _ => Opcode::EXTENT_REPAIR_READ,
    };
    let header = Header {
        opcode,
        req_id,
        partition_id,
        extent_id,
        extent_type: u8::from(!is_tiny),
        extent_offset: range.start as i64,
        size: u32::try_from(range.end - range.start).expect("a read of less than 4 GiB"),
        ..Header::default()
    };
    Packet { header, ..Packet::default() }
}

//! Reads spans of several replicas side by side, and names the blocks that differ.

use super::{Span, Vanished};
use crate::env::Env;
use crate::ids::PartitionId;
use crate::limits::{self, READ_BYTES};
use crate::nodes::read::{Contents, ReadError, Reader};
use crate::verifier::BLOCK;
use crate::wire::reply::ApiError;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use std::ops::Range;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Scan {
    pub partition: PartitionId,
    pub hosts: Vec<String>,
    pub spans: Vec<Span>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Scanned {
    pub bytes_read: u64,
    /// Blocks that differed, or that a replica lacked.
    pub suspects: Vec<Span>,
    #[serde(default)]
    pub vanished: Vanished,
    /// Those of the first host's blocks, by extent and offset.
    #[serde(default)]
    pub crcs: Vec<((u64, u64), u32)>,
}

/// One reader for each host.
pub(super) struct Readers<'a>(Vec<(&'a str, Reader)>);

impl<'a> Readers<'a> {
    pub fn new(env: &Env, partition: PartitionId, hosts: &'a [String]) -> Self {
        Self(hosts.iter().map(|host| (host.as_str(), Reader::new(env, host, partition))).collect())
    }

    /// What each replica has; `None`: it lacks the range. Counts the bytes into `bytes_read`.
    pub async fn read(
        &mut self,
        extent: u64,
        range: Range<u64>,
        bytes_read: &mut u64,
    ) -> Result<Vec<Option<Contents>>, ApiError> {
        let range = &range;
        let reads = self.0.iter_mut().map(|(host, reader)| async move {
            match reader.read(extent, range.clone()).await {
                Ok(contents) => Ok(Some(contents)),
                Err(ReadError::Missing) => Ok(None),
                Err(why) => {
                    Err(ApiError::internal(format!("{host} cannot read extent {extent}: {why}")))
                }
            }
        });
        let read: Vec<_> = join_all(reads).await.into_iter().collect::<Result<_, _>>()?;
        *bytes_read += read.iter().flatten().map(|contents| contents.received).sum::<u64>();
        Ok(read)
    }
}

impl Scan {
    /// Of all replicas together, holes included.
    pub fn bytes(&self) -> u64 {
        self.spans.iter().map(|it| it.range.end - it.range.start).sum::<u64>()
            * self.hosts.len() as u64
    }

    pub(crate) fn is_within_limits(&self) -> bool {
        let lens = self.spans.iter().map(|span| span.range.end.saturating_sub(span.range.start));
        self.spans.len() <= limits::SCAN_SPANS_MAX
            && lens.fold(0, u64::saturating_add) <= limits::SCAN_BYTES_MAX
    }

    /// Runs on a thread of its own: raft and requests do not wait for it.
    pub(crate) async fn run_apart(self, env: &Env) -> Result<Scanned, ApiError> {
        let inside = env.clone();
        env.apart("scan", async move { self.run(&inside).await }).await
    }

    pub async fn run(&self, env: &Env) -> Result<Scanned, ApiError> {
        let (mut readers, mut scanned) =
            (Readers::new(env, self.partition, &self.hosts), Scanned::default());
        for Span { extent, range } in &self.spans {
            let mut start = range.start;
            while start < range.end {
                let end = range.end.min(start.saturating_add(READ_BYTES));
                let read = readers.read(*extent, start..end, &mut scanned.bytes_read).await?;
                let Some(read) = read.into_iter().collect::<Option<Vec<Contents>>>() else {
                    scanned.suspects.push(Span { extent: *extent, range: start..end });
                    let vanished = readers.0.iter().filter(|(_, reader)| reader.has_vanished());
                    scanned
                        .vanished
                        .extend(vanished.map(|(host, _)| (*extent, (*host).to_owned())));
                    break;
                };
                for offset in (0..(end - start) as usize).step_by(BLOCK) {
                    let block = offset..(offset + BLOCK).min((end - start) as usize);
                    let crc = crc32fast::hash(&read[0].bytes[block.clone()]);
                    scanned.crcs.push(((*extent, start + offset as u64), crc));
                    if read.iter().any(|it| it.bytes[block.clone()] != read[0].bytes[block.clone()])
                    {
                        let range = start + block.start as u64..start + block.end as u64;
                        scanned.suspects.push(Span { extent: *extent, range });
                    }
                }
                // A hole that all have is passed in one step.
                let hole_end =
                    |it: &Contents| it.holes.last().map_or(end, |hole| hole.end.max(end));
                start = read.iter().map(hole_end).min().unwrap_or(end);
            }
        }
        Ok(scanned)
    }
}

/// The CRC-32 of the big-endian CRCs of the blocks of an extent on one host.
pub(super) async fn crc_of(
    env: &Env,
    partition: PartitionId,
    host: &[String; 1],
    extent: u64,
    size: u64,
) -> Result<u32, ApiError> {
    let (mut readers, mut crc) = (Readers::new(env, partition, host), crc32fast::Hasher::new());
    for start in (0..size).step_by(READ_BYTES as usize) {
        let read = readers.read(extent, start..size.min(start + READ_BYTES), &mut 0).await?;
        for block in read.iter().flatten().flat_map(|contents| contents.bytes.chunks(BLOCK)) {
            crc.update(&crc32fast::hash(block).to_be_bytes());
        }
    }
    Ok(crc.finalize())
}

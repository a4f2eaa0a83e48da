//! The only place that writes to a database.
//!
//! Each store has a writer thread. So calls take effect in their order, no reactor thread waits for
//! the disk, and writes that queued up behind a sync share the next one.

use super::install;
use crate::storage::Pair;
use crate::{Batch, BoxFuture, Durability, Op, StoreError};
use parking_lot::Mutex;
use rocksdb::{DB, FlushOptions, WriteBatch, WriteOptions};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{future, io, thread};
use tokio::sync::oneshot;

/// Writes that one sync covers.
const WRITES_PER_SYNC_MAX: usize = 256;
/// A store is at rest if few keys were written for this long.
const AT_REST_AFTER: Duration = Duration::from_secs(3);
/// A store at rest flushes so many keys to a table file: a start would have to replay them.
pub const UNFLUSHED_KEYS_MAX: u64 = 2_000;

pub enum Work {
    Batch(Batch, Durability),
    Install(Vec<Pair>),
}

/// Dropping it waits for the thread, so that the directory can be opened again as soon as the last
/// reader is gone.
pub struct Writer {
    target: Arc<Target>,
    writes: Option<mpsc::Sender<Write>>,
    thread: Option<thread::JoinHandle<()>>,
}

/// A write on its way to the thread.
struct Write {
    work: Work,
    done: oneshot::Sender<Result<(), StoreError>>,
}

struct Target {
    db: Arc<DB>,
    path: Arc<str>,
    /// Writes that the thread has yet to finish.
    queued: AtomicUsize,
    /// The first failure. What it left on disk is unknown, so nothing is written after it.
    broken: Mutex<Option<String>>,
}

impl Writer {
    pub fn start(db: Arc<DB>, path: Arc<str>) -> io::Result<Self> {
        // Sequence numbers count written keys. Callers may write before the thread runs.
        let flushed = db.latest_sequence_number();
        let target = Arc::new(Target { db, path, queued: 0.into(), broken: Mutex::default() });
        let ((writes, inbox), same) = (mpsc::channel(), target.clone());
        let thread = thread::Builder::new().name("rocksdb-writer".into());
        let thread = thread.spawn(move || same.serve(&inbox, flushed))?;
        Ok(Self { target, writes: Some(writes), thread: Some(thread) })
    }

    /// Sends the work at the call, not when the future is first polled: writes keep their order.
    pub fn submit(&self, work: Work) -> BoxFuture<'_, Result<(), StoreError>> {
        let (done, outcome) = oneshot::channel();
        let writes = self.writes.as_ref().expect("the thread lives as long as the writer");
        self.target.queued.fetch_add(1, Ordering::AcqRel);
        let sent = writes.send(Write { work, done });
        Box::pin(async move {
            let gone = || self.target.error("the writer thread has exited");
            sent.map_err(|_| gone())?;
            outcome.await.map_err(|_| gone())?
        })
    }

    /// Writes on the calling thread, unless earlier writes are queued. Two thread switches cost more
    /// than a buffered write.
    pub fn write_here(&self, work: Work) -> BoxFuture<'_, Result<(), StoreError>> {
        if self.target.queued.load(Ordering::Acquire) > 0 {
            return self.submit(work);
        }
        let written = self.target.write_all(vec![work]);
        Box::pin(future::ready(written.map_err(|why| self.target.error(&why))))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.writes = None;
        if let Some(thread) = self.thread.take() {
            // A thread that panicked has already failed every write that waited for it.
            let _ = thread.join();
        }
    }
}

impl Target {
    fn error(&self, reason: &str) -> StoreError {
        StoreError { path: self.path.to_string(), reason: reason.to_owned() }
    }

    fn serve(&self, inbox: &mpsc::Receiver<Write>, mut flushed: u64) {
        loop {
            let before = self.db.latest_sequence_number();
            let first = match inbox.recv_timeout(AT_REST_AFTER) {
                Ok(first) => first,
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {
                    let now = self.db.latest_sequence_number();
                    let is_at_rest = now - before < UNFLUSHED_KEYS_MAX / 10;
                    if is_at_rest && now - flushed >= UNFLUSHED_KEYS_MAX && self.begin_flush() {
                        flushed = now;
                    }
                    continue;
                }
            };
            let writes = [first].into_iter().chain(inbox.try_iter()).take(WRITES_PER_SYNC_MAX);
            let (works, callers): (Vec<_>, Vec<_>) = writes.map(|it| (it.work, it.done)).unzip();
            let written = self.write_all(works);
            self.queued.fetch_sub(callers.len(), Ordering::AcqRel);
            for done in callers {
                // The caller may have stopped waiting; the write stands.
                let _ = done.send(written.clone().map_err(|why| self.error(&why)));
            }
        }
    }

    /// False: not now. A failed flush loses nothing, and a failed disk fails the next write.
    fn begin_flush(&self) -> bool {
        // Behind another flush, the call would block.
        let flushing = self.db.property_int_value("rocksdb.num-immutable-mem-table");
        let mut options = FlushOptions::default();
        options.set_wait(false);
        let is_sound = self.broken.lock().is_none();
        is_sound && flushing == Ok(Some(0)) && self.db.flush_opt(&options).is_ok()
    }

    /// Writes in order. A sync covers all earlier writes, so only the last one that needs it syncs.
    fn write_all(&self, works: Vec<Work>) -> Result<(), String> {
        let syncs_at =
            works.iter().rposition(|it| !matches!(it, Work::Batch(_, Durability::Buffered)));
        let mut broken = self.broken.lock();
        for (at, work) in works.into_iter().enumerate() {
            if broken.is_none() {
                let written = match work {
                    Work::Batch(batch, _) => {
                        self.write_one(plain_batch(batch), syncs_at == Some(at))
                    }
                    Work::Install(pairs) => install::install(&self.db, pairs),
                };
                *broken = written.err().map(|e| e.to_string());
            }
        }
        broken.clone().map_or(Ok(()), Err)
    }

    fn write_one(&self, batch: WriteBatch, sync: bool) -> Result<(), rocksdb::Error> {
        if batch.is_empty() {
            // An empty batch adds nothing to the log, so the earlier writes are synced directly.
            return if sync { self.db.flush_wal(true) } else { Ok(()) };
        }
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        self.db.write_opt(batch, &options)
    }
}

fn plain_batch(batch: Batch) -> WriteBatch {
    let mut out = WriteBatch::default();
    for op in batch.ops {
        match op {
            Op::Put { key, value } => out.put(key, value),
            Op::Delete { key } => out.delete(key),
            // RocksDB refuses a range that ends before it begins; here it is empty.
            Op::DeleteRange { from, to } if from < to => out.delete_range(from, to),
            Op::DeleteRange { .. } => {}
        }
    }
    out
}

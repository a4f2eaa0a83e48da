//! One direction of a connection: bytes queued at the sender, in flight, and waiting at the
//! receiver, each with a bound.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

/// Bytes a sender may have unacknowledged, and bytes that wait at the receiver or are on the way
/// there, unless a run has them smaller.
pub const BUFFER_BYTES: usize = 64 << 10;
/// Bytes of one segment.
pub const SEGMENT_BYTES_MAX: usize = 16 << 10;

/// A piece on its way.
#[derive(Debug)]
pub struct Segment {
    pub due: Duration,
    pub bytes: Vec<u8>,
    /// The end of the direction.
    pub fin: bool,
}

/// Segments on their way, in the order in which they were sent.
#[derive(Debug, Default)]
pub struct Flight {
    segments: VecDeque<Segment>,
    /// Bytes of all of them: a sum of its own, as there may be thousands of a byte each.
    bytes: usize,
}

impl Flight {
    pub fn push(&mut self, segment: Segment) {
        self.bytes += segment.bytes.len();
        self.segments.push_back(segment);
    }

    /// The front segment, if it has arrived by `now`.
    pub fn pop_due(&mut self, now: Duration) -> Option<Segment> {
        self.segments.front().filter(|segment| segment.due <= now)?;
        let segment = self.segments.pop_front()?;
        self.bytes -= segment.bytes.len();
        Some(segment)
    }

    /// When the next segment is due.
    pub fn next_due(&self) -> Option<Duration> {
        self.segments.front().map(|segment| segment.due)
    }

    /// When the last one is.
    pub fn last_due(&self) -> Option<Duration> {
        self.segments.back().map(|segment| segment.due)
    }

    pub fn is_empty(&self) -> bool {
        self.segments.is_empty()
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

/// One direction.
#[derive(Debug, Default)]
pub struct Pipe {
    /// Written, not yet on the way.
    pub out: Vec<u8>,
    /// The writer has shut down; the end follows the last byte of `out`.
    pub shut: bool,
    pub fin_sent: bool,
    pub flight: Flight,
    /// An arrival is scheduled.
    pub scheduled: bool,
    /// When the front segment was first lost, and how often since.
    pub lost: Option<(Duration, u32)>,
    /// Bytes of `out` and `flight`, and those that arrived without the sender hearing of it.
    pub unacked: usize,
    /// Bytes that arrived while the link back was cut.
    pub ack_held: usize,
    pub inbox: VecDeque<u8>,
    pub eof: bool,
    /// Bytes sent in all.
    pub sent: u64,
    /// Stopped permanently by a fault.
    pub stalled: bool,
    pub reader: Option<Waker>,
    pub writer: Option<Waker>,
}

impl Pipe {
    /// Bytes that may be written now into a buffer of this size.
    pub fn room(&self, buffer: usize) -> usize {
        buffer.saturating_sub(self.unacked)
    }

    /// The next segment that the window allows, if any.
    pub fn next_segment(&mut self, buffer: usize) -> Option<(Vec<u8>, bool)> {
        let window = buffer.saturating_sub(self.flight.bytes + self.inbox.len());
        let n = self.out.len().min(window).min(SEGMENT_BYTES_MAX);
        if n > 0 {
            self.sent += n as u64;
            let bytes = match n == self.out.len() {
                true => std::mem::take(&mut self.out),
                false => {
                    let front = self.out[..n].to_vec();
                    self.out.drain(..n);
                    front
                }
            };
            return Some((bytes, false));
        }
        if self.shut && !self.fin_sent && self.out.is_empty() {
            self.fin_sent = true;
            return Some((Vec::new(), true));
        }
        None
    }

    /// Forgets what is not yet received.
    pub fn clear(&mut self) {
        self.out.clear();
        self.flight.clear();
        self.inbox.clear();
        self.unacked = 0;
        self.ack_held = 0;
    }

    /// Wakes the tasks that wait on this direction.
    pub fn wake(&mut self) {
        self.reader.take().into_iter().chain(self.writer.take()).for_each(Waker::wake);
    }
}

//! The link from one host to another, in one direction: open or cut, its delays, and its faults.

use super::super::entropy::Stream;
use std::time::Duration;

/// How long a segment takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    pub min: Duration,
    pub max: Duration,
    /// This many per mille of the segments take `slow` longer.
    pub slow_per_mille: u64,
    pub slow: Duration,
}

impl Default for Latency {
    fn default() -> Self {
        Self {
            min: Duration::from_micros(100),
            max: Duration::from_millis(2),
            slow_per_mille: 5,
            slow: Duration::from_millis(30),
        }
    }
}

impl Latency {
    pub fn draw(&self, stream: &mut Stream) -> Duration {
        let slow = if stream.chance(self.slow_per_mille) { self.slow } else { Duration::ZERO };
        stream.time(self.min, self.max) + slow
    }
}

/// One direction between two hosts. The default is a healthy one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// Nothing passes. The sender repeats its segments at growing intervals.
    pub cut: bool,
    pub latency: Latency,
    /// A read or write moves at most this many bytes.
    pub chop: Option<usize>,
    /// A connection made over this link is reset after this many bytes in this direction.
    pub reset_at: Option<u64>,
    /// A connection made over this link stalls permanently after this many bytes in this direction.
    pub stall_at: Option<u64>,
    /// One of this many segments has a bit flipped.
    pub flip_one_in: Option<u64>,
    /// Flips bits only on connections to this port.
    pub flip_port: Option<u16>,
}

/// Pause before an unacknowledged segment is sent again. It doubles each time.
pub const RESEND_FIRST: Duration = Duration::from_millis(200);
/// The longest such pause.
pub const RESEND_MAX: Duration = Duration::from_mins(2);
/// Times after the first SYN at which it is sent again.
pub const SYN_RETRIES_SECS: [u64; 6] = [1, 3, 7, 15, 31, 63];
/// Connecting gives up this long after the first SYN.
pub const SYN_GIVES_UP: Duration = Duration::from_secs(127);

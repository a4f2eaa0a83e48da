//! Flow limits of a volume or a zone, given in MB per second.

use crate::api::routing::params::{Params, parse};
use crate::wire::reply::ApiError;

const MB: u64 = 1 << 20;
/// Bytes per second.
const FLOW_MIN: u64 = 100 * MB;
/// Bytes per second.
const FLOW_MAX: u64 = 10 << 40;

/// Limits in bytes per second; `None` where the request says nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    pub read: Option<u64>,
    pub write: Option<u64>,
}

/// Reads both limits. As in v3.5.3 a bad `flowRKey` is ignored if `flowWKey` is good.
///
/// # Errors
/// A limit out of range, or the last text that is no number; code 2.
pub fn read(p: &Params) -> Result<Flow, ApiError> {
    let mut flow = Flow::default();
    let mut not_a_number = None;
    for (key, slot, word, end) in
        [("flowRKey", &mut flow.read, "read", " "), ("flowWKey", &mut flow.write, "write", "")]
    {
        let Some(text) = p.optional(key) else { continue };
        match parse::<isize>(key, text) {
            Ok(mb) => {
                not_a_number = None;
                // A negative number becomes a huge one, which is out of range.
                let bytes = (mb as u64).saturating_mul(MB);
                if !(FLOW_MIN..=FLOW_MAX).contains(&bytes) {
                    let unit = format!(
                        "{key} is in MB and must be between {} and {}",
                        FLOW_MIN / MB,
                        FLOW_MAX / MB
                    );
                    return Err(ApiError::param(format!(
                        "flow {word} {mb} should be between 100M and 10TB{end}"
                    ))
                    .more(unit));
                }
                *slot = Some(bytes);
            }
            Err(why) => not_a_number = Some(why),
        }
    }
    match not_a_number {
        Some(fault) => Err(fault),
        None => Ok(flow),
    }
}

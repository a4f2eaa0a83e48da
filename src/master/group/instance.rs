//! Tells one process of a master from the next, so that a rolling restart can see that it has restarted.

use crate::limits::HELLO_TIMEOUT;
use crate::master::Master;
use crate::view::masters::MasterView;
use bytes::Bytes;

pub(crate) const ERRAND: &[u8] = b"instance";

pub(crate) fn own(master: &Master) -> String {
    master.started.0.to_string()
}

/// `None` if it is down, or of an earlier release.
pub(crate) async fn of(master: &Master, member: &MasterView) -> Option<String> {
    if member.leads || !member.active {
        return member.leads.then(|| own(master));
    }
    let by = master.env.now() + HELLO_TIMEOUT;
    let answer =
        master.raft().send_errand(&member.addr, Bytes::from_static(ERRAND), by).await.ok()?;
    Some(std::str::from_utf8(&answer).ok()?.parse::<i64>().ok()?.to_string())
}

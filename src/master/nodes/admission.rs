//! Which unknown nodes may register, and with which id.
//!
//! A node is known by its address alone, and listens only after it has registered. So no master can ask
//! it first what it holds. One that is held back asks again every few seconds, and changes nothing.

use crate::ids::NodeId;
use crate::limits;
use crate::master::Master;
use crate::model::{Admission, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::records::is_surveyed;
use crate::plan::recovery::adoption::may_take_id;
use crate::plan::recovery::unrecorded::{former_id, silent_hosts};
use crate::wire::reply::{ApiError, code};

/// The id that raft groups have for a node that registers, where the records may lack it.
///
/// # Errors
/// The node is held back. The code is one that makes it ask again.
pub(crate) fn admit(
    master: &Master,
    kind: PartitionKind,
    addr: &str,
) -> Result<Option<NodeId>, ApiError> {
    let (moment, reports) = (master.moment(), master.reports());
    let (cluster, state) = (moment.view(&reports), &moment.state);
    let is_asked =
        !is_surveyed(state, addr) && !mutant!("a node that came after the backup gets a new id");
    let former = is_asked.then(|| former_id(&cluster, kind, addr)).flatten();
    let former = former.filter(|id| may_take_id(state, kind, addr, *id));
    if former.is_some() || state.peer(kind, addr).is_some() || state.admissions.contains_key(addr) {
        return Ok(former);
    }
    let may_be_named =
        reports.presumes(moment.now) || silent_hosts(&cluster).any(|(of, _)| of == kind);
    let why = if state.restored.is_some() && may_be_named && is_asked {
        "the masters were restored, and not all nodes have reported yet"
    } else if master.config.hold_unknown_nodes {
        "registration of unknown nodes is on hold"
    } else {
        return Ok(None);
    };
    master.live().reports.newcomers.hold(Some(kind), addr, moment.now);
    Err(ApiError::new(code::NO_LEADER, why)
        .more(format!("to admit the node, run: cfs-master ctl admit {addr}")))
}

/// Lets nodes with these addresses register.
///
/// # Errors
/// Nothing could be committed.
pub async fn allow(master: &Master, actor: &str, addrs: &[String]) -> Result<(), ApiError> {
    let at = master.env.wall().secs();
    let allowed = master.commit(actor, |state, txn| {
        let too_many =
            (state.admissions.len() + addrs.len()).saturating_sub(limits::UNKNOWN_ADDRESSES_MAX);
        let mut oldest: Vec<_> = state.admissions.values().collect();
        oldest.sort_by_key(|it| it.at);
        oldest.into_iter().take(too_many).for_each(|it| txn.remove(&**it));
        for addr in addrs {
            txn.put(Admission { addr: addr.clone(), at, ..Admission::default() });
        }
        Ok(())
    });
    allowed.await
}

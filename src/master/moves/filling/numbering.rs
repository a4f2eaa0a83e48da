//! Keeps the numbers of deleted extents from being given out again.
//!
//! The first host numbers new extents by a counter, which a copy derives from the extents that it gets. A
//! meta node may repeat a deletion for days, and would destroy a new file with the same number. No report
//! has the counter. So the master takes a number as a client does, and creates empty
//! extents with such numbers on the replicas that may become the first host.

use super::extents::{NORMAL, last_extent};
use super::target::Target;
use crate::master::replicas::replica::on;
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::capability::PACKET_VERSION;
use crate::plan::moves::gate::is_failing;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{FLAG_PROTO_VERSION, PROTO_VERSION, Packet};
use crate::wire::reply::ApiError;
use crate::wire::request::{Extent, RepairExtentsRequest};
use bytes::Bytes;

/// No counter is lower.
const FIRST_COUNT: u64 = 1_024;
/// With this count of followers a node numbers the extent, and forwards nothing.
const WITHOUT_FOLLOWERS: u8 = 127;
/// Numbers that are left out behind the highest extent if the first host gives none, as when it is full.
const NUMBERS_SKIPPED: u64 = 10_000;

/// Raises the counters of the new replica and of the next first host. True: one of them has got an extent.
///
/// It must follow the copy: a node that creates an extent with a lower number may lower its counter.
pub(super) async fn hand_over(target: Target<'_>) -> Result<bool, ApiError> {
    let Target { master, mv, from } = target;
    let Some(first) = from.first().filter(|_| !mutant!("a copy reuses extent numbers")) else {
        return Ok(false);
    };
    let mut highest = FIRST_COUNT;
    for host in from {
        highest = highest.max(highest_on(target, host).await?);
    }
    let free_number = async |above: u64| {
        target.confirm_leadership().await?;
        match take_number(target, first).await {
            Ok(taken) => Ok(taken.max(above + 1)),
            Err(CallError::Refused { .. }) => Ok(above + NUMBERS_SKIPPED),
            Err(why) => Err(on(first)(why)),
        }
    };
    let free = free_number(highest).await?;
    let next_first = {
        let (moment, reports) = (master.moment(), master.reports());
        let dp = moment.state.data_partitions.get(&mv.partition);
        let works = |it: &&String| dp.is_some_and(|dp| !is_failing(&moment.view(&reports), dp, it));
        from.iter().find(|it| **it != mv.from).filter(works)
    };
    let new = Some(&mv.to.addr).filter(|it| !it.is_empty());
    let mut has_raised = false;
    for host in next_first.into_iter().chain(new) {
        if highest_on(target, host).await?.max(FIRST_COUNT) < free - 1 {
            raise(target, host, [free, free_number(free).await?]).await?;
            has_raised = true;
        }
    }
    Ok(has_raised)
}

async fn highest_on(target: Target<'_>, host: &str) -> Result<u64, ApiError> {
    let (highest, _) =
        last_extent(target.master, host, target.mv.partition).await.map_err(on(host))?;
    Ok(highest.min(i64::MAX.unsigned_abs()))
}

/// Leaves an empty extent on the host.
async fn take_number(target: Target<'_>, host: &str) -> Result<u64, CallError> {
    let mut request = Packet::request(Opcode::CREATE_EXTENT, 0, target.mv.partition, Bytes::new());
    request.header.extent_type = NORMAL;
    request.header.remaining_followers = WITHOUT_FOLLOWERS;
    if !PACKET_VERSION.is_missing(&target.master.live().reports, host) {
        request.header.extent_type |= FLAG_PROTO_VERSION;
        request.header.proto_version = PROTO_VERSION;
    }
    Ok(target.master.exchange(host, request).await?.header.extent_id)
}

/// Two extents: the second keeps a later one with a lower number from lowering the counter.
async fn raise(
    target: Target<'_>,
    host: &str,
    numbers @ [_, last]: [u64; 2],
) -> Result<(), ApiError> {
    let empty = |id| Extent { id, ..Extent::default() };
    let order = RepairExtentsRequest {
        extents_to_be_created: numbers.map(empty).into(),
        extents_to_be_repaired: Vec::new(),
    };
    target.send_to(host, Opcode::NOTIFY_REPLICAS_TO_REPAIR, 0, &order).await?;
    match highest_on(target, host).await? >= last {
        true => Ok(()),
        false => Err(ApiError::internal(format!(
            "{host} has not created extent {last}: check its log, and whether its auto repair is disabled"
        ))),
    }
}

//! Checks that a node is up, without the cost of its report.

use super::send_heartbeat_now;
use crate::ids::PartitionId;
use crate::limits::HEARTBEAT_INTERVAL;
use crate::master::Master;
use crate::model::PartitionKind;
use crate::nodes::{CallError, ping};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;

/// A node with a more recent report needs no ping.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(3);

/// For a data node whose report is not due. One that does not answer well is asked for it.
pub(super) fn between_reports(master: &Arc<Master>, addr: &str, replica: PartitionId) {
    let (env, master, addr) = (&master.env, master.clone(), addr.to_owned());
    drop(env.spawn("sign of life", async move {
        let request = Packet::request(Opcode::GET_APPLIED_ID, 0, replica, Bytes::new());
        match succeeds(&master, &addr, request).await {
            true => master.live().reports.data_node_lives(&addr, master.env.now().0),
            false => send_heartbeat_now(&master, PartitionKind::Data, &addr),
        }
    }));
}

/// For a node whose report the leader may be delaying.
pub(super) fn while_delayed(master: &Arc<Master>, kind: PartitionKind, addr: &str) {
    let state = master.state();
    let replica = match kind {
        PartitionKind::Data => state.data_partitions_on(addr).next().map(|it| it.partition_id),
        PartitionKind::Meta => state.meta_partitions_on(addr).next().map(|it| it.partition_id),
    };
    let request = ping::request(kind == PartitionKind::Meta, replica.unwrap_or_default());
    let (env, master, addr) = (&master.env, master.clone(), addr.to_owned());
    drop(env.spawn("sign of life", async move {
        succeeds(&master, &addr, request).await;
    }));
}

/// A refusal is no success, but it shows that the node is up.
async fn succeeds(master: &Master, addr: &str, request: Packet) -> bool {
    let sent = master.env.now();
    let reply = master.env.until(sent + HEARTBEAT_INTERVAL, master.call_plain(addr, request)).await;
    if !matches!(reply, Ok(Err(CallError::NoTurn { .. }))) {
        let has_responded = matches!(reply, Ok(Ok(_) | Err(CallError::Refused { .. })));
        master.pacer.lock().pinged(addr, has_responded, sent.0);
    }
    matches!(reply, Ok(Ok(_)))
}

//! Asks replicas to lead.

use crate::ids::Term;
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::divergence::check_heir;
use crate::model::{DataPartition, PartitionKey, PartitionKind};
use crate::plan::cluster::partition::{Partition, leader, live_hosts};
use crate::plan::integrity::copies::{is_hidden, may_lead};
use crate::plan::placement::leaders::{Transfer, spread};
use crate::wire::opcode::Opcode;
use crate::wire::task::Subject;
use std::collections::BTreeSet;

/// Spreads the leaders of meta partitions evenly over `nodes`. Failures are ignored.
pub async fn balance_meta_leaders(master: &Master, nodes: &BTreeSet<String>) {
    let transfers = {
        let moment = master.moment();
        let live = master.live();
        spread(&moment.view(&live.reports), nodes)
    };
    for Transfer { partition, to } in transfers {
        ask_to_lead(master, (PartitionKind::Meta, partition), &to).await;
    }
}

/// Clients read from the leader and send it their overwrites, but find only the hosts that they are told.
pub(crate) async fn take_lead_from_hidden(master: &Master, term: Term, dp: &DataPartition) {
    let heir = {
        let moment = master.moment();
        let live = master.live();
        let cluster = moment.view(&live.reports);
        let leads = leader(&cluster, dp).is_some_and(|it| is_hidden(&moment.state, dp, &it));
        let mut hosts = live_hosts(&cluster, dp).into_iter();
        hosts.find(|host| leads && may_lead(&moment.state, dp.key(), host))
    };
    if let Some(heir) = heir
        && still_leads(master, term).await
    {
        ask_to_lead(master, dp.key(), heir).await;
    }
}

/// Asks a replica to lead its raft group, unless it is incomplete or hidden.
pub(crate) async fn ask_to_lead(master: &Master, (kind, id): PartitionKey, addr: &str) {
    if !may_lead(&master.state(), (kind, id), addr) {
        return;
    }
    if let Err(why) = check_heir(master, (kind, id), addr).await {
        return tracing::info!(partition = id.0, addr, %why, "leadership of a partition not transferred");
    }
    let (opcode, subject) = match kind {
        PartitionKind::Data => (Opcode::DATA_PARTITION_TRY_TO_LEADER, Subject::DataPartition(id)),
        PartitionKind::Meta => (Opcode::META_PARTITION_TRY_TO_LEADER, Subject::MetaPartition(id)),
    };
    if let Err(why) = master.call(addr, opcode, subject, ()).await {
        tracing::info!(partition = id.0, ?kind, addr, %why, "node did not accept leadership of a partition");
    }
}

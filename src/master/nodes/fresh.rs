//! Reports that are newer than a question. A node that has just stopped counts as live for 18 s more.

use crate::master::Master;
use crate::master::nodes::heartbeat::{Heartbeats, heartbeat_opcode};
use crate::model::PartitionKind;
use crate::mutants::mutant;
use crate::nodes::{CallError, new_task};
use crate::plan::cluster::capability::REQUEST_ID;
use crate::plan::cluster::reports::{NodeKey, Visitor};
use crate::plan::recovery::readdressed::is_unheard;
use crate::wire::report::Response;
use crate::wire::result_code::ResultCode;
use crate::wire::task::Subject;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// A node answers a heartbeat that a request waits for within this time.
const REPORT_AWAITED_FOR: Duration = Duration::from_secs(8);
/// Nodes that one request asks for such a report at a time.
const REPORTS_AWAITED_AT_A_TIME: usize = 64;

/// Why a node that refuses the heartbeat sends no report.
pub(crate) const STARTING: &str = "it is still starting";

/// Heartbeats whose reports are waited for, by request id.
#[derive(Default)]
pub(crate) struct Awaited(Mutex<BTreeMap<String, Wait>>);

struct Wait {
    addr: String,
    sent_at: Duration,
    tell: oneshot::Sender<()>,
}

/// Ends a wait when it is dropped.
struct Waiting<'a>(&'a Awaited, String);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.0.lock().remove(&self.1);
    }
}

impl Awaited {
    pub(crate) fn has_node(&self, addr: &str) -> bool {
        self.0.lock().values().any(|it| it.addr == addr)
    }

    /// When this request was sent, and whom to tell when its report has been taken in.
    pub(crate) fn take(&self, request_id: &str) -> Option<(Duration, oneshot::Sender<()>)> {
        self.0.lock().remove(request_id).map(|it| (it.sent_at, it.tell))
    }
}

/// Sends each node a heartbeat, and waits until its report to this very one has been taken in. Returns
/// the nodes that sent none, and why.
pub(crate) async fn report_now(
    master: &Master,
    nodes: BTreeSet<NodeKey>,
) -> BTreeMap<NodeKey, String> {
    let by = master.env.now() + REPORT_AWAITED_FOR;
    let heartbeats = &Mutex::new(Heartbeats::new(master));
    let asked = stream::iter(nodes).map(|node| async move {
        let answer = master.env.until(by, ask(master, heartbeats, &node)).await;
        let late = || format!("no report within {} s", REPORT_AWAITED_FOR.as_secs());
        answer.unwrap_or_else(|_| Err(late())).err().map(|why| (node, why))
    });
    let answers: Vec<_> = asked.buffer_unordered(REPORTS_AWAITED_AT_A_TIME).collect().await;
    answers.into_iter().flatten().collect()
}

/// Precedes the creation of a data replica. Only the first report of a restarted node shows whether its disks
/// are mounted, and it would put the replica below an empty mount point.
pub(crate) async fn await_disks(master: &Master, addr: &str) -> Result<(), CallError> {
    let (node, moment) = ((PartitionKind::Data, addr.to_owned()), master.moment());
    let has_restarted = {
        let reports = &master.live().reports;
        reports.newcomers.starts.contains_key(&node)
            && is_unheard(&moment.view(reports), node.0, addr)
    };
    if !has_restarted
        || moment.state.data_partition_count_on(addr) == 0
        || mutant!("a restarted node has all its disks")
    {
        return Ok(());
    }
    match report_now(master, [node].into()).await.pop_first() {
        Some((_, why)) => Err(CallError::Refused {
            code: ResultCode::ERR,
            message: format!("{addr} has restarted, and has not reported its disks: {why}"),
        }),
        None => Ok(()),
    }
}

async fn ask(
    master: &Master,
    heartbeats: &Mutex<Heartbeats<'_>>,
    (kind, addr): &NodeKey,
) -> Result<(), String> {
    let request = heartbeats.lock().get(*kind, addr);
    let mut task = new_task(&master.env, addr, heartbeat_opcode(*kind), Subject::Node, request);
    task.send_time = master.env.wall().secs();
    if REQUEST_ID.is_missing(&master.live().reports, addr) {
        // Every release repeats this one.
        task.id.clone_from(&task.request_id);
    }
    let (tell, told) = oneshot::channel();
    let wait = Wait { addr: addr.clone(), sent_at: master.env.now().0, tell };
    master.awaited.0.lock().insert(task.request_id.clone(), wait);
    let _waiting = Waiting(&master.awaited, task.request_id.clone());
    master.senders.get(&master.env, addr).call(&task).await.map_err(|why| match why {
        CallError::Refused { .. } => STARTING.to_owned(),
        // The cause stands behind the text of v3.5.3.
        why => why.to_string().rsplit(": ").next().unwrap_or_default().to_owned(),
    })?;
    told.await.map_err(|_| "its report was rejected".to_owned())
}

/// Keeps the awaited report of a node that has no record. Returns any other response.
pub(crate) fn of_visitor(master: &Master, addr: &str, response: Response) -> Option<Response> {
    let (state, heard_at) = (master.state(), master.env.now().0);
    let (kind, visitor) = match response {
        Response::DataNodeHeartbeat(it) if state.data_node_by_addr(addr).is_none() => {
            let data = it.partition_reports.into_vec();
            (PartitionKind::Data, Visitor { heard_at, zone: it.zone_name, data, meta: Vec::new() })
        }
        Response::MetaNodeHeartbeat(it) if state.meta_node_by_addr(addr).is_none() => {
            let meta = it.meta_partition_reports.into_vec();
            (PartitionKind::Meta, Visitor { heard_at, zone: it.zone_name, data: Vec::new(), meta })
        }
        other => return Some(other),
    };
    master.live().reports.newcomers.visitors.insert((kind, addr.to_owned()), Arc::new(visitor));
    None
}

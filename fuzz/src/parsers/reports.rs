//! The scanner that skips unchanged reports of replicas, against the full decoder.

use super::parts;
use cfs_master::go::json;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::report::{
    DataNodeHeartbeatResponse, Incoming, PostedHeartbeat, Response, Unread, UnreadReport,
    heartbeat_sender,
};

fn decode(body: &[u8]) -> Option<(String, Box<DataNodeHeartbeatResponse>)> {
    let task = Incoming::decode(body).ok()?;
    let Ok(Response::DataNodeHeartbeat(heartbeat)) = task.response else { return None };
    Some((task.operator_addr, heartbeat))
}

fn as_go_writes(body: &[u8]) -> Option<Vec<u8>> {
    let (node, heartbeat) = decode(body)?;
    let (node, heartbeat) = (json::to_string(&node).ok()?, json::to_string(&heartbeat).ok()?);
    let opcode = Opcode::DATA_NODE_HEARTBEAT.0;
    Some(format!(r#"{{"OpCode":{opcode},"OperatorAddr":{node},"Response":{heartbeat}}}"#).into())
}

fn scan<'a>(body: &'a [u8], last: &[UnreadReport]) -> Option<Unread<'a>> {
    PostedHeartbeat::of(body)?.reports(|id| Some(last.iter().find(|it| it.partition == id)?.text))
}

/// Two successive heartbeats of a data node.
pub fn report_scanner(input: &[u8]) {
    let [first, second] = parts(input);
    let last = scan(first, &[]).map(|it| it.reports).unwrap_or_default();
    let found = |last| scan(second, last).map(|it| it.reports);
    assert_eq!(found(&last), found(&[]), "the last heartbeat changes what is found");
    heartbeat_sender(second);
    if let (Some(first), Some(second)) = (as_go_writes(first), as_go_writes(second)) {
        skips_only_repeats(&first, &second);
    }
}

fn skips_only_repeats(first: &[u8], second: &[u8]) {
    let Some(last) = scan(first, &[]) else { return };
    let Some(mut unread) = scan(second, &last.reports) else { return };
    let [(_, before), (node, mut whole)] =
        [first, second].map(|it| decode(it).expect("our own form"));
    assert!(unread.node == node && heartbeat_sender(second).is_none_or(|it| it == node));
    assert_eq!(unread.reports.len(), whole.partition_reports.len());
    let mut changed = Vec::new();
    for (found, report) in
        std::mem::take(&mut unread.reports).into_iter().zip(whole.partition_reports.iter())
    {
        assert_eq!(found.partition, report.partition_id);
        if last.reports.iter().any(|it| it.text == found.text) {
            assert!(before.partition_reports.contains(report));
        } else {
            unread.reports.push(found);
            changed.push(report.clone());
        }
    }
    whole.partition_reports = changed.into();
    assert_eq!(decode(&unread.rest()), Some((node, whole)));
}

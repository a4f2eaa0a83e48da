//! Requests of a client to move a replica: it looks for replicas first, and then names one. Pure.

use crate::http::query;
use crate::nodes::Kind;
use crate::run::clients::history::{Op, Way};
use cfs_master::plan::volumes::fence;
use serde_json::Value;
use std::collections::BTreeSet;

/// Partitions that leave a disk at a time: a run has few nodes.
const OFF_A_DISK: &str = "2";
/// How many moves back a client looks for one to undo.
const BACK_MAX: usize = 3;
/// Replicas of every meta partition; the view of a volume does not show the number.
const META_REPLICAS: u64 = 3;

/// The request by which a client finds a replica to move. `None`: the operation is no move.
pub fn look(op: &Op) -> Option<String> {
    match op {
        Op::Move { volume, kind: Kind::Data, .. } => {
            Some(format!("/client/partitions?{}", query(&[("name", volume)])))
        }
        Op::Move { volume, kind: Kind::Meta, .. } => {
            Some(format!("/client/metaPartitions?{}", query(&[("name", volume)])))
        }
        Op::MoveBack { .. } => Some(format!("/moves?history=true&count={BACK_MAX}")),
        Op::EmptyDisk { .. } => Some("/disk/queryAllDecommissionDisk".into()),
        Op::EndMove { .. } => Some("/moves".into()),
        _ => None,
    }
}

/// The hosts in a view, without a fence and its repetitions.
fn nodes_of(hosts: &Value) -> Vec<&str> {
    let mut seen = BTreeSet::from([fence::ADDRESS]);
    let all = hosts.as_array().into_iter().flatten().filter_map(Value::as_str);
    all.filter(|it| seen.insert(it)).collect()
}

/// The request itself, from the answer to [`look`]; `None` where there is nothing to move.
pub fn target(op: &Op, answer: &[u8], nodes: &[(Kind, String)]) -> Option<String> {
    let answer: Value = serde_json::from_slice(answer).ok()?;
    let data = &answer["data"];
    match op {
        Op::Move { kind, number, way, .. } => {
            let (list, hosts) = if *kind == Kind::Data {
                (&data["DataPartitions"], "Hosts")
            } else {
                (data, "Members")
            };
            let has_more = |partition: &&Value| {
                nodes_of(&partition[hosts]).len() as u64
                    > partition["ReplicaNum"].as_u64().unwrap_or(META_REPLICAS)
            };
            let fit: Vec<&Value> = list
                .as_array()?
                .iter()
                .filter(|partition| *way != Way::Drop || has_more(partition))
                .collect();
            let partition = one_of(&fit, *number)?;
            let id = partition["PartitionID"].as_u64()?.to_string();
            let hosts = nodes_of(&partition[hosts]);
            let free: Vec<&str> = nodes
                .iter()
                .filter(|(of, addr)| of == kind && !hosts.contains(&addr.as_str()))
                .map(|(_, addr)| addr.as_str())
                .collect();
            let (path, addr) = match (way, kind) {
                (Way::Off | Way::Force, Kind::Data) => {
                    ("/dataPartition/decommission", one_of(&hosts, number >> 8)?)
                }
                (Way::Off | Way::Force, Kind::Meta) => {
                    ("/metaPartition/decommission", one_of(&hosts, number >> 8)?)
                }
                (Way::Add, Kind::Data) => ("/dataReplica/add", one_of(&free, number >> 8)?),
                (Way::Add, Kind::Meta) => ("/metaReplica/add", one_of(&free, number >> 8)?),
                (Way::Drop, Kind::Data) => ("/dataReplica/delete", one_of(&hosts, number >> 8)?),
                (Way::Drop, Kind::Meta) => ("/metaReplica/delete", one_of(&hosts, number >> 8)?),
            };
            let by_force =
                if (*way, *kind) == (Way::Force, Kind::Data) { "&raftForceDel=true" } else { "" };
            Some(format!("{path}?{}{by_force}", query(&[("id", &id), ("addr", addr)])))
        }
        Op::MoveBack { number } => {
            let left: Vec<&Value> = data
                .as_array()?
                .iter()
                .filter(|past| past["From"].as_str().is_some_and(|from| !from.is_empty()))
                .collect();
            let past = one_of(&left, *number)?;
            let path = if past["Kind"] == "dp" { "/dataReplica/add" } else { "/metaReplica/add" };
            Some(format!(
                "{path}?{}",
                query(&[
                    ("id", &past["PartitionID"].as_u64()?.to_string()),
                    ("addr", past["From"].as_str()?)
                ])
            ))
        }
        Op::EmptyDisk { node } => {
            let data_nodes: Vec<&str> = nodes
                .iter()
                .filter(|(kind, _)| *kind == Kind::Data)
                .map(|(_, addr)| addr.as_str())
                .collect();
            let pairs = [
                ("addr", *one_of(&data_nodes, *node)?),
                ("disk", "/disk1"),
                ("diskDisable", "false"),
                ("count", OFF_A_DISK),
            ];
            Some(format!("/disk/decommission?{}", query(&pairs)))
        }
        Op::EndMove { number } => {
            let number = one_of(data.as_array()?, *number)?["Number"].as_u64()?.to_string();
            Some(format!("/moves/cancel?{}", query(&[("number", &number)])))
        }
        _ => None,
    }
}

/// The one that a number chooses.
pub fn one_of<T>(list: &[T], number: u64) -> Option<&T> {
    list.get(number.checked_rem(list.len() as u64)? as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_is_of_a_replica_that_the_view_shows() {
        let nodes: Vec<(Kind, String)> =
            ["a:1", "b:1", "c:1", "d:1"].map(|addr| (Kind::Data, addr.to_owned())).into();
        let view = r#"{"code":0,"data":{"DataPartitions":[{"PartitionID":7,"Hosts":["a:1","b:1","c:1"]}]}}"#;
        let op = |way| Op::Move { volume: "v".into(), kind: Kind::Data, number: 1 << 8, way };
        assert_eq!(look(&op(Way::Off)).as_deref(), Some("/client/partitions?name=v"));
        assert_eq!(
            target(&op(Way::Off), view.as_bytes(), &nodes).as_deref(),
            Some("/dataPartition/decommission?id=7&addr=b%3A1")
        );
        assert_eq!(
            target(&op(Way::Add), view.as_bytes(), &nodes).as_deref(),
            Some("/dataReplica/add?id=7&addr=d%3A1")
        );
        assert_eq!(target(&op(Way::Drop), view.as_bytes(), &nodes), None, "it has three of three");
        let more = view.replace("\"PartitionID\"", "\"ReplicaNum\":2,\"PartitionID\"");
        assert_eq!(
            target(&op(Way::Drop), more.as_bytes(), &nodes).as_deref(),
            Some("/dataReplica/delete?id=7&addr=b%3A1")
        );
        assert_eq!(target(&op(Way::Off), br#"{"code":7,"data":null}"#, &nodes), None);
        let past = br#"{"code":0,"data":[{"PartitionID":9,"Kind":"mp","From":"b:1"},{"PartitionID":8,"Kind":"dp","From":""}]}"#;
        assert_eq!(
            target(&Op::MoveBack { number: 5 }, past, &nodes).as_deref(),
            Some("/metaReplica/add?id=9&addr=b%3A1")
        );
        assert_eq!(
            target(&Op::EndMove { number: 5 }, br#"{"code":0,"data":[{"Number":3}]}"#, &nodes)
                .as_deref(),
            Some("/moves/cancel?number=3")
        );
    }
}

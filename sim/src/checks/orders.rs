//! T8: the last heartbeat of every node has told it the present settings of the cluster and the volumes.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::Kind;
use cfs_master::model::Volume;
use cfs_master::state::State;
use serde_json::{Map, Value, json};

/// Judges the heartbeat request that the node at `addr` has got last.
pub fn check(state: &State, (kind, addr): (Kind, &str), told: &Value) -> Result<(), Violation> {
    super::ran("orders");
    let wanted = wanted(state, kind, addr);
    let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
    let differs = |(key, value): &(&String, &Value)| {
        told[*key] != **value && !(is_empty(value) && is_empty(&told[*key]))
    };
    match wanted.iter().find(differs) {
        Some((key, value)) => Err(Violation::new(
            Invariant::T8,
            format!("{addr} was told {key} {}, not {value}", told[key]),
        )),
        None => Ok(()),
    }
}

fn wanted(state: &State, kind: Kind, addr: &str) -> Map<String, Value> {
    let names = |is: fn(&Volume) -> bool| -> Vec<&str> {
        state.volumes.values().filter(|it| is(it)).map(|it| it.name.as_str()).collect()
    };
    let settings = &state.settings;
    let mut forbidden = names(|it| it.forbidden);
    // A data node ignores an empty list.
    if kind == Kind::Data && forbidden.is_empty() {
        forbidden.push("");
    }
    let common = json!({
        "ForbiddenVols": forbidden,
        "VolsForbidWriteOpOfProtoVer0": names(|it| it.forbid_write_op_of_proto_ver0),
        "NotifyForbidWriteOpOfProtoVer0": settings.forbid_write_op_of_proto_ver0,
    });
    let own = match (kind, state.data_node_by_addr(addr)) {
        (Kind::Data, Some(node)) => {
            let zone = state.zones.get(node.effective_zone_name());
            json!({
                "DirectReadVols": names(|it| it.direct_read),
                "IgnoreTinyRecoverVols": names(|it| it.ignore_tiny_recover),
                "DecommissionDisks": node.decommissioned_disks,
                "DataNodeGOGC": settings.data_node_gogc,
                "EnableDiskQos": settings.disk_qos_enable,
                "QosFlowReadLimit": zone.map_or(0, |it| it.qos_flow_r_limit),
                "QosFlowWriteLimit": zone.map_or(0, |it| it.qos_flow_w_limit),
                "QosIopsReadLimit": zone.map_or(0, |it| it.qos_iops_r_limit),
                "QosIopsWriteLimit": zone.map_or(0, |it| it.qos_iops_w_limit),
            })
        }
        _ => json!({
            "FLReadVols": names(|it| it.follower_read),
            "DisableAuditVols": names(|it| it.disable_audit_log),
            "MetaNodeGOGC": settings.meta_node_gogc,
            "FileStatsEnable": settings.file_stats_enable,
        }),
    };
    [common, own].iter().filter_map(Value::as_object).flat_map(Map::clone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_that_the_records_lack_is_seen() {
        let (state, node) = (State::new(), (Kind::Meta, "a:1"));
        let mut told = Value::Object(wanted(&state, node.0, node.1));
        assert!(check(&state, node, &told).is_ok());
        told["ForbiddenVols"] = json!(["gone"]);
        assert!(check(&state, node, &told).is_err());
    }
}

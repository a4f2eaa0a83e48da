//! Which nodes a reply of `/admin/getCluster` shows as active.

use crate::checks::model;
use serde_json::Value;

/// The nodes that are not active, if `nodes` should be but for those that are `lost`; empty when all
/// are. A lost one is shown if it ever registered.
pub fn missing(body: &[u8], nodes: usize, lost: &[String]) -> String {
    let view: Value = serde_json::from_slice(body).unwrap_or_default();
    let mut shown = ["DataNodes", "MetaNodes"]
        .map(|kind| view["data"][kind].as_array().cloned().unwrap_or_default())
        .concat();
    shown.retain(|node| !model::is_its(node["Addr"].as_str().unwrap_or_default()));
    let is_lost = |node: &&Value| lost.iter().any(|lost| node["Addr"] == lost.as_str());
    let (gone, there): (Vec<&Value>, Vec<&Value>) = shown.iter().partition(is_lost);
    if there.len() + lost.len() != nodes {
        return format!(
            "{} of {nodes} nodes are shown, and {} lost ones: {}",
            there.len(),
            gone.len(),
            String::from_utf8_lossy(&body[..body.len().min(200)])
        );
    }
    let inactive = there.iter().filter(|node| node["Status"] != true);
    inactive.filter_map(|node| node["Addr"].as_str()).collect::<Vec<_>>().join(" ")
}

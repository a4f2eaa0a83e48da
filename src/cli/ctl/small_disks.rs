//! Warns before moves to disks that are too small for priming.

use super::Ctl;
use super::request::to;
use cfs_master::view::units::count;

/// A line for a preview, or nothing. `source` takes no replicas. Earlier releases lack the route.
pub async fn warning(ctl: &Ctl, volume: Option<&str>, source: &str) -> String {
    let mut nodes: Vec<String> =
        ctl.read(to("/smallDisks").given("volume", &volume)).await.unwrap_or_default();
    nodes.retain(|it| it != source);
    let Some(first) = nodes.first() else { return String::new() };
    format!(
        "\nWarning: a disk has less than one partition size free on {}, such as {first}. \
         If a partition that is being overwritten moves there, clients' writes can fail for up to 3 min.",
        count(nodes.len(), "data node")
    )
}

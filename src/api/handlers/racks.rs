//! Assigns nodes to racks, and finds the nodes of a rack.

use super::look;
use super::named::{self, Among};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::model::cubefs::nodes::DEFAULT_RACK;
use crate::model::{DataNode, MetaNode, PartitionKind};
use crate::plan::cluster::names::compare;
use crate::plan::placement::machine;
use crate::plan::placement::racks::{RACKS_NEEDED, Rack, guard};
use crate::state::Txn;
use crate::view::units::count;
use crate::wire::reply::{ApiError, quoted};
use std::collections::BTreeSet;

pub const ROUTES: &[Route] = &[route(
    "/admin/setRack",
    GET_POST,
    Leader,
    Change,
    Operator,
    "assign storage nodes or whole machines to a rack",
)
.own_ticket("master:setrack")
.reads(&[must("addr", Text), must("rack", Text)])
.dry_runs()
.to(&set)];

const NAME_BYTES_MAX: usize = 128;

/// Empty for the default rack.
pub(super) fn stored_name(given: &str) -> Result<String, ApiError> {
    if given.len() > NAME_BYTES_MAX || given.contains(char::is_control) {
        return Err(ApiError::param(format!(
            "rack must have at most {NAME_BYTES_MAX} bytes, and no control characters"
        )));
    }
    Ok(Some(given.trim())
        .filter(|it| compare(it, DEFAULT_RACK).is_ne())
        .unwrap_or_default()
        .to_owned())
}

async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let rack = stored_name(p.required("rack")?)?;
    let nodes = named::all(&ctx, p.required("addr")?, Among::Storage).await?;
    let assign = |txn: &mut Txn<'_>| {
        for addr in &nodes {
            if let Some(node) = txn.data_node_by_addr(addr) {
                txn.put(DataNode { rack: rack.clone(), ..DataNode::clone(&node) });
            }
            if let Some(node) = txn.meta_node_by_addr(addr) {
                txn.put(MetaNode { rack: rack.clone(), ..MetaNode::clone(&node) });
            }
        }
    };
    look(&ctx, |it| guard::check(it, assign))?;
    let assigned = ctx.master.commit(ctx.route.path, |_, txn| {
        assign(txn);
        Ok(())
    });
    assigned.await?;
    Ok(Reply::text(format!(
        "assigned {} to rack {}",
        count(nodes.len(), "node"),
        quoted(p.get("rack"))
    )))
}

/// The machines with a storage node in a rack, separated by commas. Its zone is needed if several have a rack of that name.
pub(crate) fn machines(ctx: &Ctx, rack: &str, zone: Option<&str>) -> Result<String, ApiError> {
    look(ctx, |cluster| {
        let in_zone = cluster.nodes().filter(|it| zone.is_none_or(|zone| zone == it.2));
        let found = in_zone
            .filter(|it| compare(Rack::of(cluster.state, it.0, it.1).name, rack.trim()).is_eq());
        let (nodes, zones): (BTreeSet<&str>, BTreeSet<&str>) =
            found.map(|it| (machine(it.1), it.2)).unzip();
        match zones.len() {
            0 => Err(ApiError::param(format!("no storage node is in rack {}", quoted(rack)))),
            1 => Ok(Vec::from_iter(nodes).join(",")),
            _ => Err(ApiError::param(format!(
                "zones {zones:?} each have a rack {}: specify the zone",
                quoted(rack)
            ))),
        }
    })
}

/// Refuses the strong level where it would stop the creation of partitions.
pub(super) fn check_enough(ctx: &Ctx) -> Result<(), ApiError> {
    look(ctx, |cluster| {
        for (kind, word) in [(PartitionKind::Data, "data"), (PartitionKind::Meta, "meta")] {
            let nodes = cluster.nodes().filter(|it| it.0 == kind);
            let racks: BTreeSet<Rack<'_>> =
                nodes.map(|it| Rack::of(cluster.state, kind, it.1)).collect();
            if (1..RACKS_NEEDED).contains(&racks.len()) {
                let why = format!(
                    "rack level 2 needs {RACKS_NEEDED} racks, but the {word} nodes are in {}",
                    racks.len()
                );
                return Err(
                    ApiError::param(why).more("assign them with cfs-master ctl node set-rack")
                );
            }
        }
        guard::check_strong(cluster)
    })
}

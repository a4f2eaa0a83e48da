//! Routes of flash nodes: registration, switches, views, and limits of reads and writes.

use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::flash::rules::Fleet;
use crate::features::flash::run;
use crate::features::flash::run::nodes::no_flash_node;
use crate::features::flash::views::{FlashNodeViewInfo, nodes_by_zone};
use crate::go::number::parse_int;
use crate::plan::cluster::Cluster;
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, quoted};
use crate::wire::request::FlashNodeSetIoLimitsRequest;
use std::net::Ipv4Addr;

pub const ROUTES: &[Route] = &[
    open("/flashNode/add", GET_POST, Leader, Change, Node, "register a flash node")
        .reads(&[must("addr", Text), may("zoneName", Text), may("version", Text)])
        .registers(NewNode::Helper)
        .to(&add),
    open("/flashNode/set", GET_POST, Leader, Change, Operator, "enable or disable a flash node")
        .reads(&[must("addr", Text), may("enable", Bool), may("workRole", Text)])
        .disables_node()
        .to(&set),
    open("/flashNode/remove", GET_POST, Leader, Change, Operator, "remove a flash node")
        .reads(&[must("addr", Text)])
        .awaited()
        .to(&remove),
    open(
        "/flashNode/removeAllInactive",
        GET_POST,
        Leader,
        Change,
        Operator,
        "remove all inactive flash nodes",
    )
    .to(&remove_inactive),
    open("/flashNode/get", GET, Leader, Read, Reader, "details of a flash node")
        .reads(&[must("addr", Text)])
        .to(&get),
    open("/flashNode/list", GET, Leader, Read, Reader, "list flash nodes")
        .reads(&[may("active", I64)])
        .to(&list),
    open(
        "/flashNode/setReadIOLimits",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the read I/O limits of flash nodes",
    )
    .reads(&[may("flow", I64), may("iocc", I64), may("factor", I64)])
    .to(&set_read_limits),
    open(
        "/flashNode/SetWriteIOLimits",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the write I/O limits of flash nodes (note the capital S)",
    )
    .reads(&[may("flow", I64), may("iocc", I64), may("factor", I64)])
    .to(&set_write_limits),
];

/// Makes a view of the current state, with what flash nodes have reported.
pub(super) fn look<T>(ctx: &Ctx, view: impl FnOnce(&Cluster<'_>, &Fleet) -> T) -> T {
    let moment = ctx.master.moment();
    let live = ctx.master.live();
    view(&moment.view(&live.reports), &live.features.flash)
}

/// Reads `addr`: an IPv4 address with a port, or a host name that resolves to one.
async fn addr(ctx: &Ctx, p: &Params) -> Result<String, ApiError> {
    let given: String = p.arg("addr")?;
    let addr = ctx.resolved(&given).await;
    if is_node_addr(&addr) {
        Ok(addr)
    } else {
        Err(ApiError::bad_key("addr")
            .more(format!("{} is not an IPv4 address with a port", quoted(&addr))))
    }
}

/// As in v3.5.3 any port passes, and blanks around the IP are ignored.
fn is_node_addr(text: &str) -> bool {
    text.split_once(':').is_some_and(|(ip, port)| {
        !port.contains(':') && ip.trim_matches(' ').parse::<Ipv4Addr>().is_ok()
    })
}

/// `/flashNode/add`. Without a zone v3.5.3 registers the node but answers an error to the first
/// call; ours answers the id.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = addr(&ctx, &p).await?;
    let id = run::nodes::register(
        &ctx.master,
        ctx.route.path,
        &addr,
        p.get("zoneName"),
        p.get("version"),
    )
    .await;
    Ok(Reply::ok(&id?))
}

/// `/flashNode/set`: switch and role. A bad `enable` changes nothing; v3.5.3 switches the node off.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = addr(&ctx, &p).await?;
    if ctx.master.state().flash_node_by_addr(&addr).is_none() {
        return Err(no_flash_node(&addr));
    }
    let enable = p.has("enable").then(|| p.value::<bool>("enable")).transpose()?;
    run::nodes::set(&ctx.master, ctx.route.path, &addr, enable, p.optional("workRole")).await?;
    Ok(Reply::text("set flashNode success"))
}

/// `/flashNode/remove`.
pub async fn remove(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = addr(&ctx, &p).await?;
    run::nodes::remove(&ctx.master, ctx.route.path, &addr).await?;
    Ok(Reply::text(format!("delete flash node [{{{addr}}}] successfully")))
}

/// `/flashNode/removeAllInactive`.
pub async fn remove_inactive(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&run::nodes::remove_inactive(&ctx.master, ctx.route.path).await?))
}

/// `/flashNode/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = addr(&ctx, &p).await?;
    let info = look(&ctx, |cluster, fleet| {
        cluster
            .state
            .flash_node_by_addr(&addr)
            .map(|node| FlashNodeViewInfo::of(cluster, fleet, node))
    });
    Ok(Reply::ok(&info.ok_or_else(|| no_flash_node(&addr))?))
}

/// `/flashNode/list`: all nodes, those that serve (`active=1`), or the others.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let wanted = if p.names("active") { parse_int(p.get("active"), 64).unwrap_or(0) } else { -1 };
    let zones = look(&ctx, |cluster, fleet| {
        let nodes = cluster.state.flash_nodes.values().map(|node| &**node);
        nodes_by_zone(cluster, fleet, nodes, |info| match wanted {
            -1 => true,
            1 => info.is_active && info.is_enable,
            _ => !(info.is_active && info.is_enable),
        })
    });
    Ok(Reply::ok(&zones))
}

fn limit(ctx: &Ctx, opcode: Opcode, kind: &str) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (flow, iocc, factor) =
        (p.arg_or("flow", -1i64)?, p.arg_or("iocc", -1i64)?, p.arg_or("factor", -1i64)?);
    run::nodes::limit(&ctx.master, opcode, &FlashNodeSetIoLimitsRequest { iocc, flow, factor });
    Ok(Reply::text(format!("set {kind}IOLimits for FlashNode is submit,check it later.")))
}

/// `/flashNode/setReadIOLimits`.
pub async fn set_read_limits(ctx: Ctx) -> Result<Reply, ApiError> {
    limit(&ctx, Opcode::FLASH_NODE_SET_READ_IO_LIMITS, "Read")
}

/// `/flashNode/SetWriteIOLimits`.
pub async fn set_write_limits(ctx: Ctx) -> Result<Reply, ApiError> {
    limit(&ctx, Opcode::FLASH_NODE_SET_WRITE_IO_LIMITS, "Write")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_of_a_flash_node_is_not_looked_at() {
        for good in ["10.0.0.1:18510", "10.0.0.1:99999", " 10.0.0.1:18510", "10.0.0.1:"] {
            assert!(is_node_addr(good), "{good}");
        }
        for bad in ["10.0.0.1", "host:18510", "10.0.0.1:1:2", "300.0.0.1:18510", ""] {
            assert!(!is_node_addr(bad), "{bad}");
        }
    }
}

//! Routes of flash groups: their slots and nodes. Most refusals of parameters have code 1 here.

use super::nodes::look;
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::flash::rules::groups::NewGroup;
use crate::features::flash::run;
use crate::features::flash::run::groups::{Nodes, no_group};
use crate::features::flash::views::{FlashGroupAdminView, FlashGroupView, FlashGroupsAdminView};
use crate::go;
use crate::model::FlashGroupStatus;
use crate::wire::reply::ApiError;

/// The largest weight of a flash group: 2^20 slots.
pub const FLASH_WEIGHT_MAX: u32 = 1 << 15;
/// Slots that a request may name.
pub const FLASH_SLOTS_NAMED_MAX: usize = 32;

pub const ROUTES: &[Route] = &[
    open(
        "/flashGroup/turn",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable the flash cache",
    )
    .reads(&[must("enable", Bool)])
    .to(&turn),
    open("/flashGroup/create", GET_POST, Leader, Change, Operator, "create a flash group")
        .reads(&[
            may("slots", Text),
            may("weight", U32),
            may("gradualFlag", Bool),
            may("step", U32),
        ])
        .to(&create),
    open("/flashGroup/set", GET_POST, Leader, Change, Operator, "enable or disable a flash group")
        .reads(&[must("id", U64), must("enable", Bool)])
        .to(&set),
    open("/flashGroup/remove", GET_POST, Leader, Change, Operator, "remove a flash group")
        .reads(&[must("id", U64), may("gradualFlag", Bool), may("step", U32)])
        .to(&remove),
    open(
        "/flashGroup/addFlashNode",
        GET_POST,
        Leader,
        Change,
        Operator,
        "add nodes to a flash group",
    )
    .reads(&[must("id", U64), may("addr", Text), may("zoneName", Text), may("count", I64)])
    .to(&add_node),
    open(
        "/flashGroup/removeFlashNode",
        GET_POST,
        Leader,
        Change,
        Operator,
        "remove nodes from a flash group",
    )
    .reads(&[must("id", U64), may("addr", Text), may("zoneName", Text), may("count", I64)])
    .to(&remove_node),
    open("/flashGroup/get", GET, Leader, Read, Reader, "details of a flash group")
        .reads(&[must("id", U64)])
        .to(&get),
    open("/flashGroup/list", GET, Leader, Read, Reader, "list flash groups")
        .reads(&[may("enable", Bool)])
        .to(&list),
    open("/client/flashGroups", GET, Leader, Read, Reader, "client view of the flash groups")
        .to(&client_view),
];

fn id(p: &Params) -> Result<u64, ApiError> {
    p.arg("id").map_err(ApiError::into_internal)
}

/// The group as it is now.
fn shown(ctx: &Ctx, id: u64) -> Result<Reply, ApiError> {
    let view = look(ctx, |cluster, fleet| {
        cluster
            .state
            .flash_groups
            .get(&id)
            .map(|group| FlashGroupAdminView::of(cluster, fleet, group))
    });
    Ok(Reply::ok(&view.ok_or_else(|| no_group(id))?))
}

/// Slots to change per minute (`step`); `None` without `gradualFlag`.
fn gradual(p: &Params, action: &str) -> Result<Option<u32>, ApiError> {
    let (gradual, step) = (p.value_or("gradualFlag", false)?, p.value_or("step", 0)?);
    if gradual && step == 0 {
        return Err(ApiError::param(format!(
            "the step size(0) must be greater than 0 when flashGroup gradually {action} the slots"
        )));
    }
    Ok(gradual.then_some(step))
}

/// `/flashGroup/turn`: shows the groups to clients, or hides them all.
pub async fn turn(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let on: bool = p.arg("enable").map_err(ApiError::into_internal)?;
    run::groups::turn_groups(&ctx.master, ctx.route.path, on).await?;
    Ok(Reply::text(format!("turn {on}")))
}

/// `/flashGroup/create`.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let named = p
        .optional("slots")
        .map(|text| text.split(','))
        .into_iter()
        .flatten()
        .take(FLASH_SLOTS_NAMED_MAX);
    let slots: Vec<u32> =
        named.map(|text| parse::<u32>("each slot", text)).collect::<Result<_, _>>()?;
    let weight = p.value_or("weight", 0)?;
    if weight > FLASH_WEIGHT_MAX {
        return Err(ApiError::param(format!(
            "weight({weight}) is larger than {}",
            FLASH_WEIGHT_MAX
        )));
    }
    let step = gradual(&p, "creates")?;
    let group =
        run::groups::create_group(&ctx.master, ctx.route.path, &NewGroup { slots, weight, step })
            .await?;
    Ok(Reply::ok(&look(&ctx, |cluster, fleet| FlashGroupAdminView::of(cluster, fleet, &group))))
}

/// `/flashGroup/remove`.
pub async fn remove(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let id = id(&p)?;
    let step = gradual(&p, "deletes")?;
    let (slots, nodes) = run::groups::remove_group(&ctx.master, ctx.route.path, id, step).await?;
    Ok(Reply::text(format!(
        "remove flashGroup:{id} successfully,Slots:{} nodeCount:{nodes}",
        go::text::list(slots)
    )))
}

/// `/flashGroup/set`: whether clients use the group.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let id = id(&p)?;
    let enable: bool = p.arg("enable").map_err(ApiError::into_internal)?;
    run::groups::enable_group(&ctx.master, ctx.route.path, id, enable).await?;
    shown(&ctx, id)
}

/// `/flashGroup/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    shown(&ctx, id(&p)?)
}

/// `/flashGroup/list`: all groups, or with `enable` the active or the inactive ones.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let wanted: Option<bool> =
        p.has("enable").then(|| p.arg("enable").map_err(ApiError::into_internal)).transpose()?;
    let view = look(&ctx, |cluster, fleet| {
        let groups = cluster.state.flash_groups.values();
        let wanted = groups.filter(|group| {
            wanted.is_none_or(|enable| enable == (group.status == FlashGroupStatus::ACTIVE))
        });
        FlashGroupsAdminView {
            flash_groups: wanted
                .map(|group| FlashGroupAdminView::of(cluster, fleet, group))
                .collect(),
        }
    });
    Ok(Reply::ok(&view))
}

/// Reads a group, and one node or a number of nodes of a zone.
fn members(p: &Params) -> Result<(u64, Nodes<'_>), ApiError> {
    let id = id(p)?;
    if let Some(addr) = p.optional("addr") {
        return Ok((id, Nodes::One(addr)));
    }
    p.arg::<String>("zoneName").map_err(ApiError::into_internal)?;
    let count: i64 = p.arg("count").map_err(ApiError::into_internal)?;
    Ok((id, Nodes::OfZone { zone: p.get("zoneName"), count }))
}

/// `/flashGroup/addFlashNode`.
pub async fn add_node(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let (id, nodes) = members(&p)?;
    run::groups::join_group(&ctx.master, ctx.route.path, id, nodes).await?;
    shown(&ctx, id)
}

/// `/flashGroup/removeFlashNode`.
pub async fn remove_node(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let (id, nodes) = members(&p)?;
    run::groups::leave_group(&ctx.master, ctx.route.path, id, nodes).await?;
    shown(&ctx, id)
}

/// `/client/flashGroups`: which group has which slots. Never compressed.
pub async fn client_view(ctx: Ctx) -> Result<Reply, ApiError> {
    let view = look(&ctx, FlashGroupView::of);
    let body = crate::api::routing::reply::success(&view)
        .ok_or_else(|| ApiError::internal("fail to marshal http reply"))?;
    Ok(Reply::cached(body))
}

//! Routes of zones, node sets and fault domains.

use super::look;
use crate::api::load::cache::cached;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::number::parse_uint;
use crate::ids::NodeSetId;
use crate::master::settings::{Selectors, zone_or_new};
use crate::model::cubefs::topology::DEFAULT_ZONE;
use crate::model::{DataNode, Key, MetaNode, NodeSet, Zone, ZoneDomain};
use crate::plan::cluster::Cluster;
use crate::plan::placement::Selectors as Chosen;
use crate::state::State;
use crate::view::domain::{DomainNodeSetGrpInfoList, SimpleNodeSetGrpInfo};
use crate::view::topology::{IsDomainOn, NodeSetStat, NodeSetStatInfo, TopologyView, ZoneView};
use crate::wire::reply::{ApiError, code, quoted};
use std::sync::Arc;

/// How nodes and node sets are chosen.
pub(super) const SELECTORS: &[Input] = &[
    may("dataNodesetSelector", Text),
    may("metaNodesetSelector", Text),
    may("dataNodeSelector", Text),
    may("metaNodeSelector", Text),
];

pub const ROUTES: &[Route] = &[
    open("/topo/get", GET, Leader, Read, Reader, "zones, node sets and nodes")
        .limiter("gettopologyview")
        .to(&get),
    open(
        "/admin/getIsDomainOn",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get whether fault domains are enabled",
    )
    .limiter("admingetisdomainon")
    .to(&is_domain_on),
    open(
        "/admin/getDomainInfo",
        GET_POST,
        Leader,
        Read,
        Reader,
        "all domains, groups, node sets and nodes",
    )
    .limiter("admingetallnodesetgrpinfo")
    .to(&domains),
    open(
        "/admin/getDomainNodeSetGrpInfo",
        GET_POST,
        Leader,
        Read,
        Reader,
        "details of a node set group",
    )
    .limiter("admingetnodesetgrpinfo")
    .reads(&[may("id", U64), may("domainId", U64)])
    .to(&domain_group),
    route(
        "/admin/updateNodeSetCapcity",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the capacity of a node set",
    )
    .ticket(0xd0600, "master:updatenodesetcapcity")
    .limiter("adminupdatenodesetcapcity")
    .reads(&[must("count", U64), may("zoneName", Text), must("id", U64)])
    .to(&update_capacity),
    route(
        "/admin/updateNodeSetId",
        GET_POST,
        Leader,
        Change,
        Operator,
        "move a node to another node set",
    )
    .ticket(0xd0700, "master:updatenodesetid")
    .limiter("adminupdatenodesetid")
    .reads(&[must("addr", Text), must("id", U64), must("nodeType", U64), may("zoneName", Text)])
    .to(&move_node),
    open(
        "/admin/updateNodeSetNodeSelector",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the node selectors of a node set",
    )
    .reads(&[must("id", U64), may("zoneName", Text)])
    .reads(SELECTORS)
    .to(&update_node_selector),
    route(
        "/admin/updateDomainDataRatio",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the data usage ratio of fault domains",
    )
    .ticket(0xd0800, "master:updatedomaindatauseratio")
    .limiter("adminupdatedomaindatauseratio")
    .reads(&[must("ratio", F64)])
    .to(&update_data_ratio),
    route(
        "/admin/updateZoneExcludeRatio",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the usage ratio of zones outside fault domains",
    )
    .ticket(0xd0900, "master:updatezoneexcluderatio")
    .limiter("adminupdatezoneexcluderatio")
    .reads(&[must("ratio", F64)])
    .to(&update_exclude_ratio),
    route(
        "/zone/update",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the status and selectors of a zone",
    )
    .ticket(0xf0100, "master:updatezone")
    .limiter("updatezone")
    .reads(&[must("name", Text), must("enable", Bool)])
    .reads(SELECTORS)
    .to(&update_zone),
    open("/zone/list", GET, Leader, Read, Reader, "list zones").limiter("getallzones").to(&zones),
    open("/nodeSet/list", GET, Leader, Read, Reader, "list node sets")
        .reads(&[may("zoneName", Text)])
        .to(&node_sets),
    open("/nodeSet/get", GET, Leader, Read, Reader, "details of a node set and its nodes")
        .reads(&[must("nodesetId", U64)])
        .to(&node_set),
    open(
        "/nodeSet/update",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the node selectors of a node set",
    )
    .reads(&[must("nodesetId", U64)])
    .reads(SELECTORS)
    .to(&update_node_set),
];

/// What `nodeType` says.
pub(super) const NODE_TYPES: &str = "nodeType must be 1 (meta node) or 2 (data node)";
/// Range of a node set's capacity, in nodes of each kind.
const NODE_SET_CAPACITY: std::ops::RangeInclusive<u64> = 3..=100;

fn unknown_zone(name: &str) -> ApiError {
    ApiError::new(code::ZONE_NOT_EXISTS, format!("zone[{name}] is not found"))
}

fn has_zone(state: &State, name: &str) -> bool {
    state.zone_names().any(|zone| zone == name)
}

/// Selector names of a request; an empty one changes nothing.
pub(super) fn selectors(p: &Params) -> Selectors {
    let given = |key| p.optional(key).map(str::to_owned);
    Selectors {
        data_node_set: given("dataNodesetSelector"),
        meta_node_set: given("metaNodesetSelector"),
        data_node: given("dataNodeSelector"),
        meta_node: given("metaNodeSelector"),
    }
}

/// `/topo/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || Ok(Reply::ok(&look(&ctx, TopologyView::of))))
}

/// `/zone/list`.
pub async fn zones(ctx: Ctx) -> Result<Reply, ApiError> {
    let zones = look(&ctx, |cluster| {
        cluster.state.zone_names().map(|name| ZoneView::brief(cluster, name)).collect::<Vec<_>>()
    });
    Ok(Reply::ok(&zones))
}

/// `/zone/update`: a zone's status and its selectors. v3.5.3 forgets the status with its leader.
pub async fn update_zone(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let name = p.required("name")?;
    let on = p.enable()?;
    if !has_zone(&ctx.master.state(), name) {
        return Err(unknown_zone(name));
    }
    let selectors = selectors(&p);
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            selectors.apply_to_zone(state, txn, name);
            let zone = zone_or_new(txn, name);
            if zone.closed == on {
                txn.put(Zone { closed: !on, ..zone });
            }
            Ok(())
        })
        .await?;
    ctx.master.live().reports.set_zone_unavailable(name, !on);
    Ok(Reply::text(format!("update zone status to [{on}] successfully")))
}

/// `/nodeSet/list`.
pub async fn node_sets(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let zone = p.optional("zoneName");
    if let Some(name) = zone.filter(|name| !has_zone(&ctx.master.state(), name)) {
        return Err(unknown_zone(name));
    }
    let sets = look(&ctx, |cluster| {
        let wanted = cluster
            .state
            .node_sets
            .values()
            .filter(|set| zone.is_none_or(|zone| set.effective_zone_name() == zone));
        wanted.map(|set| NodeSetStat::of(cluster, set)).collect::<Vec<_>>()
    });
    Ok(Reply::ok(&sets))
}

/// The node set that `nodesetId` names.
fn named_set(ctx: &Ctx, p: &Params) -> Result<Arc<NodeSet>, ApiError> {
    let text = p.required("nodesetId")?;
    let id =
        parse_uint(text, 64).map_err(|_| ApiError::param(format!("invalid nodeSetId: {text}")))?;
    let state = ctx.master.state();
    let set = state.node_sets.get(&NodeSetId(id));
    set.cloned().ok_or_else(|| {
        ApiError::new(code::NODE_SET_NOT_EXISTS, format!("node set[{id}] not found"))
    })
}

/// `/nodeSet/get`.
pub async fn node_set(ctx: Ctx) -> Result<Reply, ApiError> {
    let set = named_set(&ctx, &ctx.params())?;
    Ok(Reply::ok(&look(&ctx, |cluster| NodeSetStatInfo::of(cluster, &set))))
}

/// `/nodeSet/update`.
pub async fn update_node_set(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let set = named_set(&ctx, &p)?;
    set_node_selectors(&ctx, &p, &set).await?;
    Ok(Reply::text("success"))
}

async fn set_node_selectors(ctx: &Ctx, p: &Params, set: &NodeSet) -> Result<(), ApiError> {
    let selectors = selectors(p);
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            selectors.apply_to_node_set(txn, set);
            Ok(())
        })
        .await
}

fn zone_of(p: &Params) -> String {
    p.optional("zoneName").unwrap_or(DEFAULT_ZONE).to_owned()
}

/// Names the zone that was searched: a request without `zoneName` means the default zone.
fn searched(zone: &str) -> String {
    format!("zoneName selects the zone to search; searched {}", quoted(zone))
}

fn known_zone(state: &State, zone: &str) -> Result<(), ApiError> {
    if has_zone(state, zone) {
        Ok(())
    } else {
        Err(ApiError::param(format!("zonename [{zone}] not found"))
            .more("/zone/list lists the zones"))
    }
}

fn set_in_zone<'a>(state: &'a State, zone: &str, id: u64) -> Option<&'a Arc<NodeSet>> {
    state.node_sets.get(&NodeSetId(id)).filter(|set| set.effective_zone_name() == zone)
}

/// `/admin/updateNodeSetCapcity`.
pub async fn update_capacity(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let number = |key: &str| {
        let text = p
            .optional(key)
            .ok_or_else(|| ApiError::param(format!("not found {key}")).more(p.also_missing(key)))?;
        parse_uint(text, 64).map_err(|_| ApiError::bad_key(key).more(must_be(key, Type::U64)))
    };
    let capacity = number("count")?;
    let zone = zone_of(&p);
    let id = number("id")?;
    if !NODE_SET_CAPACITY.contains(&capacity) {
        let range = format!(
            "count must be between {} and {}",
            NODE_SET_CAPACITY.start(),
            NODE_SET_CAPACITY.end()
        );
        return Err(ApiError::param(format!("capcity [{capacity}] value out of scope")).more(range));
    }
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            known_zone(state, &zone)?;
            let set = set_in_zone(state, &zone, id).and_then(|set| txn.node_set(set.id));
            let set = set.ok_or_else(|| {
                ApiError::param(format!("nodesetId [{id}] not found")).more(searched(&zone))
            })?;
            txn.put(NodeSet { capacity, ..(*set).clone() });
            Ok(())
        })
        .await?;
    Ok(Reply::text("set nodesetinfo successfully"))
}

/// `/admin/updateNodeSetId`: moves a node to another set of its zone.
pub async fn move_node(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let zone = zone_of(&p);
    let addr = ctx.addr(&p).await?;
    let id = p.value::<u64>("id")?;
    if !p.has("nodeType") {
        return Err(ApiError::param("need param nodeType").more(NODE_TYPES));
    }
    let kind = p.value::<u64>("nodeType")?;
    let unknown = || ApiError::param(format!("addr {addr} not found")).more(searched(&zone));
    let same = || ApiError::param("addr belong to same nodeset");
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            known_zone(state, &zone)?;
            let set = set_in_zone(state, &zone, id).and_then(|set| txn.node_set(set.id));
            let set = set.ok_or_else(|| {
                ApiError::param(format!("{id} destNodesetId not found")).more(searched(&zone))
            })?;
            match kind {
                2 => {
                    let node = txn
                        .data_node_by_addr(&addr)
                        .filter(|node| node.effective_zone_name() == zone)
                        .ok_or_else(unknown)?;
                    if node.node_set_id == set.id {
                        return Err(same());
                    }
                    txn.put(DataNode { node_set_id: set.id, ..(*node).clone() });
                }
                1 => {
                    let node = txn
                        .meta_node_by_addr(&addr)
                        .filter(|node| node.effective_zone_name() == zone)
                        .ok_or_else(unknown)?;
                    if node.node_set_id == set.id {
                        return Err(same());
                    }
                    txn.put(MetaNode { node_set_id: set.id, ..(*node).clone() });
                }
                other => {
                    return Err(ApiError::param(format!("{other} wrong type")).more(NODE_TYPES));
                }
            }
            Ok(())
        })
        .await?;
    Ok(Reply::text("update node setid successfully"))
}

/// `/admin/updateNodeSetNodeSelector`.
pub async fn update_node_selector(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let zone = zone_of(&p);
    let id = p.value::<u64>("id")?;
    let state = ctx.master.state();
    known_zone(&state, &zone)?;
    let unknown = || ApiError::param(format!("nodesetId [{id}] not found")).more(searched(&zone));
    let set = set_in_zone(&state, &zone, id).ok_or_else(unknown)?;
    set_node_selectors(&ctx, &p, set).await?;
    Ok(Reply::text("update nodeset selector successfully"))
}

async fn set_ratio(ctx: &Ctx, set: impl Fn(&mut ZoneDomain) + Sync) -> Result<(), ApiError> {
    let changed = ctx.master.commit(ctx.route.path, |_, txn| {
        let present = txn.read::<ZoneDomain>(&Key::ZoneDomain.to_string());
        let mut domain = present.map_or_else(ZoneDomain::new, |domain| (*domain).clone());
        set(&mut domain);
        txn.put(domain);
        Ok(())
    });
    changed.await.map_err(|e| e.with_code(code::PARAM_ERROR))
}

/// `/admin/updateDomainDataRatio`.
pub async fn update_data_ratio(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let ratio = p.value::<f64>("ratio")?;
    if ratio == 0.0 || ratio > 1.0 || !ratio.is_finite() {
        return Err(
            ApiError::param("ratioVal is not legal").more("ratio must be above 0 and at most 1")
        );
    }
    set_ratio(&ctx, |domain| domain.data_ratio = ratio).await?;
    Ok(Reply::text(format!(
        "update data user ratio {} successfully",
        crate::go::text::float(ratio)
    )))
}

/// `/admin/updateZoneExcludeRatio`.
pub async fn update_exclude_ratio(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let ratio = p.value::<f64>("ratio")?;
    if !ratio.is_finite() {
        return Err(ApiError::param("ratioVal is not legal"));
    }
    set_ratio(&ctx, |domain| domain.exclude_zone_use_ratio = ratio).await?;
    Ok(Reply::text(format!(
        "update zone exclude ratio {} successfully",
        crate::go::text::float(ratio)
    )))
}

/// `/admin/getIsDomainOn`.
pub async fn is_domain_on(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&IsDomainOn { domain_on: ctx.master.config.fault_domain }))
}

/// `/admin/getDomainInfo`: domains with their groups, node sets and nodes.
pub async fn domains(ctx: Ctx) -> Result<Reply, ApiError> {
    let capacity = ctx.master.config.node_set_cap;
    Ok(Reply::ok(&look_with_selectors(&ctx, |cluster, selectors| {
        DomainNodeSetGrpInfoList::of(cluster, selectors, capacity)
    })))
}

/// `/admin/getDomainNodeSetGrpInfo`: one group. An unknown domain is taken for the first one, as in
/// v3.5.3.
pub async fn domain_group(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let (id, domain) = (p.value_or("id", 0)?, p.value_or("domainId", 0)?);
    let state = ctx.master.state();
    let groups = || state.node_set_groups.values();
    let domain = if groups().any(|group| group.domain_id == domain) { domain } else { 0 };
    let group = groups().find(|group| group.domain_id == domain && group.id == id);
    let unknown = || {
        ApiError::internal("id not found")
            .more(format!("domain {domain} has no node set group with ID {id}"))
    };
    let group = group.cloned().ok_or_else(unknown)?;
    let capacity = ctx.master.config.node_set_cap;
    Ok(Reply::ok(&look_with_selectors(&ctx, |cluster, selectors| {
        SimpleNodeSetGrpInfo::of(cluster, &group, selectors, capacity)
    })))
}

fn look_with_selectors<T>(ctx: &Ctx, view: impl FnOnce(&Cluster<'_>, &Chosen) -> T) -> T {
    let moment = ctx.master.moment();
    let live = ctx.master.live();
    view(&moment.view(&live.reports), &live.selectors)
}

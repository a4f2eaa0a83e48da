//! The nodes that a parameter of our own routes names: `HOST:PORT`, `HOST` for all on that machine, `rack=[ZONE/]NAME`
//! or `zone=NAME`. A host is an IP address or a name.

use super::{look, racks};
use crate::api::routing::request::{ADDRS_MAX, Ctx};
pub(crate) use crate::api::routing::typed::Pattern;
use crate::api::routing::typed::{self, Selector, host_of};
use crate::master::rehearsal::Voter;
use crate::wire::reply::{ApiError, quoted};
use std::collections::BTreeSet;

/// What may be meant.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Among {
    Storage,
    StorageAndMasters,
    /// Also flash and lc nodes.
    All,
}

impl Pattern {
    /// With its host resolved.
    pub(crate) async fn of(ctx: &Ctx, text: &str) -> Self {
        let it = Self::unresolved(text);
        let resolved = match it.is_machine {
            true => host_of(&ctx.resolved(&format!("{}:0", it.typed)).await).to_owned(),
            false => ctx.resolved(&it.typed).await,
        };
        Self { resolved, ..it }
    }
}

/// The masters that vote, with their machines.
pub(crate) async fn voters(ctx: &Ctx) -> Vec<Voter> {
    let mut all = Vec::new();
    for member in ctx.master.members().into_iter().filter(|it| it.votes) {
        let machine = host_of(&ctx.resolved(&member.addr).await).to_owned();
        all.push(Voter { addr: member.addr, machine, is_up: member.active });
    }
    all
}

/// What the parameters `rack` and `zone` select. Empty without them.
async fn in_place(ctx: &Ctx, among: Among) -> Result<Vec<String>, ApiError> {
    let p = ctx.form()?;
    // An empty rack, as from an unset variable, must not widen the choice to the whole zone.
    let rack = p.names("rack").then(|| p.required("rack")).transpose()?;
    match (rack, p.optional("zone")) {
        (None, None) => Ok(Vec::new()),
        (Some(rack), zone) => in_rack(ctx, rack, zone, among).await,
        (None, Some(zone)) => in_zone(ctx, zone, among).await,
    }
}

/// All on the rack's machines.
async fn in_rack(
    ctx: &Ctx,
    rack: &str,
    zone: Option<&str>,
    among: Among,
) -> Result<Vec<String>, ApiError> {
    addressed(ctx, Vec::from_iter(typed::list(&racks::machines(ctx, rack, zone)?)), among).await
}

/// The zone's storage nodes, and the masters on their machines.
async fn in_zone(ctx: &Ctx, zone: &str, among: Among) -> Result<Vec<String>, ApiError> {
    let mut found: BTreeSet<String> = look(ctx, |cluster| {
        cluster.nodes().filter(|it| it.2 == zone).map(|it| it.1.to_owned()).collect()
    });
    if found.is_empty() {
        return Err(ApiError::param(format!("no storage node is in zone {}", quoted(zone))));
    }
    for member in ctx.master.members().into_iter().filter(|_| among != Among::Storage) {
        let resolved = ctx.resolved(&member.addr).await;
        if found.iter().any(|it| host_of(it) == host_of(&resolved)) {
            found.insert(member.addr);
        }
    }
    Ok(found.into_iter().collect())
}

/// Those and what the parameter `key` lists, sorted. It is required unless they select something.
pub(crate) async fn selected(ctx: &Ctx, key: &str, among: Among) -> Result<Vec<String>, ApiError> {
    let p = ctx.form()?;
    let mut found = BTreeSet::from_iter(in_place(ctx, among).await?);
    if p.has(key) || found.is_empty() {
        found.extend(all(ctx, p.required(key)?, among).await?);
    }
    Ok(found.into_iter().collect())
}

/// All that a list names, sorted. Each item must name something.
pub(crate) async fn all(ctx: &Ctx, list: &str, among: Among) -> Result<Vec<String>, ApiError> {
    match typed::list(list).count() {
        0 => return Err(ApiError::param("specify at least one address")),
        1..=ADDRS_MAX => {}
        _ => return Err(ApiError::param(format!("addr lists more than {ADDRS_MAX} addresses"))),
    }
    let (mut found, mut addrs) = (BTreeSet::new(), Vec::new());
    for item in Vec::from_iter(typed::list(list)) {
        match Selector::of(item) {
            Selector::Node(addr) => addrs.push(addr),
            Selector::Rack { name: "", .. } => return Err(ApiError::param("rack= lacks a name")),
            Selector::Rack { zone, name } => found.extend(in_rack(ctx, name, zone, among).await?),
            Selector::Zone(zone) => found.extend(in_zone(ctx, zone, among).await?),
        }
    }
    found.extend(addressed(ctx, addrs, among).await?);
    Ok(found.into_iter().collect())
}

async fn addressed(ctx: &Ctx, items: Vec<&str>, among: Among) -> Result<Vec<String>, ApiError> {
    let state = ctx.master.state();
    let mut known: Vec<&String> = state.data_nodes.values().map(|it| &it.addr).collect();
    known.extend(state.meta_nodes.values().map(|it| &it.addr));
    if among == Among::All {
        known.extend(state.flash_nodes.values().map(|it| &it.addr).chain(state.lc_nodes.keys()));
    }
    // Masters may be recorded by their names.
    let mut masters = Vec::new();
    for it in if among == Among::Storage { Vec::new() } else { ctx.master.members() } {
        masters.push((ctx.resolved(&it.addr).await, it.addr));
    }
    let mut found = BTreeSet::new();
    for item in items {
        let pattern = Pattern::of(ctx, item).await;
        let masters = masters.iter().filter(|it| pattern.matches(&it.0) || pattern.matches(&it.1));
        let nodes = known.iter().copied().filter(|it| pattern.matches(it));
        let meant: Vec<String> = nodes.chain(masters.map(|it| &it.1)).cloned().collect();
        if meant.is_empty() {
            let what = match among {
                Among::Storage => "storage node",
                Among::StorageAndMasters => "storage node or master",
                Among::All => "node",
            };
            let why = format!("no {what} has the address {}", quoted(item));
            return Err(ApiError::param(why).more("see cfs-master ctl node list"));
        }
        found.extend(meant);
    }
    Ok(found.into_iter().collect())
}

pub(crate) async fn one(ctx: &Ctx, text: &str, among: Among) -> Result<String, ApiError> {
    typed::only_node(text, all(ctx, text, among).await?).map_err(ApiError::param)
}

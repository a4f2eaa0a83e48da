//! Backups of the records, and the way back from one. Our own routes.

use crate::api::handlers::addr::check_ip_port;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master::access::users::{is_user_id, why_no_user_id};
use crate::master::adoption::{catch_up, missing_with, search};
use crate::master::nodes::admission;
use crate::model::PartitionKind;
use crate::plan::cluster::capability;
use crate::plan::cluster::records::was_restored;
use crate::plan::recovery::adoption::{Decision, Orders};
use crate::view::adoption::{AdmissionView, AdoptionView};
use crate::wire::reply::{ApiError, errors, quoted};
use std::collections::BTreeSet;

pub const ROUTES: &[Route] = &[
    route(
        "/backup",
        GET,
        Any,
        Read,
        Admin,
        "download this master's copy of the metadata as a backup file",
    )
    .own_ticket("master:backup")
    .download()
    .to(&backup),
    route("/adopt", GET_POST, Leader, Change, Admin, "reconcile restored metadata with the nodes")
        .reads(&[may("yes", Bool), may("force", Bool), may("format", Text)])
        .reads(&[may("owner", Text), may("keep", Text), may("drop", Text), may("delete", Text)])
        .reads(&[may("dataNode", Text), may("metaNode", Text), may("hdd", Text)])
        .acts_with("yes")
        .own_ticket("master:adopt")
        .awaited()
        .strict()
        .to(&adoption),
    route(
        "/admit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "allow unknown nodes to register; without addr, list the waiting nodes",
    )
    .reads(&[may("addr", Text), may("format", Text)])
    .acts_with("addr")
    .own_ticket("master:admit")
    .dry_runs()
    .to(&admit),
];

/// `/backup`: dated when this master last knew its records to be current.
pub async fn backup(ctx: Ctx) -> Result<Reply, ApiError> {
    let (state, made) = (ctx.master.state(), ctx.master.current_as_of());
    if state.cluster.is_none() {
        return Err(errors::NO_LEADER.more("this master has no metadata yet"));
    }
    let cluster = ctx.master.config.cluster_name.clone();
    // It takes seconds, which no other request waits for.
    let file = async move { state.backup(&cluster, made) };
    Ok(Reply::raw("application/gzip", ctx.master.env.apart("backup", file).await))
}

/// The items of a parameter, separated by commas.
fn items<'a>(p: &'a Params, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    p.get(key).split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn orders(p: &Params) -> Result<Orders, ApiError> {
    let mut decisions = Vec::new();
    for item in items(p, "owner") {
        let wrong = || {
            ApiError::param(format!("owner must have the form VOLUME=USER, found {}", quoted(item)))
        };
        let (volume, user) = item.split_once('=').ok_or_else(wrong)?;
        if !is_user_id(user) {
            return Err(wrong().more(why_no_user_id(user)));
        }
        decisions.push((volume, Decision::Owner(user.to_owned())));
    }
    for (key, decision) in
        [("keep", Decision::Keep), ("drop", Decision::Drop), ("delete", Decision::Delete)]
    {
        decisions.extend(items(p, key).map(|volume| (volume, decision.clone())));
    }
    let mut orders = Orders { force: p.bool_val_or("force", false)?, ..Orders::default() };
    for (volume, decision) in decisions {
        if orders
            .decisions
            .insert(volume.to_owned(), decision.clone())
            .is_some_and(|it| it != decision)
        {
            return Err(ApiError::param(format!(
                "conflicting options for volume {}",
                quoted(volume)
            )));
        }
    }
    Ok(orders)
}

/// `/adopt`: shows what the records lack. With `yes=true` it is added, and when nothing is missing
/// any more, the records count. `force=true` lets them count although something is not known.
pub async fn adoption(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, master) = (ctx.form()?, &ctx.master);
    let (yes, orders) = (p.bool_val_or("yes", false)?, orders(&p)?);
    let hdd: BTreeSet<String> = items(&p, "hdd").map(str::to_owned).collect();
    let mut named = BTreeSet::new();
    for (key, kind) in [("dataNode", PartitionKind::Data), ("metaNode", PartitionKind::Meta)] {
        for addr in items(&p, key) {
            let addr = ctx.resolved(addr).await;
            check_ip_port(&addr)?;
            named.insert((kind, addr));
        }
    }
    if was_restored(&master.state()) {
        search(master, &named).await?;
        let (moment, reports) = (master.moment(), master.reports());
        for (kind, addr, _) in
            moment.view(&reports).nodes().filter(|_| master.is_restored() && !orders.force)
        {
            capability::members(kind).require(&reports, [addr])?;
        }
    }
    let plan =
        if yes { catch_up(master, &orders, &hdd).await? } else { missing_with(master, &orders) };
    let view = AdoptionView::of(master.state().restored.as_deref(), &plan);
    ctx.verdict(&view, view.text(yes))
}

/// `/admit`.
pub async fn admit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    if p.has("addr") {
        let mut addrs = ctx.addrs(&p).await?;
        addrs.iter().try_for_each(|addr| check_ip_port(addr))?;
        addrs.retain(|addr| ctx.master.state().data_node_by_addr(addr).is_none());
        addrs.retain(|addr| ctx.master.state().meta_node_by_addr(addr).is_none());
        admission::allow(&ctx.master, ctx.route.path, &addrs).await?;
    }
    let view = super::look(&ctx, AdmissionView::of);
    ctx.answer(&view, view.text())
}

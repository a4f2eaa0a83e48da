//! Backups of the records, and the way back from one. Our own routes.

use crate::api::reply::Reply;
use crate::api::request::Ctx;
use crate::api::route::*;
use crate::master::adoption::{adopt, end, missing};
use crate::view::adoption::AdoptionView;
use crate::wire::reply::{fault, Fault};

pub const ROUTES: &[Route] = &[
    route("/backup", GET, Any, Read, Admin, "all records as one file, as this master has them")
        .own_ticket("master:backup")
        .to(&backup),
    route(
        "/adopt",
        GET_POST,
        Leader,
        Change,
        Admin,
        "compare the records of a backup with the nodes",
    )
    .reads(&[may("yes", Bool), may("force", Bool), may("format", Text)])
    .own_ticket("master:adopt")
    .awaited()
    .to(&adoption),
];

/// `/backup`.
pub async fn backup(ctx: Ctx) -> Result<Reply, Fault> {
    let (state, made) = (ctx.master.state(), ctx.master.env.wall().secs());
    if state.cluster.is_none() {
        return Err(fault::NO_LEADER.more("this master has no records yet"));
    }
    let cluster = ctx.master.config.cluster_name.clone();
    // It takes seconds, which no other request waits for.
    let file = async move { state.backup(&cluster, made) };
    Ok(Reply::raw("application/gzip", ctx.master.env.apart("backup", file).await))
}

/// `/adopt`: shows what the records lack. With `yes=true` it is added, and when nothing is missing
/// any more, the records count. `force=true` lets them count although something is not known.
pub async fn adoption(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.form()?;
    let (yes, force) = (p.bool_val_or("yes", false)?, p.bool_val_or("force", false)?);
    let plan = if ctx.master.is_restored() { missing(&ctx.master) } else { Default::default() };
    if yes && ctx.master.is_restored() {
        adopt(&ctx.master, &plan).await?;
        let is_whole = plan.open.is_empty() && plan.to_lead.is_empty();
        if plan.steps.is_empty() && !plan.is_early && (is_whole || force) {
            end(&ctx.master).await?;
        }
    }
    let view = AdoptionView::of(ctx.master.state().restored.as_deref(), &plan);
    ctx.answer(&view, view.text(yes))
}

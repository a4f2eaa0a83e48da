//! Routes of lc nodes and their lifecycle scans.

use crate::api::handlers::addr::check_ip;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::lifecycle::rules::Scope;
use crate::features::lifecycle::run;
use crate::features::lifecycle::run::Stopped;
use crate::features::lifecycle::views::{Filter, LcNodeInfoResponse};
use crate::go;
use crate::go::duration;
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    open("/lcNode/add", GET_POST, Leader, Change, Node, "register a lifecycle node")
        .reads(&[must("addr", Text)])
        .registers(NewNode::Helper)
        .to(&add),
    open(
        "/admin/lcnode",
        GET_POST,
        Leader,
        Change,
        Operator,
        "show, start or stop lifecycle scans",
    )
    .reads(&[must("op", Text), may("vol", Text), may("ruleid", Text), may("done", Bool)])
    .strict()
    .only_reads_with("op", "info")
    .to(&admin),
];

/// `/lcNode/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    check_ip(&addr)?;
    let id = run::register(&ctx.master, ctx.route.path, &addr).await.map_err(|e| {
        let cluster = &ctx.master.config.cluster_name;
        ApiError::internal(format!(
            "action[addLcNode], clusterID[{cluster}], lcNodeAddr: {addr}, err: {e} "
        ))
        .more_of(&e)
    })?;
    Ok(Reply::ok(&id))
}

/// `/admin/lcnode`: nodes and scans; starting and stopping scans by hand.
pub async fn admin(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (volume, rule) = (p.optional("vol"), p.optional("ruleid"));
    match p.get("op") {
        "info" => {
            if rule.is_some() && volume.is_none() {
                return Err(ApiError::param("err: ruleid must be used with vol"));
            }
            let done = match p.get("done") {
                "" => None,
                "true" => Some(true),
                "false" => Some(false),
                _ => {
                    return Err(
                        ApiError::param("err: invalid done").more("done must be true or false")
                    );
                }
            };
            let state = ctx.master.state();
            let info = LcNodeInfoResponse::of(
                &state,
                &ctx.master.live().features.lifecycle,
                Filter { volume, rule, done },
            );
            Ok(Reply::ok(&info))
        }
        "start" => start(&ctx, volume, rule).await,
        "stop" => stop(&ctx, volume, rule).await,
        _ => Err(ApiError::param("invalid op").more("op must be one of info, start or stop")),
    }
}

/// Refuses while a new leader does not know yet which scans are running.
fn too_early(ctx: &Ctx, action: &str) -> Result<(), ApiError> {
    let delay = ctx.master.live().features.lifecycle.start_delay(ctx.master.env.now().0);
    match delay {
        None => Ok(()),
        Some(left) => {
            let left = duration::to_text(i64::try_from(left.as_nanos()).unwrap_or(i64::MAX));
            Err(ApiError::param(format!(
                "{action} failed: master restart or leader change just now, wait {left}"
            )))
        }
    }
}

async fn start(ctx: &Ctx, volume: Option<&str>, rule: Option<&str>) -> Result<Reply, ApiError> {
    const ACTION: &str = "startLcScan";
    too_early(ctx, ACTION)?;
    let scope = match (volume, rule) {
        (Some(volume), Some(rule)) => Scope::Rule { volume, rule },
        (Some(volume), None) => Scope::Volume(volume),
        (None, Some(_)) => {
            return Err(ApiError::param(format!("{ACTION} failed: ruleid must be used with vol")));
        }
        (None, None) => Scope::All,
    };
    let started = run::start_scans(&ctx.master, ctx.route.path, scope).await;
    let started = started.map_err(|e| {
        ApiError::param(format!("{ACTION} failed: err: {e}, need retry")).more_of(&e)
    })?;
    Ok(Reply::said(&match started.added {
        0 => format!(
            "{ACTION} success: no lifecycle task to start, task({}) now todo or doing",
            go::text::list(started.left_out)
        ),
        added => format!("{ACTION} success: add {added} tasks"),
    }))
}

async fn stop(ctx: &Ctx, volume: Option<&str>, rule: Option<&str>) -> Result<Reply, ApiError> {
    const ACTION: &str = "stopLcScan";
    too_early(ctx, ACTION)?;
    let volume = volume.ok_or_else(|| {
        ApiError::param(format!("{ACTION} failed: invalid vol name")).more("vol is missing")
    })?;
    let scope = rule.map_or(Scope::Volume(volume), |rule| Scope::Rule { volume, rule });
    let stopped = run::stop_scans(&ctx.master, ctx.route.path, scope).await;
    let stopped = stopped.map_err(|e| {
        ApiError::param(format!("{ACTION} failed: err: {e}, need retry")).more_of(&e)
    })?;
    if stopped == Stopped::default() {
        return Ok(Reply::said(&format!(
            "{ACTION} success: no tasks to stop in vol({volume}), ruleid({})",
            rule.unwrap_or_default()
        )));
    }
    let (waiting, running) = (go::text::list(&stopped.waiting), go::text::list(&stopped.running));
    if stopped.errors.is_empty() {
        return Ok(Reply::said(&format!(
            "{ACTION} success: task {waiting} (todo) already delete, task {running} (doing) already notify lcnode to stop, please check \
             results later"
        )));
    }
    let errors = go::text::list(&stopped.errors);
    Err(ApiError::param(format!(
        "{ACTION} failed: {errors}, already success stopTodo: {waiting}, already success stopDoing: {running}, please retry"
    )))
}

//! Limits on the rate of requests. Every refusal has code 1.

use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::api::routing::table::{path_of_limiter, routes};
use crate::model::{ApiLimit, ApiLimits, Record};
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;

pub const ROUTES: &[Route] = &[
    open(
        "/admin/getMasterApiList",
        GET,
        Leader,
        Read,
        Reader,
        "list the names and paths of all APIs that can be rate-limited",
    )
    .limiter("admingetmasterapilist")
    .to(&list),
    open(
        "/admin/setApiQpsLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set and persist a rate limit for one API",
    )
    .limiter("adminsetapiqpslimit")
    .reads(&[must("name", Text), may("limit", U32), must("timeout", U32)])
    .to(&set),
    open("/admin/getApiQpsLimit", GET, Leader, Read, Reader, "list the active rate limits")
        .to(&get),
    open("/admin/rmApiQpsLimit", GET_POST, Leader, Change, Operator, "remove one rate limit")
        .reads(&[must("name", Text)])
        .to(&remove),
];

/// `/admin/getMasterApiList`: path by name.
pub async fn list(_: Ctx) -> Result<Reply, ApiError> {
    let paths: BTreeMap<&str, &str> =
        routes().filter_map(|route| Some((route.limiter?, route.path))).collect();
    Ok(Reply::ok(&paths))
}

/// `/admin/getApiQpsLimit`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    Ok(match state.api_limits.get(&ctx.master.config.cluster_name) {
        Some(table) => Reply::ok(&table.limits),
        None => Reply::ok(&BTreeMap::<String, ApiLimit>::new()),
    })
}

/// `/admin/setApiQpsLimit`.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let read = || {
        let params = ctx.form()?;
        Ok((
            params.name()?.to_owned(),
            params.valid_or("limit", 0)?,
            params.valid_or("timeout", 0)?,
        ))
    };
    let (name, limit, timeout) = read().map_err(ApiError::into_internal)?;
    if timeout == 0 {
        return Err(ApiError::internal("timeout(seconds) args must be larger than 0"));
    }
    let (api_name, path) = api(&name)?;
    let record = ApiLimit {
        api_name,
        query_path: path.to_owned(),
        limit,
        limiter_timeout: timeout,
        ..ApiLimit::default()
    };
    change(&ctx, |limits| _ = limits.insert(path.to_owned(), record.clone())).await?;
    ctx.service.limiter.refill(path);
    Ok(Reply::text(format!(
        "set api qps limit success: name: {name}, limit: {limit}, timeout: {timeout}"
    )))
}

/// `/admin/rmApiQpsLimit`.
pub async fn remove(ctx: Ctx) -> Result<Reply, ApiError> {
    let params: Params = ctx.params();
    let name = params.name().map_err(ApiError::into_internal)?;
    let (_, path) = api(name)?;
    change(&ctx, |limits| _ = limits.remove(path)).await?;
    Ok(Reply::text(format!("rm api qps limit success: name: {name}")))
}

/// Lower-case name and path of an API.
fn api(name: &str) -> Result<(String, &'static str), ApiError> {
    let lower = name.to_lowercase();
    let unknown = || {
        ApiError::internal(format!("api name [{name}] is not valid"))
            .more("/admin/getMasterApiList lists the valid names")
    };
    let path = path_of_limiter(&lower).ok_or_else(unknown)?;
    Ok((lower, path))
}

async fn change(
    ctx: &Ctx,
    change: impl Fn(&mut BTreeMap<String, ApiLimit>) + Send + Sync,
) -> Result<(), ApiError> {
    let cluster = &ctx.master.config.cluster_name;
    let changed = ctx.master.commit("api limits", |_, txn| {
        let empty = ApiLimits { cluster: cluster.clone(), ..ApiLimits::default() };
        let mut table = txn.read::<ApiLimits>(&empty.key()).map_or(empty, |it| (*it).clone());
        let before = table.limits.clone();
        change(&mut table.limits);
        if table.limits != before {
            txn.put(table);
        }
        Ok(())
    });
    changed
        .await
        .map_err(|e| ApiError::internal(format!("set api qps limit failed: {e}")).more_of(&e))
}

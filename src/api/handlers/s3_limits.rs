//! Routes of the request limits of object gateways.

use crate::api::access::programs;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go;
use crate::go::json::Object;
use crate::master::access::users::policy::is_s3_action;
use crate::model::{Key, S3Limit, S3Nodes};
use crate::wire::reply::ApiError;
use serde::Serialize;
use std::collections::BTreeMap;

pub const ROUTES: &[Route] = &[
    open("/s3/qos/set", PUT_POST, Leader, Change, Operator, "set an S3 API limit")
        .body(
            "S3QosRequest",
            r#"{"api": "getobject", "uid": "user1", "type": "q", "quota": 100, "nodes": 3}"#,
        )
        .members(&["api", "uid", "type", "quota", "nodes"])
        .to(&set),
    open("/s3/qos/get", GET_POST, Leader, Read, Reader, "list S3 API limits").to(&get),
    open("/s3/qos/delete", DELETE_POST, Leader, Change, Operator, "delete an S3 API limit")
        .body("S3QosRequest", r#"{"api": "getobject", "uid": "user1", "type": "q"}"#)
        .members(&["api", "uid", "type", "quota", "nodes"])
        .to(&delete),
];

/// APIs of the gateways that are not limited.
const UNLIMITED: [&str; 5] =
    ["putobject", "copyobject", "uploadpart", "uploadpartcopy", "postobject"];
/// Object nodes limit those together, under this name.
const ALL_UPLOADS: &str = "put";
const EVERYONE: &str = "default";

/// Body of `/s3/qos/set` and `/s3/qos/delete`.
struct Request {
    limit: S3Limit,
    nodes: u64,
}

fn request(body: &[u8]) -> Result<Request, ApiError> {
    let json = go::json::parse(body)?;
    let mut object = Object::new(&json, "proto.S3QosRequest")?;
    let (uid, api, kind) =
        (object.text("uid"), object.text("api").to_lowercase(), object.text("type"));
    let (quota, nodes) = (object.number("quota", "uint64"), object.number("nodes", "uint64"));
    object.finish(())?;
    let wrong = |why: &'static str| ApiError::param("s3 qos param err").more(why);
    let kind = match kind.as_str() {
        "f" => 'f',
        "q" => 'q',
        "c" => 'c',
        _ => {
            return Err(wrong(
                "type must be f (bandwidth), q (requests per second) or c (concurrent requests)",
            ));
        }
    };
    // `#` separates the parts of the record's key.
    if UNLIMITED.contains(&api.as_str()) || api.contains('#') {
        return Err(wrong("this API cannot be limited"));
    }
    let user = if uid.eq_ignore_ascii_case(EVERYONE) { EVERYONE.to_owned() } else { uid };
    Ok(Request { limit: S3Limit { api, user, kind, limit: quota }, nodes })
}

/// `/s3/qos/set`: a limit, the number of gateways, or both; 0 changes nothing.
pub async fn set(ctx: Ctx) -> Result<Reply, ApiError> {
    let request = request(&ctx.body)?;
    let S3Limit { api, user, limit, .. } = &request.limit;
    if *limit != 0 && (user.contains('#') || (api != ALL_UPLOADS && !is_s3_action(api))) {
        return Err(ApiError::param("s3 qos param err").more(
            "the limit could have no effect: api must be put or an S3 action, and uid a user",
        ));
    }
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            if request.limit.limit != 0 {
                txn.put(request.limit.clone());
            }
            if request.nodes != 0 {
                txn.put(S3Nodes { count: request.nodes });
            }
            Ok(())
        })
        .await?;
    Ok(Reply::text("success"))
}

/// `/s3/qos/delete`: also where there is no such limit.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let S3Limit { api, user, kind, .. } = request(&ctx.body)?.limit;
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            if state.s3_limits.contains_key(&(api.clone(), user.clone(), kind)) {
                txn.delete::<S3Limit>(&Key::S3Limit(api.clone(), user.clone(), kind).to_string());
            }
            Ok(())
        })
        .await?;
    Ok(Reply::text("success"))
}

/// Reply of `/s3/qos/get`.
#[derive(Serialize)]
struct Limits<'a> {
    user_limit_conf: BTreeMap<&'a str, OfApi<'a>>,
    nodes: u64,
}

/// Limits of one API by user.
#[derive(Default, Serialize)]
struct OfApi<'a> {
    band_width_quota: BTreeMap<&'a str, u64>,
    qps_quota: BTreeMap<&'a str, u64>,
    concurrent_quota: BTreeMap<&'a str, u64>,
}

/// `/s3/qos/get`: all limits, except those of users with a `#` in their names, as in v3.5.3.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    programs::note_object_node(&ctx).await;
    let state = ctx.master.state();
    // Object nodes divide each limit by this, and ignore all limits if it is 0.
    let at_least = u64::from(!state.s3_limits.is_empty());
    let nodes = state.s3_nodes.as_ref().map_or(at_least, |nodes| nodes.count);
    let mut limits = Limits { user_limit_conf: BTreeMap::new(), nodes };
    for limit in state.s3_limits.values().filter(|limit| !limit.user.contains('#')) {
        let of_api = limits.user_limit_conf.entry(&limit.api).or_default();
        let by_user = match limit.kind {
            'f' => &mut of_api.band_width_quota,
            'q' => &mut of_api.qps_quota,
            _ => &mut of_api.concurrent_quota,
        };
        by_user.insert(&limit.user, limit.limit);
    }
    Ok(Reply::ok(&limits))
}

//! The GraphQL endpoints: the calling user, the request, and the answer in GraphQL's own envelope.

use super::schema::{Caller, Schema};
use super::{clusters, request, users};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::{ASKED_CHARS_MAX, Ctx};
use crate::api::routing::route::*;
use crate::go;
use crate::go::json::Object;
use crate::model::UserType;
use crate::wire::reply::ApiError;
use http::Method;
use serde::Serialize;
use serde_json::{Map, Value};

pub const ROUTES: &[Route] = &[
    open("/api/cluster", GET_POST, Leader, Change, Admin, "GraphQL")
        .body("graphql.httpPostBody", r#"{"query": "query { clusterView { name } }"}"#)
        .awaited()
        .or_reads()
        .members(&["query", "variables", "operationName"])
        .to(&cluster),
    open("/api/user", GET_POST, Leader, Change, Admin, "GraphQL")
        .body("graphql.httpPostBody", r#"{"query": "query { listUserInfo { user_id } }"}"#)
        .awaited()
        .or_reads()
        .members(&["query", "variables", "operationName"])
        .to(&user),
];

/// The header with the id of the calling user.
const USER: &str = "_user_key";

/// `/api/cluster`.
pub async fn cluster(ctx: Ctx) -> Result<Reply, ApiError> {
    serve(&ctx, &clusters::SCHEMA).await
}

/// `/api/user`.
pub async fn user(ctx: Ctx) -> Result<Reply, ApiError> {
    serve(&ctx, &users::SCHEMA).await
}

async fn serve(ctx: &Ctx, schema: &Schema) -> Result<Reply, ApiError> {
    let caller = match caller(ctx) {
        Ok(caller) => caller,
        Err(why) => {
            #[derive(Serialize)]
            struct Refused {
                errors: [String; 1],
            }
            return Ok(json(&Refused { errors: [why] }));
        }
    };
    #[derive(Serialize)]
    struct Envelope {
        data: Option<Value>,
        errors: Option<[String; 1]>,
    }
    Ok(json(&match answer(ctx, schema, &caller).await {
        Ok(data) => Envelope { data: Some(data), errors: None },
        Err(why) => Envelope { data: None, errors: Some([why]) },
    }))
}

fn json(answer: &impl Serialize) -> Reply {
    Reply::raw("application/json", go::json::to_vec(answer).unwrap_or_default())
}

fn caller(ctx: &Ctx) -> Result<Caller, String> {
    let id = ctx.header(USER);
    if id.is_empty() {
        return Err(format!("not found [{USER}] in header"));
    }
    let state = ctx.master.state();
    let user = state.users.get(id).ok_or_else(|| format!("user:[{id}] not found "))?;
    Ok(Caller {
        id: id.to_owned(),
        is_admin: matches!(user.user_type, UserType::ROOT | UserType::ADMIN),
    })
}

async fn answer(ctx: &Ctx, schema: &Schema, caller: &Caller) -> Result<Value, String> {
    if ctx.head.method != Method::POST {
        return Err("request must be a POST".into());
    }
    let (query, variables) = read(&ctx.body)?;
    schema.answer(ctx, caller, request::read(&query, variables)?).await
}

/// The names of the mutations or queries, without their arguments, which may be secrets. `None`: the
/// route is not one of GraphQL. The request of a caller who is not allowed is not read.
pub fn fields(ctx: &Ctx, is_allowed: bool) -> Option<String> {
    ROUTES.iter().find(|route| route.path == ctx.route.path)?;
    if !is_allowed {
        return Some(String::new());
    }
    let asked = read(&ctx.body).and_then(|(query, variables)| request::read(&query, variables));
    let names: Vec<String> = asked.into_iter().flat_map(|it| it.fields).map(|it| it.name).collect();
    Some(names.join(" ").chars().take(ASKED_CHARS_MAX).collect())
}

/// The text of the request and its variables.
fn read(body: &[u8]) -> Result<(String, Map<String, Value>), String> {
    if body.iter().all(u8::is_ascii_whitespace) {
        return Err("EOF".into());
    }
    let text = |error: go::json::Error| error.to_string();
    let json = go::json::parse(body).map_err(text)?;
    let mut object = Object::new(&json, "graphql.httpPostBody").map_err(text)?;
    let query = object.text("query");
    object.member("variables", "map[string]interface {}").map_err(text)?;
    let query = object.finish(query).map_err(text)?;
    if query.len() > crate::limits::LONG_TEXT_BYTES_MAX {
        return Err(format!(
            "query exceeds the limit of {} bytes",
            crate::limits::LONG_TEXT_BYTES_MAX
        ));
    }
    #[derive(serde::Deserialize, Default)]
    #[serde(default)]
    struct Body {
        variables: Option<Map<String, Value>>,
    }
    let body: Body = go::json::from_slice(body).map_err(|e| e.to_string())?;
    Ok((query, body.variables.unwrap_or_default()))
}

pub fn text(fault: ApiError) -> String {
    fault.text().into_owned()
}

/// A view as a value, so that parts of it can be taken.
pub fn value(view: &impl Serialize) -> Result<Value, String> {
    let text = go::json::to_string(view).map_err(|e| e.to_string())?;
    serde_json::from_str(&text).map_err(|e| e.to_string())
}

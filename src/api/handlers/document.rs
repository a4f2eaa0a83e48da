//! The route of the OpenAPI document.

use crate::api::routing::openapi;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] =
    &[open("/openapi.json", GET, Any, Read, Anyone, "OpenAPI description of this API")
        .to(&openapi)];

/// `/openapi.json`.
pub async fn openapi(_: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::cached(openapi::text()))
}

//! What the audit record and the audit file keep of a request.

use crate::api::access::guard;
use crate::api::graphql;
use crate::api::routing::extra_params;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::Effect;
use crate::master::access::caller::{Caller, Request, Standing};
use crate::model::Role;
use crate::observe::AUDIT;
use crate::state::State;
use crate::wire::reply::ApiError;

const NEW_VOLUME: &str = "/admin/createVol";

/// The caller with its request. `allowed`: its authorization, with the client whose ticket it presented.
pub fn caller(ctx: &Ctx, state: &State, allowed: &Result<Option<String>, ApiError>) -> Caller {
    let ticket = allowed.as_ref().ok().and_then(Option::as_deref);
    let is_audited = !extra_params::only_reads(ctx) && guard::needed(ctx) >= Role::Owner;
    let is_volume =
        |name: &String| ctx.route.path == NEW_VOLUME || state.volume_by_name(name).is_some();
    let request = is_audited.then(|| {
        let fields = graphql::routes::fields(ctx, allowed.is_ok());
        Request {
            route: ctx.route.path,
            may_only_read: fields.is_some() || ctx.route.effect == Effect::Read,
            asked: fields.unwrap_or_else(|| ctx.asked()),
            volume: ctx.volume().filter(is_volume).unwrap_or_default(),
        }
    });
    let name = ticket.map_or_else(|| ctx.asker.name.clone(), |client| format!("ticket {client}"));
    let dry_run = extra_params::is_dry_run(ctx).then(Default::default);
    let standing = match &request {
        Some(it) if ticket.is_none() && !ctx.gets(Role::ObjectNode, "") => {
            if ctx.gets(Role::Owner, &it.volume) { Standing::Owner } else { Standing::Tolerated }
        }
        _ => Standing::Full,
    };
    Caller { addr: ctx.from(), name, standing, request, dry_run, ..Caller::default() }
}

/// A line of the audit file, in the form of v3.5.3.
pub fn write_line(caller: &Caller, refused: Option<&ApiError>) {
    if let Some(Request { route, asked, .. }) = &caller.request {
        let error = refused.map_or("nil".into(), ApiError::text).replace(char::is_control, " ");
        tracing::info!(target: AUDIT, "{} {route}, {asked}, ERR: {error}", caller.text());
    }
}

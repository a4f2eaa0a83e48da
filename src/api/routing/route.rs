//! How a route is declared. Each file of `handlers` imports all names of this one, and declares its
//! routes at its top. The router, the limiter, authentication, `/openapi.json` and
//! docs/reference/routes.md are derived from these declarations.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::table::routes;
use crate::env::BoxFuture;
use crate::model::PartitionKind;
use crate::wire::reply::ApiError;
use http::Method;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fmt;
use std::future::Future;

pub use crate::model::Role;
pub use crate::model::own::protection::Program;
pub use Effect::{Change, Read, Report};
pub use Role::{Admin, Anyone, Node, Operator, Owner, Reader};
pub use Served::{Any, AnyWithCache, Leader, LeaderOrView};
pub use Type::{Bool, F64, I32, I64, Text, U32, U64};

pub const GET: &[Method] = &[Method::GET];
pub const POST: &[Method] = &[Method::POST];
pub const GET_POST: &[Method] = &[Method::GET, Method::POST];
pub const PUT_POST: &[Method] = &[Method::PUT, Method::POST];
pub const DELETE_POST: &[Method] = &[Method::DELETE, Method::POST];

/// One route: everything that is said about it.
#[derive(Clone, Copy)]
pub struct Route {
    /// Compared with the percent-decoded path, byte by byte.
    pub path: &'static str,
    /// Any other method is answered 405.
    pub methods: &'static [Method],
    pub served: Served,
    pub effect: Effect,
    /// Who may ask, where rights are enforced.
    pub role: Role,
    pub unless: Option<Unless>,
    /// The CubeFS programs that call it, and may do so without the role once they are known.
    pub programs: &'static [Program],
    pub registers: Option<NewNode>,
    /// The node at `addr` may send `enable=false` without the role.
    pub disables_node: bool,
    /// Some of its requests only read, or all do.
    pub may_only_read: bool,
    /// What the route does, in one line of the OpenAPI document.
    pub purpose: &'static str,
    /// What a ticket must allow when the configuration says `authenticate`.
    pub ticket: Option<Ticket>,
    /// Needs no ticket. A route with neither is refused when `authenticate` is on.
    pub open: bool,
    /// Its name in the rate limiter; `None`: cannot be limited.
    pub limiter: Option<&'static str>,
    /// Storage nodes call it at start and take a refusal as final, so it is never rate limited.
    pub asked_at_start: bool,
    /// The handler waits for storage nodes, possibly longer than clients wait for a reply. The same
    /// request joins the one under way.
    pub waits_for_nodes: bool,
    /// No client of v3.5.3 repeats it after a time-out, so the reply may take as long as the work.
    pub is_awaited: bool,
    /// Its parameters: one list for each call of [`Route::reads`].
    reads: [&'static [Input]; 3],
    pub body: Option<JsonBody>,
    /// The member of the body that names the volume, where no parameter does.
    pub volume_in_body: Option<&'static str>,
    /// The members that its JSON body may have, with dots between the levels.
    pub members: &'static [&'static str],
    /// It changes something only if this parameter is given, and not false.
    pub acts_with: Option<&'static str>,
    /// It changes nothing if this parameter has this value.
    pub only_reads_with: Option<(&'static str, &'static str)>,
    /// Input that it does not know is refused: without it, it might hit more than was meant.
    pub is_strict: bool,
    /// Its reply is saved as a file, so a refusal has an error status.
    pub is_download: bool,
    /// It takes [`DRY_RUN`].
    pub has_dry_run: bool,
    /// Every route has one.
    pub handler: Option<&'static dyn Handle>,
}

impl fmt::Debug for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.path)
    }
}

/// Which masters answer a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Served {
    /// The leader; a follower forwards the request.
    Leader,
    /// Every master, ready or not.
    Any,
    /// Every master while `enableFollowerCache` is on, else as `Leader`.
    AnyWithCache,
    /// The leader, or a follower that holds a ready view of the volume.
    LeaderOrView,
}

/// What a request does to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Reads only. The leader confirms its leadership first, so that the answer is not stale.
    Read,
    /// Changes the replicated state or the nodes; audited.
    Change,
    /// Tells this master something that is not replicated.
    Report,
}

/// The node that a route registers. A caller without the role needs an admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewNode {
    Storage(PartitionKind),
    /// A lifecycle node or a flash node.
    Helper,
}

/// The ticket that a route requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// Type of the message in the auth protocol; 0 for our own routes.
    pub message: u32,
    /// What the ticket's capabilities must name, without `:access`.
    pub resource: &'static str,
}

/// The route needs another role, unless this parameter has one of these values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unless {
    pub param: &'static str,
    pub values: &'static [&'static str],
    pub role: Role,
}

/// A parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Input {
    pub name: &'static str,
    pub kind: Type,
    /// The route refuses a request without it.
    pub required: bool,
}

/// How the text of a parameter is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    Text,
    /// `true`, `false`, `1`, `0`, `t`, `f` and the like.
    Bool,
    U32,
    U64,
    I32,
    I64,
    F64,
}

impl Type {
    /// What a value must be, for refusals whose own text does not say it.
    pub fn words(self) -> &'static str {
        match self {
            Text => "a string",
            Bool => "true or false",
            U32 => "an integer from 0 to 4294967295",
            U64 => "a non-negative integer",
            I32 => "a 32-bit integer",
            I64 => "an integer",
            F64 => "a number",
        }
    }
}

/// A JSON body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JsonBody {
    /// v3.5.3's name of its type.
    pub title: &'static str,
    /// A body that the route can read, as JSON text.
    pub example: &'static str,
}

/// A handler. Every `async fn(Ctx) -> Result<Reply, ApiError>` is one.
pub trait Handle: Send + Sync {
    fn call(&self, ctx: Ctx) -> BoxFuture<'static, Result<Reply, ApiError>>;
}

impl<F, Fut> Handle for F
where
    F: Fn(Ctx) -> Fut + Send + Sync,
    Fut: Future<Output = Result<Reply, ApiError>> + Send + 'static,
{
    fn call(&self, ctx: Ctx) -> BoxFuture<'static, Result<Reply, ApiError>> {
        Box::pin(self(ctx))
    }
}

/// A route that needs no ticket, as in v3.5.3.
pub const fn open(
    path: &'static str,
    methods: &'static [Method],
    served: Served,
    effect: Effect,
    role: Role,
    purpose: &'static str,
) -> Route {
    Route { open: true, ..route(path, methods, served, effect, role, purpose) }
}

/// A route that needs a ticket: see [`Route::ticket`].
pub const fn route(
    path: &'static str,
    methods: &'static [Method],
    served: Served,
    effect: Effect,
    role: Role,
    purpose: &'static str,
) -> Route {
    Route {
        path,
        methods,
        served,
        effect,
        role,
        unless: None,
        programs: &[],
        registers: None,
        disables_node: false,
        may_only_read: matches!(effect, Effect::Read),
        purpose,
        ticket: None,
        open: false,
        limiter: None,
        asked_at_start: false,
        waits_for_nodes: false,
        is_awaited: false,
        reads: [&[]; 3],
        body: None,
        volume_in_body: None,
        members: &[],
        acts_with: None,
        only_reads_with: None,
        is_strict: false,
        is_download: false,
        has_dry_run: false,
        handler: None,
    }
}

/// A parameter that the route refuses a request without.
pub const fn must(name: &'static str, kind: Type) -> Input {
    Input { name, kind, required: true }
}

/// A parameter that may be left out.
pub const fn may(name: &'static str, kind: Type) -> Input {
    Input { name, kind, required: false }
}

/// Says what a parameter must be.
pub fn must_be(key: &str, kind: Type) -> String {
    format!("{key} must be {}", kind.words())
}

/// Read for every route that needs a ticket, before its handler runs.
pub const TICKET: &str = "clientIDKey";

/// Asks only whether a change would be accepted: the request ends in place of its first commit.
pub const DRY_RUN: &Input = &may("dryRun", Bool);

/// Path and parameter of what [`Route::assert_reads`] saw in this process.
static READ: Mutex<BTreeSet<(&str, &str)>> = Mutex::new(BTreeSet::new());

impl Route {
    pub const fn ticket(self, message: u32, resource: &'static str) -> Self {
        Self { ticket: Some(Ticket { message, resource }), ..self }
    }

    /// A route of our own that needs a ticket. Without one it would be a way around those of v3.5.3.
    pub const fn own_ticket(self, resource: &'static str) -> Self {
        self.ticket(0, resource)
    }

    pub const fn volume_in_body(self, member: &'static str) -> Self {
        Self { volume_in_body: Some(member), ..self }
    }

    /// The route needs `role`, unless this parameter has one of these values.
    pub const fn unless(
        self,
        param: &'static str,
        values: &'static [&'static str],
        role: Role,
    ) -> Self {
        Self { unless: Some(Unless { param, values, role }), ..self }
    }

    pub const fn called_by(self, programs: &'static [Program]) -> Self {
        Self { programs, ..self }
    }

    pub const fn disables_node(self) -> Self {
        Self { disables_node: true, ..self }
    }

    pub const fn registers(self, node: NewNode) -> Self {
        Self { registers: Some(node), ..self }
    }

    /// Some requests to this route only read. So the leader confirms its leadership first.
    pub const fn or_reads(self) -> Self {
        Self { may_only_read: true, ..self }
    }

    pub const fn members(self, members: &'static [&'static str]) -> Self {
        Self { members, ..self }
    }

    pub const fn acts_with(self, param: &'static str) -> Self {
        Self { acts_with: Some(param), ..self }
    }

    pub(crate) const fn only_reads_with(self, param: &'static str, value: &'static str) -> Self {
        Self { only_reads_with: Some((param, value)), ..self }
    }

    pub(crate) const fn strict(self) -> Self {
        Self { is_strict: true, ..self }
    }

    /// Only for a handler that has no effect before its first commit, and returns if that fails.
    pub(crate) const fn dry_runs(self) -> Self {
        Self { has_dry_run: true, ..self }
    }

    pub(crate) const fn download(self) -> Self {
        Self { is_download: true, ..self }
    }

    pub const fn limiter(self, name: &'static str) -> Self {
        Self { limiter: Some(name), ..self }
    }

    pub const fn asked_at_start(self) -> Self {
        Self { asked_at_start: true, ..self }
    }

    pub const fn waits_for_nodes(self) -> Self {
        Self { waits_for_nodes: true, ..self }
    }

    pub const fn awaited(self) -> Self {
        Self { is_awaited: true, ..self }
    }

    /// Adds parameters. Routes share lists of them, so there may be three calls.
    pub const fn reads(mut self, inputs: &'static [Input]) -> Self {
        let mut at = 0;
        while !self.reads[at].is_empty() {
            at += 1;
        }
        self.reads[at] = inputs;
        self
    }

    pub const fn body(self, title: &'static str, example: &'static str) -> Self {
        Self { body: Some(JsonBody { title, example }), ..self }
    }

    pub const fn to(self, handler: &'static dyn Handle) -> Self {
        Self { handler: Some(handler), ..self }
    }

    pub fn params(&self) -> impl Iterator<Item = &'static Input> + use<> {
        self.reads.into_iter().flatten().chain(self.has_dry_run.then_some(DRY_RUN))
    }

    /// Panics when the parameter is not declared, or as another type. Any may be read as text.
    pub fn assert_reads(&self, name: &str, read_as: Type) {
        let declared = self.params().find(|input| input.name == name);
        let kind = declared.map(|input| input.kind);
        let fits = kind.is_some_and(|kind| read_as == Text || kind == read_as) || name == TICKET;
        assert!(fits, "{} reads {name} as {read_as:?}, and declares {kind:?}", self.path);
        if let Some(input) = declared {
            READ.lock().insert((self.path, input.name));
        }
    }
}

/// Declared parameters that no handler has read yet, for a test that calls every route.
pub fn never_read() -> Vec<(&'static str, &'static str)> {
    let read = READ.lock();
    let of = |route: &'static Route| route.params().map(|input| (route.path, input.name));
    routes().flat_map(of).filter(|input| !read.contains(input)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::routing::table::find;

    #[test]
    #[should_panic(expected = "/admin/getVol reads nmae as Text, and declares None")]
    fn a_parameter_that_is_not_declared_is_named() {
        find("/admin/getVol").unwrap().assert_reads("nmae", Text);
    }

    #[test]
    #[should_panic(expected = "/metaPartition/get reads id as Bool, and declares Some(U64)")]
    fn a_parameter_that_is_read_as_another_type_is_named() {
        find("/metaPartition/get").unwrap().assert_reads("id", Bool);
    }
}

//! What CubeFS programs may do without a credential, in the modes `learn` and `standard`.
//!
//! A request's headers prove nothing. They only keep scripts and scanners from passing for programs while an
//! upgraded cluster still has to serve whoever it served before.

use crate::api::handlers::look;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::{NewNode, Role};
use crate::env::Mono;
use crate::master::access::stages;
use crate::model::Mode;
use crate::model::own::protection::{PROGRAM_ADDRESSES_MAX, Program, Stage, is_of_csi};
use crate::mutants::mutant;
use crate::plan::recovery::unrecorded::former_id;
use crate::state::State;
use crate::wire::reply::{ApiError, code, printable};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// An object node polls every five minutes. One request, or a scan, does not last this long.
const POLLS_FOR: Duration = Duration::from_mins(4);

/// What this master has seen programs do.
#[derive(Default)]
pub struct Habits {
    /// Storage nodes that have reported from their own address.
    self_reporting: Mutex<BTreeSet<String>>,
    /// When each address first polled as an object node does.
    first_polls: Mutex<BTreeMap<String, Mono>>,
}

impl Habits {
    pub(super) fn note_own_report(&self, node: &str) {
        if !self.reports_by_itself(node) {
            self.self_reporting.lock().insert(node.to_owned());
        }
    }

    fn reports_by_itself(&self, node: &str) -> bool {
        self.self_reporting.lock().contains(node)
    }

    /// Notes a poll. True if the address has polled before, as long ago as a running object node would.
    fn polls_regularly(&self, addr: &str, now: Mono) -> bool {
        let mut all = self.first_polls.lock();
        let has_room = all.len() < PROGRAM_ADDRESSES_MAX || all.contains_key(addr);
        has_room && now.since(*all.entry(addr.to_owned()).or_insert(now)) >= POLLS_FOR
    }
}

/// The request comes from CubeFS's SDK, which all its programs but the CSI driver use.
pub fn is_from_sdk(ctx: &Ctx) -> bool {
    ctx.header("user-agent").starts_with("cubefs-sdk")
}

/// Only the CSI driver sends this parameter of `/admin/createVol`.
pub fn is_creation_by_csi(ctx: &Ctx) -> bool {
    !is_from_sdk(ctx) && ctx.form.implicit.first("enableToken").is_some()
}

fn looks_like(ctx: &Ctx, state: &State, program: Program) -> bool {
    match program {
        Program::Csi => {
            let volume = ctx.volume().and_then(|name| state.volume_by_name(&name));
            // A StorageClass can choose the names.
            let may_have_any =
                state.access_mode() == Mode::Learn || ctx.asker.is_known_as(state, program);
            ctx.header("user-agent").starts_with("Go-http-client")
                && (volume.is_some_and(|it| may_have_any || is_of_csi(it))
                    || (ctx.route.role == Role::ObjectNode && is_creation_by_csi(ctx)))
        }
        _ => is_from_sdk(ctx),
    }
}

/// Whether the caller passes for this program.
pub fn passes_for(ctx: &Ctx, state: &State, program: Program) -> bool {
    let stage = state.protection.as_ref().map_or(Stage::Undecided, |it| it.stage);
    let is_open = match state.access_mode() {
        Mode::Learn => true,
        Mode::Standard => match program {
            Program::Csi => stage == Stage::AwaitsCsi,
            // Nodes that came after the backup have no record yet.
            Program::Node => state.restored.is_some(),
            _ => false,
        },
        _ => false,
    };
    (is_open || ctx.asker.is_known_as(state, program))
        && !ctx.asker.is_browser
        && looks_like(ctx, state, program)
}

/// Whether a caller without the route's role is served as a program. Remembers a program that is new.
pub async fn tolerates(ctx: &Ctx, state: &State) -> bool {
    let mut all = ctx.route.programs.iter().copied();
    let Some(program) = all.find(|it| passes_for(ctx, state, *it)) else { return false };
    let is_telling = match program {
        Program::Mount => state.access_keys.contains_key(&ctx.glimpse("ak")),
        // `cfs-cli` creates and deletes volumes too, but looks up no key.
        Program::ObjectNode => ctx.asker.is_known_as(state, Program::Mount),
        // See `check_reporter`.
        Program::Node => false,
        Program::Csi => true,
    };
    if is_telling {
        stages::learn(&ctx.master, &ctx.asker.addr, program).await;
    }
    true
}

/// Decides whether a caller without the node role may report for this node.
///
/// # Errors
/// The node is unknown, or reports from its own address.
pub async fn check_reporter(ctx: &Ctx, node: &str, is_registered: bool) -> Result<(), ApiError> {
    if ctx.gets(Role::Node, "") || (!is_registered && ctx.master.is_restored()) {
        return Ok(());
    }
    if !is_registered || ctx.service.habits.reports_by_itself(node) {
        let mode = ctx.service.mode(&ctx.master.state());
        return Err(ctx.service.guard.count(ctx, (Role::Node, ""), mode));
    }
    stages::learn(&ctx.master, &ctx.asker.addr, Program::Node).await;
    Ok(())
}

/// A flash node without a working disk takes itself out of its group.
pub fn disables_itself(ctx: &Ctx) -> bool {
    ctx.route.disables_node
        && ctx.asker.is_at(&ctx.glimpse("addr"))
        && (ctx.glimpse("enable") == "false" && ctx.glimpse("workRole").is_empty())
        && ctx.gets(Role::Node, "")
}

/// Lets a caller without the node role register a node.
///
/// # Errors
/// It has to be admitted first. The code is one that makes a node ask again.
pub async fn admit(ctx: &Ctx, state: &State, node: NewNode) -> Result<(), ApiError> {
    let addr = ctx.resolved(&ctx.glimpse("addr")).await;
    let is_own = ctx.asker.is_at(&addr);
    let kind = if let NewNode::Storage(kind) = node { Some(kind) } else { None };
    let is_registered = match kind {
        Some(kind) => state.peer(kind, &addr).is_some(),
        None => {
            state.lc_nodes.contains_key(&addr)
                || state.flash_nodes.values().any(|it| it.addr == addr)
        }
    };
    // It came after the backup, and raft groups have it as a member.
    let is_member = |kind| look(ctx, |it| former_id(it, kind, &addr)).is_some();
    let is_expected = state.admissions.contains_key(&addr)
        || (state.restored.is_some() && kind.is_some_and(is_member))
        || mutant!("any caller may become a node");
    if (is_own && is_expected) || (is_registered && passes_for(ctx, state, Program::Node)) {
        return Ok(());
    }
    if stages::is_being_set_up(state) && is_from_sdk(ctx) {
        // A machine with several addresses may report from another one.
        return if is_own {
            Ok(())
        } else {
            stages::trust_node(&ctx.master, &ctx.asker.addr).await
        };
    }
    if is_own {
        ctx.master.live().reports.newcomers.hold(kind, &addr, ctx.master.env.now().0);
    }
    ctx.service.guard.count(ctx, (Role::Node, ""), state.access_mode());
    let cure = match is_own {
        true => format!("admit {}", printable(&addr)),
        false => format!("grant --address {} --role node", ctx.asker.addr),
    };
    Err(ApiError::new(code::NO_LEADER, "a new node needs admission")
        .more(format!("to admit it, run: cfs-master ctl {cure}")))
}

/// An object node has polled its limits, as it does at its start and every five minutes.
pub async fn note_object_node(ctx: &Ctx) {
    let state = ctx.master.state();
    if !is_from_sdk(ctx) || ctx.asker.is_browser || ctx.asker.has_role(&state, Role::ObjectNode) {
        return;
    }
    let is_learning = state.access_mode() == Mode::Learn;
    if is_learning || ctx.gets(Role::Node, "") {
        stages::note_object_node(&ctx.master, ctx.asker.identity()).await;
    }
    let is_proven = || {
        ctx.asker.is_known_as(&state, Program::Mount)
            || (stages::has_just_begun(&ctx.master, &state)
                && ctx.service.habits.polls_regularly(&ctx.asker.addr, ctx.master.env.now()))
    };
    if is_learning && is_proven() {
        stages::learn(&ctx.master, &ctx.asker.addr, Program::ObjectNode).await;
    }
}

/// Whether the caller gets the keys of any volume, which object nodes accept.
pub fn gets_volume_keys(ctx: &Ctx, state: &State) -> bool {
    passes_for(ctx, state, Program::ObjectNode)
        && (ctx.asker.is_known_as(state, Program::ObjectNode)
            || stages::has_just_begun(&ctx.master, state))
}

/// The caller may be an object node, which ignores the path of a permission.
pub fn may_be_object_node(ctx: &Ctx, state: &State) -> bool {
    ctx.asker.has_role(state, Role::ObjectNode)
        || state.protection.as_ref().is_some_and(|it| it.may_be_object_node(ctx.asker.identity()))
}

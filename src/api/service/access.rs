//! Checks the role or the ticket of a caller.

use super::Service;
use crate::api::access::auth::AuthNodes;
use crate::api::access::guard::{self, Principal};
use crate::api::access::programs;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::{Route, TICKET};
use crate::model::{Mode, Role};
use crate::mutants::mutant;
use crate::state::State;
use crate::wire::reply::{ApiError, errors};
use http::request::Parts;
use std::net::SocketAddr;

impl Service {
    /// Whether the caller is authorized for this role, for requests that have no route handler.
    pub(in crate::api) fn allows(&self, head: &Parts, peer: SocketAddr, needed: Role) -> bool {
        let state = self.master.state();
        let mode = self.mode(&state);
        !mode.refuses()
            || (mode.has_default_roles() && needed == Role::Reader)
            || Principal::of(&state, self.master.env.wall().secs(), head, peer)
                .may(&state, needed, "")
    }

    /// Whether the caller may send a large body. Which volume it is about is not known yet.
    pub(super) fn may_use_room(&self, route: &Route, head: &Parts, peer: SocketAddr) -> bool {
        let state = self.master.state();
        let mode = self.mode(&state);
        // After a restore, nodes without a record report too.
        let is_open = mode == Mode::Learn || (mode == Mode::Standard && state.restored.is_some());
        if !mode.refuses() || (is_open && !route.programs.is_empty()) {
            return true;
        }
        let caller = Principal::of(&state, self.master.env.wall().secs(), head, peer);
        match route.role {
            Role::Anyone | Role::Owner => !caller.roles(&state).is_empty(),
            role => {
                caller.may(&state, role, "")
                    || route.programs.iter().any(|it| caller.is_known_as(&state, *it))
            }
        }
    }

    pub(in crate::api) fn mode(&self, state: &State) -> Mode {
        // A mirror serves only reads, and has no keys.
        let is_off = self.master.config.protection_off || self.master.mirror.get().is_some();
        if is_off { Mode::Off } else { state.access_mode() }
    }

    /// Checks the caller's role, or its ticket where the configuration and the route require one.
    /// Returns the client of the ticket.
    pub(super) async fn authorize(
        &self,
        ctx: &Ctx,
        state: &State,
    ) -> Result<Option<String>, ApiError> {
        let config = &self.master.config;
        let (mode, role) = (self.mode(state), guard::needed(ctx));
        let volume = (role == Role::Owner).then(|| ctx.volume()).flatten().unwrap_or_default();
        // What a reader may report is for mounts, and no page's to send.
        let is_report_by_page =
            ctx.asker.is_browser && role == Role::Reader && !ctx.route.may_only_read;
        let role = if is_report_by_page { Role::Node } else { role };
        let may = ctx.asker.may(state, role, &volume) || programs::disables_itself(ctx);
        // A credential stands in for a ticket in every mode, and an address in those that an operator has chosen.
        if may && (!ctx.asker.name.is_empty() || matches!(mode, Mode::Warn | Mode::Enforce)) {
            return Ok(None);
        }
        if mode != Mode::Off && !may {
            let has_ticket = !ctx.glimpse(TICKET).is_empty() && !config.auth_node_hosts.is_empty();
            if ctx.route.ticket.is_some() && has_ticket {
                return self.check_ticket(ctx).await.map(Some);
            }
            // Boxed: it is rare, and each request would carry its size.
            Box::pin(self.without_role(ctx, state, (role, &volume))).await?;
        }
        match config.authenticate && !ctx.route.open {
            true => self.check_ticket(ctx).await.map(Some),
            false => Ok(None),
        }
    }

    /// Decides on a caller that lacks the role.
    async fn without_role(
        &self,
        ctx: &Ctx,
        state: &State,
        needed: (Role, &str),
    ) -> Result<(), ApiError> {
        let mode = self.mode(state);
        if mode.has_default_roles() && !ctx.asker.is_browser {
            match ctx.route.registers {
                Some(node) => return programs::admit(ctx, state, node).await,
                None if programs::tolerates(ctx, state).await => return Ok(()),
                None => {}
            }
        }
        let refused = self.guard.count(ctx, needed, mode);
        if mode.refuses() && !mutant!("rights are not asked for") { Err(refused) } else { Ok(()) }
    }

    async fn check_ticket(&self, ctx: &Ctx) -> Result<String, ApiError> {
        let config = &self.master.config;
        let needed = ctx.route.ticket.ok_or(errors::INVALID_TICKET)?;
        let service_key = config.service_key.bytes();
        let nodes = AuthNodes {
            env: &self.master.env,
            client: &self.auth_nodes,
            hosts: &config.auth_node_hosts,
            service_key,
        };
        Box::pin(nodes.check(ctx.form(), needed)).await
    }
}

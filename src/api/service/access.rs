//! Checks the role or the ticket of a caller.

use super::Service;
use crate::api::auth::AuthNodes;
use crate::api::guard::{self, Principal};
use crate::api::request::Ctx;
use crate::api::route::{Route, TICKET};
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
        self.mode(&state) != Mode::Enforce
            || Principal::of(&state, self.master.env.wall().secs(), head, peer)
                .may(&state, needed, "")
    }

    /// Whether the caller may send a large body. Which volume it is about is not known yet.
    pub(super) fn may_use_room(&self, route: &Route, head: &Parts, peer: SocketAddr) -> bool {
        let state = self.master.state();
        if self.mode(&state) != Mode::Enforce {
            return true;
        }
        let caller = Principal::of(&state, self.master.env.wall().secs(), head, peer);
        match route.role {
            Role::Anyone | Role::Owner => !caller.roles(&state).is_empty(),
            role => caller.may(&state, role, ""),
        }
    }

    pub(in crate::api) fn mode(&self, state: &State) -> Mode {
        match &state.protection {
            Some(protection) if !self.master.config.protection_off => protection.mode(),
            _ => Mode::Off,
        }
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
        // A token or a certificate stands in for a ticket in every mode.
        let counts = mode != Mode::Off || !ctx.asker.name.is_empty();
        if counts && ctx.asker.may(state, role, &volume) {
            return Ok(None);
        }
        if mode != Mode::Off {
            let has_ticket = !ctx.glimpse(TICKET).is_empty() && !config.auth_node_hosts.is_empty();
            if ctx.route.ticket.is_some() && has_ticket {
                return self.check_ticket(ctx).await.map(Some);
            }
            let refused = self.guard.count(ctx, (role, &volume), mode);
            if mode == Mode::Enforce && !mutant!("rights are not asked for") {
                return Err(refused);
            }
        }
        match config.authenticate && !ctx.route.open {
            true => self.check_ticket(ctx).await.map(Some),
            false => Ok(None),
        }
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

//! Forwards a request to the leader.

use super::pending::Pending;
use super::{NotServed, Service};
use crate::api::access::guard;
use crate::api::forwarding::proxy::{self, Unanswered};
use crate::api::routing::reply::refusal;
use crate::api::routing::route::{Effect, Route};
use crate::master::leadership::Leadership;
use crate::wire::reply::ApiError;
use axum::response::Response;
use std::net::SocketAddr;
use std::time::Duration;

/// Wait for a former leader's answers to passed-on requests, after the next leader is known.
pub const FORMER_LEADER_ANSWERS_WITHIN: Duration = Duration::from_secs(2);

impl Service {
    /// Passes the request on to `leader`. Fails when it may be tried again.
    pub(super) async fn pass_on(
        &self,
        route: &Route,
        leader: &str,
        peer: SocketAddr,
        pending: &mut Pending,
    ) -> Result<Response, NotServed> {
        let mut request = pending.take();
        if let Some(vouched) = guard::vouch(&self.master.state(), &pending.head, peer) {
            request.headers_mut().insert(guard::VOUCHED, vouched);
        }
        proxy::say_waited(request.headers_mut(), self.master.env.now().since(pending.since));
        let given_up = self.has_a_successor(leader);
        match proxy::pass_on(
            &self.master.env,
            &self.client,
            &self.master.own_addr(),
            leader,
            peer.ip(),
            request,
            given_up,
        )
        .await
        {
            Ok(response) => Ok(response),
            Err(Unanswered::NothingDone) => Err(NotServed::no_leader()),
            // Reads, reports and registrations can be repeated without harm.
            Err(Unanswered::InDoubt(_))
                if route.effect != Effect::Change || route.asked_at_start =>
            {
                Err(NotServed::no_leader())
            }
            // With any other status a client would repeat the change at the next master.
            Err(Unanswered::InDoubt(why)) => Ok(refusal(&ApiError::internal(format!(
                "the leader {leader} did not respond ({why}): the change may have been applied; check the outcome before retrying"
            )))),
        }
    }

    /// Ends shortly after another master became leader. `former` may still answer until then.
    async fn has_a_successor(&self, former: &str) {
        let succeeded = |now: &Leadership| match now {
            Leadership::Leader { .. } => true,
            Leadership::Follower { leader } => {
                leader.as_ref().is_some_and(|leader| leader != former)
            }
        };
        // It fails only when this master ends.
        let _ = self.master.watch_leadership().wait_for(succeeded).await.is_ok();
        self.master.env.sleep(FORMER_LEADER_ANSWERS_WITHIN).await;
    }
}

//! A master without an HTTP port, and with only some of the leader's tasks, for dense simulated runs.

use crate::api::connection::server::Privileged;
use crate::api::routing::table;
use crate::api::service::Service;
use crate::config::Config;
use crate::env::{BoxFuture, Env};
use crate::master::Master;
use crate::master::nodes::heartbeat;
use crate::start;
use axum::body::{Body, to_bytes};
use bytes::Bytes;
use http::Request;
use std::sync::Arc;

#[derive(Clone)]
pub struct Embedded(Arc<Service>);

impl Embedded {
    /// As leader it executes moves, and runs the rounds with these names.
    pub fn start(env: Env, config: Config, rounds: &'static [&str]) -> BoxFuture<'static, Self> {
        Box::pin(async move {
            let master = start::consensus(env, config).await.expect("intact stores").master;
            master.only_rounds.get_or_init(|| rounds);
            master.env.spawn("leadership", master.clone().run());
            Self(Service::new(master))
        })
    }

    pub fn master(&self) -> &Master {
        &self.0.master
    }

    /// The body of a route's response.
    pub fn request<'a>(&'a self, target: &'a str) -> BoxFuture<'a, Bytes> {
        Box::pin(async move {
            let request = Request::get(target)
                .extension(Privileged)
                .body(Body::empty())
                .expect("a path and a query");
            let route = table::find(request.uri().path()).expect("a route");
            let response = self.0.answer(route, ([127, 0, 0, 1], 1).into(), request).await;
            to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default()
        })
    }

    /// Takes what a node would post.
    pub fn report(&self, body: Bytes) {
        let master = self.0.master.clone();
        self.master().env.spawn("report", async move {
            let (task, repeats) = heartbeat::read(&master, &body).expect("a task");
            heartbeat::task_answered(&master, task, repeats).await;
        });
    }
}

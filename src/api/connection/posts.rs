//! Takes what storage nodes post while no master runs.

use crate::api::connection::body;
use crate::api::connection::io::{Expected, HyperIo};
use crate::api::routing::reply::Reply;
use crate::env::{Env, Listener, Stream};
use crate::limits;
use crate::wire::reply::ApiError;
use crate::wire::report::Incoming;
use axum::response::Response;
use http::{Request, StatusCode};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use std::convert::Infallible;
use tokio::sync::mpsc::UnboundedSender;

/// Accepts connections and hands over each answer to a task, until it is dropped. Every other
/// request is refused.
pub async fn take(env: Env, mut listener: Box<dyn Listener>, answers: UnboundedSender<Incoming>) {
    while let Ok((stream, _)) = listener.accept().await {
        env.spawn("http connection", serve(env.clone(), stream, answers.clone()));
    }
}

async fn serve(env: Env, stream: Stream, answers: UnboundedSender<Incoming>) {
    let io = HyperIo::server(stream, env, Expected::default(), limits::HTTP_TIMEOUT);
    let service =
        service_fn(|request| async { Ok::<_, Infallible>(answer(request, &answers).await) });
    // The node posts again when it got no reply.
    let _ = http1::Builder::new().serve_connection(io, service).await;
}

async fn answer(
    request: Request<hyper::body::Incoming>,
    answers: &UnboundedSender<Incoming>,
) -> Response {
    if !request.uri().path().ends_with("Node/response") {
        let why = "the cluster metadata is being rebuilt";
        return Reply::plain(StatusCode::SERVICE_UNAVAILABLE, why).into_response(None);
    }
    let body = body::read(request.into_body(), limits::HTTP_REPORT_BYTES_MAX).await;
    let task = body
        .map_err(|why| why.to_string())
        .and_then(|body| Incoming::decode(&body).map_err(|why| why.to_string()));
    let reply = match task {
        Ok(task) => {
            let _ = answers.send(task);
            Reply::text("200")
        }
        Err(why) => Reply::refused(&ApiError::param(why), &()),
    };
    reply.into_response(None)
}
